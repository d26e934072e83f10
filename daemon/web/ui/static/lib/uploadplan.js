// Finds out which names of an upload are in use, so that nothing is replaced without the user's choice.
import { call, token } from "./api.js";
import { encodePath } from "./chosen.js";
import { target } from "./path.js";
import { enqueue } from "./uploads.js";

const CHECKED_AT_ONCE = 200;

/**
 * @typedef {{folder: string, path: string}} Place A directory. Its path is percent-encoded.
 * @typedef {import("./chosen.js").Chosen} Chosen
 * @typedef {Chosen & {kind?: string, version?: string}} Planned It has a kind if its name is in use.
 */

/** @param {Place} place @param {string} name */
const pathIn = (place, name) => [place.path, encodePath(name)].filter(Boolean).join("/");

/** @param {string} name @param {number} number */
const numbered = (name, number) => name.replace(/([^/])(\.[^./]*|\/)?$/, `$1 (${number})$2`);

/**
 * claim returns the first variant of a name that is not in used, and adds it.
 * @param {string} name
 * @param {Set<string>} used
 */
function claim(name, used) {
  let variant = name;
  for (let number = 2; used.has(variant); number++) variant = numbered(name, number);
  used.add(variant);
  return variant;
}

/**
 * plan adds to each file what has its name now. A camera can give several files one name, so those get numbers.
 * @param {Place} place
 * @param {Chosen[]} chosen
 * @param {Set<string>} used Names to avoid.
 */
export async function plan(place, chosen, used = new Set()) {
  /** @type {Planned[]} */
  const planned = chosen.map(({ file, name }) => ({ file, name: claim(name, used) }));
  const files = planned.filter(({ name }) => !name.endsWith("/")); // Directories are merged.
  for (let start = 0; start < files.length; start += CHECKED_AT_ONCE) {
    const batch = files.slice(start, start + CHECKED_AT_ONCE);
    const paths = batch.map(({ name }) => target(place.folder, pathIn(place, name)).rel);
    const { items } = await call("upload-check", { folder: place.folder, paths });
    batch.forEach((item, i) => Object.assign(item, items[i]));
  }
  return planned;
}

/**
 * withFreeNames numbers the files whose names are in use.
 * @param {Place} place
 * @param {Planned[]} planned
 */
export async function withFreeNames(place, planned) {
  const used = new Set(planned.map(({ name }) => name));
  let free = planned.filter((item) => !item.kind);
  let taken = planned.filter((item) => item.kind);
  while (taken.length > 0) {
    const renamed = await plan(place, taken, used);
    free = free.concat(renamed.filter((item) => !item.kind));
    taken = taken.filter((_, i) => renamed[i].kind);
  }
  return free;
}

/**
 * send starts the uploads. Each replaces the file that plan has found, if any.
 * @param {Place} place
 * @param {Planned[]} planned
 */
export function send(place, planned) {
  const server = { endpoint: "api/v1/uploads/", headers: { Authorization: `Bearer ${token.value}` } };
  const parcels = planned.map(({ file, name, kind, version }) => {
    const metadata = { folder: place.folder, path: pathIn(place, name), ...(kind === "file" && { replace: version }) };
    return { ...server, file, name, metadata };
  });
  enqueue(parcels);
}
