// What a recovery, the loss of a device, or the removal of the machine that granted it has suspended.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { deviceTitle, hasOnlyPausedDevices, isLockedOut, linkTitle, writtenName } from "../lib/person.js";
import { machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, notifyFailure, openDialog } from "./actions.js";
import { Checkbox, Notice } from "./basic.js";
import { RevokeShareDialog } from "./revoked.js";
import { nameOf, titleIn } from "./terms.js";

/**
 * @typedef {object} Suspended is a folder, device or link of a person.
 * @property {"own" | "folder" | "device" | "link"} kind
 * @property {string} person
 * @property {string} key
 * @property {string} text
 * @property {string} origin
 * @property {() => Promise<{warnings?: Api.SiteWarning[] | null}>} resume
 * @property {Api.ShareName} [link]
 */

/**
 * loadSuspended returns all people, and what is suspended of theirs.
 * @param {AbortSignal} signal
 */
export async function loadSuspended(signal) {
  const people = (await call("people", {}, signal)).people ?? [];
  return { people, items: await suspendedOfPeople(people, signal) };
}

/**
 * suspendedOfPeople returns the suspended folders, devices and links of each person, in that order.
 * @param {Api.Person[]} people @param {AbortSignal} signal
 * @returns {Promise<Suspended[]>}
 */
async function suspendedOfPeople(people, signal) {
  const guests = (await call("shares", {}, signal)).guests ?? [];
  /** @param {{state: string}} subject */
  const isSuspended = ({ state }) => state === "suspended";
  return people.flatMap((person) => {
    const who = nameOf(person);
    const folders = [person.own, ...(person.folders ?? [])].filter(isSuspended).map((folder) => ({
      kind: /** @type {Suspended["kind"]} */ (folder === person.own ? "own" : "folder"),
      person: person.name,
      key: `folder ${person.name} ${folder.name}`,
      text: folder === person.own ? `${who}’s own folder` : `${who}’s access to ${titleIn(folder)}`,
      origin: `Given by ${folder.given_by}, ${dateTime(folder.given)}`,
      resume: () => call("person/set", { name: person.name, folders: [{ name: folder.name, write: folder.write }] }),
    }));
    const devices = (person.devices ?? []).filter(isSuspended).map((device) => ({
      kind: /** @type {const} */ ("device"),
      person: person.name,
      key: `device ${device.name}`,
      text: `${who}’s device “${deviceTitle(device)}”`,
      origin: `Added by ${device.added_by ? writtenName(device.added_by, [person]) : machineTitle(device.created_by)}, ${dateTime(device.created)}`,
      resume: () => call("share/set", { folder: person.own.name, name: device.name, resume: true }),
    }));
    // A link whose file was replaced needs a look at that file, which this list cannot give.
    const theirLinks = guests.filter((link) => link.kind === "link" && link.person === person.name && !link.replaced);
    const links = theirLinks.filter(isSuspended).map(({ folder, name, label, path, device, created, created_by }) => ({
      kind: /** @type {const} */ ("link"),
      person: person.name,
      key: `link ${folder} ${name}`,
      // The title of a link into the own folder could give away the name of a private file.
      text: `${who}’s link “${folder === person.own.name ? name : linkTitle({ folder, label, path })}”`,
      link: { folder, name },
      origin: `Made by ${device ? writtenName(device, [person]) : machineTitle(created_by)}, ${dateTime(created)}`,
      resume: () => call("share/set", { folder, name, resume: true }),
    }));
    return [...folders, ...devices, ...links];
  });
}

/**
 * ResumeDialog lets a person in again. It starts with their folders selected, because a device is of no use without
 * them. Devices and links are what a thief would add, so the user has to select those.
 * @param {{person: Api.Person, items: Suspended[], changed: () => void}} props
 */
export function ResumeDialog({ person, items, changed }) {
  const who = nameOf(person);
  const [selected, setSelected] = useState(items.filter(({ kind }) => kind === "own" || kind === "folder"));
  const leavesOutOwn = items.some((item) => item.kind === "own" && !selected.includes(item));
  const leavesOutDevices = hasOnlyPausedDevices(person) && !selected.some(({ kind }) => kind === "device");
  const title = isLockedOut(person) ? `Let ${who} in again` : `Resume ${who}’s access`;
  const resume = () => resumeAll(selected, changed);
  return html`<${Dialog} title=${title} submit="Resume selected" action=${resume} disabled=${selected.length === 0}>
    <${Checklist} items=${items} selected=${selected} onSelected=${setSelected} revoked=${changed} />
    ${leavesOutOwn && html`<${Notice} tone="warn">${who}’s own folder stays closed unless you select it.<//>`}
    ${leavesOutDevices && html`<${Notice} tone="warn">Select a device too, or ${who} will need a new code to get in.<//>`}
  <//>`;
}

/** ResumePeople is the part of a recovery's dialog that resumes people. Nothing is selected at first. */
export function ResumePeople() {
  const list = useLoad(loadSuspended);
  const [chosen, setChosen] = useState(/** @type {Suspended[]} */ ([]));
  const items = list.data?.items ?? [];
  const selected = items.filter(({ key }) => chosen.some((item) => item.key === key));
  if (items.length === 0) return null;
  const resume = () => resumeAll(selected, list.reload);
  return html`<${Checklist} items=${items} selected=${selected} onSelected=${setChosen} />
    <div class="inline">
      <${Button} class="primary" disabled=${selected.length === 0} action=${resume}>Resume selected<//>
    </div>`;
}

/** @param {Suspended[]} items @param {() => void} changed is called even if only some were resumed. */
async function resumeAll(items, changed) {
  try {
    const results = [];
    for (const item of items) results.push(await item.resume());
    const [warning] = results.flatMap(({ warnings }) => warnings ?? []);
    if (warning) notifyFailure({ ...warning, message: `Resumed, but ${warning.message}` });
    else notify("Resumed what you selected");
  } finally {
    changed();
  }
}

/**
 * Checklist chooses what to resume. revoked adds a button to each link, because a private folder has no Sharing tab.
 * That button replaces the open dialog.
 * @param {{items: Suspended[], selected: Suspended[], onSelected: (items: Suspended[]) => void,
 *   revoked?: () => void}} props
 */
function Checklist({ items, selected, onSelected, revoked }) {
  /** @param {Suspended} item */
  function row(item) {
    const { key, text, origin, link } = item;
    /** @param {boolean} checked */
    const select = (checked) =>
      onSelected(items.filter((other) => (other === item ? checked : selected.includes(other))));
    const revoke = () => link && openDialog(RevokeShareDialog, { ...link, changed: revoked });
    const button = html`<button type="button" class="danger" aria-label="Revoke ${text}" onClick=${revoke}>
      Revoke
    </button>`;
    return html`<div key=${key} class="inline">
      <div class="grow">
        <${Checkbox} value=${selected.includes(item)} onValue=${select}
          ><span>${text}<br /><small>${origin}</small></span><//
        >
      </div>
      ${revoked && link && button}
    </div>`;
  }
  return html`<p>Select what should work again. Leave out anything that you do not recognize, or had taken away.</p>
    ${items.map(row)}
    <div class="inline"><button type="button" onClick=${() => onSelected(items)}>Select all</button></div>
    <p class="muted">A link or device that was paused only because of another item comes back with that item.</p>`;
}
