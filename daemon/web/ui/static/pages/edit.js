// The text editor. Every keystroke is kept as a draft, until it is saved or the user discards it.
import { Dialog, dismissToast, openDialog } from "../components/actions.js";
import { announce } from "../components/announce.js";
import { Card, ErrorNotice, Loaded, Notice } from "../components/basic.js";
import { MAX_EDITED_BYTES } from "../components/fileactions.js";
import { Breadcrumbs } from "../components/history.js";
import { call } from "../lib/api.js";
import { discardDraft, draftOf, keepDraft } from "../lib/drafts.js";
import { useAction, useLoad } from "../lib/hooks.js";
import { isInDoubt, newKey } from "../lib/keys.js";
import { locate } from "../lib/listing.js";
import { baseName, display, fromRaw, parentOf, target, targetOf } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { folderNamed, refresh } from "../lib/session.js";
import { decodeText, fromEditable, toEditable } from "../lib/text.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";

/** @import { Draft } from "../lib/drafts.js" */

/** @param {string} folder @param {string} path @param {AbortSignal} signal @returns {Promise<Draft>} */
async function loadText(folder, path, signal) {
  const draft = draftOf({ folder, path });
  if (draft) return draft;
  const { id } = await locate(folder, { path }, signal);
  const { url, size, version } = await call("link", { target: targetOf(folder, { id, path }) }, signal);
  if (size > MAX_EDITED_BYTES) throw new Error("this file is too large to edit here. Download it to edit it");
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error("the file could not be read");
  return { folder, path, id, text: decodeText(await response.arrayBuffer()), base: version ?? "" };
}

/**
 * saveText saves the text of a draft, which it reads and changes through draft and update. If an earlier save may have
 * taken effect, it repeats that first. The text would otherwise conflict with the user's own earlier one.
 * @param {() => Draft} draft @param {(changes: Partial<Draft>) => void} update
 */
async function saveText(draft, update) {
  /** @param {{key: string, text: string}} save */
  async function send(save) {
    const { folder, path, base } = draft();
    update({ unsettled: save });
    try {
      const result = await call("change", { folder, action: "save", path: target(folder, path).rel, base, ...save });
      update({ unsettled: undefined, base: result.version ?? base });
      return result;
    } catch (error) {
      if (!isInDoubt(error)) update({ unsettled: undefined });
      throw error;
    }
  }
  const { text, unsettled } = draft();
  if (unsettled?.text === text) return send(unsettled);
  /** @param {unknown} error */
  function unlessRefused(error) {
    if (isInDoubt(error)) throw error;
  }
  const earlier = unsettled && (await send(unsettled).catch(unlessRefused));
  const result = await send({ key: newKey(), text });
  // After a conflict, the base is the conflict copy, and so that has the new text.
  return { ...result, conflict: result.conflict || Boolean(earlier?.conflict) };
}

/** @param {import("./folder.js").PageProps} props */
export function Edit({ folder, path }) {
  const file = useLoad((signal) => loadText(folder.name, path, signal));
  return html`<div><${Breadcrumbs} folder=${folder.name} path=${path} /></div>
    <${Card}><${Loaded} from=${file}>${() => html`<${Editor} start=${file.data} write=${folder.write} />`}<//><//>`;
}

/** @param {{start: Draft, write: boolean}} props */
function Editor({ start, write }) {
  const { folder, path } = start;
  const name = display(baseName(path));
  const [isResumed] = useState(() => draftOf(start) !== null);
  const [edited, setEdited] = useState(() => toEditable(start.text));
  const [conflict, setConflict] = useState(/** @type {{path: string, copy: string} | null} */ (null));
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  useLayoutEffect(() => area.current?.focus(), []);
  const draft = useRef(start);
  /** @param {string} text */
  function needsSaving(text) {
    const hasSent = draft.current.unsettled !== undefined || draft.current.base !== start.base;
    return isResumed || hasSent || text !== toEditable(start.text);
  }
  /** @param {Partial<Draft>} changes */
  function update(changes) {
    // During a slow save, the user may have left, and discarded the draft or typed more in another editor.
    const isKept = "text" in changes || draftOf(start)?.text === draft.current.text;
    draft.current = { ...draft.current, ...changes };
    if (isKept) keepDraft(draft.current);
  }

  /** @param {EventOn<HTMLTextAreaElement>} event */
  function onInput({ target: { value } }) {
    dismissToast(); // An earlier "Saved" is no longer true.
    setEdited(value);
    update({ text: fromEditable(value, start.text) });
    if (!needsSaving(value)) discardDraft(start);
  }
  /** The file may have been renamed while it was edited. */
  const pathNow = () =>
    locate(folder, start).then(
      (found) => found.path,
      () => path,
    );
  async function leave() {
    const address = folderURL(folder, "view", await pathNow());
    if (area.current) location.replace(address);
  }
  const save = useAction(async () => {
    if (!needsSaving(edited)) return leave();
    const result = await saveText(() => draft.current, update);
    if (draftOf(start)?.text === draft.current.text) discardDraft(start);
    if (result.conflict) {
      refresh();
      const both = { path: await pathNow(), copy: encodeURIComponent(result.name ?? "") };
      if (area.current) setConflict(both);
      else announce(`Someone else changed ${name} too. Both versions are kept`, [], true);
      return;
    }
    announce(`Saved ${name}`, [{ folder, revision: result.revision }]);
    if (area.current) location.replace(folderURL(folder, "view", result.path ? fromRaw(result.path) : path));
  });
  const cancel = () => (needsSaving(edited) ? openDialog(DiscardDialog, { draft: start, leave }) : leave());
  /** @param {KeyboardEvent} event */
  function onKeyDown(event) {
    const isCommand = event.ctrlKey || event.metaKey;
    if (!isCommand || event.key !== "s") return;
    event.preventDefault();
    save.run();
  }

  if (conflict) return html`<${BothKept} folder=${folder} ...${conflict} />`;
  const state = draft.current.unsettled ? "Your text may not be saved, but it" : "Not saved, but your text";
  const failure = save.error && { ...save.error, message: `${state} is kept here: ${save.error.message}` };
  return html`<header class="toolbar">
      <h2 class="grow">${name}</h2>
      <button onClick=${cancel}>Cancel</button>
      ${write && html`<button class="primary" aria-busy=${save.busy} onClick=${() => save.run()}>Save</button>`}
    </header>
    ${isResumed && html`<${Notice}>These are the changes that you did not save earlier.<//>`}
    <${ErrorNotice} error=${failure} />
    <textarea
      class="editor"
      aria-label="Text"
      ref=${area}
      value=${edited}
      readonly=${save.busy || !write}
      spellcheck=${false}
      onInput=${onInput}
      onKeyDown=${onKeyDown}
    />`;
}

/** @param {{draft: Draft, leave: () => void}} props */
function DiscardDialog({ draft, leave }) {
  function discard() {
    discardDraft(draft);
    leave();
  }
  return html`<${Dialog} title="Discard your changes?" submit="Discard" danger action=${discard} />`;
}

/** @param {{folder: string, path: string, copy: string}} props */
function BothKept({ folder, path, copy }) {
  const actions = html`<a class="button" href=${folderURL(folder, "files", parentOf(path))}>Show both</a>
    ${folderNamed(folder)?.history && html`<a class="button" href="#/conflicts">Compare them</a>`}`;
  return html`<${Notice} tone="warn" role="alert" actions=${actions}>
    <strong>Someone else changed ${display(baseName(path))} while you were editing</strong>
    <p>Both versions are kept. Yours is called “${display(copy)}”.</p>
  <//>`;
}
