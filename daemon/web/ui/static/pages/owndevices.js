// A person's own devices: adding and removing them.
import { Button, Dialog, openDialog } from "../components/actions.js";
import { AppLogin, ComputerSteps, SystemField } from "../components/apps.js";
import { Badge, Card, Checkbox, Field, Icon, Loaded, Notice, PageHeader, Warning } from "../components/basic.js";
import { CertificateNote, otherWarnings } from "../components/certificate.js";
import { Command } from "../components/command.js";
import { EarlierDevices, lossReported } from "../components/earlier.js";
import { QRCode } from "../components/qr.js";
import { reportRevoked, unawareNotice } from "../components/revoked.js";
import { SignOutDialog } from "../components/signout.js";
import { call } from "../lib/api.js";
import { ago, briefTime, clock } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { browserIcon, deviceTitle } from "../lib/person.js";
import { refresh, refreshes } from "../lib/session.js";
import { html, useEffect, useState } from "../lib/view.js";
import { LinkRow } from "./ownlinks.js";

const POLL_MS = 2000;

/** useDevices loads the person's devices, and keeps them up to date while the page is visible. */
function useDevices() {
  const [tick, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setTick((n) => n + 1), POLL_MS);
    return () => clearInterval(timer);
  }, []);
  const version = `${tick} ${useStore(refreshes)}`;
  return useLoad((signal) => call("devices", {}, signal), "", version);
}

async function pausedLinks() {
  const { guests } = await call("shares");
  return (guests ?? []).filter(({ state }) => state === "suspended");
}

export function OwnDevices() {
  const devices = useDevices();
  const links = useLoad(pausedLinks, "", useStore(refreshes)).data ?? [];
  /** @param {Api.Devices} data */
  function list({ devices, removed }) {
    const all = devices ?? [];
    /** @param {Api.Device} device */
    const report = (device) => openDialog(RemoveDialog, { device, all });
    const thisFirst = all.toSorted((a, b) => Number(Boolean(b.current)) - Number(Boolean(a.current)));
    return html`<ul class="rows" aria-label="Devices">
        ${thisFirst.map((device) => html`<${DeviceRow} key=${device.name} device=${device} all=${all} />`)}
      </ul>
      <${EarlierDevices} devices=${removed} report=${report} />`;
  }
  const paused = html`<${Card} title="Paused links">
    <ul class="rows">
      ${links.map((link) => html`<${LinkRow} key=${link.name} link=${link} changed=${refresh} />`)}
    </ul>
  <//>`;
  return html`<${PageHeader} title="Devices" subtitle="Each of these can open all your folders.">
      <button class="primary" onClick=${() => openDialog(AddBrowserDialog)}><${Icon} name="plus" />Add a device</button>
      <button onClick=${() => openDialog(AddAppDialog)}>Connect an app</button>
    <//>
    <${Card}><${Loaded} from=${devices}>${list}<//><//>
    ${links.length > 0 && paused}`;
}

/** @param {Api.Device} device @param {Api.Device[]} all */
function origin({ added_by, person, created }, all) {
  if (!added_by) return `Added ${ago(created)} by whoever runs your server`;
  const adder = all.find(({ name }) => name === added_by) ?? { name: added_by, person };
  return `Added ${ago(created)} from ${deviceTitle(adder)}`;
}

/** @param {Api.Device} device */
function usage({ pair_by, last_contact }) {
  if (pair_by) return `Its code works until ${briefTime(pair_by)}`;
  return last_contact ? `Last used ${ago(last_contact)}` : "No recent use";
}

const AFTER_RESTORE =
  "The server was restored from an older copy, and this Mac may have files that it lacks. " +
  "Copy your recent files out of the app's folder, remove the account from the app, and connect again.";

/** @param {{device: Api.Device, all: Api.Device[]}} props */
function DeviceRow({ device, all }) {
  const { app, current, pair_by } = device;
  const title = deviceTitle(device);
  const isSuspended = device.state === "suspended";
  const isPaused = isSuspended || device.paused_after_restore;
  const remove = () => (current ? openDialog(SignOutDialog) : openDialog(RemoveDialog, { device, all }));
  return html`<li>
    <span class="tile ${current ? "info" : "neutral"}"
      ><${Icon} name=${app ? "hard-drive" : browserIcon(device)}
    /></span>
    <div class="grow">
      <div class="inline">
        <span class="title">${title}</span>
        ${current && html`<${Badge} tone="info" label="This device" />`} ${app && html`<${Badge} label="App" />`}
        ${pair_by && html`<${Badge} label="Not paired yet" />`}
        ${isPaused && html`<${Badge} tone="warn" label="Paused" />`}
      </div>
      <p class="muted">${origin(device, all)}</p>
      ${!current && html`<p class="muted">${usage(device)}</p>`}
      ${isSuspended && html`<p>If you still have it, remove it here and add it again.</p>`}
      ${device.paused_after_restore && html`<p>${AFTER_RESTORE}</p>`}
    </div>
    <button aria-label="Remove ${title}" onClick=${remove}>Remove</button>
  </li>`;
}

/** @param {{device: Api.Device, all: Api.Device[]}} props */
function RemoveDialog({ device, all }) {
  const title = deviceTitle(device);
  const wasPaired = !device.pair_by;
  const isRemoved = device.state === "revoked";
  const [isLost, setLost] = useState(wasPaired && !isRemoved ? null : isRemoved);
  async function remove() {
    const result = await call("device/rm", { name: device.name, lost: Boolean(isLost) });
    refresh();
    if (isLost) lossReported.set(true);
    if (!result.suspended_shares?.length) return reportRevoked(`Removed ${title}`, result);
    openDialog(PausedDialog, { title, result, all });
    return false;
  }
  if (isRemoved) {
    const hasNamesake = all.some(({ name, current }) => name === device.name && !current);
    return html`<${Dialog} title="Was ${title} lost or stolen?" submit="Yes, it was" danger action=${remove}>
      <p>The devices and links that were added with it are paused until you check them.</p>
      ${hasNamesake && html`<p>This also removes the device that has its name now.</p>`}
    <//>`;
  }
  const question = html`<div class="stack" role="radiogroup" aria-label="Was it lost or stolen?">
    <strong>Was it lost or stolen?</strong>
    <${Checkbox} type="radio" name="lost" value=${isLost === false} onValue=${() => setLost(false)}>
      No, I just do not need it
    <//>
    <${Checkbox} type="radio" name="lost" value=${isLost === true} onValue=${() => setLost(true)}>
      Yes, someone else may have it
    <//>
    ${isLost && html`<p class="muted">The devices and links that were added with it are paused until you check them.</p>`}
  </div>`;
  return html`<${Dialog} title="Remove ${title}?" submit="Remove" danger disabled=${isLost === null} action=${remove}>
    <p>It can no longer open your folders. Your files stay.</p>
    ${wasPaired && question}
  <//>`;
}

/**
 * PausedDialog lists what the loss of a device has paused.
 * @param {{title: string, result: Api.RemovedDevice, all: Api.Device[]}} props
 */
function PausedDialog({ title, result, all }) {
  const links = useLoad(pausedLinks).data ?? [];
  /** @param {Api.ShareName} share */
  function item({ folder, name }) {
    const device = all.find((other) => other.name === name);
    const link = links.find((other) => other.folder === folder && other.name === name);
    const label = device ? deviceTitle(device) : (link?.label ?? name);
    return html`<li>
      <span>The ${device ? "device" : "link"} <strong>${label}</strong></span>
    </li>`;
  }
  return html`<${Dialog} title="Removed ${title}" action=${() => {}}>
    <p>These were added with it, so they are paused:</p>
    <ul class="changes">
      ${result.suspended_shares?.map(item)}
    </ul>
    <p>On the Devices page, resume the links that you made yourself. Add a paused device again if you still have it.</p>
    ${result.warnings?.map(unawareNotice)}
  <//>`;
}

/** @param {{pairing: Api.Pairing}} props */
function Warnings({ pairing }) {
  const others = otherWarnings(pairing)?.map(({ message }) => html`<${Warning} text=${message} />`);
  return html`<${CertificateNote} pairing=${pairing} />${others}`;
}

/**
 * useNewDevice holds the state of a dialog that adds a browser or an app.
 * @param {boolean} app
 */
function useNewDevice(app) {
  const [name, setName] = useState("");
  const [pairing, setPairing] = useState(/** @type {Api.Pairing | null} */ (null));
  async function create() {
    setPairing(await call("device/add", { name: name.trim(), app }));
    refresh();
    return false;
  }
  const field = html`<${Field}
    label="Name"
    placeholder=${app ? "Photo backup" : "Tablet"}
    required
    value=${name}
    onValue=${setName}
    help="Its changes appear under this name."
  />`;
  return { field, pairing, create };
}

function AddBrowserDialog() {
  const { field, pairing, create } = useNewDevice(false);
  const form = html`<p>Open your files on another phone, a tablet, or in any browser.</p>
    ${field}`;
  return html`<${Dialog} title="Add a device" submit=${!pairing && "Show the code"} action=${create}>
    ${pairing ? html`<${Code} key=${pairing.code} pairing=${pairing} renew=${create} />` : form}
  <//>`;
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
  if (!device.pair_by) return html`<p role="status"><strong>${deviceTitle(device)}</strong> is paired.</p>`;
  return html`<${QRCode} text=${pairing.url} alt="QR code that pairs the device" />
    <p>Scan this with the new device. Or open <strong>${pairing.served_by?.url}</strong> there, and type:</p>
    <${Command} text=${pairing.code} />
    <${Warnings} pairing=${pairing} />
    <p class="muted">It works once, until ${clock(device.pair_by)}. Whoever uses it can open all your folders.</p>`;
}

function AddAppDialog() {
  const [system, setSystem] = useState(/** @type {import("../components/apps.js").System} */ ("computer"));
  const { field, pairing, create } = useNewDevice(true);
  if (pairing) {
    return html`<${Dialog} title="Connect an app" action=${() => {}}>
      <${AppLogin} pairing=${pairing} system=${system} /><${Warnings} pairing=${pairing} />
    <//>`;
  }
  const isComputer = system === "computer";
  const computerSteps = html`<${ComputerSteps} address=${location.origin} />
    <p class="muted">
      If the program warns about the certificate, ask whoever runs the server for its fingerprint. Trust the certificate
      only if the program shows the same one.
    </p>`;
  return html`<${Dialog} title="Connect an app" submit=${!isComputer && "Next"} action=${create}>
    <${SystemField} value=${system} onValue=${setSystem} />
    ${isComputer ? computerSteps : field}
  <//>`;
}
