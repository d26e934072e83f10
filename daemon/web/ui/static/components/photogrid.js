// The headings and tiles of the Photos page. Only those near the screen exist.
import { useLoad } from "../lib/hooks.js";
import { baseName, display, pathOf, versionAt } from "../lib/path.js";
import { DAY_HEADING, dayName, layOut, MONTH_HEADING, monthName, monthOf } from "../lib/photolayout.js";
import { keyOf, parseKey } from "../lib/photolibrary.js";
import { html, useEffect, useLayoutEffect, useMemo, useRef, useState } from "../lib/view.js";
import { notifyFailure } from "./actions.js";
import { Thumbnail } from "./photos.js";
import { Scrubber } from "./scrubber.js";

/** @import { Layout } from "../lib/photolayout.js" */
/** @import { Library, Place } from "../lib/photolibrary.js" */
/** @import { Selection } from "./entries.js" */

/**
 * @typedef {{current: (Place & {offset: number}) | null}} Bookmark has the first photo on the screen, and by how many
 *   pixels that has scrolled out of sight. It is null at the top of the page, where new photos should come into view.
 */

/**
 * @typedef {object} GridProps
 * @property {Library} library It must not be empty.
 * @property {Bookmark} bookmark
 * @property {Selection} selection
 * @property {(index: number) => void} onOpen
 * @property {unknown} retry Photos that failed to load are tried again when this changes.
 */

/** Tiles exist this many pixels above and below the screen, so that they are ready when they scroll into view. */
const MARGIN = 600;

/** @param {Record<string, number>} lengths */
const pixels = (lengths) => Object.fromEntries(Object.entries(lengths).map(([name, value]) => [name, `${value}px`]));

/** coveredHeight is how much of the window a phone's header hides. On a wide screen, the header is at the side. */
function coveredHeight() {
  const header = document.querySelector(".sidebar > :first-child")?.getBoundingClientRect();
  return header && header.width > innerWidth / 2 ? header.bottom : 0;
}

/** @param {GridProps} props */
export function PhotoGrid(props) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([{ contentRect }]) => setWidth(contentRect.width));
    if (box.current) observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  return html`<div class="photo-grid" ref=${box}>
    ${width > 0 && html`<${VisiblePart} ...${props} box=${box.current} width=${width} />`}
  </div>`;
}

/**
 * useScroll returns how much of the grid has scrolled out of sight, and a function to change that. When the layout
 * changes, it scrolls so that the bookmarked photo stays where it is on the screen.
 * @param {HTMLElement} box @param {Layout} layout @param {Library} library @param {Bookmark} bookmark
 */
function useScroll(box, layout, library, bookmark) {
  const [, setRenders] = useState(0);
  const measure = () => coveredHeight() - box.getBoundingClientRect().top;
  const moveTo = (/** @type {number} */ top) => scrollBy(0, top - measure());
  const last = useRef({ layout: /** @type {Layout | null} */ (null), top: 0 });

  // The new position is used before the window has scrolled there. Otherwise the tiles would be dropped and made again.
  const kept = last.current.layout === layout ? null : bookmark.current;
  const top = kept ? layout.tileAt(library.indexOf(kept)).top + kept.offset : measure();

  useLayoutEffect(() => {
    if (kept && Math.abs(top - measure()) >= 1) moveTo(top);
    // The bookmark stays on one photo until the user scrolls. If it moved to the start of each new row, a series of
    // uploads would push that photo off the screen.
    const hasScrolled = !kept && top !== last.current.top;
    if (hasScrolled || !bookmark.current?.key) bookmark.current = bookmarkAt(top, layout, library);
    last.current = { layout, top: measure() };
  });
  useLayoutEffect(() => {
    const listening = new AbortController();
    const render = () => setRenders((renders) => renders + 1);
    for (const type of ["scroll", "resize"]) addEventListener(type, render, { signal: listening.signal });
    return () => listening.abort();
  }, []);
  return { top, moveTo };
}

/** @param {number} top @param {Layout} layout @param {Library} library */
function bookmarkAt(top, layout, library) {
  if (top <= 0) return null;
  const [{ from }] = layout.between(top, top + innerHeight);
  const index = Math.min(from, library.count - 1);
  return { ...library.placeOf(index), offset: top - layout.tileAt(index).top };
}

/**
 * useSavedBookmark keeps the bookmark in the browser's history entry, so that Back and a reload return to it.
 * @param {Bookmark} bookmark @param {number} top
 */
function useSavedBookmark(bookmark, top) {
  useEffect(() => {
    // Browsers limit how often the entry can be replaced.
    const timer = setTimeout(() => saveBookmark(bookmark), 200);
    return () => clearTimeout(timer);
  }, [top]);
}

/** @param {Bookmark} bookmark */
export const saveBookmark = (bookmark) => history.replaceState({ bookmark: bookmark.current }, "");

/** @param {GridProps & {box: HTMLElement, width: number}} props */
function VisiblePart({ box, width, bookmark, retry, ...props }) {
  const { library, selection } = props;
  const layout = useMemo(() => layOut(library.days, width), [library, width]);
  const { top, moveTo } = useScroll(box, layout, library, bookmark);
  useSavedBookmark(bookmark, top);
  const blocks = layout.between(top - MARGIN, Math.max(0, top) + innerHeight + MARGIN);
  const from = blocks[0].from;
  const to = blocks[blocks.length - 1].to;
  useLoad((signal) => library.load(from, to, signal), "", `${library.version} ${from} ${to} ${retry}`);
  const selected = useMemo(() => countByDay(selection.keys), [selection.keys]);

  const end = layout.height - innerHeight + coveredHeight();
  const move = (/** @type {number} */ target) => (target > 0 ? moveTo(target) : scrollTo(0, 0));
  const days = blocks.map(
    (block) =>
      html`<${Day} key=${block.day} ...${props} layout=${layout} block=${block} selected=${selected.get(block.day)} />`,
  );
  return html`${end > innerHeight / 2 && html`<${Scrubber} layout=${layout} top=${top} end=${end} onMove=${move} />`}
    <div class="days" style=${pixels({ height: layout.height })}>${days}</div>`;
}

/** @param {string[]} keys */
function countByDay(keys) {
  /** @type {Map<number, number>} */
  const counts = new Map();
  for (const { day } of keys.map(parseKey)) counts.set(day, (counts.get(day) ?? 0) + 1);
  return counts;
}

/** @typedef {Pick<GridProps, "library" | "selection" | "onOpen"> & {layout: Layout}} PartProps */

/** @param {PartProps & {block: ReturnType<Layout["between"]>[number], selected?: number}} props */
function Day({ block, selected = 0, ...props }) {
  const { library, layout, selection } = props;
  const { day, first, count, left, top, width } = block;
  const isSelected = selected >= count;
  /** @param {Event} event */
  function toggle(event) {
    event.preventDefault(); // The box follows the selection, which may have to wait for the day's list.
    if (isSelected) selection.deselect(selection.keys.filter((key) => parseKey(key).day === day));
    else library.keys(first, first + count).then(selection.select, notifyFailure);
  }
  /** @type {Map<string | number, Children>} While uploads arrive, two pages of the library can have the same photo. */
  const tiles = new Map();
  for (let index = block.from; index < block.to; index++) {
    const photo = library.at(index);
    const key = photo ? keyOf(photo) : index;
    tiles.set(key, html`<${Tile} key=${key} ...${props} index=${index} />`);
  }
  const month = layout.months[layout.monthAt(top)];
  const startsMonth = left === 0 && top === month.top + MONTH_HEADING;
  return html`${startsMonth && html`<h2 style=${pixels({ top: month.top, height: MONTH_HEADING })}>${monthName(monthOf(day))}</h2>`}
    <label class="day-heading" style=${pixels({ left, top, maxWidth: width, height: DAY_HEADING })}>
      <span role="heading" aria-level="2">${dayName(day)}</span>
      <input type="checkbox" aria-label="Select ${dayName(day)}" checked=${isSelected} onClick=${toggle} />
    </label>
    <ul>
      ${[...tiles.values()]}
    </ul>`;
}

/** @param {PartProps & {index: number}} props */
function Tile({ library, layout, selection, onOpen, index }) {
  const style = pixels({ ...layout.tileAt(index), width: layout.tileSize });
  const photo = library.at(index);
  if (!photo) return html`<li style=${style}><span class="picture" /></li>`;
  const key = keyOf(photo);
  const path = pathOf(photo);
  const name = display(baseName(path));
  return html`<li style=${style} ...${selection.gestures(key, library.placeOf(index))}>
    <button aria-label=${photo.video ? `${name}, video` : name} onClick=${() => onOpen(index)}>
      <${Thumbnail} key=${photo.content} version=${versionAt(photo.folder, path)} />
    </button>
    ${selection.checkbox(`Select ${name}`, [key])}
  </li>`;
}
