// A folder's files at any revision, and its deleted files.
import { Button, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Icon, Loaded, Notice, Pager, Sentence } from "../components/basic.js";
import { Breadcrumbs, historyVersion, TimePicker } from "../components/history.js";
import { erasures, PurgeDialog, Purges } from "../components/purge.js";
import { recover, RollbackDialog } from "../components/restore.js";
import { call, download, revision } from "../lib/api.js";
import { bytes, dateTime, revisionName } from "../lib/format.js";
import { useDebounced, usePages, useStore } from "../lib/hooks.js";
import { display, pathOf, target, versionAt } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { html, useState } from "../lib/view.js";

const PAGE_SIZE = 100;
const kindIcons = { directory: "folder", file: "file", symlink: "link" };

// loadPage repeats the request until the page is full, because the daemon limits the work of each.
async function loadPage(request, cursor, signal) {
  const items = [];
  let page = { next: cursor };
  do {
    page = await call("list", { ...request, cursor: page.next, limit: PAGE_SIZE - items.length }, signal);
    items.push(...(page.list ?? []));
  } while (page.next && items.length < PAGE_SIZE);
  return { ...page, items, complete: !cursor && !page.next };
}

export function useListing(request, version) {
  return usePages((cursor, signal) => loadPage(request, cursor, signal), request, version);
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

// A listing that spans pages keeps the daemon's order, which is by path.
export const sorted = (page, compare) => (page.complete ? page.items.toSorted(compare) : page.items);
export const directoriesFirst = (a, b) =>
  (b.kind === "directory") - (a.kind === "directory") || a.path.localeCompare(b.path, undefined, { numeric: true });
const lastDeletedFirst = (a, b) => b.deleted.revision - a.deleted.revision;

/** labelWithin returns the name under which a listing of the directory dir shows path. */
export function labelWithin(dir, path) {
  const depth = dir ? dir.split("/").length : 0;
  return display(path.split("/").slice(depth).join("/") || path);
}

export function Files({ folder, path, query }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const rev = query.time ? { kind: "time", time: query.time, text: query.time } : revision(query.rev);
  const past = rev.kind !== "head";
  const pages = useListing(
    { target: target(name, path), rev, search, recursive: search !== "" },
    past ? 0 : historyVersion(folder),
  );
  const shown = pages.data?.revision;
  const restore = (path) => () => openDialog(RollbackDialog, { folder: name, path, to: shown });

  function row(entry) {
    const entryPath = pathOf(entry);
    const label = labelWithin(path, entryPath);
    const href =
      entry.kind === "directory"
        ? folderURL(name, "files", entryPath, query)
        : folderURL(name, "versions", entryPath, { rev: past ? entry.revision : null });
    return html`<${EntryRow} key=${entryPath} entry=${entry} label=${label} href=${href} event=${entry}>
      ${entry.kind === "file" && html`<${Button} class="quiet" icon="download" title="Download" aria-label="Download ${label}" action=${() => download(versionAt(name, entryPath, shown))} />`}
      ${past && html`<${Button} class="quiet" icon="rotate-ccw" title="Restore" aria-label="Restore ${label}" action=${restore(entryPath)} />`}
    <//>`;
  }
  function table(page) {
    if (page.items.length > 0)
      return html`<${EntryTable} event="Changed">${sorted(page, directoriesFirst).map(row)}<//>`;
    return html`<${Empty}
      icon=${search ? "search" : "folder"}
      title=${search ? "No names match" : "This directory is empty"}
    />`;
  }
  const pastActions = html`<a class="button" href=${folderURL(name, "files", path)}>Back to now</a>
    <button disabled=${!shown} onClick=${restore(path)}>
      ${path ? "Restore this directory" : "Roll back to here"}
    </button>`;
  return html`${
      past &&
      html`<${Notice} actions=${pastActions}>
        You are looking at ${shown ? revisionName(shown) : "the past"}. <${Sentence} text=${pages.data?.notice} />
      <//>`
    }
    <${Card}>
      <header>
        <${Breadcrumbs} folder=${name} path=${path} query=${query} />
        <${TimePicker}
          label="As of"
          value=${query.time}
          onValue=${(time) => navigate(folderURL(name, "files", path, { time }))}
        />
        ${searchBox}
      </header>
      <${Loaded} from=${pages}>${table}<//>
      <${Pager} pages=${pages} />
    <//>`;
}

export function Deleted({ folder }) {
  const { name } = folder;
  const [search, searchBox] = useSearch();
  const version = `${historyVersion(folder)} ${useStore(erasures)}`;
  const pages = useListing({ target: target(name), deleted: true, recursive: true, search }, version);
  function row(entry) {
    const path = pathOf(entry);
    const href =
      entry.kind === "directory"
        ? folderURL(name, "files", path, { rev: entry.deleted.last_revision })
        : folderURL(name, "versions", path, { rev: entry.revision });
    const actions = html`<${Button}
        class="quiet"
        icon="trash"
        title="Purge from history"
        aria-label="Purge ${display(path)}"
        action=${() => openDialog(PurgeDialog, { folder: name, path })}
      />
      <${Button}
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
      return html`<${EntryTable} event="Deleted">${sorted(page, lastDeletedFirst).map(row)}<//>`;
    return html`<${Empty} icon="trash" title=${search ? "No names match" : "No deleted files"}
      >Files deleted on any machine can be recovered here.<//
    >`;
  }
  return html`<${Card} title="Deleted files" actions=${searchBox}
      ><${Loaded} from=${pages}>${table}<//><${Pager} pages=${pages}
    /><//>
    <${Purges} folder=${name} />`;
}

export function EntryTable({ event, children }) {
  return html`<table>
    <thead>
      <tr>
        <th>Name</th>
        <th class="wide numeric">Size</th>
        <th class="wide">${event}</th>
        <th class="wide">Machine</th>
        <th><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      ${children}
    </tbody>
  </table>`;
}

export function EntryRow({ entry, label, href, event, children }) {
  return html`<tr>
    <td>
      <${href ? "a" : "span"} class="entry ${entry.kind}" href=${href}><${Icon} name=${kindIcons[entry.kind]} />${label}<//>
      <small class="narrow">${dateTime(event.saved ?? event.time)} · ${event.node}${event.queued && " (queued)"}</small>
    </td>
    <td class="wide numeric">${entry.kind === "file" && bytes(entry.size)}</td>
    <td class="wide">${dateTime(event.saved ?? event.time)}</td>
    <td class="wide">${event.node}${event.queued && " (queued)"}</td>
    <td class="numeric">${children}</td>
  </tr>`;
}
