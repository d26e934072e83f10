// The alerts that need a decision, each with the way back. The Activity page has the others.
import { call } from "../lib/api.js";
import { count } from "../lib/format.js";
import { html, useState } from "../lib/view.js";
import { Button } from "./actions.js";
import { Notice, Sentence } from "./basic.js";

/** @typedef {import("../lib/status.js").Status} Status */

// Further alerts are shown on request, so that they do not fill a phone's screen. Mass rewrites are always shown.
const SHOWN = 2;

/** @param {Api.Alert[]} alerts */
export const dismiss = (alerts) => call("alerts/dismiss", { ids: alerts.map(({ id }) => id) });

/** @param {Api.Alert} alert */
const codeOf = (alert) => alert.cause?.code ?? "";

/** @param {Api.Alert} alert */
const isRewrite = (alert) => ["files_rewritten", "guest_deleted_files", "mount_deleted_files"].includes(codeOf(alert));

/** @param {{alert: Api.Alert}} props */
function Alert({ alert }) {
  const isAboutMachine = ["machine_joined", "copy_joined", "server_marked", "server_unmarked"].includes(codeOf(alert));
  const actions = html`${isAboutMachine && html`<a class="button" href="#/machines">Show machines</a>`}
    <${Button} action=${() => dismiss([alert])}>Dismiss alert<//>`;
  return html`<${Notice} tone=${alert.urgent ? "bad" : "warn"} actions=${actions}>
    <strong><${Sentence} text=${alert.message} /></strong>
    ${alert.hint && html`<p><${Sentence} text=${alert.hint} /></p>`}
  <//>`;
}

/**
 * Alerts lists the alerts of all folders, or of the one named only. Urgent ones come first, then the newest.
 * @param {{status: Status, only?: string}} props
 */
export function Alerts({ status, only }) {
  const [expanded, setExpanded] = useState(false);
  const alerts = (status.alerts ?? [])
    .filter(({ cause }) => !only || cause?.folder === only)
    .filter(({ activity }) => !activity)
    .sort((a, b) => Number(b.urgent) - Number(a.urgent) || b.id - a.id);
  const first = alerts.filter((alert, i) => i < SHOWN || isRewrite(alert));
  const shown = expanded ? alerts : first;
  const hidden = alerts.length - shown.length;
  return html`${shown.map((alert) => html`<${Alert} key=${alert.id} alert=${alert} />`)}
  ${
    alerts.length > first.length &&
    html`<div class="inline">
      <button aria-expanded=${expanded} onClick=${() => setExpanded(!expanded)}>
        ${expanded ? "Show fewer alerts" : `Show ${count(hidden, "more alert")}`}
      </button>
      ${expanded && html`<${Button} action=${() => dismiss(alerts)}>Dismiss all<//>`}
    </div>`
  }`;
}
