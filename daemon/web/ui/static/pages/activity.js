// What has happened lately and needs no decision. What does need one is a banner on Home.
import { Button, openDialog } from "../components/actions.js";
import { dismiss } from "../components/alerts.js";
import { Card, Empty, PageHeader, Sentence } from "../components/basic.js";
import { RevokeDialog } from "../components/devices.js";
import { DestroyedFolders, RemovedFolders } from "../components/purge.js";
import { RevokeShareDialog } from "../components/revoked.js";
import { PausedPeople, SuspendedAccess } from "../components/suspended.js";
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { activityOf, deviceTitle, linkTitle, revocationOf } from "../lib/person.js";
import { refresh } from "../lib/session.js";
import { html } from "../lib/view.js";

/** @typedef {Awaited<ReturnType<typeof loadNames>>} Names */

/**
 * loadNames returns the people and their links. An alert has only plain names, such as "sam.work-pc" and "link-x7k2".
 * @param {AbortSignal} signal
 */
async function loadNames(signal) {
  const people = (await call("people", {}, signal)).people ?? [];
  const guests = (await call("shares", {}, signal)).guests ?? [];
  return { people, links: guests.filter(({ kind, person }) => person && kind === "link") };
}

/** @param {{status: import("../lib/status.js").Status}} props */
export function Activity({ status }) {
  const alerts = (status.alerts ?? []).filter(({ activity }) => activity).reverse();
  const notices = (status.messages.notices ?? []).filter(({ activity }) => activity);
  const names = useLoad(loadNames, "", JSON.stringify(alerts.map(({ shares }) => shares))).data;
  const list = html`<ul class="rows" aria-label="Activity">
    ${alerts.map((alert) => html`<${Row} key=${alert.id} ...${alert} names=${names} />`)}
    ${notices.map((notice) => html`<${Row} ...${notice} />`)}
  </ul>`;
  const none = html`<${Empty} icon="info" title="Nothing new"
    >Recoveries appear here, and so do links and devices that were added elsewhere.<//
  >`;
  return html`<${PageHeader}
      title="Activity"
      subtitle="What has happened in the last week, apart from changes to files."
    >
      ${alerts.length > 0 && html`<${Button} action=${() => dismiss(alerts)}>Clear<//>`}
    <//>
    <${PausedPeople} status=${status} />
    <${SuspendedAccess} status=${status} />
    <${Card}>${alerts.length + notices.length > 0 ? list : none}<//>
    <${RemovedFolders} folders=${status.folders.length + (status.unsubscribed?.length ?? 0)} />
    <${DestroyedFolders} />`;
}

/** @param {Pick<Api.Alert, "message" | "hint" | "shares"> & {cause?: Api.Alert["cause"], names?: Names}} props */
function Row({ message, hint, shares, cause, names }) {
  const { people = [], links = [] } = names ?? {};
  const plainText = cause && activityOf(cause, people);
  // A row for several links names only the last, which may be gone while the others still have their buttons.
  const last = cause?.code === "access_added" && cause.detail;
  const isLastRevoked = last && shares?.every(({ name }) => name !== last);
  const advice = html`<details class="muted">
    <summary>Details</summary>
    <p><${Sentence} text=${hint} /></p>
  </details>`;
  /** @param {Api.AlertShare} share */
  function revoke(share) {
    const devices = cause?.code === "device_added" ? people.flatMap((person) => person.devices ?? []) : [];
    const device = devices.find(({ name }) => name === share.name);
    if (device) {
      const remove = () => openDialog(RevokeDialog, { device, changed: refresh });
      return html`<button onClick=${remove}>Remove “${deviceTitle(device)}”</button>`;
    }
    const link = links.find(({ folder, name }) => folder === cause?.folder && name === share.name);
    const words = link ? { label: `the link “${linkTitle(link)}”` } : revocationOf(share.name, cause);
    return html`<button onClick=${() => openDialog(RevokeShareDialog, { ...share, ...words })}>
      Revoke ${words.label}
    </button>`;
  }
  return html`<li>
    <div class="grow">
      <p>${plainText ? `${plainText}.` : html`<${Sentence} text=${message} />`}</p>
      ${plainText && cause.time && html`<p class="muted">${dateTime(cause.time)}</p>`}
      ${isLastRevoked && html`<p class="muted">${plainText ? "The last link" : `"${last}"`} has since been revoked, but may have been used.</p>`}
      ${hint && !shares && advice}
    </div>
    ${shares && html`<div class="inline">${shares.map(revoke)}</div>`}
  </li>`;
}
