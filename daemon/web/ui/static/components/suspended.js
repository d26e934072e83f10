// What a recovery, the loss of a device, or the removal of the machine that granted it has suspended.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { folderURL } from "../lib/router.js";
import { html, useState } from "../lib/view.js";
import { Button, notify, openDialog } from "./actions.js";
import { Checkbox, Notice } from "./basic.js";
import { RevokeShareDialog } from "./revoked.js";
import { nameOf, titleIn } from "./terms.js";

/** @typedef {{key: string, text: string, origin: string, resume: () => Promise<unknown>, link?: Api.ShareName}} Suspended */

/** @param {{code: string}} reason */
export const isSuspension = ({ code }) => code === "device_suspended" || code === "shares_suspended";

/**
 * SuspendedAccess is one notice for all of them. It leads to the pages that resume or revoke each.
 * @param {{status: import("../lib/status.js").Status}} props
 */
export function SuspendedAccess({ status }) {
  const suspensions = (status.notice_reasons ?? []).filter(isSuspension);
  return suspensions.length > 0 && html`<${Suspensions} suspensions=${suspensions} />`;
}

/** @param {{suspensions: NonNullable<Api.StatusResponse["notice_reasons"]>}} props */
function Suspensions({ suspensions }) {
  const names = suspensions.map(({ detail, count = 1 }) => (count > 1 ? `${count} shares` : detail));
  const guests = useLoad((signal) => call("shares", {}, signal), names).data?.guests ?? [];
  const suspended = guests.filter(({ state }) => state === "suspended");
  const hasPeople = suspended.some(({ person }) => person);
  const hasDevices = suspended.some(({ kind, person }) => !person && kind === "device");
  const share = suspended.find(({ kind, person }) => !person && kind !== "device");
  const actions = html`${hasPeople && html`<a class="button" href="#/people">Review people</a>`}
  ${hasDevices && html`<a class="button" href="#/machines">Review devices</a>`}
  ${share && html`<a class="button" href=${folderURL(share.folder, "sharing")}>Review shares</a>`}`;
  return html`<${Notice} tone="warn" actions=${actions}>
    <strong>Access is suspended for ${new Intl.ListFormat("en").format(names.map(String))}.</strong>
    <p>
      That follows a recovery, a machine's removal or a lost device. Resume what you still want, and revoke the rest.
    </p>
  <//>`;
}

/**
 * suspendedOfPeople returns the suspended folders, devices and links of each person, in that order.
 * @param {Api.Person[]} people @param {AbortSignal} signal
 * @returns {Promise<Suspended[]>}
 */
export async function suspendedOfPeople(people, signal) {
  const guests = (await call("shares", {}, signal)).guests ?? [];
  /** @param {{state: string}} subject */
  const isSuspended = ({ state }) => state === "suspended";
  return people.flatMap((person) => {
    const who = nameOf(person);
    const folders = [person.own, ...(person.folders ?? [])].filter(isSuspended).map((folder) => ({
      key: `folder ${person.name} ${folder.name}`,
      text: folder === person.own ? `${who}’s own folder` : `${who}’s access to ${titleIn(folder)}`,
      origin: `Given by ${folder.given_by}, ${dateTime(folder.given)}`,
      resume: () => call("person/set", { name: person.name, folders: [{ name: folder.name, write: folder.write }] }),
    }));
    const devices = (person.devices ?? []).filter(isSuspended).map((device) => ({
      key: `device ${device.name}`,
      text: `${who}’s device ${device.name}`,
      origin: `Added by ${device.added_by ?? device.created_by}, ${dateTime(device.created)}`,
      resume: () => call("share/set", { folder: person.own.name, name: device.name, resume: true }),
    }));
    // A link whose file was replaced needs a look at that file, which this list cannot give.
    const theirLinks = guests.filter((link) => link.kind === "link" && link.person === person.name && !link.replaced);
    const links = theirLinks.filter(isSuspended).map(({ folder, name, device, created, created_by }) => ({
      key: `link ${folder} ${name}`,
      text: `${who}’s link “${name}”`,
      link: { folder, name },
      origin: `Made by ${device ?? created_by}, ${dateTime(created)}`,
      resume: () => call("share/set", { folder, name, resume: true }),
    }));
    return [...folders, ...devices, ...links];
  });
}

/**
 * ResumeList resumes many items at once. None is selected at first, because a thief may have added some.
 * canRevoke adds a button to each link, because a private folder has no Sharing tab. Leave it out within a dialog.
 * @param {{items: Suspended[], canRevoke?: boolean, changed: () => void}} props
 */
export function ResumeList({ items, canRevoke, changed }) {
  const [keys, setKeys] = useState(/** @type {string[]} */ ([]));
  const selected = items.filter(({ key }) => keys.includes(key));
  async function resume() {
    try {
      for (const item of selected) await item.resume();
      notify("Resumed what you selected");
      setKeys([]);
    } finally {
      changed();
    }
  }
  /** @param {Suspended} item */
  function row({ key, text, origin, link }) {
    /** @param {boolean} checked */
    const select = (checked) => setKeys((old) => (checked ? [...old, key] : old.filter((other) => other !== key)));
    const revoke = () => link && openDialog(RevokeShareDialog, { ...link, changed });
    const button = html`<button class="danger" aria-label="Revoke ${text}" onClick=${revoke}>Revoke</button>`;
    return html`<div key=${key} class="inline">
      <div class="grow">
        <${Checkbox} value=${keys.includes(key)} onValue=${select}
          ><span>${text}<br /><small>${origin}</small></span><//
        >
      </div>
      ${canRevoke && link && button}
    </div>`;
  }
  return html`<p>
      These do not work until you resume them. Leave out any that a thief may have added, or that had been revoked. A
      device or folder brings back what was suspended only along with it.
    </p>
    ${items.map(row)}
    <div class="inline">
      <button type="button" onClick=${() => setKeys(items.map(({ key }) => key))}>Select all</button>
      <${Button} class="primary" disabled=${selected.length === 0} action=${resume}>Resume selected<//>
    </div>`;
}

/** ResumePeople is a ResumeList that loads its items. */
export function ResumePeople() {
  const list = useLoad(async (signal) => suspendedOfPeople((await call("people", {}, signal)).people ?? [], signal));
  return list.data?.length ? html`<${ResumeList} items=${list.data} changed=${list.reload} />` : null;
}
