// A folder's files at any revision, and its deleted files.
import { Button, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Icon, Loaded, Notice, Pager, Sentence } from "../components/basic.js";
import { Breadcrumbs, historyVersion, TimePicker } from "../components/history.js";
import { Thumbnail, Viewer } from "../components/photos.js";
import { erasures, PurgeOption, Purges } from "../components/purge.js";
import { recover, RollbackDialog } from "../components/restore.js";
import { NotHere, NotHereNotice, useExcluded } from "../components/selection.js";
import { call, download, revision } from "../lib/api.js";
import { bytes, dateTime, number, revisionName } from "../lib/format.js";
import { useDebounced, usePages, useStore } from "../lib/hooks.js";
import { display, pathOf, target, versionAt } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { html, useState } from "../lib/view.js";

const PAGE_SIZE = 100;
const kindIcons = { directory: "folder", file: "file", symlink: "link" };

const orders = {
  name: "Name, A to Z",
  "-name": "Name, Z to A",
  "-time": "Newest first",
  time: "Oldest first",
  "-size": "Largest first",
  size: "Smallest first",
};

/** useListing pages through the result of a browse request. */
export function useListing(request, version) {
  async function load(offset = 0, signal) {
    const page = await call("browse", { ...request, offset, limit: PAGE_SIZE }, signal);
    return { ...page, next: page.more && offset + PAGE_SIZE };
  }
  return usePages(load, request, version);
}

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

const isMostlyPhotos = (page) => page?.total_images >= 4 && page.total_images > page.total / 2;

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
  return { paths: [...paths], checkbox, clear: () => setState({}) };
}

export function Files({ folder, path, query }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const [showOptions, setShowOptions] = useState(false);
  const rev = query.time ? { kind: "time", time: query.time, text: query.time } : revision(query.rev);
  const past = rev.kind !== "head";
  const order = Object.hasOwn(orders, query.sort) ? query.sort : "name";
  const request = {
    target: target(name, path),
    rev,
    search,
    recursive: search !== "",
    sort: order.replace("-", ""),
    descending: order.startsWith("-"),
  };
  const pages = useListing(request, past ? 0 : historyVersion(folder));
  const selection = useSelection(JSON.stringify(rev));
  const shown = pages.data?.revision;
  const excluded = useExcluded(folder, past ? [] : [path, ...(pages.data?.items ?? []).map((entry) => pathOf(entry))]);
  const isMarked = (entryPath) => excluded.has(entryPath) && !excluded.has(path); // Otherwise a notice says it.
  const view = query.view ?? (isMostlyPhotos(pages.data) ? "grid" : "list");
  const urlWith = (changes) => folderURL(name, "files", path, { ...query, ...changes });
  const restore = (path) => () => openDialog(RollbackDialog, { folder: name, path, to: shown });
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
    const save = () =>
      download(versionAt(name, entryPath, shown), entry.kind === "directory" ? "zip-link" : "link");
    return html`<${EntryRow} key=${entryPath} entry=${entry} label=${label} href=${linkTo(entry)} event=${entry} select=${select} notHere=${isMarked(entryPath)}>
      ${entry.kind !== "symlink" && html`<${Button} class="quiet" icon="download" title="Download" aria-label="Download ${label}" action=${save} />`}
      ${past && html`<${Button} class="quiet" icon="rotate-ccw" title="Restore" aria-label="Restore ${label}" action=${restore(entryPath)} />`}
    <//>`;
  }
  function tile(entry, i) {
    const entryPath = pathOf(entry);
    const label = labelWithin(path, entryPath);
    const caption = html`<span class="caption">${label}</span>${isMarked(entryPath) && html`<small class="caption">Not on this machine</small>`}`;
    const start = pages.data.images[i];
    const open = () => openDialog(Viewer, { folder: name, request, rev: shown, start, total: pages.data.total_images });
    const content =
      start < 0
        ? html`<a href=${linkTo(entry)}><span class="picture"><${Icon} name=${kindIcons[entry.kind]} /></span>${caption}</a>`
        : html`<button onClick=${open}><${Thumbnail} key=${entry.content} version=${versionAt(name, entryPath, shown)} />${caption}</button>`;
    return html`<li key=${entryPath} title=${label}>${content}${selection.checkbox(`Select ${label}`, [entryPath])}</li>`;
  }
  const selectPage = (items) => selection.checkbox("Select this page", items.map((entry) => pathOf(entry)));
  function entries({ items }) {
    if (items.length === 0)
      return html`<${Empty} icon=${search ? "search" : "folder"} title=${search ? "No names match" : "This directory is empty"} />`;
    if (view === "grid") return html`<ul class="photos">${items.map(tile)}</ul>`;
    const onOrder = (sort) => navigate(urlWith({ sort }));
    return html`<${EntryTable} event="Changed" select=${selectPage(items)} order=${order} onOrder=${onOrder}>${items.map(row)}<//>`;
  }
  const viewButton = ([value, label]) =>
    html`<button aria-pressed=${value === view} onClick=${() => navigate(urlWith({ view: value }))}>${label}</button>`;
  const pastActions = html`<a class="button" href=${urlWith({ rev: null, time: null })}>Back to now</a>
    <button disabled=${!shown} onClick=${restore(path)}>
      ${path ? "Restore this directory" : "Roll back to here"}
    </button>`;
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
        <div class="segmented" role="group" aria-label="View">
          ${Object.entries({ list: "List", grid: "Grid" }).map(viewButton)}
        </div>
        <button class="quiet narrow" aria-label="Search and options" aria-expanded=${showOptions} onClick=${() => setShowOptions(!showOptions)}>
          <${Icon} name="search" />
        </button>
        <div class="inline options ${showOptions || search ? "" : "wide"}">
          ${searchBox}
          <select aria-label="Sort by" value=${order} onChange=${(event) => navigate(urlWith({ sort: event.target.value }))}>
            ${Object.entries(orders).map(([value, label]) => html`<option value=${value}>${label}</option>`)}
          </select>
          <${TimePicker} label="As of" value=${query.time} onValue=${(time) => navigate(urlWith({ rev: null, time }))} />
          <${Button} icon="download" disabled=${!shown} action=${() => zip([])}>Download as zip<//>
        </div>
      </header>
      <${Loaded} from=${pages}>${entries}<//>
      <${ListingPager} pages=${pages} />
    <//>
    ${
      selection.paths.length > 0 &&
      html`<div class="selection inline">
        ${view === "grid" && pages.data && selectPage(pages.data.items)}
        <strong class="push" role="status">${number(selection.paths.length)} selected</strong>
        <${Button} class="primary" aria-label="Download selected" disabled=${!shown} action=${() => zip(selection.paths)}>Download<//>
        <button onClick=${selection.clear}>Clear</button>
      </div>`
    }
    ${past && path && html`<${PurgeOption} folder=${name} path=${path} />`}`;
}

/** ListingPager moves through a useListing result. */
export function ListingPager({ pages }) {
  const page = pages.data;
  return html`${page?.too_many_found && html`<${Notice}>Only the first ${number(page.total)} items by path are shown. Search to find the others.<//>`}
    <${Pager} pages=${pages} total=${page && Math.ceil(page.total / PAGE_SIZE)} />`;
}

export function Deleted({ folder }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const version = `${historyVersion(folder)} ${useStore(erasures)}`;
  const pages = useListing({ target: target(name), deleted: true, recursive: true, search, sort: "time", descending: true }, version);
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
    return html`<${EntryRow} key=${path} entry=${entry} label=${display(path)} href=${href} event=${entry.deleted}>
      ${entry.purged ? html`<${Badge} label="Purged" />` : actions}
    <//>`;
  }
  function table(page) {
    if (page.items.length > 0)
      return html`<${EntryTable} event="Deleted">${page.items.map(row)}<//>`;
    return html`<${Empty} icon="trash" title=${search ? "No names match" : "No deleted files"}
      >Files deleted on any machine can be recovered here.<//
    >`;
  }
  return html`<${Card} title="Deleted files" actions=${searchBox}
      ><${Loaded} from=${pages}>${table}<//><${ListingPager} pages=${pages}
    /><//>
    <${Purges} folder=${name} />`;
}

/** EntryTable lists EntryRows. If onOrder is set, its headings change the order, which is a key of orders. */
export function EntryTable({ event, select, order, onOrder, children }) {
  // heading sorts by first, or the other way if that is already the order.
  function heading(label, first, second) {
    if (!onOrder) return label;
    const arrow = [first, second].includes(order) && html`<span class=${order.startsWith("-") ? "flipped" : ""}><${Icon} name="arrow-up" /></span>`;
    return html`<button class="sort" onClick=${() => onOrder(order === first ? second : first)}>${label}${arrow}</button>`;
  }
  const direction = (key) => ({ [key]: "ascending", [`-${key}`]: "descending" })[order];
  return html`<table>
    <thead>
      <tr>
        <th aria-sort=${direction("name")}><div class="selectable">${select}${heading("Name", "name", "-name")}</div></th>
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
          <${href ? "a" : "span"} class="entry ${entry.kind}" href=${href}><${Icon} name=${kindIcons[entry.kind]} />${label}<//>
          ${notHere && html`<${NotHere} />`}
          <small class="narrow">${dateTime(event.saved ?? event.time)} · ${event.node}${event.queued && " (queued)"}</small>
        </div>
      </div>
    </td>
    <td class="wide numeric">${entry.kind === "file" && bytes(entry.size)}</td>
    <td class="wide">${dateTime(event.saved ?? event.time)}</td>
    <td class="wide">${event.node}${event.queued && " (queued)"}</td>
    <td class="numeric">${children}</td>
  </tr>`;
}
