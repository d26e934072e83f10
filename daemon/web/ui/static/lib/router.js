// Routes are in the URL's fragment: #/PAGE?QUERY, #/folders/NAME/TAB/PATH?QUERY, or
// #/checkpoints/NAME/FOLDER/PATH?QUERY.
import { Store } from "./hooks.js";

/** @typedef {Record<string, string | undefined>} Query */
/** @typedef {Record<string, string | number | null | undefined>} NewQuery */

/**
 * @typedef {object} Route Its names and path are percent-encoded.
 * @property {string} address everything before the query
 * @property {string} opened the address at which the page was opened, before it followed any rename
 * @property {string} page
 * @property {string} [folder]
 * @property {string} [tab]
 * @property {string} [checkpoint]
 * @property {string} [checkpointFolder]
 * @property {string} path
 * @property {Query} query
 */

/** @returns {Route} */
function parse() {
  const [address, query] = location.hash.split("?");
  const [, name = "", first = "", second = "", ...path] = address.split("/");
  const page = name === "overview" ? "" : name; // Bookmarks and old notifications still have this name for Home.
  const place =
    page === "checkpoints" ? { checkpoint: first, checkpointFolder: second } : { folder: first, tab: second };
  const parameters = Object.fromEntries(new URLSearchParams(query));
  return { address, opened: address, page, ...place, path: path.join("/"), query: parameters };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

/**
 * folderURL returns the address of a folder's tab. It omits query parameters that have no value.
 * @param {string} folder @param {NewQuery} query
 */
export function folderURL(folder, tab = "files", path = "", query = {}) {
  const given = Object.entries(query).filter(([, value]) => value != null);
  const params = new URLSearchParams(given.map(([name, value]) => [name, `${value}`])).toString();
  return `#/folders/${encodeURIComponent(folder)}/${tab}${path && `/${path}`}${params && `?${params}`}`;
}

/**
 * checkpointURL returns the address of a directory in a checkpoint. Without rev, it shows the newest revision.
 * @param {string} checkpoint @param {string} folder @param {string | number | null} rev
 */
export function checkpointURL(checkpoint, folder, path = "", rev = null) {
  const address = `#/checkpoints/${encodeURIComponent(checkpoint)}/${encodeURIComponent(folder)}`;
  return `${address}${path && `/${path}`}${rev ? `?rev=${rev}` : ""}`;
}

/** @param {string} text */
export const searchURL = (text) => `#/search?q=${encodeURIComponent(text)}`;

/** @param {string} id */
export const conflictURL = (id) => `#/conflicts?id=${encodeURIComponent(id)}`;

/** @param {string} url */
export function navigate(url) {
  location.hash = url;
}

/**
 * followRename gives the page of a folder the path that its file or directory has now. Unlike navigate, it keeps the
 * page's state and an open dialog.
 * @param {string} path
 */
export function followRename(path) {
  const { folder = "", tab, query, opened } = route.value;
  history.replaceState(history.state, "", folderURL(decodeURIComponent(folder), tab, path, query));
  route.set({ ...parse(), opened });
}
