// Merging the two versions of a conflict, with one click or in an editor.
import { display } from "../lib/path.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Button, Dialog, openDialog } from "./actions.js";
import { Checkbox, Field, Notice, Sentence } from "./basic.js";

const MARKER = /^(?:[<>]{7}(?: .*)?|={7})$/m;

/** @typedef {(text?: string) => Promise<void>} Save takes the edited text, if any */

/**
 * MergeOffer offers the ways to merge a conflict.
 * @param {{draft: Api.ConflictDraft, path: string, save: Save}} props
 */
export function MergeOffer({ draft, path, save }) {
  const clean = draft.state === "clean";
  const editable = draft.text !== null;
  const edit = () => openDialog(MergeEditor, { initial: draft.text ?? "", path, save });
  return html`<div class="inline padded merge-offer">
    <p class="grow">${explain(draft).map((text) => html`<${Sentence} text=${text} />`)}</p>
    ${editable && html`<${Button} class=${clean ? "" : "primary"} action=${edit}>Edit and merge<//>`}
    ${clean && html`<${Button} class="primary" action=${() => save()}>Merge both edits<//>`}
  </div>`;
}

/** @param {Api.ConflictDraft} draft */
function explain({ state, note, text }) {
  if (state === "unavailable") return [`these versions cannot be merged, because ${note}`];
  if (state === "clean") return ["the edits do not overlap, so you can keep both"];
  const why = note ? `${note}, so the versions are compared with each other` : "the edits overlap";
  if (text !== null) return [why];
  return [why, "the browser cannot edit this file, so choose a version or keep both"];
}

/** @param {{initial: string, path: string, save: Save}} props */
function MergeEditor({ initial, path, save }) {
  const [text, setText] = useState(initial);
  const [keepMarkers, setKeepMarkers] = useState(false);
  const marked = MARKER.test(text);
  const editor = useRef(/** @type {HTMLElement | null} */ (null));
  const edited = text !== initial;

  // Closing the dialog and reloading must not discard the user's work without asking.
  useEffect(() => {
    const dialog = editor.current?.closest("dialog");
    if (!edited || !dialog) return;
    /** @param {Event} event */
    const prevent = (event) => event.preventDefault();
    /** @param {Event} event */
    const ask = (event) => confirm("Discard your edits?") || event.preventDefault();
    dialog.addEventListener("cancel", ask);
    addEventListener("beforeunload", prevent);
    return () => {
      dialog.removeEventListener("cancel", ask);
      removeEventListener("beforeunload", prevent);
    };
  }, [edited]);

  const action = () =>
    save(text).catch((error) => {
      if (error.code === "failed") error.hint = "copy your text before you close the editor, and then try again";
      throw error;
    });
  // This stays when the last marker is deleted, so that the text does not jump while it is being edited.
  const explanation = html`<p>
    Where the versions differ, both are shown: one between the lines${" "}<code>${"<<<<<<<"}</code> and${" "}
    <code>=======</code>, and the other from there to${" "}<code>${">>>>>>>"}</code>. Keep the text that you want, and
    delete those three marker lines.
  </p>`;
  const warning = html`<${Notice} tone="warn">
    <p>Conflict markers remain. Delete them before you save.</p>
    <${Checkbox} value=${keepMarkers} onValue=${setKeepMarkers}>Save with the markers<//>
  <//>`;
  return html`<${Dialog}
    title="Merge ${display(path)}"
    submit="Save and resolve"
    disabled=${marked && !keepMarkers}
    action=${action}
  >
    ${MARKER.test(initial) && explanation}
    <${Field}
      label="Merged text"
      tag="textarea"
      class="merge-editor"
      inputRef=${editor}
      value=${text}
      onValue=${setText}
    />
    ${marked && warning}
  <//>`;
}
