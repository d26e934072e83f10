// A directory's files, now or at an earlier time.
import { Dialog, openDialog } from "../components/actions.js";
import { Card, Empty, Icon, Loaded, Notice, Sentence } from "../components/basic.js";
import { BatchDialog } from "../components/batch.js";
import { creations } from "../components/create.js";
import {
  Commands,
  EntryRow,
  EntryTable,
  iconOf,
  keyOf,
  labelWithin,
  ListingNote,
  ListingPager,
  SelectionBar,
  useEntrySelection,
  useSearch,
} from "../components/entries.js";
import { actionsOn, canChange, makeLink } from "../components/fileactions.js";
import { Breadcrumbs, TimePicker } from "../components/history.js";
import { Menu } from "../components/menu.js";
import { rearrangements } from "../components/organize.js";
import { Thumbnail, Viewer } from "../components/photos.js";
import { RollbackDialog } from "../components/restore.js";
import { DropTarget, UploadButton } from "../components/upload.js";
import { download } from "../lib/api.js";
import { Arrangements } from "../lib/arrangements.js";
import { count, revisionName } from "../lib/format.js";
import { useListing } from "../lib/listing.js";
import { baseName, decode, display, itemOf, pathOf, revision, target, versionAt } from "../lib/path.js";
import { folderURL, followRename, navigate } from "../lib/router.js";
import { admin, canRestore, titleOf, useChange } from "../lib/session.js";
import { html, useLayoutEffect, useState } from "../lib/view.js";

/** @import { PageProps } from "./folder.js" */
/** @typedef {ReturnType<typeof useDirectory>} Directory */

const orders = {
  "": "Default order",
  name: "Name, A to Z",
  "-name": "Name, Z to A",
  "-time": "Newest first",
  time: "Oldest first",
  "-taken": "Date taken, newest first",
  taken: "Date taken, oldest first",
  "-size": "Largest first",
  size: "Smallest first",
};

const arrangements = new Arrangements(localStorage, `lockstep-arrangements:${location.pathname}`);

/**
 * useArrangement returns the view and the order in the address, or else those that were last chosen for the directory.
 * @param {PageProps} props
 */
function useArrangement({ folder, path, query }) {
  const directory = `${folder.name}/${path}`;
  const [chosen, setChosen] = useState(() => arrangements.get(directory));
  const { view = chosen.view, sort = chosen.sort, ...otherQuery } = query;
  /** @param {import("../lib/arrangements.js").Arrangement} changes */
  function arrange(changes) {
    const next = { view, sort, ...changes };
    arrangements.set(directory, next);
    setChosen(next);
    if (query.view || query.sort) navigate(folderURL(folder.name, "files", path, otherQuery));
  }
  return { view, sort, otherQuery, arrange };
}

/**
 * useDirectory holds the state that the parts of the page share.
 * @param {PageProps} props
 */
function useDirectory({ folder, path, query }) {
  const [search, searchBox] = useSearch();
  const { view, sort, otherQuery, arrange } = useArrangement({ folder, path, query });
  const change = useChange();
  const wanted = query.time ? { kind: "time", time: query.time, text: query.time } : revision(query.rev);
  const isPast = wanted.kind !== "head";
  const order = Object.keys(orders).find((key) => key === sort) ?? "";
  const request = {
    target: target(folder.name, path),
    rev: wanted,
    search,
    recursive: search !== "",
    sort: /** @type {Api.BrowseRequest["sort"]} */ (order.replace("-", "") || undefined),
    descending: order.startsWith("-"),
  };
  const pages = useListing(request, isPast ? "" : change);
  const entries = pages.data?.items ?? [];
  const pathNow = pages.data && !isPast ? pathOf(pages.data) : path;
  useLayoutEffect(() => {
    if (decode(pathNow) !== decode(path)) followRename(pathNow);
  }, [pathNow]);
  const currentPaths = isPast ? [] : [path, ...entries.map((entry) => pathOf(entry))];
  return {
    folder,
    path,
    id: pages.directory,
    /** Links to other directories keep this query. Each has its own view and order. */
    query: otherQuery,
    arrange,
    request,
    order,
    searchBox,
    pages,
    entries,
    isPast,
    /** The revision of a past listing, which is 0 until it is known. */
    rev: isPast ? (pages.data?.revision ?? 0) : undefined,
    view: view ?? (pages.data?.mostlyPhotos ? "grid" : "list"),
    selection: useEntrySelection(JSON.stringify(wanted), entries),
    notHere: admin.value?.useNotHere(folder.name, currentPaths) ?? new Set(),
    /** @param {import("../lib/router.js").NewQuery} changes */
    show: (changes) => navigate(folderURL(folder.name, "files", path, { ...query, ...changes })),
  };
}

/** @param {PageProps} props */
export function Files(props) {
  const directory = useDirectory(props);
  const { path, pages, isPast, notHere, selection } = directory;
  const place = { folder: props.folder.name, id: directory.id, path };
  const { NotHereNotice, PurgeOption } = admin.value ?? {};
  if (pages.wasDeleted) return html`<${DeletedDirectory} ...${directory} />`;
  return html`${isPast && html`<${PastNotice} ...${directory} />`}
    ${notHere.has(path) && html`<${NotHereNotice} ...${place} />`}
    <${Card}>
      <${Toolbar} ...${directory} />
      <${ListingNote} pages=${pages} />
      <div class=${selection.keys.length > 0 ? "selecting" : "unselected"}>
        <${Loaded} from=${pages}>${() => html`<${Entries} ...${directory} />`}<//>
      </div>
      <${ListingPager} pages=${pages} />
    <//>
    ${canChange(directory) && html`<${DropTarget} ...${place} />`}
    <${Selected} ...${directory} />
    ${isPast && path && PurgeOption && html`<${PurgeOption} ...${place} />`}`;
}

/** @param {Directory} directory */
function DeletedDirectory({ folder, path }) {
  return html`<${Card}>
    <${Empty} icon="trash" title="${display(baseName(path))} has been deleted, or moved to another folder">
      <div class="inline">
        <a class="button" href=${folderURL(folder.name)}>Go to ${titleOf(folder.name)}</a>
        ${folder.history && html`<a class="button" href=${folderURL(folder.name, "deleted")}>Show deleted files</a>`}
      </div>
    <//>
  <//>`;
}

/** @param {Directory} directory */
function PastNotice({ folder, id, path, rev = 0, pages, show }) {
  const restore = () => openDialog(RollbackDialog, { folder: folder.name, id, path, to: rev });
  const label = path ? "Restore this folder" : "Roll back to here";
  const actions = html`<button onClick=${() => show({ rev: null, time: null })}>Back to now</button>
    ${canRestore(folder.name) && html`<button disabled=${!rev} onClick=${restore}>${label}</button>`}`;
  return html`<${Notice} actions=${actions}>
    You are looking at ${rev ? revisionName(rev) : "the past"}. <${Sentence} text=${pages.data?.notice} />
  <//>`;
}

/**
 * zip downloads items, or without any, the whole directory.
 * @param {Directory} directory @param {import("../lib/path.js").Item[]} items
 */
function zip({ folder, path, rev }, items = []) {
  const relative = items.map((selected) => target(folder.name, selected.path).rel);
  return download({ ...versionAt(folder.name, path, rev), paths: relative }, "zip-link");
}

/**
 * link makes a link to what is selected, or else to the whole directory. It must never show more than the selection.
 * @param {Directory} directory
 */
function link({ folder, path, rev, entries, selection }) {
  const paths = selection.items.map((item) => item.path);
  if (paths.length > 1) return openDialog(OneLinkDialog, { selected: paths.length });
  const [linked = path] = paths;
  const entry = entries.find((listed) => pathOf(listed) === linked); // The selection may be on another page.
  return makeLink({ folder, path: linked, rev }, entry?.kind !== "file");
}

/** @param {{selected: number}} props */
function OneLinkDialog({ selected }) {
  return html`<${Dialog} title="A link shows one file or one folder">
    <p>
      You have selected ${count(selected, "item")}. Select only one, or put them into a folder of their own and make a
      link to that.
    </p>
  <//>`;
}

/** @param {Directory} directory */
function Toolbar(directory) {
  const { folder, id, path, query, request, rev } = directory;
  const [expanded, setExpanded] = useState(request.search !== "");
  const actions = [
    { label: "Download as zip", icon: "download", action: () => zip(directory) },
    folder.links && { label: "Make a link", icon: "link", action: () => link(directory) },
  ];
  const isIdentified = path === "" || id !== undefined; // Until then, a rename could mislead what is created here.
  const additions = html`<div class="inline additions">
    <${UploadButton} class="primary" folder=${folder.name} id=${id} path=${path} />
    <${Menu} subject="New" disabled=${!isIdentified} items=${creations({ folder: folder.name, id, path })}
      ><${Icon} name="plus" />New<//
    >
  </div>`;
  return html`<header class="toolbar ${directory.view === "grid" ? "compact" : ""}">
    <${Breadcrumbs} folder=${folder.name} path=${path} query=${query} />
    ${canChange(directory) && additions}
    <button
      class="quiet more narrow"
      aria-label="Search and options"
      aria-expanded=${expanded}
      onClick=${() => setExpanded(!expanded)}
    >
      <${Icon} name="search" />
    </button>
    ${rev !== 0 && html`<${Menu} subject="this folder" items=${actions} />`}
    <div class="inline options ${expanded ? "" : "wide"}"><${Options} ...${directory} /></div>
  </header>`;
}

/** @param {Directory} directory */
function Options({ folder, query, searchBox, order, view, show, arrange }) {
  const onOrder = (/** @type {EventOn<HTMLSelectElement>} */ event) => arrange({ sort: event.target.value });
  const onTime = (/** @type {string | null} */ time) => show({ rev: null, time });
  const views = Object.entries({ list: "List", grid: "Grid" }).map(
    ([value, label]) =>
      html`<button aria-pressed=${value === view} onClick=${() => arrange({ view: value })}>${label}</button>`,
  );
  return html`${searchBox}
    <select aria-label="Sort by" value=${order} onChange=${onOrder}>
      ${Object.entries(orders).map(([value, label]) => html`<option value=${value}>${label}</option>`)}
    </select>
    ${folder.history && html`<${TimePicker} label="As of" value=${query.time} onValue=${onTime} />`}
    <div class="segmented" role="group" aria-label="View">${views}</div>`;
}

/** @param {Directory} directory */
function Entries(directory) {
  const { folder, entries, request, order, selection, arrange } = directory;
  if (entries.length === 0 && request.search) return html`<${Empty} icon="search" title="No names match" />`;
  if (entries.length === 0) return html`<${Empty} icon="folder" title="This folder is empty" />`;
  const items = entries.map((entry) => present(directory, entry));
  if (directory.view === "grid")
    return html`<ul class="photos">
      ${items.map((item, index) => html`<${Tile} key=${item.path} ...${item} directory=${directory} index=${index} />`)}
    </ul>`;
  return html`<${EntryTable}
    event="Modified"
    anonymous=${!folder.history}
    select=${selection.pageCheckbox}
    order=${order || "name"}
    onOrder=${(/** @type {string} */ sort) => arrange({ sort })}
  >
    ${items.map((item) => html`<${EntryRow} key=${item.path} ...${item}>${item.menu}<//>`)}
  <//>`;
}

/**
 * present returns what a row and a tile both show of an entry.
 * @param {Directory} directory @param {Api.ListEntry} entry
 */
function present({ folder, path: parent, query, rev, selection, notHere }, entry) {
  const path = pathOf(entry);
  const key = keyOf(itemOf(entry));
  const label = labelWithin(parent, path);
  // The menu of an item outside the selection could be taken for that of the selection.
  const isLeftOut = selection.keys.length > 0 && !selection.keys.includes(key);
  const allowed = { ...folder, links: folder.links && !isLeftOut };
  const actions = [
    { label: "Select", icon: "circle-check", action: () => selection.select([key]) },
    ...actionsOn({ folder: allowed, path, rev }, entry, selection.deselectItems),
  ];
  const isDirectory = entry.kind === "directory";
  return {
    entry,
    path,
    label,
    href: isDirectory ? folderURL(folder.name, "files", path, query) : folderURL(folder.name, "view", path, { rev }),
    select: selection.checkbox(`Select ${label}`, [key]),
    gestures: selection.gestures(key),
    menu: html`<${Menu} subject=${label} items=${actions} />`,
    notHere: notHere.has(path) && !notHere.has(parent), // Otherwise a notice says it.
  };
}

/** @param {ReturnType<typeof present> & {directory: Directory, index: number}} props */
function Tile({ entry, path, label, href, select, gestures, menu, notHere, directory, index }) {
  const { folder, request, pages } = directory;
  const page = pages.data;
  if (!page) return null;
  const note = entry.provisional ? "Provisional, not on disk" : notHere && "Not on this machine";
  const caption = html`<span class="caption">${label}</span>${note && html`<small class="caption">${note}</small>`}`;
  const version = versionAt(folder.name, path, folder.history ? page.revision : undefined);
  const open = () =>
    openDialog(Viewer, { folder: folder.name, request, start: { cursors: pages.cursors, page, index } });
  const content =
    page.images[index] < 0
      ? html`<a href=${href}
          ><span class="picture"><${Icon} name=${iconOf(entry)} /></span>${caption}</a
        >`
      : html`<button onClick=${open}><${Thumbnail} key=${entry.content} version=${version} />${caption}</button>`;
  return html`<li title=${label} ...${gestures}>${content}${select}${menu}</li>`;
}

/** @param {Directory} directory */
function Selected(directory) {
  const { folder, rev, isPast, view, selection } = directory;
  if (rev === 0) return null;
  const batch = { folder: folder.name, items: selection.items, onDone: selection.deselectItems };
  const undo = () => openDialog(BatchDialog, { ...batch, operation: "undo" });
  const restore = () => openDialog(BatchDialog, { ...batch, operation: "rollback", rev: revision(rev) });
  const goBack = { label: isPast ? "Restore" : "Undo", icon: "rotate-ccw", action: isPast ? restore : undo };
  const actions = [
    { label: "Download", icon: "download", action: () => zip(directory, selection.items) },
    canRestore(folder.name) && goBack,
    ...(isPast ? [] : rearrangements(batch)),
  ];
  return html`<${SelectionBar} selection=${selection} all=${view === "grid" && selection.pageCheckbox}>
    <${Commands} actions=${actions} />
  <//>`;
}
