// The view and the order that the user has chosen for each directory.

/** @typedef {{view?: string, sort?: string}} Arrangement */
/** @typedef {Pick<Storage, "getItem" | "setItem">} Shelf */

/** Beyond this many directories, the one whose choice is oldest is forgotten. */
export const MAX_DIRECTORIES = 200;

/** Arrangements keeps the choices in one item of the browser's storage. */
export class Arrangements {
  #storage;
  #key;

  /** @param {Shelf} storage @param {string} key */
  constructor(storage, key) {
    this.#storage = storage;
    this.#key = key;
  }

  /**
   * @param {string} directory
   * @returns {Arrangement}
   */
  get(directory) {
    return this.#load().get(directory) ?? {};
  }

  /** @param {string} directory @param {Arrangement} arrangement */
  set(directory, arrangement) {
    const all = this.#load();
    all.delete(directory); // This makes it the newest.
    all.set(directory, arrangement);
    try {
      this.#storage.setItem(this.#key, JSON.stringify([...all].slice(-MAX_DIRECTORIES)));
    } catch {
      // The storage is full. The choice then lasts only while the directory is shown.
    }
  }

  /** @returns {Map<string, Arrangement>} */
  #load() {
    try {
      return new Map(JSON.parse(this.#storage.getItem(this.#key) ?? "[]"));
    } catch {
      return new Map();
    }
  }
}
