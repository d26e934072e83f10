// Follows the daemon's status, and derives throughput and transfer progress from it.
import { call, isNotSetUp } from "./api.js";
import { connections, Store } from "./hooks.js";

/** THROUGHPUT_WINDOW is how long throughput samples are kept, in milliseconds. */
export const THROUGHPUT_WINDOW = 120_000;

/**
 * live holds the last status, the error of the last request if it failed, and throughput samples
 * as {time, sent, received} in bytes per second. needsSetUp is true while the machine is in no cluster.
 */
export const live = new Store({ status: null, error: null, samples: [] });

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** followStatus updates live until the returned function is called. */
export function followStatus() {
  const controller = new AbortController();
  poll(controller.signal);
  return () => controller.abort();
}

async function poll(signal) {
  let previous = null;
  while (!signal.aborted) {
    try {
      // Short requests rather than long polls: byte counters change without a change of state, and
      // several tabs must fit within the browser's limit of six connections.
      const status = await call("status", {}, AbortSignal.any([signal, AbortSignal.timeout(10_000)]));
      status.time = Date.now();
      const samples = live.value.samples.filter((sample) => sample.time > status.time - THROUGHPUT_WINDOW);
      live.set({ status, error: null, samples: [...samples, measure(status, previous)] });
      if (!previous) connections.set(connections.value + 1);
      previous = status;
    } catch (error) {
      if (isNotSetUp(error)) live.set({ status: null, error: null, samples: [], needsSetUp: true });
      else if (!signal.aborted) live.set({ ...live.value, error });
      previous = null;
    }
    do await sleep(1000);
    while (document.hidden && !signal.aborted);
  }
}

// measure returns a throughput sample. It also sets each folder's transferSize, which is the most
// that has been pending since the folder was last up to date.
function measure(status, previous) {
  const sample = { time: status.time, sent: 0, received: 0 };
  for (const folder of status.folders) {
    const before = previous?.folders.find((f) => f.id === folder.id);
    folder.transferSize = folder.pending_bytes && Math.max(folder.pending_bytes, before?.transferSize ?? 0);
    if (!before) continue;
    const perSecond = (field) => Math.max(0, ((folder[field] - before[field]) * 1000) / (status.time - previous.time));
    sample.sent += perSecond("wire_bytes_sent");
    sample.received += perSecond("wire_bytes_received");
  }
  return sample;
}

/** folderState returns a label and a tone. Only the daemon decides whether a folder is in sync. */
export function folderState(folder) {
  if (live.value.error) return { label: "Unknown", tone: "neutral" };
  if (folder.share?.state === "stopped") return { label: "Share stopped", tone: "warn" };
  if (folder.state === "halted") return { label: "Stopped", tone: "bad" };
  if (folder.state === "paused") return { label: "Paused", tone: "neutral" };
  if (folder.share?.cause?.code === "owner_out_of_space") return { label: "Owner's disk full", tone: "warn" };
  if (["folder_superseded", "folder_split"].includes(folder.reasons[0].code))
    return { label: "Out of sync", tone: "bad" };
  if (["upgrade_this_node", "upgrade_other_nodes"].includes(folder.reasons[0].code))
    return { label: "Upgrade needed", tone: "bad" };
  if (folder.reasons[0].code === "synced_with") return { label: "Synced", tone: "good" };
  if (folder.reasons[0].code === "some_files_differ") return { label: "Some files wait", tone: "warn" };
  if (folder.tentative?.peers?.length) return { label: "Syncing", tone: "info" };
  if (folder.state === "offline") return { label: "Offline", tone: "warn" };
  if (folder.reasons[0].code === "all_committed") return { label: "All changes sent", tone: "good" };
  if (folder.in_sync) return { label: "In sync", tone: "good" };
  if (folder.reasons[0].code === "out_of_sync") return { label: "Out of sync", tone: "bad" };
  return { label: folder.state === "scanning" ? "Scanning" : "Syncing", tone: "info" };
}

export const openConflicts = (status) => status.folders.reduce((sum, folder) => sum + folder.conflicts_open, 0);

/** totalsNote follows a folder's number of files and size, which do not include queued saves. */
export function totalsNote({ state, local_changes, tentative }) {
  const hasSaves = tentative?.own_saves > 0 || tentative?.carried_saves > 0;
  const isCutOff = state === "offline" && local_changes > 0;
  return hasSaves || isCutOff ? " (not counting queued saves)" : "";
}

/** accessName describes the rights of a guest, or of an accepted share. */
export const accessName = ({ write }) => (write ? "Read and write" : "Read only");

/** sharingNote follows a folder's size, and says who shares it or with whom it is shared. */
export function sharingNote({ share, guests = [] }) {
  if (share) return ` · Shared by ${share.owner}, ${accessName(share).toLowerCase()}`;
  if (guests.length === 0) return "";
  return ` · Shared with ${guests.length > 3 ? `${guests.length} guests` : guests.join(", ")}`;
}

/** shareOf returns the share through which this machine has the named folder, if it is someone else's. */
export const shareOf = (name) => live.value.status?.folders.find((folder) => folder.name === name)?.share;

/** canEdit reports whether changes to the named folder can be sent, so that undoing and restoring work. */
export function canEdit(name) {
  const share = shareOf(name);
  return !share || (share.write && share.state !== "stopped");
}
