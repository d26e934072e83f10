// Where each heading and tile of the Photos page is. That follows from the number of photos of each day, so the page
// can jump anywhere without loading what lies between. Lengths are in CSS pixels, from the top left of the grid.
// A day is the number YYYYMMDD, a month is YYYYMM, and an index counts the photos from the newest.

/** @typedef {{day: number, count: number, first: number}} Day first is the index of its newest photo. */
/** @typedef {Day & {left: number, top: number, width: number, bottom: number}} Block a day's heading and tiles */
/** @typedef {{month: number, top: number}} Month */

export const MONTH_HEADING = 48;
export const DAY_HEADING = 40;
const TILE_GAP = 2;
const DAY_GAP = 16;
const NARROW_GRID = 600;

// Browsers cut off a page at some ten million pixels. A library that would be longer gets smaller tiles.
const MAX_HEIGHT = 8_000_000;
const MAX_COLUMNS = 40;

/** @param {number} day */
export const monthOf = (day) => Math.floor(day / 100);

/** @param {number} month */
export const yearOf = (month) => Math.floor(month / 100);

/** @param {string} taken as in "2026-05-01T14:03:00" */
export const dayOf = (taken) => Number(taken.slice(0, 10).replaceAll("-", ""));

/**
 * firstWhere returns the position of the first item that passes a test, or else of the last item. All items after one
 * that passes must pass too.
 * @template T
 * @param {T[]} items @param {(item: T) => boolean} passes
 */
export function firstWhere(items, passes) {
  let low = 0;
  let high = items.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (passes(items[middle])) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * @param {{days: number[], counts: number[]}} overview
 * @returns {Day[]}
 */
export function daysOf({ days, counts }) {
  let total = 0;
  return days.map((day, position) => {
    const first = total;
    total += counts[position];
    return { day, count: counts[position], first };
  });
}

/**
 * layOut chooses the size of the tiles for a grid of the given width. There must be at least one day.
 * @param {Day[]} days @param {number} width
 */
export function layOut(days, width) {
  const smallestTile = width < NARROW_GRID ? 110 : 160;
  let layout = new Layout(days, width, Math.max(3, Math.floor(width / smallestTile)));
  while (layout.height > MAX_HEIGHT && layout.columns < MAX_COLUMNS) {
    layout = new Layout(days, width, layout.columns + 1);
  }
  return layout;
}

export class Layout {
  /** @type {Block[]} */
  blocks = [];
  /** @type {Month[]} */
  months = [];
  height = 0;

  /** @param {Day[]} days @param {number} width @param {number} columns */
  constructor(days, width, columns) {
    this.width = width;
    this.columns = columns;
    /** The distance from one tile to the next. */
    this.step = (width + TILE_GAP) / columns;
    this.tileSize = this.step - TILE_GAP;
    for (const day of days) this.#add(day);
  }

  /**
   * On a wide screen, days with few photos share a line.
   * @param {Day} day
   */
  #add({ day, count, first }) {
    const startsMonth = this.months.at(-1)?.month !== monthOf(day);
    if (startsMonth) {
      this.months.push({ month: monthOf(day), top: this.height });
      this.height += MONTH_HEADING;
    }
    const isNarrow = this.width < NARROW_GRID;
    const width = isNarrow ? this.width : Math.min(count, this.columns) * this.step - TILE_GAP;
    const previous = this.blocks.at(-1);
    const beside = previous ? previous.left + previous.width + DAY_GAP : 0;
    const sharesLine = previous && !startsMonth && beside + width <= this.width;
    const left = sharesLine ? beside : 0;
    const top = sharesLine ? previous.top : this.height;
    this.height = top + DAY_HEADING + Math.ceil(count / this.columns) * this.step;
    this.blocks.push({ day, count, first, left, top, width, bottom: this.height });
  }

  /** @param {number} index */
  tileAt(index) {
    const block = this.blocks[firstWhere(this.blocks, ({ first, count }) => index < first + count)];
    const row = Math.floor((index - block.first) / this.columns);
    const column = (index - block.first) % this.columns;
    return { left: block.left + column * this.step, top: block.top + DAY_HEADING + row * this.step };
  }

  /**
   * between returns the days that reach into a part of the grid. Their tiles there have the indexes from up to, but
   * not including, to.
   * @param {number} top @param {number} bottom
   */
  between(top, bottom) {
    const start = firstWhere(this.blocks, (block) => block.bottom > top);
    const end = firstWhere(this.blocks, (block) => block.top >= bottom);
    const blocks = this.blocks.slice(start, end + 1).filter((block) => block.top < bottom);
    return blocks.map((block) => {
      const rowsAbove = (/** @type {number} */ y) => Math.max(0, y - block.top - DAY_HEADING) / this.step;
      const from = Math.min(block.count, Math.floor(rowsAbove(top)) * this.columns);
      const to = Math.min(block.count, Math.ceil(rowsAbove(bottom)) * this.columns);
      return { ...block, from: block.first + from, to: block.first + to };
    });
  }

  /**
   * monthAt returns a position in months.
   * @param {number} y
   */
  monthAt(y) {
    const next = firstWhere(this.months, ({ top }) => top > y);
    return this.months[next].top > y ? Math.max(0, next - 1) : next;
  }
}

/**
 * A camera's date has no time zone. Reading and writing it as UTC keeps the browser from shifting it.
 * @param {Intl.DateTimeFormatOptions} options
 */
function dayFormat(options) {
  const format = new Intl.DateTimeFormat(undefined, { ...options, timeZone: "UTC" });
  return (/** @type {number} */ day) => {
    const month = monthOf(day);
    return format.format(Date.UTC(yearOf(month), (month % 100) - 1, day % 100));
  };
}

const monthAndYear = dayFormat({ month: "long", year: "numeric" });

/** @param {number} month */
export const monthName = (month) => monthAndYear(month * 100 + 1);
export const dayName = dayFormat({ weekday: "short", day: "numeric", month: "short", year: "numeric" });
