// Adding files to a directory by dropping or choosing them, and the tray that shows how far that is.
import { token } from "../lib/api.js";
import { takePicked, useDrop } from "../lib/chosen.js";
import { bytes, number } from "../lib/format.js";
import { useStore } from "../lib/hooks.js";
import { baseName, display } from "../lib/path.js";
import { refresh, session, titleOf } from "../lib/session.js";
import { plan, send, withFreeNames } from "../lib/uploadplan.js";
import { connect, describe, isSaving, remove, resume, retry, summarize, uploads } from "../lib/uploads.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Button, Dialog, dismissToast, notify, openDialog } from "./actions.js";
import { Icon, Notice, Sentence } from "./basic.js";
import { Menu } from "./menu.js";

/**
 * @typedef {import("../lib/uploadplan.js").Place} Place
 * @typedef {import("../lib/uploadplan.js").Planned} Planned
 * @typedef {import("../lib/uploads.js").Job} Job
 */

const SHOWN_NAMES = 5;
const FINISHED_TRAY_MS = 10_000;

// Signing out, or in as someone else, must leave nothing that still uses the token.
/** @type {string | null | undefined} */
let uploader;
function followToken() {
  if (token.value === uploader) return;
  uploader = token.value;
  connect({ endpoint: "api/v1/uploads/", headers: { Authorization: `Bearer ${uploader}` } });
}
token.addEventListener("change", followToken);
followToken();

/** @param {Place} place */
export const nameOf = ({ folder, path }) => display(baseName(path)) || titleOf(folder);

/** @param {string} message */
const complain = (message) => notify(message, { failed: true });

/**
 * upload first asks about names that are in use. It calls onStart unless the user cancels or that fails.
 * @param {Place} place
 * @param {import("../lib/chosen.js").Chosen[]} chosen
 */
export async function upload(place, chosen, onStart = () => {}) {
  /** @param {Planned[]} decided */
  function start(decided) {
    dismissToast(); // Above the tray, an earlier Undo would seem to be for this upload.
    send(place, decided);
    onStart();
  }
  try {
    const planned = await plan(place, chosen);
    if (planned.some((item) => item.kind)) openDialog(NamesInUse, { place, planned, start });
    else start(planned);
  } catch (error) {
    complain(`Nothing was uploaded: ${/** @type {Error} */ (error).message}`);
  }
}

/** @param {{place: Place, planned: Planned[], start: (decided: Planned[]) => void}} props */
function NamesInUse({ place, planned, start }) {
  const choices = useRef(/** @type {HTMLElement | null} */ (null));
  const free = planned.filter((item) => !item.kind);
  const taken = planned.filter((item) => item.kind);
  /** @param {Planned[]} decided */
  function choose(decided) {
    if (!choices.current) return; // The user has cancelled meanwhile.
    choices.current.closest("dialog")?.close();
    start(decided);
  }
  return html`<${Dialog} title="Upload to ${nameOf(place)}" submit="Replace" danger action=${() => start(planned)}>
    <${Notice} tone="warn">
      ${taken.length === 1 ? "This name is" : `These ${number(taken.length)} names are`} already in use:
      <ul>
        ${taken.slice(0, SHOWN_NAMES).map(({ name }) => html`<li><code>${name}</code></li>`)}
        ${taken.length > SHOWN_NAMES && html`<li>and others</li>`}
      </ul>
    <//>
    <div ref=${choices} class="inline">
      <${Button} action=${async () => choose(await withFreeNames(place, planned))}>Keep both<//>
      ${free.length > 0 && html`<${Button} action=${() => choose(free)}>Upload only the others<//>`}
    </div>
    <p>What you replace stays in history.</p>
  <//>`;
}

/** backupAdvice says where an app for photos gets its password. */
function backupAdvice() {
  if (session.value?.person)
    return html`To get a password for it, open <a href="#/devices">Devices</a>, and choose Connect an app.`;
  if (session.value?.kind === "login")
    return html`It needs your user name and password, and the address${" "}
      <code>${new URL("dav/", location.href).href}</code>.`;
  return "To make a login for it, open Lockstep on your computer, and choose Add a login on the folder's Sharing tab.";
}

export function PhotoBackup() {
  return html`<${Dialog} title="Back up photos">
    <p>
      A web page cannot back up photos in the background. It uploads only what you choose, and only while it is open.
    </p>
    <p>For automatic backups, use an app that uploads photos to WebDAV.</p>
    <p>${backupAdvice()}</p>
  <//>`;
}

/** @param {Place & {class?: string}} props */
export function UploadButton({ class: className, ...place }) {
  const picker = useRef(/** @type {HTMLInputElement | null} */ (null));
  /** @param {{webkitdirectory: boolean}} kind */
  const pick = (kind) => picker.current && Object.assign(picker.current, kind).click();
  const onChange = () => picker.current && upload(place, takePicked(picker.current));
  const items = [
    { label: "Files or photos", icon: "file", action: () => pick({ webkitdirectory: false }) },
    { label: "A folder", icon: "folder", action: () => pick({ webkitdirectory: true }) },
    { label: "About photo backup", icon: "info", action: () => openDialog(PhotoBackup, {}) },
  ];
  return html`<${Menu} class=${className} subject="Upload" items=${items}><${Icon} name="upload" />Upload<//>
    <input ref=${picker} type="file" multiple hidden onChange=${onChange} />`;
}

/**
 * DropTarget makes the whole window accept files and directories.
 * @param {Place} place
 */
export function DropTarget(place) {
  const isOver = useDrop((chosen) => upload(place, chosen));
  return isOver && html`<div class="drop-target">Drop files to add them to ${nameOf(place)}</div>`;
}

const LOOKS = {
  interrupted: { icon: "clock", tone: "warn" },
  queued: { icon: "clock", tone: "neutral" },
  sending: { icon: "upload", tone: "info" },
  waiting: { icon: "wifi-off", tone: "warn" },
  saved: { icon: "circle-check", tone: "good" },
  failed: { icon: "triangle-exclamation-point", tone: "bad" },
};

/** @param {{job: Job}} props */
function Row({ job }) {
  const { icon, tone } = LOOKS[job.state];
  const canCancel = job.state !== "saved" && !isSaving(job);
  const cancel = {
    "aria-label": `${job.state === "interrupted" ? "Discard" : "Cancel"} ${job.name}`,
    onClick: () => remove([job]),
  };
  return html`<li class=${tone}>
    <${Icon} name=${icon} />
    <div>
      ${job.name}
      <small>${job.state === "failed" ? html`<${Sentence} text=${describe(job)} />` : describe(job)}</small>
    </div>
    ${canCancel && html`<button class="quiet" ...${cancel}><${Icon} name="x" /></button>`}
  </li>`;
}

/** Resume asks for the files of the interrupted uploads, because a page cannot open a file by itself. */
function Resume() {
  const picker = useRef(/** @type {HTMLInputElement | null} */ (null));
  const [problem, setProblem] = useState("");
  const onChange = () => picker.current && setProblem(resume(takePicked(picker.current)));
  return html`${problem && html`<p class="again" role="alert">${problem}</p>`}
    <button class="again" onClick=${() => picker.current?.click()}>Choose again to continue</button>
    <input ref=${picker} type="file" multiple hidden onChange=${onChange} />`;
}

/** UploadTray belongs in the shell, because uploads go on while the user opens other pages. */
export function UploadTray() {
  const jobs = useStore(uploads);
  const [isOpen, setOpen] = useState(true);
  const { headline, isBusy, hasFailures, canRetry, hasInterrupted, sent, size, shown, hidden } = summarize(jobs);
  const clear = () => remove(jobs.filter((job) => !isSaving(job)));
  useEffect(() => {
    if (isBusy || jobs.length === 0) return;
    refresh();
    if (hasFailures || hasInterrupted) return setOpen(true);
    const timer = setTimeout(clear, FINISHED_TRAY_MS);
    return () => clearTimeout(timer);
  }, [jobs]);
  if (jobs.length === 0) return null;

  const idleLabel = hasInterrupted ? "Discard" : "Done";
  const progress = html`<div class="upload-progress">
    <progress aria-label="Progress" value=${sent} max=${size || 1} />
    <small>${bytes(sent)} of ${bytes(size)}. Keep this page open.</small>
  </div>`;
  const list = html`<ul tabindex="0" aria-label="Files">
    ${shown.map((job) => html`<${Row} key=${job.id} job=${job} />`)}
    ${hidden > 0 && html`<li class="muted">and ${number(hidden)} more</li>`}
  </ul>`;
  return html`<section class="upload-tray" aria-label="Uploads">
    <header>
      <strong role="status">${headline}</strong>
      <button class="quiet" onClick=${clear}>${isBusy ? "Cancel all" : idleLabel}</button>
      <button class="quiet" aria-label="List of uploads" aria-expanded=${isOpen} onClick=${() => setOpen(!isOpen)}>
        <${Icon} name="chevron-right" />
      </button>
    </header>
    ${isBusy && progress}${isOpen && list}
    ${isOpen && canRetry && html`<button class="again" onClick=${retry}>Try again</button>`}
    ${isOpen && hasInterrupted && html`<${Resume} />`}
  </section>`;
}
