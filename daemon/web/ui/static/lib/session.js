// Who is signed in, and what they may do. The file pages depend on this, and never on the administrator's status.
import { call } from "./api.js";
import { connections, Store, useStore } from "./hooks.js";

/** @typedef {Api.SessionResponse} Session */
/** @typedef {typeof import("../admin.js")} Admin */

/** session is the last answer to the operation of that name. No page is shown while it is null. */
export const session = new Store(/** @type {Session | null} */ (null));

/** site says where this page runs. It is set before any page is shown. */
export const site = new Store(/** @type {Api.SiteResponse} */ ({ public: false }));

/** inContainer reports whether the machine has neither a desktop nor a terminal, and keeps only what is on a volume. */
export const inContainer = () => Boolean(site.value.files);

/** onWindows reports whether the machine runs Windows. Only its administrator is told. */
export const onWindows = () => Boolean(session.value?.windows_profile);

/**
 * proposedDirectory returns where on the machine to put a directory. On Windows, Documents and the like may have moved.
 * @param {string} name
 */
export function proposedDirectory(name) {
  const known = new Map(Object.entries(session.value?.known_directories ?? {}));
  if (onWindows()) return known.get(name.toLowerCase()) ?? `${session.value?.windows_profile}\\${name}`;
  return `${site.value.files ?? "~"}/${name}`;
}

/** outage is the reason why session is out of date, if it is. */
export const outage = new Store(/** @type {Error | null} */ (null));

/** admin holds the administrator's pages and additions. Nobody else loads them. */
export const admin = new Store(/** @type {Admin | null} */ (null));

/** refreshes counts the calls of refresh. */
export const refreshes = new Store(0);

/** refresh reloads what the pages show, without waiting for the next poll. Call it after changing files. */
export const refresh = () => refreshes.set(refreshes.value + 1);

/** useChange returns a version for useLoad, which differs whenever any files may have changed. */
export const useChange = () => `${useStore(session)?.change} ${useStore(refreshes)}`;

/** openableFolders also has the private folders, which the administrator may open, but which no page lists. */
export const openableFolders = () => [...(session.value?.folders ?? []), ...(session.value?.private_folders ?? [])];

/** @param {string} name */
export const folderNamed = (name) => openableFolders().find((folder) => folder.name === name);

/**
 * titleOf returns what to call a folder. A login for one directory knows it by that directory's name.
 * @param {string} name
 */
export const titleOf = (name) => folderNamed(name)?.title || name;

/**
 * titleOfNew is titleOf for a folder that has just been added, which session does not list until the next poll.
 * @param {string} name
 */
export async function titleOfNew(name) {
  const answer = await call("session", {}, AbortSignal.timeout(5000)).catch(() => null);
  return answer?.folders.find((folder) => folder.name === name)?.title || titleOf(name);
}

/** everywhere says where a change takes effect. A person has devices, but no machines. */
export const everywhere = () => (session.value?.person ? "on every device" : "on every machine");

/**
 * canRestore reports whether the user may undo, undelete and roll back. The administrator may do so even in some
 * folders that take no other changes from the browser.
 * @param {string} name
 * @returns {boolean}
 */
export function canRestore(name) {
  const { write = false, history = false } = folderNamed(name) ?? {};
  return admin.value?.canEdit(name) ?? (write && history);
}

/**
 * followSession updates session until the returned function is called. It rests while the page is hidden.
 * @param {number} interval in milliseconds
 */
export function followSession(interval) {
  const controller = new AbortController();
  poll(interval, controller.signal);
  return () => {
    controller.abort();
    session.set(null);
    outage.set(null);
  };
}

/** @param {number} interval @param {AbortSignal} signal */
async function poll(interval, signal) {
  while (!signal.aborted) {
    try {
      const answer = await call("session", {}, AbortSignal.timeout(20_000));
      if (signal.aborted) return;
      if (JSON.stringify(answer) !== JSON.stringify(session.value)) session.set(answer);
      if (outage.value) connections.set(connections.value + 1);
      outage.set(null);
    } catch (error) {
      if (!signal.aborted) outage.set(/** @type {Error} */ (error));
    }
    do await rest(interval);
    while (document.hidden && !signal.aborted);
  }
}

/**
 * rest ends early when the user or the network comes back, so that the page does not show stale files.
 * @param {number} interval
 */
async function rest(interval) {
  const listening = new AbortController();
  await new Promise((resolve) => {
    setTimeout(resolve, interval);
    document.addEventListener("visibilitychange", resolve, { signal: listening.signal });
    addEventListener("online", resolve, { signal: listening.signal });
  });
  listening.abort();
}
