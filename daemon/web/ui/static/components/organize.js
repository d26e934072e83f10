// Creating, renaming, moving and deleting. Each change is a revision, and Undo takes that revision back.
import { call } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useListing } from "../lib/listing.js";
import { baseName, decode, display, isInside, join, parentOf, pathOf, revision, target } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { refresh, titleOf } from "../lib/session.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { Field, Icon, Loaded, Pager } from "./basic.js";

/** @import { MenuItem } from "./menu.js" */

/**
 * @typedef {object} Items
 * @property {string} folder
 * @property {string[]} paths
 * @property {(paths: string[]) => void} [onGone] receives those that are no longer where they were
 */

/**
 * change makes one change. Its paths are percent-encoded.
 * @param {string} folder
 * @param {{action: Api.ChangeRequest["action"], path: string, from?: string, text?: string, base?: string}} request
 */
export function change(folder, { path, from, ...rest }) {
  return call("change", { folder, path: target(folder, path).rel, from: from && target(folder, from).rel, ...rest });
}

/**
 * announce reports finished changes, and offers to take them back.
 * @param {string} text @param {string} folder @param {Api.ChangeResponse[]} results
 */
export function announce(text, folder, results, failed = false) {
  const revisions = results.map((result) => result.revision).filter(Boolean);
  let skipped = 0;
  // A revision leaves the list once it is undone, so that another try continues after a failure.
  async function undo() {
    try {
      while (revisions.length > 0) {
        const { result } = await call("undo", { target: target(folder), rev: revision(revisions.at(-1)) });
        skipped += result.skipped ?? 0;
        revisions.pop();
      }
      if (skipped > 0) notify(`Left ${count(skipped, "item")} alone, because of later changes`, { failed: true });
      else notify("The change was undone");
    } catch (error) {
      notify(`Could not undo: ${/** @type {Failure} */ (error).message}`, { failed: true, undo });
    }
    refresh();
  }
  refresh();
  notify(text, { failed, undo: revisions.length > 0 ? undo : undefined });
}

/**
 * creations returns the ways to add something to a directory.
 * @param {string} folder @param {string} directory @returns {MenuItem[]}
 */
export function creations(folder, directory) {
  /** @param {string} path */
  async function makeDirectory(path) {
    announce(`Created ${nameOf([path])}`, folder, [await change(folder, { action: "mkdir", path })]);
  }
  /** @param {string} path */
  async function makeFile(path) {
    announce(`Created ${nameOf([path])}`, folder, [await change(folder, { action: "save", path, text: "" })]);
    navigate(folderURL(folder, "edit", path));
  }
  const kinds = [
    { title: "New folder", icon: "folder-plus", initial: "", apply: makeDirectory },
    { title: "New text file", icon: "file-plus", initial: "Notes.txt", apply: makeFile },
  ];
  return kinds.map(({ icon, ...kind }) => ({
    label: kind.title,
    icon,
    action: () => openDialog(NameDialog, { ...kind, submit: "Create", directory }),
  }));
}

/**
 * rearrangements returns the ways to take items from their place.
 * @param {Items} items @returns {(MenuItem | false)[]}
 */
export function rearrangements(items) {
  return [
    items.paths.length === 1 && { label: "Rename", icon: "pencil", action: () => openDialog(RenameDialog, items) },
    { label: "Move", icon: "folder-input", action: () => openDialog(MoveDialog, items) },
    { label: "Delete", icon: "trash", danger: true, action: () => openDialog(DeleteDialog, items) },
  ];
}

/** @param {string[]} paths */
const nameOf = (paths) => (paths.length === 1 ? display(baseName(paths[0])) : count(paths.length, "item"));

/** @param {{title: string, submit: string, directory: string, initial: string, apply(path: string): unknown}} props */
function NameDialog({ title, submit, directory, initial, apply }) {
  const [name, setName] = useState(initial);
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  // Typing replaces the name, but not its extension.
  useLayoutEffect(() => input.current?.setSelectionRange(0, initial.replace(/(.)\.\w+$/, "$1").length), []);
  function action() {
    if (name.includes("/")) throw new Error("a name cannot contain a slash");
    if (["", ".", ".."].includes(name.trim())) throw new Error("choose another name");
    return apply(join(directory, encodeURIComponent(name.trim())));
  }
  return html`<${Dialog} title=${title} submit=${submit} action=${action}>
    <${Field} label="Name" required inputRef=${input} value=${name} onValue=${setName} />
  <//>`;
}

/** @param {Items} props */
function RenameDialog({ folder, paths: [from], onGone }) {
  /** @param {string} path */
  async function rename(path) {
    if (path === from) return;
    const result = await change(folder, { action: "rename", from, path });
    onGone?.([from]);
    announce(`Renamed ${nameOf([from])} to ${nameOf([path])}`, folder, [result]);
  }
  return html`<${NameDialog}
    title="Rename ${nameOf([from])}"
    submit="Rename"
    directory=${parentOf(from)}
    initial=${decode(baseName(from))}
    apply=${rename}
  />`;
}

/**
 * useEach changes items one by one, until one fails or the dialog is closed. Whatever was done by then can be undone.
 * @param {Items} items
 * @param {(path: string) => Promise<Api.ChangeResponse>} apply
 * @param {(subject: string) => string} describe
 */
function useEach({ folder, paths, onGone }, apply, describe) {
  const [position, setPosition] = useState(0);
  const [closed] = useState(() => new AbortController());
  useEffect(() => () => closed.abort(), []);
  // The results of a search can include both a directory and its contents, which go with it.
  const outermost = paths.filter((path) => !paths.some((other) => isInside(path, other)));

  async function run() {
    const results = [];
    let trouble = "";
    try {
      for (const path of outermost) {
        if (closed.signal.aborted) break;
        setPosition(results.length + 1);
        results.push(await apply(path));
      }
    } catch (error) {
      if (results.length === 0) throw error;
      trouble = `, but stopped at ${nameOf([outermost[results.length]])}: ${/** @type {Failure} */ (error).message}`;
    } finally {
      setPosition(0);
    }
    const done = outermost.slice(0, results.length);
    onGone?.(paths.filter((path) => done.some((gone) => path === gone || isInside(path, gone))));
    announce(describe(nameOf(done)) + trouble, folder, results, trouble !== "");
  }
  const progress = html`<p class="muted" role="status">${number(position)} of ${number(outermost.length)}…</p>`;
  return { run, progress: position > 1 && progress };
}

/** @param {Items} items */
function DeleteDialog(items) {
  const { run, progress } = useEach(
    items,
    (path) => change(items.folder, { action: "remove", path }),
    (subject) => `Deleted ${subject}`,
  );
  return html`<${Dialog} title="Delete ${nameOf(items.paths)}?" submit="Delete" danger action=${run}>
    <p>This deletes ${items.paths.length === 1 ? "it" : "them"} for everyone who has this folder. You can undo that.</p>
    ${progress}
  <//>`;
}

/** @param {Items} items */
function MoveDialog(items) {
  const { folder } = items;
  const [directory, setDirectory] = useState(parentOf(items.paths[0]));
  const paths = items.paths.filter((path) => parentOf(path) !== directory);
  const { run, progress } = useEach(
    { ...items, paths },
    (from) => change(folder, { action: "rename", from, path: join(directory, baseName(from)) }),
    (subject) => `Moved ${subject} to ${nameOf([directory]) || titleOf(folder)}`,
  );
  return html`<${Dialog} title="Move ${nameOf(items.paths)}" submit="Move here" disabled=${!paths.length} action=${run}>
    <${DirectoryPicker} folder=${folder} value=${directory} onValue=${setDirectory} except=${items.paths} />
    ${progress}
  <//>`;
}

/**
 * DirectoryPicker walks through a folder. It does not enter the directories in except.
 * @param {{folder: string, value: string, onValue: (path: string) => void, except?: string[]}} props
 */
export function DirectoryPicker({ folder, value, onValue, except = [] }) {
  const pages = useListing({ target: target(folder, value), sort: "name" });
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  /** @param {string} path */
  function enter(path) {
    box.current?.focus(); // The button is about to disappear.
    onValue(path);
  }
  const entries = pages.data?.items ?? [];
  const directories = entries.filter((entry) => entry.kind === "directory").map((entry) => pathOf(entry));
  const choices = directories.map(
    (path) =>
      html`<button type="button" class="quiet" disabled=${except.includes(path)} onClick=${() => enter(path)}>
        <span class="entry directory push"><${Icon} name="folder" />${nameOf([path])}</span>
        <${Icon} name="chevron-right" />
      </button>`,
  );
  // Directories come first, so there are no more after a file.
  const next = directories.length === entries.length ? pages.next : null;
  return html`<div class="selectable">
      <button type="button" aria-label="Up" disabled=${!value} onClick=${() => enter(parentOf(value))}>
        <${Icon} name="arrow-up" />
      </button>
      <strong role="status">${[titleOf(folder), ...display(value).split("/")].filter(Boolean).join(" / ")}</strong>
    </div>
    <div class="picker destinations scroll" role="group" aria-label="Folders" tabindex="-1" ref=${box}>
      <${Loaded} from=${pages}>${() => (choices.length ? choices : html`<p class="empty">No folders inside</p>`)}<//>
    </div>
    <${Pager} pages=${{ ...pages, next }} />`;
}
