// Alerts about destructive actions and mass rewrites, each with the way back.
import { call } from "../lib/api.js";
import { count } from "../lib/format.js";
import { html, useState } from "../lib/view.js";
import { Button, openDialog } from "./actions.js";
import { Notice, Sentence } from "./basic.js";
import { RollbackDialog } from "./restore.js";

// Further alerts are shown on request, so that they do not fill a phone's screen.
const SHOWN = 2;

const dismiss = (alerts) => call("alerts/dismiss", { ids: alerts.map(({ id }) => id) });

function Alert({ alert, status }) {
  const { code, folder, revision } = alert.cause;
  const canRollBack = code === "files_rewritten" && status.folders.some(({ name }) => name === folder);
  const rollBack = () => openDialog(RollbackDialog, { folder, to: revision });
  const actions = html`${canRollBack && html`<button onClick=${rollBack}>Review rollback</button>`}
    <${Button} action=${() => dismiss([alert])}>Dismiss alert<//>`;
  return html`<${Notice} tone=${alert.urgent ? "bad" : "warn"} actions=${actions}>
    <strong><${Sentence} text=${alert.message} /></strong>
    <p><${Sentence} text=${alert.hint} /></p>
  <//>`;
}

/** Alerts lists all alerts, or those about the folder named only. Urgent ones come first, then the newest. */
export function Alerts({ status, only }) {
  const [expanded, setExpanded] = useState(false);
  const alerts = (status.alerts ?? [])
    .filter(({ cause }) => !only || cause.folder === only)
    .sort((a, b) => b.urgent - a.urgent || b.id - a.id);
  const shown = expanded ? alerts : alerts.slice(0, SHOWN);
  const hidden = alerts.length - shown.length;
  return html`${shown.map((alert) => html`<${Alert} key=${alert.id} alert=${alert} status=${status} />`)}
  ${
    alerts.length > SHOWN &&
    html`<div class="inline">
      <button aria-expanded=${expanded} onClick=${() => setExpanded(!expanded)}>
        ${expanded ? "Show fewer alerts" : `Show ${count(hidden, "more alert")}`}
      </button>
      ${expanded && html`<${Button} action=${() => dismiss(alerts)}>Dismiss all<//>`}
    </div>`
  }`;
}
