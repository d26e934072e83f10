// The queue of uploads, for the app and for the page of an upload link. It lasts as long as the page.
import { bytes, count } from "./format.js";
import { Store } from "./hooks.js";
import { Transfer } from "./transfer.js";

// A browser has six connections to a site, and browsing needs some.
const AT_ONCE = 3;
const REDRAW_MS = 100;

/**
 * @typedef {object} Job
 * @property {number} id
 * @property {string} name
 * @property {number} size
 * @property {number} sent
 * @property {"queued" | "sending" | "waiting" | "saved" | "failed"} state
 * @property {string} [problem] Why it waits or has failed.
 * @property {Transfer} transfer
 * @property {AbortController} cancellation
 */

/** @type {Job[]} */
let jobs = [];
let lastID = 0;
let running = 0;
let isRedrawDue = false;

export const uploads = new Store(jobs);

/** @param {Job} job */
const isUnfinished = (job) => job.state !== "saved" && job.state !== "failed";

/**
 * Once the server has all of a file, it is too late to cancel.
 * @param {Job} job
 */
export const isSaving = (job) => job.state === "sending" && job.sent === job.size;

function publish() {
  if (isRedrawDue) return;
  isRedrawDue = true;
  setTimeout(() => {
    isRedrawDue = false;
    uploads.set([...jobs]);
  }, REDRAW_MS);
}

/**
 * @param {Job} job
 * @param {Partial<Job>} changes
 */
function update(job, changes) {
  Object.assign(job, changes);
  publish();
}

/** @param {(import("./transfer.js").Parcel & {name: string})[]} parcels */
export function enqueue(parcels) {
  if (jobs.every((job) => job.state === "saved")) jobs = [];
  for (const parcel of parcels) {
    jobs.push({
      id: ++lastID,
      name: parcel.name,
      size: parcel.file.size,
      sent: 0,
      state: "queued",
      transfer: new Transfer(parcel),
      cancellation: new AbortController(),
    });
  }
  advance();
}

/** retry continues the uploads that have failed. */
export function retry() {
  for (const job of jobs) if (job.state === "failed") job.state = "queued";
  advance();
}

/**
 * remove takes uploads off the list, and cancels those that are not saved.
 * @param {Job[]} chosen
 */
export function remove(chosen) {
  for (const job of chosen) {
    job.cancellation.abort();
    if (job.state !== "saved") job.transfer.discard();
  }
  jobs = jobs.filter((job) => !job.cancellation.signal.aborted);
  publish();
}

function advance() {
  while (running < AT_ONCE) {
    const next = jobs.find((job) => job.state === "queued");
    if (!next) break;
    run(next);
  }
  holdPage();
  publish();
}

/** @param {Job} job */
async function run(job) {
  running++;
  job.state = "sending";
  try {
    await job.transfer.send(
      (sent) => update(job, { state: "sending", sent }),
      (problem) => update(job, { state: "waiting", problem }),
      job.cancellation.signal,
    );
    update(job, { state: "saved", sent: job.size });
  } catch (error) {
    update(job, { state: "failed", problem: /** @type {Error} */ (error).message });
  }
  running--;
  advance();
}

/** @type {Promise<WakeLockSentinel | void> | undefined} */
let wakeLock;
/** @param {Event} event */
const askBeforeLeaving = (event) => event.preventDefault();

// holdPage keeps the page open and the screen on during uploads. A phone stops a page when its screen goes off.
function holdPage() {
  if (running > 0) addEventListener("beforeunload", askBeforeLeaving);
  else removeEventListener("beforeunload", askBeforeLeaving);
  if (running > 0 && !document.hidden) {
    wakeLock ??= navigator.wakeLock?.request("screen").catch(() => {});
  } else {
    wakeLock?.then((lock) => lock?.release());
    wakeLock = undefined;
  }
}
document.addEventListener("visibilitychange", holdPage);

/**
 * describe says how far one upload is.
 * @param {Job} job
 */
export function describe(job) {
  if (job.state === "failed") return job.problem ?? "";
  if (job.state === "waiting") return job.problem ?? "The connection was lost. This continues when it is back.";
  if (isSaving(job)) return "Saving…";
  return job.state === "sending" ? `${bytes(job.sent)} of ${bytes(job.size)}` : bytes(job.size);
}

/**
 * summarize says how far all uploads are. Of a long list, it shows the part that needs attention.
 * @param {Job[]} all
 */
export function summarize(all) {
  const SHOWN = 50;
  const unfinished = all.filter(isUnfinished);
  const failed = all.filter((job) => job.state === "failed");
  const saved = all.filter((job) => job.state === "saved");
  const counted = [...unfinished, ...saved];
  /** @param {Job[]} some */
  const files = (some) => count(some.filter((job) => !job.name.endsWith("/")).length, "file");
  const headline = unfinished.length > 0 ? `Uploading ${files(unfinished)}` : `Uploaded ${files(saved)}`;
  const failures = `${count(failed.length, "upload")} failed`;
  return {
    headline: [counted.length > 0 && headline, failed.length > 0 && failures].filter(Boolean).join(", and "),
    isBusy: unfinished.length > 0,
    hasFailures: failed.length > 0,
    sent: counted.reduce((sum, job) => sum + job.sent, 0),
    size: counted.reduce((sum, job) => sum + job.size, 0),
    shown: all.length > SHOWN ? [...failed, ...counted].slice(0, SHOWN) : all,
    hidden: Math.max(0, all.length - SHOWN),
  };
}
