// The photos and videos of all folders, by the date on which they were taken.
import { Dialog, notify, openDialog } from "../components/actions.js";
import { Badge, Checkbox, Empty, ErrorNotice, Icon, Loading, PageHeader } from "../components/basic.js";
import { Commands, SelectionBar, useSelection } from "../components/entries.js";
import { rearrangements } from "../components/organize.js";
import { PhotoGrid, saveBookmark } from "../components/photogrid.js";
import { photoOf } from "../components/photos.js";
import { PhotoBackup } from "../components/upload.js";
import { call, download } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { pathOf, target, versionAt } from "../lib/path.js";
import { Library, parseKey } from "../lib/photolibrary.js";
import { admin, folderNamed, titleOf, useChange } from "../lib/session.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";

/** @import { Selection } from "../components/entries.js" */
/** @import { Bookmark } from "../components/photogrid.js" */
/** @import { Item } from "../lib/path.js" */
/** @import { Place } from "../lib/photolibrary.js" */
/** @import { Session } from "../lib/session.js" */

const POLL_MS = 2000;

/** MAX_ZIPPED is the most paths that zip-link takes. */
const MAX_ZIPPED = 5000;

/**
 * photoFolders returns the names of the folders whose photos the page can show. A login has none. Nor does the daemon
 * list the photos of a share that it has accepted, which is the only kind of folder where an administrator lacks links.
 * @param {Session | null} user
 */
export function photoFolders(user) {
  const withHistory = user?.folders.filter((folder) => folder.history) ?? [];
  return withHistory.filter((folder) => folder.links || !admin.value).map((folder) => folder.name);
}

/**
 * useHiddenFolders remembers the folders that the user has turned off, rather than on, so that a new one is shown.
 * @param {Session} user
 * @returns {[string[], (names: string[]) => void]}
 */
function useHiddenFolders(user) {
  const storageKey = `lockstep-hidden-photos:${location.pathname}:${user.person ?? ""}`;
  const [hidden, setHidden] = useState(() => JSON.parse(localStorage.getItem(storageKey) ?? "[]"));
  /** @param {string[]} names */
  function save(names) {
    localStorage.setItem(storageKey, JSON.stringify(names));
    setHidden(names);
  }
  return [hidden, save];
}

/** @param {{user: Session}} props */
export function Photos({ user }) {
  const all = photoFolders(user);
  const [hidden, setHidden] = useHiddenFolders(user);
  const shown = all.filter((name) => !hidden.includes(name));
  const isFiltered = shown.length < all.length;
  const choose = () => openDialog(FolderDialog, { all, hidden, onHidden: setHidden });
  const chooser = html`<button class="quiet" onClick=${choose}>
    <${Icon} name="folder" />${isFiltered ? `${shown.length} of ${count(all.length, "folder")}` : "All folders"}
  </button>`;
  const hasChoice = all.length > 1 || isFiltered;
  return html`<${Gallery} key=${JSON.stringify(hidden)} folders=${isFiltered ? shown : undefined}>
    ${hasChoice && chooser}
  <//>`;
}

/** @param {{all: string[], hidden: string[], onHidden: (names: string[]) => void}} props */
function FolderDialog({ all, hidden, onHidden }) {
  const [chosen, setChosen] = useState(all.filter((name) => !hidden.includes(name)));
  const boxes = all.map((name) => {
    const others = chosen.filter((other) => other !== name);
    const onValue = (/** @type {boolean} */ checked) => setChosen(checked ? [...others, name] : others);
    return html`<${Checkbox} value=${chosen.includes(name)} onValue=${onValue}>${titleOf(name)}<//>`;
  });
  const apply = () => onHidden(all.filter((name) => !chosen.includes(name)));
  return html`<${Dialog} title="Show photos from" submit="Show" disabled=${chosen.length === 0} action=${apply}>
    ${boxes}
  <//>`;
}

/**
 * useLibrary follows the photos of some folders, unless it is paused or the page is hidden. A new library replaces the
 * old one only when it has the photos around the bookmark, so that the screen never goes blank.
 * @param {string[] | undefined} folders @param {Bookmark} bookmark @param {boolean} isPaused
 */
function useLibrary(folders, bookmark, isPaused) {
  const [polls, setPolls] = useState(0);
  const change = useChange();
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setPolls((polls) => polls + 1), POLL_MS);
    return () => clearInterval(timer);
  }, []);
  // The last answer stays on the screen after a failure.
  const latest = useRef(/** @type {{library?: Library, reading?: boolean, unread?: number}} */ ({}));
  /** @param {AbortSignal} signal */
  async function update(signal) {
    let { library } = latest.current;
    const overview = await call("photos/days", { folders, known: library?.version }, signal);
    if (overview.version !== library?.version) {
      library = new Library(folders, overview);
      await library.loadAround(bookmark.current, signal);
    }
    latest.current = { library, reading: overview.reading, unread: overview.unread };
  }
  const { error, reload } = useLoad(update, "", isPaused ? "paused" : `${polls} ${change}`);
  return { ...latest.current, error, reload, polls };
}

/** @param {{folders?: string[], children: Children}} props Without folders, it shows all. */
function Gallery({ folders, children }) {
  const bookmark = useRef(history.state?.bookmark ?? null);
  const [opened, setOpened] = useState(/** @type {{library: Library, index: number} | null} */ (null));
  // Closing the viewer goes back in history, and the browser then scrolls to where it was. That must still be right.
  const { library, reading, unread, error, reload, polls } = useLibrary(folders, bookmark, opened !== null);

  /** @param {Place} start @param {Place} end */
  async function between(start, end) {
    if (!library) return [];
    const copy = library.copy();
    const last = copy.indexOf(end);
    await copy.loadAround(start);
    const first = copy.indexOf(start);
    return copy.keys(Math.min(first, last), Math.max(first, last) + 1);
  }
  const selection = useSelection("", between);

  function content() {
    if (!library) return error ? html`<${ErrorNotice} error=${error} retry=${reload} />` : html`<${Loading} />`;
    if (library.count === 0) return html`<${NoPhotos} reading=${reading} isFiltered=${Boolean(folders)} />`;
    /** @param {number} index */
    const onOpen = (index) => {
      saveBookmark(bookmark);
      setOpened({ library: library.copy(), index });
    };
    return html`<${PhotoGrid} ...${{ library, bookmark, selection, onOpen }} retry=${polls} />`;
  }
  const progress = html`<span
      class="spinner"
    />${unread ? `Reading ${count(unread, "file")}…` : "Looking for photos…"}`;
  const status = library && error ? "Not up to date" : reading && progress;
  return html`<div class="gallery ${selection.keys.length > 0 ? "selecting" : ""}">
      <${PageHeader} title="Photos" badge=${html`<small class="inline" role="status">${status}</small>`}>${children}<//>
      ${content()}
    </div>
    <${Selected} selection=${selection} />
    ${opened && html`<${LibraryViewer} ...${opened} onClose=${() => setOpened(null)} />`}`;
}

/** @param {{reading?: boolean, isFiltered: boolean}} props */
function NoPhotos({ reading, isFiltered }) {
  if (reading) return html`<${Empty} icon="image" title="Your photos will appear here as they are found" />`;
  if (isFiltered) return html`<${Empty} icon="image" title="The folders that you chose have no photos" />`;
  return html`<${Empty} icon="image" title="No photos yet">
    <p>Photos and videos that you put into any of your folders appear here, by the date on which they were taken.</p>
    <div class="inline">
      <a class="button" href="#/">Go to your files</a>
      <button onClick=${() => openDialog(PhotoBackup)}>Back up a phone's photos</button>
    </div>
  <//>`;
}

/** @param {{library: Library, index: number, onClose: () => void}} props */
function LibraryViewer({ library, index, onClose }) {
  const { data: code, error } = useLoad(() => import("../photos/viewer.js"));
  /** @param {number} wanted */
  async function at(wanted) {
    await library.load(wanted, wanted + 1);
    const photo = library.at(wanted);
    return photo && photoOf({ folder: photo.folder, path: pathOf(photo), size: photo.size, taken: photo.taken });
  }
  useEffect(() => {
    if (code) return new code.Viewer({ count: library.count, isCounted: true, at }, index, onClose).remove;
    if (!error) return;
    notify("The viewer could not be loaded. Reload the page", { failed: true });
    onClose();
  }, [code, error]);
  return null;
}

/**
 * byFolder splits a selection into the items of each folder.
 * @param {Selection} selection
 */
function byFolder(selection) {
  /** @type {Map<string, Map<Item, string>>} the key of each item of each folder */
  const folders = new Map();
  for (const key of selection.keys) {
    const { folder, id, path } = parseKey(key);
    const keys = folders.get(folder) ?? new Map();
    keys.set({ id, path }, key);
    folders.set(folder, keys);
  }
  return [...folders].map(([folder, keys]) => ({
    folder,
    items: [...keys.keys()],
    onDone: (/** @type {Item[]} */ done) => selection.deselect(done.map((item) => keys.get(item) ?? "")),
  }));
}

/**
 * save downloads a zip file for each folder, or the photo itself where only one is selected.
 * @param {{folder: string, items: Item[]}[]} groups
 */
async function save(groups) {
  if (groups.some(({ items }) => items.length > MAX_ZIPPED))
    throw new Error(`one download can have ${number(MAX_ZIPPED)} photos at most. Select fewer`);
  for (const { folder, items } of groups) {
    const paths = items.map(({ path }) => path);
    const relative = paths.map((path) => target(folder, path).rel);
    if (paths.length === 1) await download(versionAt(folder, paths[0]));
    else await download({ ...versionAt(folder, ""), paths: relative }, "zip-link");
  }
  if (groups.length > 1) notify(`Started ${groups.length} downloads, one for each folder`);
}

/** @param {{selection: Selection}} props */
function Selected({ selection }) {
  const groups = byFolder(selection);
  const isChangeable = groups.some(({ folder }) => folderNamed(folder)?.write);
  const actions = [{ label: "Download", icon: "download", action: () => save(groups) }, ...rearrangements(...groups)];
  return html`<${SelectionBar} selection=${selection}>
    ${!isChangeable && html`<${Badge} label="Read only" />`}
    <${Commands} actions=${actions} />
  <//>`;
}
