// The people of a household, with their folders and devices.
import { Button, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Icon, Loaded, Notice, PageHeader } from "../components/basic.js";
import { DeviceRow, PairDialog, RevokeDialog } from "../components/devices.js";
import { EarlierDevices } from "../components/earlier.js";
import { AddPersonDialog, ChangePersonDialog, RemovePersonDialog } from "../components/people.js";
import { Problems, problemsAbout } from "../components/problems.js";
import { loadSuspended, ResumeDialog } from "../components/suspended.js";
import { nameOf, ownerOf, titleIn } from "../components/terms.js";
import { call } from "../lib/api.js";
import { bytes, count } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { isLockedOut } from "../lib/person.js";
import { accessName } from "../lib/status.js";
import { html } from "../lib/view.js";

/** @import { Suspended } from "../components/suspended.js" */

const REFRESH_MS = 2000;

/** @param {AbortSignal} signal */
async function loadHousehold(signal) {
  const { people, items: suspended } = await loadSuspended(signal);
  const { items } = await call("folders", {}, signal);
  const kept = items.filter(({ name, private_to }) => private_to && !people.some(({ own }) => own.name === name));
  const { removed } = await call("devices", {}, signal);
  return { people, kept, suspended, removed };
}

/** @param {{status: import("../lib/status.js").Status}} props */
export function People({ status }) {
  // People are not part of the status, so the list is polled.
  const household = useLoad(loadHousehold, "", Math.floor(status.time / REFRESH_MS));
  const changed = household.reload;
  const nobody = html`<${Card}>
    <${Empty} icon="users" title="No people yet">
      Add someone in your household, or yourself to get your files on your phone. They need only a browser.
    <//>
  <//>`;
  const noBackup = html`<${Notice} tone="warn" actions=${html`<a class="button" href="#/backup">Add a backup</a>`}>
    People’s own folders have no backup. If you lose the server, you lose the files that only it stores.
  <//>`;
  const soleBackup = status.remotes?.length === 1 && status.private_folders?.find((f) => f.sole_backup)?.sole_backup;
  const onlyCopy = html`<p class="muted">
    The <a href="#/backup">backup</a> ${soleBackup} has the only copy of people’s own folders.
  </p>`;
  /** @param {Awaited<ReturnType<typeof loadHousehold>>} data */
  const page = ({ people, kept, suspended, removed }) => [
    html`<${Problems} problems=${problemsAbout(status, "people")} />`,
    people.length > 0 && !status.remotes?.length && noBackup,
    people.length > 0 && soleBackup && onlyCopy,
    people.length === 0 && nobody,
    people.map((person) => {
      const paused = suspended.filter((item) => item.person === person.name);
      // Reporting a loss again from here would pause the device from which the person has reported it.
      const earlier = removed?.filter((device) => device.person === person.name && !device.lost);
      return html`<${PersonCard}
        key=${person.name}
        person=${person}
        paused=${paused}
        earlier=${earlier}
        changed=${changed}
      />`;
    }),
    kept.length > 0 && html`<${KeptFolders} folders=${kept} />`,
  ];
  return html`<${PageHeader} title="People" subtitle="Each has a private folder, and the folders that you give them.">
      <${Button} class="primary" icon="plus" action=${() => openDialog(AddPersonDialog, {})}>Add a person<//>
    <//>
    <${Loaded} from=${household}>${page}<//>`;
}

/** @param {{person: Api.Person, paused: Suspended[], earlier?: Api.Device[], changed: () => void}} props */
function PersonCard({ person, paused, earlier, changed }) {
  const { name, label, own, limit, links } = person;
  const who = nameOf(person);
  const size = limit ? `${bytes(person.bytes)} of ${bytes(limit)}` : `${bytes(person.bytes)}, no limit`;
  const facts = [count(person.files, "file"), size, links > 0 && count(links, "link")];
  const isFull = limit > 0 && person.bytes >= limit;
  /** @param {Api.PersonFolder} folder */
  const suspension = ({ state }) => state === "suspended" && html`<${Badge} tone="warn" label="Paused" />`;
  /** @param {Api.PersonFolder} folder */
  const other = (folder) =>
    html`<p key=${folder.name} class="inline">
      <span>Also has <strong>${titleIn(folder)}</strong>, ${accessName(folder).toLowerCase()}</span
      >${suspension(folder)}
    </p>`;
  /** @param {Api.Device} device */
  const deviceRow = (device) =>
    html`<${DeviceRow} key=${device.name} device=${device} people=${[person]} changed=${changed} />`;
  const change = () => openDialog(ChangePersonDialog, { person, changed });
  const remove = () => openDialog(RemovePersonDialog, { name, label, changed });
  /** @param {boolean} app */
  const addDevice = (app) => () => openDialog(PairDialog, { person: name, app, changed });
  const title = html`<bdi class="title">${who}</bdi>`;
  const removeButton = html`<button class="danger" aria-label="Remove ${who}" onClick=${remove}>Remove</button>`;
  const resume = () => openDialog(ResumeDialog, { person, items: paused, changed });
  /** @param {Api.Device} device */
  function report(device) {
    const hasNamesake = person.devices?.some((other) => other.name === device.name);
    openDialog(RevokeDialog, { device, lost: true, hasNamesake, changed });
  }
  const resumeButton = html`<button class="primary" onClick=${resume}>
    ${isLockedOut(person) ? `Let ${who} in again` : `Resume ${who}’s access`}
  </button>`;
  return html`<${Card} title=${title} actions=${removeButton}>
    ${paused.length > 0 && html`<div class="padded">${resumeButton}</div>`}
    <ul class="rows">
      <li>
        <span class="tile info"><${Icon} name="folder" /></span>
        <div class="grow">
          <div class="inline">
            <span class="title">${titleIn(own)}</span><${Badge} label="Own folder" />${suspension(own)}
            ${isFull && html`<${Badge} tone="warn" label="Full" />`}
          </div>
          <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
          ${person.folders?.map(other)}
        </div>
        <button aria-label="Change folders of ${who}" onClick=${change}>Change folders</button>
      </li>
      ${person.devices?.map(deviceRow)}
      <li>
        <${Button} icon="plus" aria-label="New code for ${who}" action=${addDevice(false)}>New code<//>
        <${Button} aria-label="Connect an app for ${who}" action=${addDevice(true)}>Connect an app<//>
      </li>
    </ul>
    <${EarlierDevices} devices=${earlier} report=${report} />
  <//>`;
}

/** @param {{folders: Api.Folder[]}} props */
function KeptFolders({ folders }) {
  /** @param {Api.Folder} folder */
  function row(folder) {
    const owner = ownerOf(folder);
    const giveBack = () => openDialog(AddPersonDialog, { name: owner, own: folder.name });
    return html`<li key=${folder.name}>
      <span class="tile neutral"><${Icon} name="folder" /></span>
      <div class="grow">
        <span class="title">${titleIn(folder)}</span>
        <p class="muted">Kept for ${owner} · ${count(folder.files, "file")} · ${bytes(folder.bytes)}</p>
      </div>
      <button aria-label="Give back ${titleIn(folder)}" onClick=${giveBack}>Give back</button>
    </li>`;
  }
  return html`<${Card} title="Folders of removed people">
    <ul class="rows">
      ${folders.map(row)}
    </ul>
  <//>`;
}
