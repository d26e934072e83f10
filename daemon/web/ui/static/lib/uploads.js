// The queue of uploads, for the app and for the page of an upload link. A later page lists what was left unfinished.
import { bytes, count } from "./format.js";
import { Store } from "./hooks.js";
import { looksLike, Shelf, uploadOf } from "./interrupted.js";
import { discard, offsetOf, Transfer } from "./transfer.js";

// A browser has six connections to a site, and browsing needs some.
const AT_ONCE = 3;
const REDRAW_MS = 100;

/**
 * @typedef {object} Progress
 * @property {number} id
 * @property {number} sent
 * @property {"interrupted" | "queued" | "sending" | "waiting" | "saved" | "failed"} state
 * @property {string} [problem] Why it waits or has failed.
 * @property {Transfer} [transfer] An interrupted job has none, until its file is chosen again.
 * @property {AbortController} cancellation
 *
 * @typedef {import("./interrupted.js").Unfinished & Progress} Job
 * @typedef {import("./transfer.js").Parcel} Parcel
 */

/** @type {import("./transfer.js").Server} */
let server;
/** @type {Shelf | undefined} */
let shelf;
/** The jobs and their names on the server when they were last put on the shelf. */
let shelved = "";
/** @type {Job[]} */
let jobs = [];
let lastID = 0;
let running = 0;
let isRedrawDue = false;

export const uploads = new Store(jobs);

/** @param {Job} job */
const isUnfinished = (job) => ["queued", "sending", "waiting"].includes(job.state);

/** @param {Job} job */
const isInterrupted = (job) => job.state === "interrupted";

/** @param {Job} job */
const isWorthRetrying = (job) => job.state === "failed" && !job.transfer?.isHopeless;

/** @param {Job} job */
const startOf = (job) => (job.transfer ?? job).started;

/** @param {import("./interrupted.js").Unfinished} upload @returns {Job} */
const newJob = (upload) => ({
  ...upload,
  id: ++lastID,
  sent: 0,
  state: "interrupted",
  cancellation: new AbortController(),
});

/**
 * connect says where uploads go, and lists those that earlier pages have left unfinished there. It cancels the
 * uploads to any previous server.
 * @param {import("./transfer.js").Server} to
 */
export async function connect(to) {
  remove(jobs);
  shelve();
  server = to;
  const mine = (shelf = new Shelf(JSON.stringify([location.pathname, to])));
  const left = (await mine.takeOver()).map(newJob);
  if (shelf !== mine) return mine.keep(left);
  jobs.push(...left);
  shelve();
  for (const job of left) {
    if (!job.started) continue;
    job.sent = await offsetOf(to, job.started);
    // Only the answer was lost. Its receipt must not pass for a later upload, because the file may be deleted by then.
    if (job.sent === job.size && job.size > 0) jobs = jobs.filter((other) => other !== job);
  }
  publish();
}

/** shelve stores the jobs that a later page could continue. */
function shelve() {
  const kept = jobs.filter((job) => (job.state === "failed" ? startOf(job) : job.state !== "saved"));
  const state = kept.map((job) => `${job.id} ${startOf(job)?.id}`).join();
  if (state === shelved) return;
  shelved = state;
  const files = kept.filter((job) => !job.name.endsWith("/"));
  shelf?.keep(
    files.map((job) => ({
      name: job.name,
      size: job.size,
      modified: job.modified,
      metadata: job.metadata,
      started: startOf(job),
    })),
  );
}
addEventListener("pagehide", shelve);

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
    shelve();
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

/** @param {Job} job @param {Parcel} parcel */
const queue = (job, parcel) => update(job, { state: "queued", transfer: new Transfer(server, parcel, job.started) });

/**
 * enqueue starts uploads. One that repeats an interrupted upload continues that.
 * @param {Parcel[]} parcels
 */
export function enqueue(parcels) {
  if (jobs.every((job) => job.state === "saved")) jobs = [];
  const interrupted = new Map(jobs.filter(isInterrupted).map((job) => [JSON.stringify(job.metadata), job]));
  for (const parcel of parcels) {
    const { name, file, metadata } = parcel;
    let job = interrupted.get(JSON.stringify(metadata));
    if (!job || !isInterrupted(job) || !looksLike(job, file)) {
      job = newJob({ name, size: file.size, modified: file.lastModified, metadata });
      jobs.push(job);
    }
    queue(job, parcel);
  }
  advance();
}

/**
 * resume continues the interrupted uploads whose files the user has chosen again. It returns what to say if none was.
 * @param {import("./chosen.js").Chosen[]} chosen
 */
export function resume(chosen) {
  const waiting = jobs.filter(isInterrupted);
  for (const again of chosen) {
    const job = uploadOf(again, waiting);
    if (job && isInterrupted(job)) queue(job, { ...again, metadata: job.metadata });
  }
  advance();
  const isInVain = chosen.length > 0 && waiting.every(isInterrupted);
  return isInVain
    ? "That is not the same file, or it has changed since. Choose the one that is listed, or discard it."
    : "";
}

/** retry continues the uploads that have failed. */
export function retry() {
  for (const job of jobs) if (isWorthRetrying(job)) job.state = "queued";
  advance();
}

/**
 * remove takes uploads off the list, and cancels those that are not saved.
 * @param {Job[]} chosen
 */
export function remove(chosen) {
  for (const job of chosen) {
    job.cancellation.abort();
    if (job.state !== "saved") discard(server, startOf(job));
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
    await job.transfer?.send(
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
  if (isInterrupted(job)) return `Interrupted at ${bytes(job.sent)} of ${bytes(job.size)}`;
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
  const interrupted = all.filter(isInterrupted);
  const counted = [...unfinished, ...saved];
  /** @param {Job[]} some */
  const files = (some) => count(some.filter((job) => !job.name.endsWith("/")).length, "file");
  const headline = unfinished.length > 0 ? `Uploading ${files(unfinished)}` : `Uploaded ${files(saved)}`;
  const failures = `${count(failed.length, "upload")} failed`;
  const interruptions = `${count(interrupted.length, "upload")} ${interrupted.length === 1 ? "was" : "were"} interrupted`;
  return {
    headline: [counted.length > 0 && headline, failed.length > 0 && failures, interrupted.length > 0 && interruptions]
      .filter(Boolean)
      .join(", and "),
    isBusy: unfinished.length > 0,
    hasFailures: failed.length > 0,
    canRetry: failed.some(isWorthRetrying),
    hasInterrupted: interrupted.length > 0,
    sent: counted.reduce((sum, job) => sum + job.sent, 0),
    size: counted.reduce((sum, job) => sum + job.size, 0),
    shown: all.length > SHOWN ? [...failed, ...unfinished, ...interrupted, ...saved].slice(0, SHOWN) : all,
    hidden: Math.max(0, all.length - SHOWN),
  };
}
