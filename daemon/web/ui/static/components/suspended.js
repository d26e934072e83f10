// Devices and shares that a recovery, or the removal of the machine that granted them, has suspended.
import { folderURL } from "../lib/router.js";
import { html } from "../lib/view.js";
import { Notice } from "./basic.js";

/** @param {{code: string}} reason */
export const isSuspension = ({ code }) => code === "device_suspended" || code === "shares_suspended";

/**
 * SuspendedAccess is one notice for all of them. It leads to the pages that resume or revoke each.
 * @param {{status: import("../lib/status.js").Status}} props
 */
export function SuspendedAccess({ status }) {
  const suspensions = (status.notice_reasons ?? []).filter(isSuspension);
  if (suspensions.length === 0) return null;
  const names = suspensions.map(({ detail, count = 1 }) => (count > 1 ? `${count} shares` : detail));
  const hasDevices = suspensions.some(({ code }) => code === "device_suspended");
  const shares = suspensions.find(({ code }) => code === "shares_suspended");
  const actions = html`${hasDevices && html`<a class="button" href="#/machines">Review devices</a>`}
  ${shares?.folder && html`<a class="button" href=${folderURL(shares.folder, "sharing")}>Review shares</a>`}`;
  return html`<${Notice} tone="warn" actions=${actions}>
    <strong>Access is suspended for ${new Intl.ListFormat("en").format(names.map(String))}.</strong>
    <p>That follows a recovery or a machine's removal. Resume what you still want, and revoke the rest.</p>
  <//>`;
}
