// Creating, renaming, moving and deleting. Each change is a revision, and Undo takes that revision back.
import { call } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useListing } from "../lib/listing.js";
import { baseName, decode, display, join, parentOf, pathOf, revision, target } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { folderNamed, refresh, session, titleOf } from "../lib/session.js";
import { html, useEffect, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { Field, Icon, Loaded, Notice, Pager } from "./basic.js";

/** @import { MenuItem } from "./menu.js" */

/**
 * @typedef {object} Items
 * @property {string} folder
 * @property {string[]} paths
 * @property {boolean} [onlyFiles] is set if none of them can be a directory
 * @property {(paths: string[]) => void} [onGone] receives those that are no longer where they were
 */

/** @typedef {Api.ChangeResponse & {folder: string}} Change */

/**
 * Undoable is a revision of a folder. If it has removed a file that moved to another folder, copy has added it there.
 * @typedef {{folder: string, revision: number, copy?: Undoable}} Undoable
 */

/**
 * change makes one change. Its paths are percent-encoded.
 * @param {string} folder
 * @param {{action: Api.ChangeRequest["action"], path: string, from?: string, text?: string, base?: string}} request
 * @returns {Promise<Change>}
 */
export async function change(folder, { path, from, ...rest }) {
  const paths = { path: target(folder, path).rel, from: from && target(folder, from).rel };
  const response = await call("change", { folder, ...paths, ...rest });
  return { ...response, folder };
}

/**
 * move takes an item to a path in any folder. Only a file can leave its own.
 * @param {string} fromFolder @param {string} from @param {string} folder @param {string} path
 * @returns {Promise<Undoable>}
 */
async function move(fromFolder, from, folder, path) {
  if (fromFolder === folder) return change(folder, { action: "rename", from, path });
  const paths = { from: target(fromFolder, from).rel, path: target(folder, path).rel };
  const { removal, copy } = await call("move", { from_folder: fromFolder, folder, ...paths });
  return { folder: fromFolder, revision: removal, copy: { folder, revision: copy } };
}

/**
 * announce reports finished changes, and offers to take them back.
 * @param {string} text @param {Undoable[]} results
 */
export function announce(text, results, failed = false) {
  const revisions = results.filter((result) => result.revision);
  let skipped = 0;
  // A revision leaves the list once it is undone, so that another try continues after a failure.
  async function undo() {
    try {
      while (revisions.length > 0) {
        const last = revisions[revisions.length - 1];
        const { result } = await call("undo", { target: target(last.folder), rev: revision(last.revision) });
        skipped += result.skipped ?? 0;
        revisions.pop();
        // Unless the original is back, its copy is the only one, and must stay.
        if (last.copy?.revision && result.changes > 0) revisions.push(last.copy);
        else if (last.copy && !result.skipped) skipped++;
      }
      if (skipped > 0) notify(`Left ${count(skipped, "item")} alone, because of later changes`, { failed: true });
      else notify("The change was undone");
    } catch (error) {
      notify(`Could not undo: ${/** @type {Failure} */ (error).message}`, { failed: true, undo });
    }
    refresh();
  }
  refresh();
  notify(text, { failed, undo: revisions.length > 0 ? undo : undefined, change: revisions.at(-1) });
}

/**
 * creations returns the ways to add something to a directory.
 * @param {string} folder @param {string} directory @returns {MenuItem[]}
 */
export function creations(folder, directory) {
  /** @param {string} path */
  async function makeDirectory(path) {
    announce(`Created ${nameOf([path])}`, [await change(folder, { action: "mkdir", path })]);
  }
  /** @param {string} path */
  async function makeFile(path) {
    announce(`Created ${nameOf([path])}`, [await change(folder, { action: "save", path, text: "" })]);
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
 * rearrangements returns the ways to take items from their place. There is one group for each folder. Those of
 * read-only folders are left alone, and at least one group must be of another folder.
 * @param {...Items} all @returns {(MenuItem | false)[]}
 */
export function rearrangements(...all) {
  const groups = all.filter(({ folder }) => folderNamed(folder)?.write);
  const readOnly = all.filter((group) => !groups.includes(group));
  const isSingle = pathsIn(all).length === 1;
  return [
    isSingle && { label: "Rename", icon: "pencil", action: () => openDialog(RenameDialog, all[0]) },
    { label: "Move", icon: "folder-input", action: () => openDialog(MoveDialog, { groups, readOnly }) },
    { label: "Delete", icon: "trash", danger: true, action: () => openDialog(DeleteDialog, { groups, readOnly }) },
  ];
}

/** @param {Items[]} groups */
const pathsIn = (groups) => groups.flatMap((group) => group.paths);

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
    announce(`Renamed ${nameOf([from])} to ${nameOf([path])}`, [result]);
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
 * isBelow reports whether path is inside one of the directories, at any depth.
 * @param {string} path @param {Set<string>} directories
 */
function isBelow(path, directories) {
  for (let parent = parentOf(path); parent; parent = parentOf(parent)) {
    if (directories.has(parent)) return true;
  }
  return false;
}

/**
 * outermost leaves out what goes with a directory. The results of a search can include both that and its contents.
 * @param {Items} items
 */
function outermost({ folder, paths }) {
  const all = new Set(paths);
  return paths.filter((path) => !isBelow(path, all)).map((path) => ({ folder, path }));
}

/**
 * useEach changes items one by one, until one fails or the dialog is closed. Whatever was done by then can be undone.
 * @param {Items[]} groups
 * @param {(folder: string, path: string) => Promise<Undoable>} apply
 * @param {(subject: string) => string} describe
 */
function useEach(groups, apply, describe) {
  const [position, setPosition] = useState(0);
  const [closed] = useState(() => new AbortController());
  useEffect(() => () => closed.abort(), []);
  const steps = groups.flatMap(outermost);

  async function run() {
    const results = [];
    let trouble = "";
    try {
      for (const { folder, path } of steps) {
        if (closed.signal.aborted) break;
        setPosition(results.length + 1);
        results.push(await apply(folder, path));
      }
    } catch (error) {
      if (results.length === 0) throw error;
      trouble = `, but stopped at ${nameOf([steps[results.length].path])}: ${/** @type {Failure} */ (error).message}`;
    } finally {
      setPosition(0);
    }
    const done = steps.slice(0, results.length);
    for (const { folder, paths, onGone } of groups) {
      const gone = new Set(done.filter((step) => step.folder === folder).map((step) => step.path));
      onGone?.(paths.filter((path) => gone.has(path) || isBelow(path, gone)));
    }
    announce(describe(nameOf(done.map((step) => step.path))) + trouble, results, trouble !== "");
  }
  const progress = html`<p class="muted" role="status">${number(position)} of ${number(steps.length)}…</p>`;
  return { run, progress: position > 1 && progress };
}

/** @param {{groups: Items[]}} props */
function ReadOnlyNotices({ groups }) {
  return groups.map(
    ({ folder, paths }) =>
      html`<${Notice}>${nameOf(paths)} will be left alone, because ${titleOf(folder)} is read-only.<//>`,
  );
}

/** @param {{groups: Items[], readOnly: Items[]}} props */
function DeleteDialog({ groups, readOnly }) {
  const { run, progress } = useEach(
    groups,
    (folder, path) => change(folder, { action: "remove", path }),
    (subject) => `Deleted ${subject}`,
  );
  const paths = pathsIn(groups);
  const where = groups.length === 1 ? "this folder" : "their folders";
  return html`<${Dialog} title="Delete ${nameOf(paths)}?" submit="Delete" danger action=${run}>
    <p>This deletes ${paths.length === 1 ? "it" : "them"} for everyone who has ${where}. You can undo that.</p>
    <${ReadOnlyNotices} groups=${readOnly} />
    ${progress}
  <//>`;
}

/**
 * MoveDialog asks for one destination, in any folder that the user may change.
 * @param {{groups: Items[], readOnly: Items[]}} props
 */
function MoveDialog({ groups, readOnly }) {
  const [to, setTo] = useState({ folder: groups[0].folder, directory: parentOf(groups[0].paths[0]) });
  const moving = groups.map((group) => {
    const paths = group.paths.filter((path) => group.folder !== to.folder || parentOf(path) !== to.directory);
    return { ...group, paths };
  });
  const changed = moving.filter(({ paths }) => paths.length > 0);
  const { run, progress } = useEach(
    changed,
    (folder, from) => move(folder, from, to.folder, join(to.directory, baseName(from))),
    (subject) => `Moved ${subject} to ${nameOf([to.directory]) || titleOf(to.folder)}`,
  );
  const writable = (session.value?.folders ?? []).filter(({ write }) => write).map(({ name }) => name);
  // The items may be in a private folder, which the session does not list.
  const folders = [...new Set([...writable, ...groups.map(({ folder }) => folder)])];
  const mayStrandDirectory = groups.some(({ folder, onlyFiles }) => folder !== to.folder && !onlyFiles);
  const folderChoice = html`<${Field}
    label="Move to"
    options=${Object.fromEntries(folders.map((name) => [name, titleOf(name)]))}
    value=${to.folder}
    onValue=${(/** @type {string} */ folder) => setTo({ folder, directory: "" })}
    help=${mayStrandDirectory ? `Only files can go there. Folders move only within ${titleOf(groups[0].folder)}.` : undefined}
  />`;
  const title = `Move ${nameOf(pathsIn(groups))}`;
  return html`<${Dialog} title=${title} submit="Move here" disabled=${changed.length === 0} action=${run}>
    <${ReadOnlyNotices} groups=${readOnly} />
    ${folders.length > 1 && folderChoice}
    <${DirectoryPicker}
      key=${to.folder}
      folder=${to.folder}
      value=${to.directory}
      onValue=${(/** @type {string} */ directory) => setTo({ ...to, directory })}
      except=${groups.find(({ folder }) => folder === to.folder)?.paths}
    />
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
