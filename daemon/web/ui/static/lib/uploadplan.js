// Finds out which names of an upload are in use, so that nothing is replaced without the user's choice.
import { call } from "./api.js";
import { encodePath } from "./chosen.js";
import { parentOf, target } from "./path.js";
import { enqueue } from "./uploads.js";

const CHECKED_AT_ONCE = 200;

/**
 * @typedef {{folder: string, id?: string, path: string}} Place A directory. Its path is percent-encoded. With its ID, an
 * upload follows it through a rename.
 * @typedef {import("./chosen.js").Chosen} Chosen
 * @typedef {Chosen & {kind?: string, version?: string}} Planned It has a kind if its name is in use.
 */

/**
 * pathIn returns the path that a file has in requests.
 * @param {Place} place @param {string} name
 */
const pathIn = (place, name) => [place.id ? "" : place.path, encodePath(name)].filter(Boolean).join("/");

/** @param {{folder?: string, in?: string}} start @param {string[]} paths */
async function check({ folder = "", in: id }, paths) {
  const { items } = await call("upload-check", {
    folder,
    in: id,
    paths: paths.map((path) => target(folder, path).rel),
  });
  return items;
}

/**
 * Directories learns the IDs of the directories within one upload. The files that are still queued then follow when
 * one is renamed, and do not make it again when it is deleted.
 */
class Directories {
  /** @type {Map<string, string | undefined>} By their paths in requests. */
  #ids = new Map();

  /** @param {import("./transfer.js").Metadata} metadata */
  nameByID(metadata) {
    for (let dir = parentOf(metadata.path.replace(/\/$/, "")); dir; dir = parentOf(dir)) {
      const id = this.#ids.get(dir);
      if (id) return { ...metadata, in: id, path: metadata.path.slice(dir.length + 1) };
    }
    return metadata;
  }

  /** @param {import("./transfer.js").Metadata} metadata */
  async learn(metadata) {
    const start = this.nameByID(metadata);
    const known = metadata.path.length - start.path.length;
    const dirs = [];
    for (let dir = parentOf(metadata.path); dir.length > known && !this.#ids.has(dir); dir = parentOf(dir)) {
      this.#ids.set(dir, undefined);
      dirs.push(dir);
    }
    if (dirs.length === 0) return;
    // Without an answer, the files go by their paths.
    const items = await check(
      start,
      dirs.map((dir) => dir.slice(known)),
    ).catch(() => []);
    dirs.forEach((dir, i) => this.#ids.set(dir, items[i]?.id));
  }
}

/** @param {string} name @param {number} number */
const numbered = (name, number) => name.replace(/([^/])(\.[^./]*|\/)?$/, `$1 (${number})$2`);

/**
 * claim returns the first variant of a name that is not in used, and adds it. Both Unicode forms of a name are one.
 * @param {string} name
 * @param {Set<string>} used
 */
function claim(name, used) {
  let variant = name;
  for (let number = 2; used.has(variant.normalize()); number++) variant = numbered(name, number);
  used.add(variant.normalize());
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
  const planned = chosen.map(({ file, name, isUnreadable }) => ({ file, isUnreadable, name: claim(name, used) }));
  const files = planned.filter(({ name }) => !name.endsWith("/")); // Directories are merged.
  for (let start = 0; start < files.length; start += CHECKED_AT_ONCE) {
    const batch = files.slice(start, start + CHECKED_AT_ONCE);
    const items = await check(
      { folder: place.folder, in: place.id },
      batch.map(({ name }) => pathIn(place, name)),
    );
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
  const used = new Set(planned.map(({ name }) => name.normalize()));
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
  const directories = new Directories();
  const start = { folder: place.folder, ...(place.id && { in: place.id }) };
  const parcels = planned.map(({ kind, version, ...chosen }) => {
    const metadata = { ...start, path: pathIn(place, chosen.name), ...(kind === "file" && { replace: version }) };
    return { ...chosen, metadata, directories };
  });
  enqueue(parcels);
}
