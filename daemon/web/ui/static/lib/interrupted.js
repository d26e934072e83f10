// Keeps the list of unfinished uploads in the browser's storage, so that a later page can continue them.

const STORAGE_PREFIX = "lockstep-upload:";
const MAX_KEPT = 1000;
// A page that is reloaded may keep its lock for a moment.
const CLOSING_MS = 1000;
const SAMPLE_BYTES = 64 << 10;

/**
 * Unfinished is what outlasts a page of an upload. A browser does not keep the file itself.
 * @typedef {object} Unfinished
 * @property {string} name
 * @property {number} size
 * @property {number} modified
 * @property {import("./transfer.js").Metadata} metadata
 * @property {import("./transfer.js").Started} [started]
 */

/** @param {Uint8Array} bytes @param {number} hash The result for the bytes before. */
const fnv1a = (bytes, hash = 0x811c9dc5) => bytes.reduce((h, byte) => Math.imul(h ^ byte, 0x01000193) >>> 0, hash);

/**
 * sampleOf returns a checksum of a file's start, middle and end. It tells apart files that have one size and date.
 * @param {Blob} file
 */
export async function sampleOf(file) {
  let hash;
  for (const start of [0, Math.floor(file.size / 2), Math.max(0, file.size - SAMPLE_BYTES)])
    hash = fnv1a(new Uint8Array(await file.slice(start, start + SAMPLE_BYTES).arrayBuffer()), hash);
  return hash ?? 0;
}

/** @param {{size: number, modified: number}} upload @param {File} file */
export const looksLike = (upload, file) => upload.size === file.size && upload.modified === file.lastModified;

/**
 * uploadOf returns the upload for which the user has chosen a file again, unless it could be any of several. A file
 * that was picked by itself has lost the directories in its name.
 * @template {Unfinished} T
 * @param {import("./chosen.js").Chosen} chosen
 * @param {T[]} uploads
 */
export function uploadOf({ name, file }, uploads) {
  const alike = uploads.filter((upload) => looksLike(upload, file));
  // An upload gets a number if its name is in use.
  const plain = (/** @type {string} */ path) => path.replace(/ \(\d+\)(\.[^./]*)?$/, "$1");
  const matching = alike.filter((upload) => `/${plain(upload.name)}`.endsWith(`/${plain(name)}`));
  return matching.length === 1 ? matching[0] : matching.find((upload) => upload.name === name);
}

/** forgetTransfers removes the names of unfinished uploads from this browser. */
export function forgetTransfers() {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith(STORAGE_PREFIX));
  for (const key of keys) localStorage.removeItem(key);
}

/** Shelf has the unfinished uploads of one page. It keeps nothing if storage is blocked or full. */
export class Shelf {
  #prefix;
  #key;

  /** @param {string} sender Tells apart the sign-ins and links of one site. It is not stored. */
  constructor(sender) {
    this.#prefix = `${STORAGE_PREFIX}${fnv1a(new TextEncoder().encode(sender))}:`;
    this.#key = this.#prefix + crypto.getRandomValues(new Uint32Array(2)).join("-");
    // The lock ends with the page, and so shows other pages that these uploads are not interrupted.
    navigator.locks?.request(this.#key, () => new Promise(() => {})).catch(() => {});
  }

  /** @param {Unfinished[]} uploads */
  keep(uploads) {
    try {
      if (uploads.length > 0) localStorage.setItem(this.#key, JSON.stringify(uploads.slice(0, MAX_KEPT)));
      else localStorage.removeItem(this.#key);
    } catch {
      // The uploads then cannot outlast the page.
    }
  }

  /**
   * takeOver removes and returns what the sender's closed pages have left.
   * @returns {Promise<Unfinished[]>}
   */
  async takeOver() {
    try {
      const keys = Object.keys(localStorage).filter((key) => key.startsWith(this.#prefix) && key !== this.#key);
      return (await Promise.all(keys.map(takeIfClosed))).flat();
    } catch {
      return [];
    }
  }
}

/**
 * takeIfClosed empties the shelf with a key, unless its page is open. Without HTTPS there are no locks to tell by.
 * @param {string} key
 * @returns {Promise<Unfinished[]>}
 */
async function takeIfClosed(key) {
  function take() {
    const text = localStorage.getItem(key);
    localStorage.removeItem(key);
    return JSON.parse(text ?? "[]");
  }
  if (!navigator.locks) return take();
  return navigator.locks.request(key, { signal: AbortSignal.timeout(CLOSING_MS) }, take).catch(() => []);
}
