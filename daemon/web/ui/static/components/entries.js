// The parts of a list of files: its table, search box, selection and pages.
import { authorOf, bytes, dateTime, number } from "../lib/format.js";
import { useDebounced } from "../lib/hooks.js";
import { PAGE_SIZE } from "../lib/listing.js";
import { onLongPress } from "../lib/longpress.js";
import { display, itemOf } from "../lib/path.js";
import { html, useMemo, useRef, useState } from "../lib/view.js";
import { Button, notifyFailure } from "./actions.js";
import { Badge, Icon, Notice, Pager, Provisional } from "./basic.js";

/** @import { Listing } from "../lib/listing.js" */
/** @import { Item } from "../lib/path.js" */
/** @typedef {ReturnType<typeof useSelection>} Selection */

const iconPatterns = Object.entries({
  image: /\.(png|jpe?g|gif|webp|avif|bmp|svg|hei[cf]|tiff?|dng)$/i,
  film: /\.(mp4|m4v|mov|webm|mkv|avi|ogv)$/i,
  headphones: /\.(mp3|m4a|aac|wav|flac|og[ga]|opus)$/i,
  "file-text": /\.(txt|md|markdown|csv|pdf|docx?|odt|rtf)$/i,
});

/** @param {{kind: string, path: string}} entry */
export function iconOf({ kind, path }) {
  if (kind === "directory") return "folder";
  if (kind === "symlink") return "link";
  return iconPatterns.find(([, pattern]) => pattern.test(path))?.[0] ?? "file";
}

/**
 * dateOf returns when an entry was deleted, or else the file's own date.
 * @param {Api.ListEntry} entry
 */
export function dateOf({ deleted, mtime }) {
  if (deleted) return dateTime(deleted.saved ?? deleted.time);
  return mtime ? dateTime(mtime) : "";
}

/**
 * labelWithin returns the name under which a listing of the directory dir shows path.
 * @param {string} dir @param {string} path
 */
export function labelWithin(dir, path) {
  const depth = dir ? dir.split("/").length : 0;
  return display(path.split("/").slice(depth).join("/") || path);
}

/**
 * useSearch saves its text in the browser's history entry, so that Back returns to the results.
 * @returns {[string, Children]}
 */
export function useSearch() {
  const [text, setText] = useState(history.state?.search ?? "");
  /** @param {EventOn<HTMLInputElement>} event */
  function onInput({ target: { value } }) {
    setText(value);
    history.replaceState({ search: value }, "");
  }
  const label = "Search by name";
  const box = html`<input type="search" aria-label=${label} placeholder=${label} value=${text} onInput=${onInput} />`;
  return [useDebounced(text.trim()), box];
}

/**
 * useSelection holds the keys of the selected items across pages. A change of scope clears it.
 * @param {string} scope
 * @param {(start: any, end: any) => string[] | Promise<string[]>} [between] returns what a click with Shift selects,
 *   given the positions of that item and of the one that was clicked before
 */
export function useSelection(scope, between = () => []) {
  const none = useMemo(() => ({ scope, keys: /** @type {Set<string>} */ (new Set()) }), [scope]);
  const [state, setState] = useState(none);
  const { keys } = state.scope === scope ? state : none;
  const lastPosition = useRef(/** @type {unknown} */ (null));
  /** @param {string[]} changed @param {boolean} selected */
  function set(changed, selected) {
    setState((current) => {
      const next = new Set(current.scope === scope ? current.keys : []);
      for (const key of changed) {
        if (selected) next.add(key);
        else next.delete(key);
      }
      return { scope, keys: next };
    });
  }
  /**
   * gestures returns the listeners for an item's row or tile. A long press selects the item. So does a click, instead
   * of opening it, if Shift is held or something is selected already.
   * @param {string} key @param {unknown} position
   */
  function gestures(key, position = key) {
    const isInMenu = (/** @type {Event} */ { target }) => target instanceof Element && target.closest(".more, dialog");
    /** @param {EventOn<HTMLElement, MouseEvent>} event */
    function onClickCapture(event) {
      if (isInMenu(event)) return;
      const isOnCheckbox = event.target.matches("input");
      const isSelecting = keys.size > 0;
      if (!isOnCheckbox && !isSelecting && !event.shiftKey) return;
      if (!isOnCheckbox) {
        event.preventDefault();
        event.stopPropagation();
        set([key], !keys.has(key));
      }
      if (event.shiftKey && isSelecting && lastPosition.current) {
        getSelection()?.removeAllRanges(); // The browser has marked the text between the clicks.
        const range = Promise.resolve(between(lastPosition.current, position));
        range.then((covered) => set(covered, !keys.has(key)), notifyFailure);
      }
      lastPosition.current = position;
    }
    return { onClickCapture, ...onLongPress((event) => isInMenu(event) || set([key], true)) };
  }
  /** @param {string} label @param {string[]} covered */
  const checkbox = (label, covered) =>
    html`<input
      type="checkbox"
      aria-label=${label}
      checked=${covered.every((key) => keys.has(key))}
      onChange=${(/** @type {EventOn<HTMLInputElement>} */ event) => set(covered, event.target.checked)}
    />`;
  return {
    keys: useMemo(() => [...keys], [keys]),
    gestures,
    checkbox,
    select: (/** @type {string[]} */ added) => set(added, true),
    deselect: (/** @type {string[]} */ done) => set(done, false),
    clear: () => setState(none),
  };
}

/**
 * useEntrySelection is useSelection for the pages of a listing, of which entries is the current one. An entry stays
 * selected when it is renamed.
 * @param {string} scope @param {Api.ListEntry[]} entries
 */
export function useEntrySelection(scope, entries) {
  const listed = new Map(entries.map(itemOf).map((item) => [keyOf(item), item]));
  const page = [...listed.keys()];
  /** @param {string} start @param {string} end */
  function between(start, end) {
    const ends = [page.indexOf(start), page.indexOf(end)];
    return ends.includes(-1) ? [] : page.slice(Math.min(...ends), Math.max(...ends) + 1);
  }
  const selection = useSelection(scope, between);
  // What is selected may be on another page by now.
  const known = useRef(listed);
  const items = selection.keys.flatMap((key) => listed.get(key) ?? known.current.get(key) ?? []);
  known.current = new Map([...listed, ...items.map((item) => /** @type {const} */ ([keyOf(item), item]))]);
  return {
    ...selection,
    items,
    pageCheckbox: selection.checkbox("Select this page", page),
    deselectItems: (/** @type {Item[]} */ done) => selection.deselect(done.map(keyOf)),
  };
}

/** @param {Item} item */
export const keyOf = (item) => item.id ?? `/${item.path}`;

/**
 * SelectionBar offers its children as the actions for a selection, after the checkbox all.
 * @param {{selection: Selection, all?: Children, children: Children}} props
 */
export function SelectionBar({ selection, all, children }) {
  if (selection.keys.length === 0) return null;
  return html`<div class="selection inline">
    ${all}
    <strong class="push" role="status">${number(selection.keys.length)} selected</strong>
    ${children}
    <button class="quiet" aria-label="Clear" onClick=${selection.clear}><${Icon} name="x" /></button>
  </div>`;
}

/**
 * Commands shows actions as the buttons of a SelectionBar.
 * @param {{actions: import("./menu.js").MenuItems}} props
 */
export function Commands({ actions }) {
  const buttons = actions.map(
    (item) =>
      item &&
      html`<${Button} key=${item.label} aria-label="${item.label} selected" icon=${item.icon} action=${item.action}
        >${item.label}<//
      >`,
  );
  return html`<div class="inline commands">${buttons}</div>`;
}

/**
 * ListingNote says why a large listing is not sorted, or not kept up to date.
 * @param {{pages: Listing}} props
 */
export function ListingNote({ pages }) {
  if (pages.data?.dates_missing)
    return html`<p class="listing-note inline muted">
      <span class="grow">Some photos may be out of order, because their dates could not be read yet.</span>
      <button onClick=${pages.reload}>Refresh</button>
    </p>`;
  if (pages.frozen)
    return html`<p class="listing-note inline muted">
      <span class="grow">This large list does not update by itself.</span>
      <button onClick=${pages.reload}>Refresh</button>
    </p>`;
  return null;
}

/** @param {{pages: Listing}} props */
export function ListingPager({ pages }) {
  const { total = 0, too_many_found } = pages.data ?? {};
  const cut = `Only the first ${number(total)} items by path are shown. Search to find the others.`;
  return html`${too_many_found && html`<${Notice}>${cut}<//>`}
    <${Pager} pages=${pages} total=${Math.ceil(total / PAGE_SIZE)} />`;
}

/**
 * EntryTable lists EntryRows. event names their date. If onOrder is set, the headings change the order, which is a
 * value of browse's sort, after a "-" if it is descending.
 * @param {object} props
 * @param {string} props.event
 * @param {boolean} [props.anonymous] whether the entries do not say who changed them
 * @param {Children} [props.select]
 * @param {string} [props.order]
 * @param {(order: string) => void} [props.onOrder]
 * @param {Children} props.children
 */
export function EntryTable({ event, anonymous, select, order = "", onOrder, children }) {
  /**
   * heading sorts by first, or the other way if that is already the order.
   * @param {string} label @param {string} first @param {string} second
   */
  function heading(label, first, second) {
    if (!onOrder) return label;
    const arrow = html`<span class=${order.startsWith("-") ? "flipped" : ""}><${Icon} name="arrow-up" /></span>`;
    return html`<button class="sort" onClick=${() => onOrder(order === first ? second : first)}>
      ${label}${[first, second].includes(order) && arrow}
    </button>`;
  }
  const direction = (/** @type {string} */ key) => ({ [key]: "ascending", [`-${key}`]: "descending" })[order];
  return html`<table class="entries ${anonymous ? "anonymous" : ""}">
    <thead>
      <tr>
        <th aria-sort=${direction("name")}>
          <div class="selectable">${select}${heading("Name", "name", "-name")}</div>
        </th>
        <th class="wide numeric" aria-sort=${direction("size")}>${heading("Size", "-size", "size")}</th>
        <th class="wide" aria-sort=${direction("time")}>${heading(event, "-time", "time")}</th>
        <th class="wide author">By</th>
        <th><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      ${children}
    </tbody>
  </table>`;
}

/**
 * @param {object} props
 * @param {Api.ListEntry} props.entry
 * @param {string} props.label
 * @param {string} [props.href]
 * @param {Children} [props.select]
 * @param {Attributes} [props.gestures] from the selection
 * @param {boolean} [props.notHere]
 * @param {Children} props.children its actions
 */
export function EntryRow({ entry, label, href, select, gestures, notHere, children }) {
  const change = entry.deleted ?? entry;
  const size = entry.kind === "file" && bytes(entry.size);
  return html`<tr ...${gestures}>
    <td>
      <div class="selectable">
        ${select}
        <div class="entry ${entry.kind}">
          <${Icon} name=${iconOf(entry)} />
          <div>
            <${href ? "a" : "span"} href=${href}>${label}<//>
            ${notHere && html`<${Badge} label="Not on this machine" />`}
            ${entry.provisional && html`<${Provisional} />`}
            <small class="narrow"
              >${[size, dateOf(entry), change.queued && "queued"].filter(Boolean).join(" · ")}</small
            >
          </div>
        </div>
      </div>
    </td>
    <td class="wide numeric">${size}</td>
    <td class="wide">${dateOf(entry)}</td>
    <td class="wide author">${authorOf(change)}${change.queued && " (queued)"}</td>
    <td class="numeric">${children}</td>
  </tr>`;
}
