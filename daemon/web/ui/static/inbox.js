// The page of an upload link. Its form works without this, but cannot resume or take directories.
import { encodePath, takePicked, useDrop } from "./lib/chosen.js";
import { number } from "./lib/format.js";
import { useStore } from "./lib/hooks.js";
import { connect, describe, enqueue, isSaving, remove, resume, retry, summarize, uploads } from "./lib/uploads.js";
import { html, render, useRef, useState } from "./lib/view.js";

/** @typedef {import("./lib/uploads.js").Job} Job */

/** @param {import("./lib/chosen.js").Chosen[]} chosen */
function send(chosen) {
  enqueue(chosen.map((c) => ({ ...c, metadata: { path: encodePath(c.name) } })));
}

/** @param {{label: string, directory?: boolean, onChosen?: typeof send}} props */
function Picker({ label, directory = false, onChosen = send }) {
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  const onChange = () => input.current && onChosen(takePicked(input.current));
  return html`<button type="button" class="button ${directory ? "plain" : ""}" onClick=${() => input.current?.click()}>
      ${label}
    </button>
    <input ref=${input} type="file" multiple hidden webkitdirectory=${directory} onChange=${onChange} />`;
}

/** @param {{job: Job}} props */
function Row({ job }) {
  if (job.state === "saved")
    return html`<li>
      <span>${job.name}<small class="good">Arrived</small></span>
    </li>`;
  const cancel = { "aria-label": `Cancel ${job.name}`, onClick: () => remove([job]) };
  return html`<li>
    <span>${job.name}<small class=${job.state === "failed" ? "bad" : ""}>${describe(job)}</small></span>
    ${!isSaving(job) && html`<button type="button" class="button plain" ...${cancel}>Cancel</button>`}
  </li>`;
}

function Progress() {
  const [problem, setProblem] = useState("");
  /** @type {typeof send} */
  const onChosenAgain = (chosen) => setProblem(resume(chosen));
  const { headline, isBusy, canRetry, hasInterrupted, sent, size, shown, hidden } = summarize(useStore(uploads));
  if (shown.length === 0) return null;
  return html`<div>
      <p class="note" role="status">${headline}</p>
      ${isBusy && html`<progress aria-label="Progress" value=${sent} max=${size || 1} />`}
      ${isBusy && html`<small>Keep this page open until all files have arrived.</small>`}
    </div>
    ${canRetry && html`<button type="button" class="button plain" onClick=${retry}>Try again</button>`}
    ${hasInterrupted && problem && html`<p class="note bad" role="alert">${problem}</p>`}
    ${hasInterrupted && html`<${Picker} label="Choose again to continue" onChosen=${onChosenAgain} />`}
    <ul class="sent">
      ${shown.map((job) => html`<${Row} key=${job.id} job=${job} />`)}
      ${hidden > 0 && html`<li>and ${number(hidden)} more</li>`}
    </ul>`;
}

function Sender() {
  const isOver = useDrop(send);
  return html`<div class="dropzone ${isOver ? "over" : ""}">
      <${Picker} label="Send files" />
      <${Picker} label="Send a folder" directory />
      ${matchMedia("(pointer: coarse)").matches || html`<small>Or drop them here.</small>`}
    </div>
    <${Progress} />`;
}

connect({ endpoint: "uploads/", headers: {} });
const place = /** @type {HTMLElement} */ (document.querySelector(".sender"));
place.replaceChildren();
render(html`<${Sender} />`, place);
