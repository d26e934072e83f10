// The list of paired browsers, and the dialog that pairs one.
import { call } from "../lib/api.js";
import { count, dateTime } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { titleOf } from "../lib/session.js";
import { live } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Badge, Card, ErrorNotice, Field, Icon, Loaded, Notice } from "./basic.js";
import { Command } from "./command.js";
import { QRCode } from "./links.js";
import { PublicDialog, Serving } from "./public.js";
import { reportRevoked } from "./revoked.js";
import { readOrWrite, ShareName } from "./terms.js";
import { FinishDialog } from "./upgrade.js";

const REFRESH_MS = 2000;

/** useDevices polls, because devices are not part of the status. */
function useDevices() {
  const tick = Math.floor((useStore(live).status?.time ?? 0) / REFRESH_MS);
  return useLoad((signal) => call("devices", {}, signal), "", tick);
}

export function DevicesCard() {
  const list = useDevices();
  const changed = list.reload;
  const pair = html`<${Button} icon="plus" action=${() => openDialog(PairDialog, { changed })}>Pair a device<//>`;
  /** @param {Api.Devices} data */
  function rows({ devices }) {
    if (!devices?.length)
      return html`<p class="padded muted">
        A paired phone or tablet opens the folders that you choose in its browser.
      </p>`;
    return html`<ul class="rows">
        ${devices.map((device) => html`<${DeviceRow} key=${device.name} device=${device} changed=${changed} />`)}
      </ul>
      <p class="padded muted">To give a device other folders, revoke it and pair it again.</p>`;
  }
  return html`<${Card} title="Devices" actions=${pair}><${Loaded} from=${list}>${rows}<//><//>`;
}

/** @typedef {{device: Api.Device, changed: () => void}} DeviceProps */

/** @param {DeviceProps} props */
function DeviceRow({ device, changed }) {
  const { name, state, links, last_contact } = device;
  const folders = device.folders ?? [];
  const isSuspended = state === "suspended";
  const facts = [
    folders.map(({ name, write }) => titleOf(name) + (write ? "" : " (read only)")).join(", "),
    links > 0 && count(links, "link"),
    last_contact && `Last contact ${dateTime(last_contact)}`,
  ];
  async function resume() {
    await call("share/set", { folder: folders[0].name, name, resume: true }); // This resumes all its folders.
    notify(`Resumed the device ${name}`);
    changed();
  }
  const revoke = () => openDialog(RevokeDialog, { device, changed });
  return html`<li>
    <span class="tile neutral"><${Icon} name="smartphone" /></span>
    <div class="grow">
      <div class="inline">
        <${ShareName} ...${device} />
        ${state === "invited" && html`<${Badge} tone="info" label="Not paired yet" />`}
        ${isSuspended && html`<${Badge} tone="warn" label="Suspended" />`}
      </div>
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      ${isSuspended && html`<p>A recovery or a machine's removal suspended it. Resume it only if it is yours.</p>`}
    </div>
    <div class="inline">
      ${isSuspended && html`<${Button} aria-label="Resume ${name}" action=${resume}>Resume<//>`}
      <button class="danger" aria-label="Revoke ${name}" onClick=${revoke}>Revoke</button>
    </div>
  </li>`;
}

/** @param {DeviceProps} props */
export function RevokeDialog({ device: { name, links }, changed }) {
  async function revoke() {
    const result = await call("device/rm", { name });
    changed();
    return reportRevoked(`Revoked the device ${name}`, result);
  }
  return html`<${Dialog} title="Revoke the device ${name}?" submit="Revoke" danger action=${revoke}>
    <p>It is signed out for good. Files that were added with it stay.</p>
    ${links > 0 && html`<p>This also ends the ${count(links, "link")} that it has made.</p>`}
  <//>`;
}

/** @param {{changed: () => void}} props */
function PairDialog({ changed }) {
  const [name, setName] = useState("");
  const [rights, setRights] = useState(/** @type {Map<string, string>} */ (new Map()));
  const [pairing, setPairing] = useState(/** @type {Api.Pairing | null} */ (null));
  const plan = useLoad(async (signal) => {
    const site = await call("device/add", { dry_run: true }, signal);
    const folders = await call("folders", {}, signal);
    return { site, folders: folders.items.filter(({ id, share, private_to }) => id && !share && !private_to) };
  });
  const chosen = [...rights].filter(([, right]) => right !== "none");
  async function create() {
    const folders = chosen.map(([name, right]) => ({ name, write: right === "write" }));
    setPairing(await call("device/add", { name, folders }));
    changed();
    return false;
  }
  const turnOn = () => openDialog(PublicDialog, { next: () => openDialog(PairDialog, { changed }) });
  /** @param {Api.Folder} folder */
  const choice = (folder) =>
    html`<${Field}
      label=${titleOf(folder.name)}
      options=${{ none: "No access", ...readOrWrite }}
      value=${rights.get(folder.name) ?? "none"}
      onValue=${(/** @type {string} */ right) => setRights((old) => new Map(old).set(folder.name, right))}
    />`;
  const form =
    plan.data &&
    html`<${Field} label="Name" placeholder="Sam's phone" required value=${name} onValue=${setName} />
      <p>Choose its folders. It sees their old versions and deleted files too, and can make links to them.</p>
      ${plan.data.folders.map(choice)}
      <${Serving} ...${plan.data.site} turnOn=${turnOn} />`;
  return html`<${Dialog}
    title="Pair a device"
    submit=${form && !pairing && "Show the code"}
    disabled=${chosen.length === 0}
    action=${create}
  >
    ${plan.error && html`<${Obstacle} error=${plan.error} retry=${plan.reload} turnOn=${turnOn} />`}
    ${pairing ? html`<${Code} key=${pairing.code} pairing=${pairing} renew=${create} />` : form}
  <//>`;
}

/**
 * Obstacle says why nothing can be paired, and offers the remedy.
 * @param {{error: Failure, retry: () => void, turnOn: () => void}} props
 */
function Obstacle({ error, retry, turnOn }) {
  if (error.cause?.code === "no_trusted_site")
    return html`<${Notice} tone="warn" actions=${html`<${Button} action=${turnOn}>Set up a public name<//>`}>
      <p>Pairing needs a machine with a public name, so that phones trust its certificate.</p>
      <p>Without one, a login from a folder's Sharing tab opens that folder on your home network.</p>
    <//>`;
  if (error.cause?.code === "upgrade_unfinished") {
    const finish = html`<${Button} action=${() => openDialog(FinishDialog)}>Finish the upgrade…<//>`;
    return html`<${Notice} actions=${finish}>Pairing starts when the upgrade of your machines is finished.<//>`;
  }
  return html`<${ErrorNotice} error=${error} retry=${retry} />`;
}

/**
 * Code shows a pairing code for as long as it works.
 * @param {{pairing: Api.Pairing, renew: () => unknown}} props
 */
function Code({ pairing, renew }) {
  const devices = useDevices().data?.devices ?? [pairing];
  const device = devices.find(({ name, created }) => name === pairing.name && created === pairing.created);
  if (!device) {
    const button = html`<${Button} action=${renew}>Show a new code<//>`;
    return html`<${Notice} tone="warn" actions=${button}>This code no longer works.<//>`;
  }
  if (!device.pair_by) return html`<p role="status"><strong>${device.label ?? device.name}</strong> is paired.</p>`;
  return html`<${QRCode} text=${pairing.url} alt="QR code that pairs the device" />
    <p>
      Scan this with its camera. Or open <strong>${pairing.served_by?.url}</strong> there, tap “I have a pairing code”,
      and type:
    </p>
    <${Command} text=${pairing.code} />
    <${Serving} warnings=${pairing.warnings} />
    <p class="muted">It works once, until ${dateTime(device.pair_by)}. Whoever uses it gets these folders.</p>`;
}
