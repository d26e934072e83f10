// The photos of some folders, of which only those around the place that the user looks at are in memory.
import { call } from "./api.js";
import { pathOf } from "./path.js";
import { dayOf, daysOf, firstWhere } from "./photolayout.js";

/**
 * @typedef {object} Place names a photo in a way that outlasts changes to the library, which shift its index.
 * @property {string} [key] is missing if the photo has not been loaded
 * @property {number} day
 * @property {number} newer how many photos of that day came before it
 * @property {number} count how many photos that day had
 */

const PAGE_SIZE = 100;
const MAX_PAGES = 16;
const BULK_PAGE_SIZE = 1000;

/** NEARBY is how many photos on each side of a place are enough for most screens. */
const NEARBY = 100;

/**
 * keyOf identifies a photo in a selection. It includes the day, so that a heading can tell how much of its day is
 * selected without loading the day.
 * @param {Api.Photo} photo
 */
export const keyOf = (photo) =>
  [dayOf(photo.taken), encodeURIComponent(photo.folder), photo.id, pathOf(photo)].join("/");

/** @param {string} key */
export function parseKey(key) {
  const [day, folder, id, ...path] = key.split("/");
  return { day: Number(day), folder: decodeURIComponent(folder), id, path: path.join("/") };
}

/** Library belongs to one answer of photos/days. Its async methods throw what call throws, and may overlap. */
export class Library {
  /** @type {Map<number, Map<number, Api.Photo>>} the photos by their index, for each page that is loaded */
  #pages = new Map();
  #folders;
  #overview;

  /** @param {string[] | undefined} folders @param {Api.PhotoDays} overview */
  constructor(folders, overview) {
    this.#folders = folders;
    this.#overview = overview;
    this.version = overview.version;
    this.days = daysOf(overview);
    this.count = overview.counts.reduce((sum, count) => sum + count, 0);
  }

  /** copy returns a library that can move elsewhere without making this one forget its photos. */
  copy() {
    const copy = new Library(this.#folders, this.#overview);
    copy.#pages = new Map(this.#pages);
    return copy;
  }

  /**
   * at returns a photo if it is loaded.
   * @param {number} index
   */
  at(index) {
    return this.#pages.get(Math.floor(index / PAGE_SIZE))?.get(index);
  }

  /**
   * load gets the photos from an index up to, but not including, another. It forgets some that are far from them.
   * @param {number} from @param {number} to @param {AbortSignal} [signal]
   */
  async load(from, to, signal) {
    const first = Math.floor(Math.max(0, from) / PAGE_SIZE);
    const end = Math.ceil(Math.min(to, this.count) / PAGE_SIZE);
    for (let page = first; page < end; page++) {
      if (!this.#pages.has(page)) this.#pages.set(page, await this.#fetch(page * PAGE_SIZE, PAGE_SIZE, signal));
    }
    const others = [...this.#pages.keys()].filter((page) => page < first || page >= end);
    others.sort((a, b) => Math.abs(a - first) - Math.abs(b - first));
    for (const page of others.slice(Math.max(0, MAX_PAGES - (end - first)))) this.#pages.delete(page);
  }

  /**
   * The daemon may have gained or lost photos since the overview. Each photo is therefore put into its own day, and
   * left out if that has no room. The next overview corrects this.
   * @param {number} from @param {number} limit @param {AbortSignal} [signal]
   */
  async #fetch(from, limit, signal) {
    const start = this.#dayAt(from);
    const request = { folders: this.#folders, day: start.day, skip: from - start.first, limit };
    const { items } = await call("photos/list", request, signal);
    /** @type {Map<number, Api.Photo>} */
    const photos = new Map();
    let index = from;
    for (const photo of items) {
      const { day, first, count } = this.#dayNear(dayOf(photo.taken));
      if (day !== dayOf(photo.taken)) continue;
      index = Math.max(index, first);
      if (index >= Math.min(first + count, from + limit)) continue;
      photos.set(index, photo);
      index++;
    }
    return photos;
  }

  /**
   * keys returns the keys of the photos from an index up to, but not including, another. It keeps none in memory.
   * @param {number} from @param {number} to
   */
  async keys(from, to) {
    const keys = [];
    for (let start = from; start < to; start += BULK_PAGE_SIZE) {
      const photos = await this.#fetch(start, Math.min(BULK_PAGE_SIZE, to - start));
      keys.push(...[...photos.values()].map(keyOf));
    }
    return keys;
  }

  /** @param {number} index */
  #dayAt(index) {
    return this.days[firstWhere(this.days, ({ first, count }) => index < first + count)];
  }

  /** @param {number} wanted */
  #dayNear(wanted) {
    return this.days[firstWhere(this.days, ({ day }) => day <= wanted)];
  }

  /**
   * @param {number} index
   * @returns {Place}
   */
  placeOf(index) {
    const { day, first, count } = this.#dayAt(index);
    const photo = this.at(index);
    return { key: photo && keyOf(photo), day, newer: index - first, count };
  }

  /**
   * guesses returns where a photo is if its day has changed only after it, and if only before it.
   * @param {Place} place
   */
  #guesses(place) {
    const { day, first, count } = this.#dayNear(place.day);
    if (day !== place.day) return [first];
    const positions = [place.newer, place.newer + count - place.count];
    return positions.map((newer) => first + Math.max(0, Math.min(newer, count - 1)));
  }

  /**
   * loadAround loads the photos around a place, or without one, the newest.
   * @param {Place | null} place @param {AbortSignal} [signal]
   */
  async loadAround(place, signal) {
    if (this.count === 0) return;
    if (!place) return this.load(0, NEARBY, signal);
    for (const index of this.#guesses(place)) await this.load(index - NEARBY, index + NEARBY, signal);
  }

  /**
   * indexOf finds a photo after loadAround. If the photo is gone, it returns the index of one nearby.
   * @param {Place} place
   */
  indexOf(place) {
    for (const photos of this.#pages.values()) {
      for (const [index, photo] of photos) {
        if (keyOf(photo) === place.key) return index;
      }
    }
    return this.#guesses(place)[0];
  }
}
