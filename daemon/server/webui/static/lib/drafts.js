// Text that was typed but not saved. It is in local storage, because a phone closes pages without asking.
import { session } from "./session.js";

/** @typedef {{folder: string, path: string}} Place */
/** @typedef {Place & {text: string, base: string}} Draft base is the version that the user began with. */

/** @type {Map<string, Draft>} The drafts for which the storage had no room. */
const unstored = new Map();
addEventListener("beforeunload", (event) => {
  if (unstored.size > 0) event.preventDefault();
});

const prefix = () => `lockstep-draft:${location.pathname}:${session.value?.kind}:${session.value?.name}:`;
const keyOf = (/** @type {Place} */ { folder, path }) => `${prefix()}${folder}/${path}`;

/** @param {string} key @returns {Draft | null} */
const read = (key) => unstored.get(key) ?? JSON.parse(localStorage.getItem(key) ?? "null");

/** @param {Place} place */
export const draftOf = (place) => read(keyOf(place));

/** listDrafts returns the drafts of whoever is signed in. */
export function listDrafts() {
  const keys = new Set([...Object.keys(localStorage), ...unstored.keys()]);
  return [...keys].filter((key) => key.startsWith(prefix())).flatMap((key) => read(key) ?? []);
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
