// A file name can contain any bytes. The UI therefore keeps paths percent-encoded, as in its URLs,
// and decodes them only for display and for requests.

/** @param {string} char */
const hex = (char) => char.charCodeAt(0).toString(16).padStart(2, "0");
/** @param {string} path */
const toBytes = (path) => path.replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)));

/**
 * pathOf returns the path in a field of an API response.
 * @param {Record<string, any>} object
 * @returns {string}
 */
export function pathOf(object, field = "path") {
  const base64 = object[`${field}_b64`];
  if (base64) return atob(base64).replace(/[^\w./-]/g, (char) => `%${hex(char)}`);
  return object[field].split("/").map(encodeURIComponent).join("/");
}

/** @param {string} folder */
export function target(folder, path = "") {
  return { folder, rel: { b64: btoa(toBytes(path)) } };
}

/**
 * Item is a file or directory that a page has shown. Its ID outlasts a rename, and its path is where it was then.
 * @typedef {{id?: string, path: string}} Item
 */

/** @param {{id?: string, path: string}} entry is from an API response @returns {Item} */
export const itemOf = (entry) => ({ id: entry.id, path: pathOf(entry) });

/**
 * targetOf names an item wherever it is now. The root and a provisional conflict copy have no ID.
 * @param {string} folder @param {Item} item
 */
export const targetOf = (folder, { id, path }) => (id ? { folder, entry: id } : target(folder, path));

/**
 * revision returns the API's form of a revision number. Without a number, it means the head.
 * @param {number | string | null} [number]
 */
export function revision(number) {
  return number == null ? { kind: "head", text: "head" } : { kind: "number", number: +number, text: `${number}` };
}

/**
 * versionAt identifies the content of a path at a revision.
 * @param {string} folder
 * @param {string} path
 * @param {number | string | null} [number]
 */
export function versionAt(folder, path, number) {
  return { target: target(folder, path), rev: revision(number) };
}

/** @param {string} path */
export const decode = (path) => new TextDecoder().decode(Uint8Array.from(toBytes(path), (char) => char.charCodeAt(0)));

/**
 * display escapes control characters, and those that can disguise a name by reordering it.
 * @param {string} path
 */
export function display(path) {
  return decode(path).replace(/[\p{Cc}\p{Bidi_Control}]/gu, (char) => `\\u{${hex(char)}}`);
}

/** @param {string} path */
export const baseName = (path) => path.slice(path.lastIndexOf("/") + 1);

/** @param {string} path */
export const parentOf = (path) => path.split("/").slice(0, -1).join("/");

/** @param {string} directory @param {string} name */
export const join = (directory, name) => (directory ? `${directory}/${name}` : name);

/** @param {string} path @param {string} directory */
export const isInside = (path, directory) => path.startsWith(`${directory}/`);

/**
 * fromRaw returns a path that the API has sent in the form that it has in requests.
 * @param {string | {b64: string}} raw
 */
export const fromRaw = (raw = "") => pathOf(typeof raw === "string" ? { path: raw } : { path_b64: raw.b64 });
