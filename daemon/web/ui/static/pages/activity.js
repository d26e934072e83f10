// What has happened lately and needs no decision. What does need one is a banner on Home.
import { Button, openDialog } from "../components/actions.js";
import { dismiss } from "../components/alerts.js";
import { Card, Empty, PageHeader, Sentence } from "../components/basic.js";
import { DestroyedFolders, RemovedFolders } from "../components/purge.js";
import { RevokeShareDialog } from "../components/revoked.js";
import { SuspendedAccess } from "../components/suspended.js";
import { revocationOf } from "../lib/person.js";
import { html } from "../lib/view.js";

/** @param {{status: import("../lib/status.js").Status}} props */
export function Activity({ status }) {
  const alerts = (status.alerts ?? []).filter(({ activity }) => activity).reverse();
  const notices = (status.messages.notices ?? []).filter(({ activity }) => activity);
  const list = html`<ul class="rows" aria-label="Activity">
    ${alerts.map((alert) => html`<${Row} key=${alert.id} ...${alert} />`)}
    ${notices.map((notice) => html`<${Row} ...${notice} />`)}
  </ul>`;
  const none = html`<${Empty} icon="info" title="Nothing new">New links, devices and recoveries appear here.<//>`;
  return html`<${PageHeader}
      title="Activity"
      subtitle="What has happened in the last week, apart from changes to files."
    >
      ${alerts.length > 0 && html`<${Button} action=${() => dismiss(alerts)}>Clear<//>`}
    <//>
    <${SuspendedAccess} status=${status} />
    <${Card}>${alerts.length + notices.length > 0 ? list : none}<//>
    <${RemovedFolders} folders=${status.folders.length + (status.unsubscribed?.length ?? 0)} />
    <${DestroyedFolders} />`;
}

/** @param {Pick<Api.Alert, "message" | "hint" | "shares"> & {cause?: Api.Alert["cause"]}} props */
function Row({ message, hint, shares, cause }) {
  // A row for several links names only the last, which may be gone while the others still have their buttons.
  const last = cause?.code === "access_added" && cause.detail;
  const isLastRevoked = last && shares?.every(({ name }) => name !== last);
  const advice = html`<details class="muted">
    <summary>Details</summary>
    <p><${Sentence} text=${hint} /></p>
  </details>`;
  /** @param {Api.AlertShare} share */
  function revoke(share) {
    const words = revocationOf(share.name, cause);
    return html`<button onClick=${() => openDialog(RevokeShareDialog, { ...share, ...words })}>
      Revoke ${words.label}
    </button>`;
  }
  return html`<li>
    <div class="grow">
      <p><${Sentence} text=${message} /></p>
      ${isLastRevoked && html`<p class="muted">"${last}" has since been revoked, but may have been used.</p>`}
      ${hint && !shares && advice}
    </div>
    ${shares && html`<div class="inline">${shares.map(revoke)}</div>`}
  </li>`;
}
