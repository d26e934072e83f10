// The text editor. Every keystroke is kept as a draft, until it is saved or the user discards it.
import { Dialog, dismissToast, openDialog } from "../components/actions.js";
import { Card, ErrorNotice, Loaded, Notice } from "../components/basic.js";
import { MAX_EDITED_BYTES } from "../components/fileactions.js";
import { Breadcrumbs } from "../components/history.js";
import { announce, change } from "../components/organize.js";
import { call } from "../lib/api.js";
import { discardDraft, draftOf, keepDraft } from "../lib/drafts.js";
import { useAction, useLoad } from "../lib/hooks.js";
import { baseName, decode, display, join, parentOf, versionAt } from "../lib/path.js";
import { folderURL, searchURL } from "../lib/router.js";
import { folderNamed, refresh } from "../lib/session.js";
import { decodeText, fromEditable, toEditable } from "../lib/text.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";

/** @import { Draft } from "../lib/drafts.js" */

/** @param {string} folder @param {string} path @param {AbortSignal} signal @returns {Promise<Draft>} */
async function loadText(folder, path, signal) {
  const draft = draftOf({ folder, path });
  if (draft) return draft;
  const { url, size, version } = await call("link", versionAt(folder, path), signal);
  if (size > MAX_EDITED_BYTES) throw new Error("this file is too large to edit here. Download it to edit it");
  const response = await fetch(url, { signal });
  if (!response.ok) throw new Error("the file could not be read");
  return { folder, path, text: decodeText(await response.arrayBuffer()), base: version ?? "" };
}

/**
 * addressOfSaved follows a file that was renamed while it was edited. A save tells only its name, so a file that has
 * left its directory is searched for.
 * @param {string} folder @param {string} oldPath @param {string} name
 */
async function addressOfSaved(folder, oldPath, name) {
  const isRenamed = name !== "" && name !== decode(baseName(oldPath));
  const path = isRenamed ? join(parentOf(oldPath), encodeURIComponent(name)) : oldPath;
  try {
    await call("link", versionAt(folder, path));
    return folderURL(folder, "view", path);
  } catch {
    return searchURL(decode(baseName(path)));
  }
}

/** @param {import("./folder.js").PageProps} props */
export function Edit({ folder, path }) {
  const file = useLoad((signal) => loadText(folder.name, path, signal));
  return html`<div><${Breadcrumbs} folder=${folder.name} path=${path} /></div>
    <${Card}><${Loaded} from=${file}>${() => html`<${Editor} start=${file.data} write=${folder.write} />`}<//><//>`;
}

/** @param {{start: Draft, write: boolean}} props */
function Editor({ start, write }) {
  const { folder, path, base } = start;
  const name = display(baseName(path));
  const [isResumed] = useState(() => draftOf(start) !== null);
  const [edited, setEdited] = useState(() => toEditable(start.text));
  const [conflict, setConflict] = useState("");
  const area = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  useLayoutEffect(() => area.current?.focus(), []);
  const needsSaving = (/** @type {string} */ text) => isResumed || text !== toEditable(start.text);

  /** @param {EventOn<HTMLTextAreaElement>} event */
  function onInput({ target: { value } }) {
    dismissToast(); // An earlier "Saved" is no longer true.
    setEdited(value);
    if (needsSaving(value)) keepDraft({ ...start, text: fromEditable(value, start.text) });
    else discardDraft(start);
  }
  const leave = () => location.replace(folderURL(folder, "view", path));
  const save = useAction(async () => {
    if (!needsSaving(edited)) return leave();
    const text = fromEditable(edited, start.text);
    const result = await change(folder, { action: "save", path, text, base });
    // During a slow save, the user may have left, or typed more in another tab.
    if (draftOf(start)?.text === text) discardDraft(start);
    if (result.conflict) {
      refresh();
      setConflict(encodeURIComponent(result.name ?? ""));
      if (!area.current) announce(`Someone else changed ${name} too. Both versions are kept`, [], true);
      return;
    }
    const address = await addressOfSaved(folder, path, result.name ?? "");
    announce(`Saved ${name}`, [result]);
    if (area.current) location.replace(address);
  });
  const cancel = () => (needsSaving(edited) ? openDialog(DiscardDialog, { draft: start, leave }) : leave());
  /** @param {KeyboardEvent} event */
  function onKeyDown(event) {
    const isCommand = event.ctrlKey || event.metaKey;
    if (!isCommand || event.key !== "s") return;
    event.preventDefault();
    save.run();
  }

  if (conflict) return html`<${BothKept} folder=${folder} path=${path} copy=${conflict} />`;
  const failure = save.error && {
    ...save.error,
    message: `Not saved, but your text is kept here: ${save.error.message}`,
  };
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
