// The invites that can still be used.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { html } from "../lib/view.js";
import { Button, notify } from "./actions.js";
import { Card } from "./basic.js";

/** @import { Status } from "../lib/status.js" */

const REFRESH_MS = 3000;

/** @param {{status: Status}} props */
export function Invites({ status }) {
  // Creating an invite does not change the status, so the list is polled.
  const invites = useLoad((signal) => call("invite/ls", {}, signal), "", Math.floor(status.time / REFRESH_MS));
  if (!invites.data?.items.length) return null;
  /** @param {string} id */
  async function revoke(id) {
    await call("invite/revoke", { invite: id });
    notify("The invite was revoked");
    invites.reload();
  }
  /** @param {Api.OpenInvite} invite */
  const row = ({ id, node, created, expires }) =>
    html`<li key=${id}>
      <div class="grow">
        <span class="title">Invite ${id}</span>
        <p class="muted">Created on ${node}, ${dateTime(created)} · Expires ${dateTime(expires)}</p>
      </div>
      <${Button} class="danger" aria-label="Revoke invite ${id}" action=${() => revoke(id)}>Revoke<//>
    </li>`;
  return html`<${Card} title="Unused invites"
    ><ul class="rows">
      ${invites.data.items.map(row)}
    </ul><//
  >`;
}
