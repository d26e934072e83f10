// Adding files to a directory, by dropping or choosing them.
import { call, upload } from "../lib/api.js";
import { bytes, count } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { baseName, display, target } from "../lib/path.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { ErrorNotice, Icon, Loaded, Notice } from "./basic.js";

const MAX_FILES = 1000;
const SHOWN_NAMES = 5;

function start(place, files) {
  if (files.length > MAX_FILES) notify(`Upload at most ${count(MAX_FILES, "file")} at a time`, { failed: true });
  else if (files.length > 0) openDialog(UploadDialog, { ...place, files });
}

/** UploadButton opens a file picker. Its props are the folder, the directory's path and a function to call afterwards. */
export function UploadButton({ class: className, ...place }) {
  const picker = useRef();
  function onChange({ target: input }) {
    start(place, [...input.files]);
    input.value = "";
  }
  return html`<button class=${className} onClick=${() => picker.current.click()}>
      <${Icon} name="arrow-up" />Upload
    </button>
    <input ref=${picker} type="file" multiple hidden onChange=${onChange} />`;
}

/** DropTarget makes the whole window accept files. Its props are those of UploadButton. */
export function DropTarget(place) {
  const [over, setOver] = useState(false);
  useEffect(() => {
    const accepts = (event) => event.dataTransfer.types.includes("Files") && !document.querySelector("dialog[open]");
    const listening = new AbortController();
    const on = (type, listener) => addEventListener(type, listener, { signal: listening.signal });
    on("dragover", (event) => {
      event.preventDefault(); // Otherwise the browser would leave the page to show the file.
      event.dataTransfer.dropEffect = accepts(event) ? "copy" : "none";
      setOver(accepts(event));
    });
    on("dragleave", (event) => event.relatedTarget || setOver(false));
    on("drop", (event) => {
      event.preventDefault();
      setOver(false);
      if (!accepts(event)) return;
      if ([...event.dataTransfer.items].some((item) => item.webkitGetAsEntry()?.isDirectory))
        notify("Nothing was uploaded, because a directory cannot be dropped. Drop the files inside it", {
          failed: true,
        });
      else start(place, [...event.dataTransfer.files]);
    });
    return () => listening.abort();
  }, [place.folder, place.path]);
  return over && html`<div class="drop-target">Drop files to add them to ${nameOf(place)}</div>`;
}

const nameOf = ({ folder, path }) => display(baseName(path)) || folder;

// plan pairs each file with its path, and with the kind and version of what is there now.
async function plan(folder, directory, files, signal) {
  const paths = files.map((file) => [directory, encodeURIComponent(file.name)].filter(Boolean).join("/"));
  const { items } = await call(
    "upload-check",
    { folder, paths: paths.map((path) => target(folder, path).rel) },
    signal,
  );
  return files.map((file, i) => ({ file, path: paths[i], ...items[i] }));
}

function UploadDialog({ folder, path, files, changed }) {
  const planned = useLoad((signal) => plan(folder, path, files, signal));
  const [progress, setProgress] = useState(null);
  const [failures, setFailures] = useState(null);
  const [closed] = useState(() => new AbortController());
  const content = useRef();
  useEffect(() => () => closed.abort(), []);
  const jobs = planned.data ?? [];
  const free = jobs.filter((job) => !job.kind);
  const taken = jobs.filter((job) => job.kind);

  async function send(chosen) {
    const total = chosen.reduce((sum, job) => sum + job.file.size, 0);
    const failed = [];
    let done = 0;
    for (const job of chosen) {
      const report = (sent) => setProgress({ name: job.file.name, done: done + sent, total });
      report(0);
      try {
        if (job.kind && job.kind !== "file") throw new Error(`a ${job.kind} has this name`);
        await upload(folder, job, report, closed.signal);
      } catch (error) {
        failed.push({ message: `Could not upload ${job.file.name}: ${error.message}`, hint: error.hint });
      }
      if (closed.signal.aborted) return notify(`Stopped uploading at ${job.file.name}`, { failed: true });
      done += job.file.size;
    }
    changed();
    setProgress(null);
    setFailures({ failed, saved: chosen.length - failed.length });
    if (failed.length > 0) return;
    notify(`Uploaded ${count(chosen.length, "file")}`);
    content.current.closest("dialog").close();
  }
  useEffect(() => {
    if (planned.data && taken.length === 0) send(free);
  }, [planned.data]);

  const asking = taken.length > 0 && !progress && !failures;
  function body() {
    if (failures)
      return html`<p>Uploaded ${count(failures.saved, "file")}, and ${failures.failed.length} failed.</p>
        ${failures.failed.slice(0, SHOWN_NAMES).map((error) => html`<${ErrorNotice} error=${error} />`)}`;
    if (progress)
      return html`<p>${progress.name}</p>
        <progress aria-label="Progress" value=${progress.done} max=${progress.total || 1} />
        <p class="muted">${bytes(progress.done)} of ${bytes(progress.total)}. Closing this stops the upload.</p>`;
    if (!asking) return null;
    const names = taken.slice(0, SHOWN_NAMES).map((job) => html`<li><code>${display(baseName(job.path))}</code></li>`);
    const skip =
      free.length > 0 && html`<button type="button" onClick=${() => send(free)}>Upload only the others</button>`;
    return html`<${Notice} tone="warn" actions=${skip}>
        ${taken.length === 1 ? "This name is" : `These ${taken.length} names are`} already in use:
        <ul>
          ${names}${taken.length > SHOWN_NAMES && html`<li>and others</li>`}
        </ul>
      <//>
      <p>What you replace stays in history.</p>`;
  }
  function replace() {
    send(jobs);
    return false;
  }
  return html`<${Dialog}
    title="Upload to ${nameOf({ folder, path })}"
    submit=${asking && "Replace"}
    danger
    action=${replace}
  >
    <div ref=${content} class="stack"><${Loaded} from=${planned}>${body}<//></div>
  <//>`;
}
