// A folder's files at any revision, and its deleted files.
import { Button, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Icon, Loaded, Notice, Pager, Provisional, Sentence } from "../components/basic.js";
import { BatchDialog } from "../components/batch.js";
import { Breadcrumbs, historyVersion, TimePicker } from "../components/history.js";
import { LinkDialog } from "../components/links.js";
import { Thumbnail, Viewer } from "../components/photos.js";
import { erasures, PurgeOption, Purges } from "../components/purge.js";
import { recover, RollbackDialog } from "../components/restore.js";
import { NotHere, NotHereNotice, useExcluded } from "../components/selection.js";
import { DropTarget, UploadButton } from "../components/upload.js";
import { download, revision } from "../lib/api.js";
import { bytes, dateTime, number, revisionName } from "../lib/format.js";
import { useDebounced, useStore } from "../lib/hooks.js";
import { PAGE_SIZE, useListing } from "../lib/listing.js";
import { display, pathOf, target, versionAt } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { canEdit } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

const kindIcons = { directory: "folder", file: "file", symlink: "link" };

const orders = {
  "": "Default order",
  name: "Name, A to Z",
  "-name": "Name, Z to A",
  "-time": "Newest first",
  time: "Oldest first",
  "-size": "Largest first",
  size: "Smallest first",
};

// useSearch saves its text in the browser's history entry, so that Back returns to the results.
export function useSearch() {
  const [text, setText] = useState(history.state?.search ?? "");
  function onInput({ target: { value } }) {
    setText(value);
    history.replaceState({ search: value }, "");
  }
  const box = html`<input
    type="search"
    aria-label="Search by name"
    placeholder="Search by name"
    value=${text}
    onInput=${onInput}
  />`;
  return [useDebounced(text.trim()), box];
}

/** labelWithin returns the name under which a listing of the directory dir shows path. */
export function labelWithin(dir, path) {
  const depth = dir ? dir.split("/").length : 0;
  return display(path.split("/").slice(depth).join("/") || path);
}

// useSelection holds the selected paths across pages. A change of scope clears it.
function useSelection(scope) {
  const [state, setState] = useState({});
  const paths = state.scope === scope ? state.paths : new Set();
  function set(changed, selected) {
    const next = new Set(paths);
    for (const path of changed) {
      if (selected) next.add(path);
      else next.delete(path);
    }
    setState({ scope, paths: next });
  }
  const checkbox = (label, covered) =>
    html`<input
      type="checkbox"
      aria-label=${label}
      checked=${covered.every((path) => paths.has(path))}
      onChange=${(event) => set(covered, event.target.checked)}
    />`;
  return { paths: [...paths], checkbox, deselect: (done) => set(done, false), clear: () => setState({}) };
}

// SelectionBar offers its children as the actions for a useSelection result, after the checkbox all.
function SelectionBar({ selection, all, children }) {
  if (selection.paths.length === 0) return null;
  return html`<div class="selection inline">
    ${all}
    <strong class="push" role="status">${number(selection.paths.length)} selected</strong>
    ${children}
    <button onClick=${selection.clear}>Clear</button>
  </div>`;
}

// applyToSelection opens a BatchDialog. Afterwards it deselects what is done, and reloads pages.
function applyToSelection(selection, pages, props) {
  function onApplied(paths) {
    selection.deselect(paths);
    pages.reload();
  }
  openDialog(BatchDialog, { ...props, paths: selection.paths, onApplied });
}

export function Files({ folder, path, query }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const [showOptions, setShowOptions] = useState(false);
  const rev = query.time ? { kind: "time", time: query.time, text: query.time } : revision(query.rev);
  const past = rev.kind !== "head";
  const order = Object.hasOwn(orders, query.sort) ? query.sort : "";
  const request = {
    target: target(name, path),
    rev,
    search,
    recursive: search !== "",
    sort: order.replace("-", "") || undefined,
    descending: order.startsWith("-"),
  };
  const pages = useListing(request, past ? 0 : historyVersion(folder));
  const selection = useSelection(JSON.stringify(rev));
  const shown = pages.data?.revision;
  const excluded = useExcluded(folder, past ? [] : [path, ...(pages.data?.items ?? []).map((entry) => pathOf(entry))]);
  const isMarked = (entryPath) => excluded.has(entryPath) && !excluded.has(path); // Otherwise a notice says it.
  const view = query.view ?? (pages.data?.mostlyPhotos ? "grid" : "list");
  const urlWith = (changes) => folderURL(name, "files", path, { ...query, ...changes });
  const restore = (path) => () => openDialog(RollbackDialog, { folder: name, path, to: shown });
  const isOurs = !folder.share;
  const makeLink = (path, isDirectory) => () =>
    openDialog(LinkDialog, { folder: name, path, isDirectory, rev: past ? shown : undefined });
  const uploadTo = isOurs && !past && { folder: name, path, changed: pages.reload };
  const linkTo = (entry) =>
    entry.kind === "directory"
      ? folderURL(name, "files", pathOf(entry), query)
      : folderURL(name, "versions", pathOf(entry), { rev: past ? entry.revision : null });

  function zip(paths) {
    const relative = paths.map((selected) => target(name, selected).rel);
    return download({ ...versionAt(name, path, shown), paths: relative }, "zip-link");
  }
  function row(entry) {
    const entryPath = pathOf(entry);
    const label = labelWithin(path, entryPath);
    const select = selection.checkbox(`Select ${label}`, [entryPath]);
    const save = () => download(versionAt(name, entryPath, shown), entry.kind === "directory" ? "zip-link" : "link");
    return html`<${EntryRow}
      key=${entryPath}
      entry=${entry}
      label=${label}
      href=${linkTo(entry)}
      event=${entry}
      select=${select}
      notHere=${isMarked(entryPath)}
    >
      ${entry.kind !== "symlink" && html`<${Button} class="quiet" icon="download" title="Download" aria-label="Download ${label}" action=${save} />`}
      ${isOurs && entry.kind !== "symlink" && html`<${Button} class="quiet" icon="link" title="Make a link" aria-label="Make a link to ${label}" action=${makeLink(entryPath, entry.kind === "directory")} />`}
      ${past && canEdit(name) && html`<${Button} class="quiet" icon="rotate-ccw" title="Restore" aria-label="Restore ${label}" action=${restore(entryPath)} />`}
    <//>`;
  }
  function tile(entry, i) {
    const entryPath = pathOf(entry);
    const label = labelWithin(path, entryPath);
    const note = entry.provisional ? "Provisional, not on disk" : isMarked(entryPath) && "Not on this machine";
    const caption = html`<span class="caption">${label}</span>${note && html`<small class="caption">${note}</small>`}`;
    const open = () =>
      openDialog(Viewer, { folder: name, request, start: { cursors: pages.cursors, page: pages.data, index: i } });
    const content =
      pages.data.images[i] < 0
        ? html`<a href=${linkTo(entry)}
            ><span class="picture"><${Icon} name=${kindIcons[entry.kind]} /></span>${caption}</a
          >`
        : html`<button onClick=${open}>
            <${Thumbnail} key=${entry.content} version=${versionAt(name, entryPath, shown)} />${caption}
          </button>`;
    return html`<li key=${entryPath} title=${label}>
      ${content}${selection.checkbox(`Select ${label}`, [entryPath])}
    </li>`;
  }
  const selectPage = (items) =>
    selection.checkbox(
      "Select this page",
      items.map((entry) => pathOf(entry)),
    );
  function entries({ items, unsorted }) {
    if (items.length === 0)
      return html`<${Empty}
        icon=${search ? "search" : "folder"}
        title=${search ? "No names match" : "This directory is empty"}
      />`;
    if (view === "grid")
      return html`<ul class="photos">
        ${items.map(tile)}
      </ul>`;
    const onOrder = (sort) => navigate(urlWith({ sort }));
    return html`<${EntryTable}
      event="Changed"
      select=${selectPage(items)}
      order=${order || (unsorted ? "" : "name")}
      onOrder=${onOrder}
      >${items.map(row)}<//
    >`;
  }
  const viewButton = ([value, label]) =>
    html`<button aria-pressed=${value === view} onClick=${() => navigate(urlWith({ view: value }))}>${label}</button>`;
  const apply = (operation, rev) => () => applyToSelection(selection, pages, { folder: name, operation, rev });
  const goBack = past
    ? html`<button aria-label="Restore selected" disabled=${!shown} onClick=${apply("rollback", revision(shown))}>
        Restore
      </button>`
    : html`<button aria-label="Undo selected" title="Undo the last change to each" onClick=${apply("undo")}>
        Undo
      </button>`;
  const pastActions = html`<a class="button" href=${urlWith({ rev: null, time: null })}>Back to now</a>
    ${canEdit(name) && html`<button disabled=${!shown} onClick=${restore(path)}>${path ? "Restore this directory" : "Roll back to here"}</button>`}`;
  return html`${
      past &&
      html`<${Notice} actions=${pastActions}>
        You are looking at ${shown ? revisionName(shown) : "the past"}. <${Sentence} text=${pages.data?.notice} />
      <//>`
    }
    ${excluded.has(path) && html`<${NotHereNotice} folder=${name} path=${path} />`}
    <${Card}>
      <header class="toolbar">
        <${Breadcrumbs} folder=${name} path=${path} query=${query} />
        ${uploadTo && html`<${UploadButton} class="wide" ...${uploadTo} />`}
        <div class="segmented" role="group" aria-label="View">
          ${Object.entries({ list: "List", grid: "Grid" }).map(viewButton)}
        </div>
        <button
          class="quiet narrow"
          aria-label="Search and options"
          aria-expanded=${showOptions}
          onClick=${() => setShowOptions(!showOptions)}
        >
          <${Icon} name="search" />
        </button>
        <div class="inline options ${showOptions || search ? "" : "wide"}">
          ${searchBox}
          <select
            aria-label="Sort by"
            value=${order}
            onChange=${(event) => navigate(urlWith({ sort: event.target.value || null }))}
          >
            ${Object.entries(orders).map(([value, label]) => html`<option value=${value}>${label}</option>`)}
          </select>
          <${TimePicker}
            label="As of"
            value=${query.time}
            onValue=${(time) => navigate(urlWith({ rev: null, time }))}
          />
          <${Button} icon="download" disabled=${!shown} action=${() => zip([])}>Download as zip<//>
          ${isOurs && html`<${Button} icon="link" disabled=${past && !shown} action=${makeLink(path, true)}>Make a link<//>`}
          ${uploadTo && html`<${UploadButton} class="narrow" ...${uploadTo} />`}
        </div>
      </header>
      <${ListingNote} pages=${pages} />
      <${Loaded} from=${pages}>${entries}<//>
      <${ListingPager} pages=${pages} />
    <//>
    ${uploadTo && html`<${DropTarget} ...${uploadTo} />`}
    <${SelectionBar} selection=${selection} all=${view === "grid" && pages.data && selectPage(pages.data.items)}>
      <${Button} class="primary" aria-label="Download selected" disabled=${!shown} action=${() => zip(selection.paths)}
        >Download<//
      >
      ${canEdit(name) && goBack}
    <//>
    ${past && path && html`<${PurgeOption} folder=${name} path=${path} />`}`;
}

/** ListingNote says why a large useListing result is not sorted, or not kept up to date. */
function ListingNote({ pages }) {
  if (pages.frozen)
    return html`<p class="listing-note inline muted">
      <span class="grow">This large list does not update by itself.</span
      ><button onClick=${pages.reload}>Refresh</button>
    </p>`;
  if (!pages.data?.unsorted) return null;
  return html`<p class="listing-note muted">
    This large list is in character order, with directories among the files. You can choose another order.
  </p>`;
}

/** ListingPager moves through a useListing result. */
export function ListingPager({ pages }) {
  const page = pages.data;
  return html`${page?.too_many_found && html`<${Notice}>Only the first ${number(page.total)} items by path are shown. Search to find the others.<//>`}
    <${Pager} pages=${pages} total=${page && !page.unsorted && Math.ceil(page.total / PAGE_SIZE)} />`;
}

export function Deleted({ folder }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const version = `${historyVersion(folder)} ${useStore(erasures)}`;
  const pages = useListing(
    { target: target(name), deleted: true, recursive: true, search, sort: "time", descending: true },
    version,
  );
  const selection = useSelection(name);
  function row(entry) {
    const path = pathOf(entry);
    const href =
      entry.kind === "directory"
        ? folderURL(name, "files", path, { rev: entry.deleted.last_revision })
        : folderURL(name, "versions", path, { rev: entry.revision });
    const actions = html`<${Button}
      icon="rotate-ccw"
      aria-label="Recover ${display(path)}"
      action=${() => recover(name, path).then(pages.reload)}
      >Recover<//
    >`;
    const select = selection.checkbox(`Select ${display(path)}`, [path]);
    return html`<${EntryRow}
      key=${path}
      entry=${entry}
      label=${display(path)}
      href=${href}
      event=${entry.deleted}
      select=${select}
    >
      ${entry.purged ? html`<${Badge} label="Purged" />` : canEdit(name) && actions}
    <//>`;
  }
  function table(page) {
    const select = selection.checkbox(
      "Select this page",
      page.items.map((entry) => pathOf(entry)),
    );
    if (page.items.length > 0) return html`<${EntryTable} event="Deleted" select=${select}>${page.items.map(row)}<//>`;
    return html`<${Empty} icon="trash" title=${search ? "No names match" : "No deleted files"}
      >Files deleted on any machine can be recovered here.<//
    >`;
  }
  return html`<${Card} title="Deleted files" actions=${searchBox}
      ><${ListingNote} pages=${pages} /><${Loaded} from=${pages}>${table}<//><${ListingPager} pages=${pages}
    /><//>
    <${SelectionBar} selection=${selection}>
      <button
        class="primary"
        aria-label="Recover selected"
        disabled=${!canEdit(name)}
        onClick=${() => applyToSelection(selection, pages, { folder: name, operation: "undelete" })}
      >
        Recover
      </button>
    <//>
    ${!folder.share && html`<${Purges} folder=${name} />`}`;
}

/** EntryTable lists EntryRows. If onOrder is set, its headings change the order, which is a key of orders. */
export function EntryTable({ event, select, order, onOrder, children }) {
  // heading sorts by first, or the other way if that is already the order.
  function heading(label, first, second) {
    if (!onOrder) return label;
    const arrow =
      [first, second].includes(order) &&
      html`<span class=${order.startsWith("-") ? "flipped" : ""}><${Icon} name="arrow-up" /></span>`;
    return html`<button class="sort" onClick=${() => onOrder(order === first ? second : first)}>
      ${label}${arrow}
    </button>`;
  }
  const direction = (key) => ({ [key]: "ascending", [`-${key}`]: "descending" })[order];
  return html`<table>
    <thead>
      <tr>
        <th aria-sort=${direction("name")}>
          <div class="selectable">${select}${heading("Name", "name", "-name")}</div>
        </th>
        <th class="wide numeric" aria-sort=${direction("size")}>${heading("Size", "-size", "size")}</th>
        <th class="wide" aria-sort=${direction("time")}>${heading(event, "-time", "time")}</th>
        <th class="wide">Machine</th>
        <th><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      ${children}
    </tbody>
  </table>`;
}

export function EntryRow({ entry, label, href, event, select, notHere, children }) {
  return html`<tr>
    <td>
      <div class="selectable">
        ${select}
        <div>
          <${href ? "a" : "span"} class="entry ${entry.kind}" href=${href}
            ><${Icon} name=${kindIcons[entry.kind]} />${label}<//
          >
          ${notHere && html`<${NotHere} />`} ${entry.provisional && html`<${Provisional} />`}
          <small class="narrow"
            >${dateTime(event.saved ?? event.time)} · ${event.node}${event.queued && " (queued)"}</small
          >
        </div>
      </div>
    </td>
    <td class="wide numeric">${entry.kind === "file" && bytes(entry.size)}</td>
    <td class="wide">${dateTime(event.saved ?? event.time)}</td>
    <td class="wide">${event.node}${event.queued && " (queued)"}</td>
    <td class="numeric">${children}</td>
  </tr>`;
}
