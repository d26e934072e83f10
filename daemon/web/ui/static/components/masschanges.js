// The banners that tell a person of a mass deletion or rewrite in their own folder.
import { call } from "../lib/api.js";
import { massChangeText } from "../lib/person.js";
import { html, useState } from "../lib/view.js";
import { Button, openDialog } from "./actions.js";
import { Notice } from "./basic.js";
import { recoverSince, RollbackDialog } from "./restore.js";

/** @param {{alerts?: Api.SessionAlert[]}} props */
export function MassChanges({ alerts = [] }) {
  return alerts.map((alert) => html`<${MassChange} key=${alert.id} alert=${alert} />`);
}

/** @param {{alert: Api.SessionAlert}} props */
function MassChange({ alert }) {
  const { id, folder, by_kind, only_deleted, time, revision } = alert;
  const [isDismissed, setDismissed] = useState(false); // The session says so only at its next poll.
  if (isDismissed) return null;
  async function dismiss() {
    await call("alerts/dismiss", { ids: [id] });
    setDismissed(true);
  }
  // Recovering deleted files loses nothing. A rollback also takes back later work, so it is never the first choice.
  const putBack = () => recoverSince(folder, time);
  const rollBack = () => openDialog(RollbackDialog, { folder, to: revision });
  const actions = html`<${Button} class="primary" action=${putBack}
      >${only_deleted ? "Put the files back" : "Put deleted files back"}<//
    >
    ${!only_deleted && html`<${Button} action=${rollBack}>Undo everything since…<//>`}
    <${Button} aria-label="Dismiss alert" action=${dismiss}>Dismiss<//>`;
  return html`<${Notice} tone="warn" actions=${actions}>
    <strong>${massChangeText(alert)}.</strong>
    ${by_kind === "device" && html`<p>If that was not you, first remove it under <a href="#/devices">Devices</a>.</p>`}
    ${by_kind === "other" && html`<p>If you did not expect that, tell whoever runs your server.</p>`}
  <//>`;
}
