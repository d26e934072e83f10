// Text that was typed but not saved. It is in local storage, because a phone closes pages without asking.
import { session } from "./session.js";

/** @typedef {{folder: string, path: string}} Place */

/**
 * @typedef {object} Edits
 * @property {string} text
 * @property {string} base is the version that the text replaces
 * @property {string} [id] is that of the file
 * @property {{key: string, text: string}} [unsettled] is a save that may or may not have taken effect
 */

/** @typedef {Place & Edits} Draft */

/** @type {Map<string, Draft>} The drafts for which the storage had no room. */
const unstored = new Map();
addEventListener("beforeunload", (event) => {
  if (unstored.size > 0) event.preventDefault();
});

const SITE_PREFIX = `lockstep-draft:${location.pathname}:`;
const prefix = () => `${SITE_PREFIX}${session.value?.kind}:${session.value?.name}:`;
const keyOf = (/** @type {Place} */ { folder, path }) => `${prefix()}${folder}/${path}`;

/** @param {string} key @returns {Draft | null} */
const read = (key) => unstored.get(key) ?? JSON.parse(localStorage.getItem(key) ?? "null");

/** @param {Place} place */
export const draftOf = (place) => read(keyOf(place));

/** @param {string} start */
function keysWith(start) {
  const keys = new Set([...Object.keys(localStorage), ...unstored.keys()]);
  return [...keys].filter((key) => key.startsWith(start));
}

/** listDrafts returns the drafts of whoever is signed in. */
export const listDrafts = () => keysWith(prefix()).flatMap((key) => read(key) ?? []);

/** countAllDrafts includes those of a sign-in that has ended. */
export const countAllDrafts = () => keysWith(SITE_PREFIX).length;

export function discardAllDrafts() {
  for (const key of keysWith(SITE_PREFIX)) localStorage.removeItem(key);
  unstored.clear();
}

/** @param {Draft} draft */
export function keepDraft(draft) {
  try {
    localStorage.setItem(keyOf(draft), JSON.stringify(draft));
    unstored.delete(keyOf(draft));
  } catch {
    unstored.set(keyOf(draft), draft);
  }
}

/** @param {Place} place */
export function discardDraft(place) {
  localStorage.removeItem(keyOf(place));
  unstored.delete(keyOf(place));
}
