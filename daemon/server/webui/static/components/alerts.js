// Alerts about destructive actions and mass rewrites, each with the way back.
import { call } from "../lib/api.js";
import { count } from "../lib/format.js";
import { folderURL } from "../lib/router.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, openDialog } from "./actions.js";
import { Notice, Sentence } from "./basic.js";
import { RollbackDialog } from "./restore.js";
import { reportRevoked } from "./revoked.js";

/** @typedef {import("../lib/status.js").Status} Status */

// Further alerts are shown on request, so that they do not fill a phone's screen. Mass rewrites are always shown.
const SHOWN = 2;

/** @param {Api.Alert[]} alerts */
const dismiss = (alerts) => call("alerts/dismiss", { ids: alerts.map(({ id }) => id) });

/** @param {Api.Alert} alert */
const codeOf = (alert) => alert.cause?.code ?? "";

/** @param {Api.Alert} alert */
const isRewrite = (alert) => ["files_rewritten", "guest_deleted_files", "mount_deleted_files"].includes(codeOf(alert));

const NEWS = [
  "left_to_server",
  "machine_left",
  "key_replaced",
  "former_identity",
  "went_back_in_time",
  "access_narrowed",
  "folder_shared",
  "login_added",
  "link_added",
  "device_added",
  "access_added",
];
/** @param {Api.Alert} alert */
const isNews = (alert) => NEWS.includes(codeOf(alert)) && !alert.urgent;

/** @param {Api.AlertShare} share */
const revokeButton = (share) =>
  html`<button class="danger" onClick=${() => openDialog(RevokeDialog, share)}>Revoke ${share.name}</button>`;

/** @param {Api.AlertShare} share */
function RevokeDialog({ id, name }) {
  async function revoke() {
    const result = await call("share/revoke", { id });
    return reportRevoked(`Revoked the ${result.kind} ${name}`, result);
  }
  return html`<${Dialog} title="Revoke ${name}?" submit="Revoke" danger action=${revoke}>
    <p>Its access ends for good. Files that were added with it stay.</p>
  <//>`;
}

/** @param {{alert: Api.Alert, status: Status}} props */
function Alert({ alert, status }) {
  const { folder = "", revision = 0 } = alert.cause ?? {};
  const inCheckpoints = alert.hint.includes("lockstep history checkpoints");
  const isAboutRevisions = isRewrite(alert) || ["removed_author", "former_identity"].includes(codeOf(alert));
  const hasTimeline = isAboutRevisions && status.folders.some(({ name }) => name === folder);
  const canRollBack = isRewrite(alert) && hasTimeline && !inCheckpoints;
  const rollBack = () => openDialog(RollbackDialog, { folder, to: revision });
  const actions = html`${canRollBack && html`<button onClick=${rollBack}>Review rollback</button>`}
    ${hasTimeline && html`<a class="button" href=${folderURL(folder, "timeline")}>Open history</a>`}
    ${inCheckpoints && html`<a class="button" href="#/checkpoints">Open checkpoints</a>`}
    ${alert.shares?.map(revokeButton)} <${Button} action=${() => dismiss([alert])}>Dismiss alert<//>`;
  const tone = isNews(alert) ? "info" : "warn";
  return html`<${Notice} tone=${alert.urgent ? "bad" : tone} actions=${actions}>
    <${isNews(alert) ? "span" : "strong"}><${Sentence} text=${alert.message} /><//>
    ${alert.hint && html`<p><${Sentence} text=${alert.hint} /></p>`}
  <//>`;
}

/**
 * Alerts lists the alerts that may need action or, with news, those that only inform. It can be limited to the folder named
 * only. Urgent ones come first, then the newest.
 * @param {{status: Status, only?: string, news?: boolean}} props
 */
export function Alerts({ status, only, news = false }) {
  const [expanded, setExpanded] = useState(false);
  const alerts = (status.alerts ?? [])
    .filter(({ cause }) => !only || cause?.folder === only)
    .filter((alert) => isNews(alert) === news)
    .sort((a, b) => Number(b.urgent) - Number(a.urgent) || b.id - a.id);
  const first = alerts.filter((alert, i) => i < SHOWN || isRewrite(alert));
  const shown = expanded ? alerts : first;
  const hidden = alerts.length - shown.length;
  return html`${shown.map((alert) => html`<${Alert} key=${alert.id} alert=${alert} status=${status} />`)}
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
