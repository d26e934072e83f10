// Choosing a directory of a folder.
import { useAction } from "../lib/hooks.js";
import { useListing } from "../lib/listing.js";
import { baseName, display, itemOf, parentOf, pathOf, target } from "../lib/path.js";
import { refresh, titleOf, useChange } from "../lib/session.js";
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { ErrorNotice, Field, Icon, Loaded, Pager } from "./basic.js";
import { create } from "./create.js";
import { encodeName } from "./name.js";

/** @import { Item } from "../lib/path.js" */

/**
 * DirectoryPicker walks through a folder, and can add a directory to it. It calls onValue with the path that the user
 * chooses, and again with the directory's ID once that is known. The ID of the root is "". It does not enter the
 * directories in except.
 * @param {{folder: string, value: string, onValue: (path: string, id?: string) => void, except?: Item[]}} props
 */
export function DirectoryPicker({ folder, value, onValue, except = [] }) {
  const pages = useListing({ target: target(folder, value), sort: "name" }, useChange());
  const listed = pages.data && { folder, id: pages.data.directory ?? "", path: pathOf(pages.data) };
  useLayoutEffect(() => onValue(listed?.path ?? value, listed?.id), [listed?.path, listed?.id]);
  const [isAdding, setAdding] = useState(false);
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  /** @param {string} path */
  function enter(path) {
    box.current?.focus(); // The button is about to disappear.
    setAdding(false);
    onValue(path);
  }
  const entries = pages.data?.items ?? [];
  const directories = entries.filter((entry) => entry.kind === "directory").map(itemOf);
  const choices = directories.map(({ id, path }) => {
    const isExcepted = except.some((item) => item.id === id);
    return html`<button type="button" class="quiet" disabled=${isExcepted} onClick=${() => enter(path)}>
      <span class="entry directory push"><${Icon} name="folder" />${display(baseName(path))}</span>
      <${Icon} name="chevron-right" />
    </button>`;
  });
  // Directories come first, so there are no more after a file.
  const next = directories.length === entries.length ? pages.next : null;
  return html`<div class="selectable">
      <button type="button" aria-label="Up" disabled=${!value} onClick=${() => enter(parentOf(value))}>
        <${Icon} name="arrow-up" />
      </button>
      <strong class="grow" role="status"
        >${[titleOf(folder), ...display(value).split("/")].filter(Boolean).join(" / ")}</strong
      >
      <button type="button" aria-expanded=${isAdding} disabled=${!listed} onClick=${() => setAdding(!isAdding)}>
        New folder
      </button>
    </div>
    ${isAdding && listed && html`<${NewDirectory} parent=${listed} onCreated=${enter} />`}
    <div class="picker destinations scroll" role="group" aria-label="Folders" tabindex="-1" ref=${box}>
      <${Loaded} from=${pages}>${() => (choices.length ? choices : html`<p class="empty">No folders inside</p>`)}<//>
    </div>
    <${Pager} pages=${{ ...pages, next }} />`;
}

/** @param {{parent: import("./create.js").Directory, onCreated: (path: string) => void}} props */
function NewDirectory({ parent, onCreated }) {
  const [typed, setTyped] = useState("");
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  useLayoutEffect(() => input.current?.focus(), []);
  const { run, busy, error } = useAction(async () => {
    const { path } = await create(parent, "mkdir", encodeName(typed));
    refresh();
    onCreated(path);
  });
  /** @param {KeyboardEvent} event */
  function onKeyDown(event) {
    if (event.key !== "Enter") return;
    event.preventDefault(); // The form around the picker would take the parent for the user's choice.
    run();
  }
  return html`<${Field} label="Name" inputRef=${input} value=${typed} onValue=${setTyped} onKeyDown=${onKeyDown}>
      <button type="button" aria-busy=${busy} onClick=${() => run()}>Create</button>
    <//>
    <${ErrorNotice} error=${error} />`;
}
