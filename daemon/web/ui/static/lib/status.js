// Follows the daemon's status, and derives throughput and transfer progress from it.
import { call, isNotSetUp } from "./api.js";
import { connections, Store } from "./hooks.js";

/** @typedef {Api.FolderStatus & {transferSize?: number}} FolderStatus */
/** @typedef {Omit<Api.StatusResponse, "folders"> & {folders: FolderStatus[], time: number}} Status */
/** @typedef {{time: number, sent: number, received: number}} Sample */
/** @typedef {{status: Status | null, error: Failure | null, samples: Sample[], needsSetUp?: boolean}} Live */

/** THROUGHPUT_WINDOW is how long throughput samples are kept, in milliseconds. */
export const THROUGHPUT_WINDOW = 120_000;

/**
 * live holds the last status, the error of the last request if it failed, and throughput samples
 * as {time, sent, received} in bytes per second. needsSetUp is true while the machine is in no cluster.
 */
export const live = new Store(/** @type {Live} */ ({ status: null, error: null, samples: [] }));

/**
 * machineTitle returns a machine's name as it was written, such as "Home NAS" for "home-nas". It knows removed machines too.
 * @param {string} [name]
 */
export const machineTitle = (name = "") =>
  new Map(Object.entries(live.value.status?.cluster.titles ?? {})).get(name) ?? name;

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** followStatus updates live until the returned function is called. */
export function followStatus() {
  const controller = new AbortController();
  poll(controller.signal);
  return () => controller.abort();
}

/** @param {AbortSignal} signal */
async function poll(signal) {
  let previous = null;
  while (!signal.aborted) {
    try {
      // Short requests rather than long polls: byte counters change without a change of state, and
      // several tabs must fit within the browser's limit of six connections.
      const answer = await call("status", {}, AbortSignal.any([signal, AbortSignal.timeout(10_000)]));
      const status = { ...answer, folders: answer.folders ?? [], time: Date.now() };
      const samples = live.value.samples.filter((sample) => sample.time > status.time - THROUGHPUT_WINDOW);
      live.set({ status, error: null, samples: [...samples, measure(status, previous)] });
      if (!previous || hasRestarted(previous, status)) connections.set(connections.value + 1);
      previous = status;
    } catch (thrown) {
      const error = /** @type {Failure} */ (thrown);
      if (isNotSetUp(error)) live.set({ status: null, error: null, samples: [], needsSetUp: true });
      else if (!signal.aborted) live.set({ ...live.value, error });
      previous = null;
    }
    do await sleep(1000);
    while (document.hidden && !signal.aborted);
  }
}

/**
 * hasRestarted reports whether the node has started again between two answers, as it does after a recovery. The
 * connection survives that, but requests fail meanwhile.
 * @param {Status} before @param {Status} after
 */
function hasRestarted(before, after) {
  const hasResumed = before.cluster.halted && !after.cluster.halted;
  return hasResumed || after.node.uptime_s < before.node.uptime_s;
}

/**
 * measure returns a throughput sample. It also sets each folder's transferSize, which is the most
 * that has been pending since the folder was last up to date.
 * @param {Status} status @param {Status | null} previous
 */
function measure(status, previous) {
  const sample = { time: status.time, sent: 0, received: 0 };
  for (const folder of status.folders) {
    const before = previous?.folders.find((f) => f.id === folder.id);
    folder.transferSize = folder.pending_bytes && Math.max(folder.pending_bytes, before?.transferSize ?? 0);
    if (!previous || !before) continue;
    /** @param {"wire_bytes_sent" | "wire_bytes_received"} field */
    const perSecond = (field) => Math.max(0, ((folder[field] - before[field]) * 1000) / (status.time - previous.time));
    sample.sent += perSecond("wire_bytes_sent");
    sample.received += perSecond("wire_bytes_received");
  }
  return sample;
}

// From the lowest to the highest, as in package reason.
const severities = ["info", "notice", "paused", "choice", "waiting", "error", "danger"];

/** @param {Api.Problem} problem @param {string} severity */
export const isAtLeast = (problem, severity) => severities.indexOf(problem.severity) >= severities.indexOf(severity);

/**
 * problemsOf returns the problems of a folder, and those of the whole machine that can keep it from syncing.
 * @param {Status} status @param {string} name
 */
export function problemsOf(status, name) {
  return (status.all_problems ?? []).filter((problem) => {
    const { folder, backup } = problem.subject;
    return folder ? folder === name : !backup && isAtLeast(problem, "paused");
  });
}

/**
 * folderState returns a label and a tone. Only the daemon decides whether a folder is in sync.
 * @param {Api.FolderStatus} folder
 */
export function folderState(folder) {
  const reason = folder.reasons?.[0].code ?? "";
  const { status, error } = live.value;
  if (error || !status) return { label: "Unknown", tone: "neutral" };
  if (folder.share?.state === "stopped") return { label: "Share stopped", tone: "warn" };
  if (folder.state === "halted") return { label: "Stopped", tone: "bad" };
  if (folder.state === "paused") return { label: "Paused", tone: "neutral" };
  if (folder.lost?.length) return { label: "Needs attention", tone: "warn" };
  if (reason === "synced_with") return { label: "Synced", tone: "good" };
  if (reason === "some_files_differ") return { label: "Some files wait", tone: "warn" };
  const isStuck = !folder.in_sync && problemsOf(status, folder.name).some((problem) => isAtLeast(problem, "error"));
  if (isStuck && reason !== "all_committed") return { label: "Out of sync", tone: "bad" };
  if (folder.tentative?.peers?.length) return { label: "Syncing", tone: "info" };
  if (folder.state === "offline") return { label: "Offline", tone: "warn" };
  if (reason === "all_committed") return { label: "All changes sent", tone: "good" };
  if (folder.in_sync) return { label: "In sync", tone: "good" };
  if (reason === "out_of_sync") return { label: "Out of sync", tone: "bad" };
  return { label: folder.state === "scanning" ? "Scanning" : "Syncing", tone: "info" };
}

/** @param {Status} status */
export const openConflicts = (status) => status.folders.reduce((sum, folder) => sum + folder.conflicts_open, 0);

/**
 * totalsNote follows a folder's number of files and size in history, and says if the disk differs.
 * @param {Api.FolderStatus} folder
 */
export function totalsNote({ state, local_changes, tentative, skipped }) {
  const hasSaves = tentative?.own_saves || tentative?.carried_saves;
  const isCutOff = state === "offline" && local_changes > 0;
  if (hasSaves || isCutOff) return " (not counting queued saves)";
  return skipped ? " (in history; some differ here)" : "";
}

/**
 * accessName describes the rights of a guest, or of an accepted share.
 * @param {{write?: boolean}} rights
 */
export const accessName = ({ write }) => (write ? "Read and write" : "Read only");

/**
 * sharingNote follows a folder's size, and says who shares it or with whom it is shared.
 * @param {Api.FolderStatus} folder
 */
export function sharingNote({ share, guests }) {
  if (share) return ` · Shared by ${share.owner}, ${accessName(share).toLowerCase()}`;
  if (!guests?.length) return "";
  return ` · Shared with ${guests.length > 3 ? `${guests.length} guests` : guests.join(", ")}`;
}

/**
 * statusOf returns the status of the named folder, if this machine syncs it.
 * @param {string} name
 */
export const statusOf = (name) => live.value.status?.folders.find((folder) => folder.name === name);

/**
 * shareOf returns the share through which this machine has the named folder, if it is someone else's.
 * @param {string} name
 */
export const shareOf = (name) => statusOf(name)?.share;

/**
 * canEdit reports whether changes to the named folder can be sent, so that undoing and restoring work.
 * @param {string} name
 */
export function canEdit(name) {
  const share = shareOf(name);
  return !share || (share.write && share.state !== "stopped");
}
