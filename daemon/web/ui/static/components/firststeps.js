// What a new server offers after set-up. Each step leads to a page that works without it.
import { call } from "../lib/api.js";
import { Store, useLoad, useStore } from "../lib/hooks.js";
import { navigate, route } from "../lib/router.js";
import { live } from "../lib/status.js";
import { html } from "../lib/view.js";
import { Button, openDialog } from "./actions.js";
import { Card } from "./basic.js";
import { PublicDialog } from "./public.js";

/** @import { Status } from "../lib/status.js" */

/**
 * @typedef {object} Step
 * @property {string} title
 * @property {string} text
 * @property {string} page where the step is done
 * @property {(status: Status) => unknown} isDone may return a promise
 * @property {Children} [button] for a step whose page has no prominent one
 */

const REFRESH_MS = 2000;

/** @type {Step[]} */
const steps = [
  {
    title: "Add your folders",
    text: "Choose the directories that this server syncs and keeps the history of.",
    page: "",
    isDone: (status) => status.folders.length > 0,
  },
  {
    title: "Add a backup",
    text: "It brings everything back if this server breaks or is stolen.",
    page: "backup",
    isDone: (status) => status.remotes?.some((backup) => !backup.key_unconfirmed),
  },
  {
    title: "Add the people in your home",
    text: "Each gets a private folder, which they open on their phone or computer.",
    page: "people",
    isDone: async () => (await call("people")).people?.length,
  },
  {
    title: "Give this server a public name",
    text: "Their devices and your links then work from anywhere. This page stays on your home network.",
    page: "people",
    isDone: ({ node }) => node.public && node.public.mode !== "lan",
    button: html`<${Button} icon="link" action=${() => openDialog(PublicDialog, { purpose: "devices" })}
      >Choose a name…<//
    >`,
  },
];

const stepKey = `lockstep-first-step:${location.pathname}`;

// current is an index into steps, or their number if there is nothing to offer. It survives a reload.
const current = new Store(Number(localStorage.getItem(stepKey) ?? steps.length));
current.addEventListener("change", () => localStorage.setItem(stepKey, String(current.value)));

export const beginFirstSteps = () => current.set(0);

/** FirstSteps shows the current step, if there is one, above every page. */
export function FirstSteps() {
  const index = useStore(current);
  const { status } = useStore(live);
  return status && steps[index] && html`<${StepCard} key=${index} index=${index} status=${status} />`;
}

/** @param {{index: number, status: Status}} props */
function StepCard({ index, status }) {
  const { title, text, page, isDone, button } = steps[index];
  const done = useLoad(async () => Boolean(await isDone(status)), "", Math.floor(status.time / REFRESH_MS)).data;
  const isOnPage = useStore(route).page === page;
  const next = steps[index + 1];
  function advance() {
    current.set(index + 1);
    navigate(`#/${next?.page ?? ""}`);
  }
  const onward = next ? "Next step" : "Finish";
  const offer = button ?? (!isOnPage && html`<a class="button" href="#/${page}">Go to this step</a>`);
  const actions = html`${!done && offer}
    <${Button} class=${done ? "primary" : ""} action=${advance}>${done ? onward : "Skip this step"}<//>`;
  return html`<${Card} title="Step ${index + 1} of ${steps.length}: ${title}" actions=${actions}>
    <p class="padded">${text}</p>
  <//>`;
}
