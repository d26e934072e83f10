/** @param {number} n */
export const number = (n) => n.toLocaleString("en");
/** @type {(n: number, noun: string) => string} */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/**
 * capitalize leaves text unchanged if it starts with something like a file name.
 * @param {string} text
 */
export const capitalize = (text) => text.replace(/^[a-z](?=[a-z]*:?( |$))/, (letter) => letter.toUpperCase());

/**
 * bytes formats a size as the daemon's package bytesize does: "537 GB" or "1.25 TB".
 * @param {number} n
 */
export function bytes(n) {
  const units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
  let value = Math.round(Math.max(n, 0));
  while (value >= 999.5 && units.length > 1) {
    value = Math.max(value / 1000, 1);
    units.shift();
  }
  return `${Number(value.toPrecision(3))} ${units[0]}`;
}

/** @param {number} bytesPerSecond */
export const rate = (bytesPerSecond) => `${bytes(bytesPerSecond)}/s`;

/**
 * @param {Intl.DateTimeFormatOptions} options
 * @returns {(time: string | number | Date) => string}
 */
function timeFormat(options) {
  const format = new Intl.DateTimeFormat(undefined, options);
  return (time) => format.format(new Date(time));
}

export const dateTime = timeFormat({ dateStyle: "medium", timeStyle: "short" });
export const day = timeFormat({ dateStyle: "full" });
export const clock = timeFormat({ timeStyle: "short" });
const date = timeFormat({ dateStyle: "medium" });

const dateTimeInUTC = timeFormat({ dateStyle: "medium", timeStyle: "short", timeZone: "UTC" });

/**
 * cameraTime formats what a camera's clock showed. Treating it as UTC keeps the browser's zone from shifting it.
 * @param {string} taken like "2026-05-01T14:03:00"
 */
export const cameraTime = (taken) => dateTimeInUTC(`${taken}Z`);

/**
 * ago says how old something is, as in "5 minutes ago".
 * @param {string} time
 */
export function ago(time) {
  const minutes = Math.floor((Date.now() - Date.parse(time)) / 60_000);
  if (minutes < 1) return "just now";
  if (minutes < 60) return `${count(minutes, "minute")} ago`;
  const hours = Math.floor(minutes / 60);
  if (hours < 24) return `${count(hours, "hour")} ago`;
  return `${count(Math.floor(hours / 24), "day")} ago`;
}

/**
 * briefTime fits a narrow row: it is the time of day for today, and otherwise the date.
 * @param {string} time
 */
export function briefTime(time) {
  const isToday = date(time) === date(new Date());
  return isToday ? clock(time).replaceAll(" ", "\u00a0") : date(time); // "PM" must not wrap alone.
}

/**
 * inputTime formats a time as the value of a datetime-local input.
 * @param {string | number | Date} time
 */
export function inputTime(time) {
  const date = new Date(time);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** @type {Record<string, string>} */
export const actionNames = {
  create: "Added",
  modify: "Edited",
  attributes: "Attributes",
  rename: "Renamed",
  delete: "Deleted",
  conflict: "Conflict",
  "set-aside": "Set aside",
};

// Numbers from FIRST_QUEUED on identify queued saves. Each second has QUEUED_PER_SECOND of them, as in revisions.SaveID.
const FIRST_QUEUED = 2 ** 52;
const QUEUED_PER_SECOND = 1_000_000;

/**
 * revisionName names a revision within a sentence.
 * @param {number} n
 */
export const revisionName = (n) => (n >= FIRST_QUEUED ? "a queued save" : `revision ${n}`);

/**
 * isLater reports whether revision a of a folder is known to come after its revision b. The numbers of saves that were
 * queued in the same second are in no order, so neither of those is later.
 * @param {number} a @param {number} b
 */
export function isLater(a, b) {
  if (a < FIRST_QUEUED || b < FIRST_QUEUED) return a > b;
  /** @param {number} n */
  const secondOf = (n) => Math.floor((n - FIRST_QUEUED) / QUEUED_PER_SECOND);
  return secondOf(a) > secondOf(b);
}

/**
 * revisionTitle names an entry of the log.
 * @param {{revision: number, queued?: unknown}} entry
 */
export const revisionTitle = ({ revision, queued }) => (queued ? "Queued save" : `Revision ${revision}`);

/** @typedef {{by?: string, node: string, node_title?: string}} Authored */

/**
 * authorOf names the person or the machine that made a change.
 * @param {Authored} change
 */
export const authorOf = ({ by, node, node_title }) => by ?? node_title ?? node;

/**
 * byWhom names the author of a change, as in "by Sam (Work PC)" or "on laptop".
 * @param {Authored} change
 */
export const byWhom = (change) => `${change.by ? "by" : "on"} ${authorOf(change)}`;

/**
 * resembles reports whether two names differ at most in case, spaces and punctuation.
 * @param {string} a @param {string} b
 */
export function resembles(a, b) {
  /** @param {string} text */
  const letters = (text) => text.toLowerCase().replace(/[^\p{L}\p{N}]/gu, "");
  return letters(a) === letters(b);
}

// These are the letters that the daemon's package spelling replaces, apart from those with an accent.
/** @type {Record<string, string>} */
const respelled = { ß: "ss", æ: "ae", œ: "oe", ø: "o", ł: "l", đ: "d", ı: "i" };

/**
 * spellsName reports whether typed is a way to write a machine's name, as "Büro PC" is for "buro-pc".
 * @param {string} typed @param {string} name
 */
export function spellsName(typed, name) {
  /** @param {string} text */
  const letters = (text) =>
    text
      .normalize("NFKD")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}]/gu, "")
      .replace(/./gu, (letter) => respelled[letter] ?? letter);
  return letters(typed) !== "" && letters(typed) === letters(name);
}
