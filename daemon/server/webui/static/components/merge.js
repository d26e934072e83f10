// Merging the two versions of a conflict, with one click or in an editor.
import { display } from "../lib/path.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Button, Dialog, openDialog } from "./actions.js";
import { Field, Notice, Sentence } from "./basic.js";

const MARKER = /^(?:[<>]{7}(?: .*)?|={7})$/m;

/** MergeOffer offers the ways to merge a conflicts/draft result. save takes the edited text, if any. */
export function MergeOffer({ draft, path, save }) {
  const clean = draft.state === "clean";
  const editable = draft.text !== null;
  const edit = () => openDialog(MergeEditor, { initial: draft.text, path, save });
  return html`<div class="inline padded merge-offer">
    <p class="grow">${explain(draft).map((text) => html`<${Sentence} text=${text} />`)}</p>
    ${editable && html`<${Button} class=${clean ? "" : "primary"} action=${edit}>Edit and merge<//>`}
    ${clean && html`<${Button} class="primary" action=${() => save()}>Merge both edits<//>`}
  </div>`;
}

function explain({ state, note, text, conflict }) {
  if (state === "unavailable") return [`these versions cannot be merged, because ${note}`];
  if (state === "clean") return ["the edits do not overlap, so you can keep both"];
  const why = note ? `${note}, so the versions are compared with each other` : "the edits overlap";
  if (text !== null) return [why];
  return [why, `the browser cannot edit this file; run \`lockstep conflicts resolve ${conflict.id} --tool\``];
}

function MergeEditor({ initial, path, save }) {
  const [text, setText] = useState(initial);
  const [keepMarkers, setKeepMarkers] = useState(false);
  const marked = MARKER.test(text);
  const editor = useRef();
  const edited = text !== initial;

  // Closing the dialog and reloading must not discard the user's work without asking.
  useEffect(() => {
    if (!edited) return;
    const dialog = editor.current.closest("dialog");
    const prevent = (event) => event.preventDefault();
    const ask = (event) => confirm("Discard your edits?") || event.preventDefault();
    dialog.addEventListener("cancel", ask);
    addEventListener("beforeunload", prevent);
    return () => {
      dialog.removeEventListener("cancel", ask);
      removeEventListener("beforeunload", prevent);
    };
  }, [edited]);

  async function action() {
    try {
      await save(text);
    } catch (error) {
      if (error.code === "failed") error.hint = "copy your text before you close the editor, and then try again";
      throw error;
    }
  }
  const warning = html`<${Notice} tone="warn">
    <p>Conflict markers remain. Keep the lines that you want, and delete the markers around them.</p>
    <label class="inline">
      <input type="checkbox" checked=${keepMarkers} onChange=${(event) => setKeepMarkers(event.target.checked)} />
      Save with the markers
    </label>
  <//>`;
  return html`<${Dialog}
    title="Merge ${display(path)}"
    submit="Save and resolve"
    disabled=${marked && !keepMarkers}
    action=${action}
  >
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
