// What has happened lately and needs no decision. What does need one is a banner on Home.
import { Button, openDialog } from "../components/actions.js";
import { Actions, Card, Empty, PageHeader, Sentence } from "../components/basic.js";
import { RevokeDialog } from "../components/devices.js";
import { alertsAmong, dismiss, Problems, problemsAbout } from "../components/problems.js";
import { DestroyedFolders, RemovedFolders } from "../components/purge.js";
import { RevokeShareDialog } from "../components/revoked.js";
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { activityOf, deviceTitle, linkTitle, revocationOf, writtenName } from "../lib/person.js";
import { refresh, titleOf } from "../lib/session.js";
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
  const news = (status.all_problems ?? []).filter(({ severity }) => severity === "info");
  const alerts = alertsAmong(news);
  /** @param {Api.Problem} problem */
  const sharesOf = ({ alert_id }) => status.alerts?.find(({ id }) => id === alert_id)?.shares;
  const names = useLoad(loadNames, "", JSON.stringify(alerts.map(sharesOf))).data;
  const rows = news
    .toSorted((a, b) => (b.alert_id ?? 0) - (a.alert_id ?? 0))
    .map(
      (problem) => html`<${Row} key=${problem.alert_id} ...${problem} shares=${sharesOf(problem)} names=${names} />`,
    );
  const list = html`<ul class="rows" aria-label="Activity">
    ${rows}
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
    <${Problems} problems=${problemsAbout(status, "people", "suspension")} />
    <${Card}>${news.length > 0 ? list : none}<//>
    <${RemovedFolders} folders=${status.folders.length + (status.unsubscribed?.length ?? 0)} />
    <${DestroyedFolders} />`;
}

/** @param {Api.Problem & Pick<Api.Alert, "shares"> & {names?: Names}} props */
function Row({ message, hint, actions, reason: cause, subject, shares, names }) {
  const { people = [], links = [] } = names ?? {};
  const titled = cause && { ...cause, folder: titleOf(cause.folder ?? "") };
  const plainText = titled && activityOf(titled, people);
  // A row for several links names only the last, which may be gone while the others still have their buttons.
  const last = cause?.code === "access_added" && cause.detail;
  const isLastRevoked = last && shares?.every(({ name }) => name !== last);
  const advice = html`<details class="muted">
    <summary>Details</summary>
    <p><${Sentence} text=${hint} /></p>
    <${Actions} actions=${actions} />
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
    const words = link
      ? { label: `the link “${linkTitle(link)}”` }
      : revocationOf(writtenName(share.name, people), titled);
    return html`<button onClick=${() => openDialog(RevokeShareDialog, { ...share, ...words })}>
      Revoke ${words.label}
    </button>`;
  }
  return html`<li>
    <div class="grow">
      <p>
        ${cause?.code === "folder_problem" && `${titleOf(subject.folder ?? "")}: `}${plainText ? `${plainText}.` : html`<${Sentence} text=${message} />`}
      </p>
      ${plainText && cause?.time && html`<p class="muted">${dateTime(cause.time)}</p>`}
      ${isLastRevoked && html`<p class="muted">${plainText ? "The last link" : `"${last}"`} has since been revoked, but may have been used.</p>`}
      ${(hint || actions) && !shares && advice}
    </div>
    ${shares && html`<div class="inline">${shares.map(revoke)}</div>`}
  </li>`;
}
