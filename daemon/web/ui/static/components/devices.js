// The list of paired browsers and connected apps, and the dialogs that add and revoke one.
import { call } from "../lib/api.js";
import { count, dateTime } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { browserIcon, deviceTitle, isComputer, writtenName } from "../lib/person.js";
import { titleOf } from "../lib/session.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { AppLogin, ComputerSteps, SystemField } from "./apps.js";
import { Badge, Card, ErrorNotice, Field, Icon, Loaded, Notice } from "./basic.js";
import { CertificateNote, otherWarnings } from "./certificate.js";
import { Command } from "./command.js";
import { lossReported } from "./earlier.js";
import { QRCode } from "./links.js";
import { PublicDialog, Serving } from "./public.js";
import { reportRevoked, unawareNotice } from "./revoked.js";
import { otherServer } from "./server.js";
import { foldersOf, nameOf, RightsFields, ShareName, usePeople } from "./terms.js";

const REFRESH_MS = 2000;

/** useDevices polls, because devices are not part of the status. */
function useDevices() {
  const tick = Math.floor((useStore(live).status?.time ?? 0) / REFRESH_MS);
  return useLoad((signal) => call("devices", {}, signal), "", tick);
}

/** @param {{addPerson: () => void}} props See PairDialog. */
export function DevicesCard({ addPerson }) {
  const list = useDevices();
  const people = usePeople();
  const changed = list.reload;
  const pair = html`<${Button} icon="plus" action=${() => openDialog(PairDialog, { addPerson, changed })}
    >Pair a device<//
  >`;
  /** @param {Api.Devices} data */
  function rows({ devices }) {
    if (!devices?.length)
      return html`<p class="padded muted">
        A paired phone, tablet or computer opens the folders that you choose in its browser.
      </p>`;
    return html`<ul class="rows">
        ${devices.map((device) => html`<${DeviceRow} key=${device.name} device=${device} people=${people} changed=${changed} />`)}
      </ul>
      <p class="padded muted">
        Choose a person’s folders, or resume their paused devices, under <a href="#/people">People</a>. To give any
        other device other folders, revoke it and pair it again.
      </p>`;
  }
  return html`<${Card} title="Devices" actions=${pair}><${Loaded} from=${list}>${rows}<//><//>`;
}

/** @typedef {{device: Api.Device, people: Api.Person[], changed: () => void}} DeviceProps */

/**
 * DeviceRow does not resume a person's device or call it paired, because it also needs the person's folders in order
 * to work. The People page has one state and one button for the person as a whole.
 * @param {DeviceProps} props
 */
export function DeviceRow({ device, people, changed }) {
  const { name, state, person, app, links, last_contact } = device;
  const folders = device.folders ?? [];
  const isSuspended = state === "suspended";
  const canResume = isSuspended && !person;
  const verb = person ? "Remove" : "Revoke";
  const title = person ? writtenName(name, people) : name;
  const facts = [
    person && `Belongs to ${writtenName(person, people)}`,
    !person && folders.map(({ name, write }) => titleOf(name) + (write ? "" : " (read only)")).join(", "),
    `Added by ${device.added_by ? writtenName(device.added_by, people) : machineTitle(device.created_by)}, ${dateTime(device.created)}`,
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
    <span class="tile neutral"><${Icon} name=${app ? "refresh-cw" : browserIcon(device)} /></span>
    <div class="grow">
      <div class="inline">
        <${ShareName} ...${device} />
        ${app && html`<${Badge} label="App" />`}
        ${state === "active" && !person && html`<${Badge} tone="good" label="Paired" />`}
        ${state === "invited" && html`<${Badge} tone="info" label="Not paired yet" />`}
        ${isSuspended && html`<${Badge} tone="warn" label=${person ? "Paused" : "Suspended"} />`}
      </div>
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      ${canResume && html`<p>A recovery, a machine's removal or a lost device suspended it. Resume it only if you know who has it.</p>`}
    </div>
    <div class="inline">
      ${canResume && html`<${Button} aria-label="Resume ${name}" action=${resume}>Resume<//>`}
      <button class="danger" aria-label="${verb} ${title}" onClick=${revoke}>${verb}</button>
    </div>
  </li>`;
}

/**
 * RevokeDialog asks whether a person's device is lost. lost is the answer that it starts with.
 * @param {{device: Pick<Api.Device, "name" | "links" | "person">, lost?: boolean, hasNamesake?: boolean,
 *   changed: () => void}} props
 */
export function RevokeDialog({ device: { name, links, person }, lost, hasNamesake, changed }) {
  const title = writtenName(name, usePeople());
  const [answer, setAnswer] = useState(lost ? "yes" : "");
  const isPersonal = Boolean(person || lost);
  const [verb, done] = isPersonal ? ["Remove", "Removed"] : ["Revoke", "Revoked"];
  async function revoke() {
    const result = await call("device/rm", { name, lost: answer === "yes" });
    changed();
    if (answer !== "yes") return reportRevoked(`${done} the device ${title}`, result);
    lossReported.set(true);
    openDialog(LostDialog, { result });
    return false;
  }
  const question = html`<${Field}
    label="Was it lost or stolen?"
    options=${{ "": "Choose…", no: "No, it is just not used any more", yes: "Yes, someone else may have it" }}
    required
    value=${answer}
    onValue=${setAnswer}
    help="If so, the devices and links that were added with it are paused until you resume them."
  />`;
  return html`<${Dialog} title="${verb} the device ${title}?" submit=${verb} danger action=${revoke}>
    <p>It is signed out for good. Files that were added with it stay.</p>
    ${hasNamesake && html`<${Notice} tone="warn">This also removes the device that has its name now.<//>`}
    ${isPersonal ? question : links > 0 && html`<p>This also ends the ${count(links, "link")} that it has made.</p>`}
  <//>`;
}

/**
 * LostDialog says what was suspended along with a lost device.
 * @param {{result: Api.RemovedDevice}} props
 */
function LostDialog({ result: { name, suspended_shares, warnings } }) {
  const people = usePeople();
  const suspended = html`<p>These were added with it, so they are paused:</p>
    <ul>
      ${suspended_shares?.map((share) => html`<li class="title">${writtenName(share.name, people)}</li>`)}
    </ul>
    <p>Ask its owner which of them they added themselves, and resume only those, under People.</p>`;
  return html`<${Dialog} title="Removed the device ${writtenName(name, people)}" action=${() => {}}>
    ${suspended_shares?.length ? suspended : html`<p>No device or link that still works was added with it.</p>`}
    ${warnings?.map(unawareNotice)}
  <//>`;
}

// The answers to "Whose is it?" that are not a person. No person's name has a space.
const NEW_PERSON = "new person";
const NO_PERSON = "no person";

/**
 * PairDialog makes a code for a browser, or with app a password. Without a person, it asks whose the device is,
 * and needs addPerson to open the dialog for a new one.
 * @param {{person?: string, name?: string, app?: boolean, changed?: () => void, addPerson?: () => void}} props
 */
export function PairDialog(props) {
  const { app, changed } = props;
  const [name, setName] = useState(props.name ?? "");
  const [system, setSystem] = useState(/** @type {import("./apps.js").System} */ ("computer"));
  // A computer's program signs in through a browser, so what it needs is a code for that browser.
  const needsPassword = app && system !== "computer";
  const [chosenOwner, setOwner] = useState(props.person);
  const [rights, setRights] = useState(/** @type {import("./terms.js").Rights} */ (new Map()));
  const [pairing, setPairing] = useState(/** @type {Api.Pairing | null} */ (null));
  const plan = useLoad(async (signal) => {
    const site = await call("device/add", { dry_run: true }, signal);
    const { items } = await call("folders", {}, signal);
    const { people } = await call("people", {}, signal);
    const folders = items.filter(({ id, share, private_to }) => id && !share && !private_to);
    return { site, folders, people: people ?? [] };
  });
  const people = plan.data?.people ?? [];
  const titled = people.find(({ label }) => label && label === chosenOwner); // Advice names people as they are written.
  // Never preselect a person: whoever scans the code gets that person's private folder.
  const owner = titled?.name ?? chosenOwner ?? (people.length > 0 ? "" : NEW_PERSON);
  async function create() {
    if (owner === NEW_PERSON) {
      props.addPerson?.();
      return false;
    }
    const access = owner === NO_PERSON ? { folders: foldersOf(rights) } : { person: owner, app: needsPassword };
    setPairing(await call("device/add", { name, ...access }));
    changed?.();
    return false;
  }
  const reopen = () => openDialog(PairDialog, { ...props, name });
  const title = app ? "Connect an app" : "Pair a device";
  if (plan.error?.cause?.code === "no_trusted_site") return html`<${NoSiteDialog} title=${title} next=${reopen} />`;
  const turnOn = () => openDialog(PublicDialog, { next: reopen });
  const owners = {
    ...(people.length > 0 && { "": "Choose…" }),
    ...Object.fromEntries(people.map((person) => [person.name, nameOf(person)])),
    [NEW_PERSON]: "Mine, or that of a new person",
    [NO_PERSON]: "Nobody’s: it gets only the folders that I choose",
  };
  const whose = html`<${Field} label="Whose is it?" options=${owners} required value=${owner} onValue=${setOwner} />`;
  const nameField = html`<${Field}
    label="Name"
    placeholder=${app ? "Work PC" : "Tablet"}
    required
    value=${name}
    onValue=${setName}
  />`;
  function details() {
    if (owner === NEW_PERSON) return html`<p>Next, add the person. They get a code for their first device.</p>`;
    if (owner === NO_PERSON) {
      return html`${nameField}
        <p>Choose its folders. It sees their old versions and deleted files too.</p>
        <${RightsFields} folders=${plan.data?.folders} rights=${rights} onRights=${setRights} />`;
    }
    return html`${nameField}
      <p>It gets all the folders of ${writtenName(owner, people) || "that person"}, including their private one.</p>`;
  }
  const form =
    plan.data && html`${!props.person && whose}${details()}<${Serving} ...${plan.data.site} turnOn=${turnOn} />`;
  /** @param {Api.Pairing} added */
  function secret(added) {
    if (!app) return html`<${Code} key=${added.code} pairing=${added} renew=${create} turnOn=${turnOn} />`;
    const notes = html`<${SiteNotes} pairing=${added} turnOn=${turnOn} />`;
    if (needsPassword) return html`<${AppLogin} pairing=${added} system=${system} />${notes}`;
    const signIn = `A browser opens. Within ten minutes, type this code there, choose Pair this device, and then choose
      Connect. That browser and the program then both appear in the list of devices.`;
    return html`<${ComputerSteps} address=${added.served_by?.url}> ${signIn}<${Command} text=${added.code} /> <//>
      ${notes}`;
  }
  const show = app ? "Next" : "Show the code";
  return html`<${Dialog}
    title=${title}
    submit=${form && !pairing && (owner === NEW_PERSON ? "Next" : show)}
    disabled=${owner === NO_PERSON && rights.size === 0}
    action=${create}
  >
    ${plan.error && html`<${ErrorNotice} error=${plan.error} retry=${plan.reload} />`}
    ${app && !pairing && html`<${SystemField} value=${system} onValue=${setSystem} />`}
    ${pairing ? secret(pairing) : form}
  <//>`;
}

/**
 * NoSiteDialog is the step before pairing while no machine serves the files app. next opens the dialog that follows.
 * @param {{title: string, next: () => unknown, children?: Children}} props
 */
export function NoSiteDialog({ title, next, children }) {
  const { status } = useStore(live);
  const server = status && otherServer(status);
  function turnOnHere() {
    openDialog(PublicDialog, { next, atHome: true, purpose: "devices" });
    return false;
  }
  async function checkServer() {
    try {
      await call("device/add", { dry_run: true });
    } catch (error) {
      const isStillOff = /** @type {Failure} */ (error).cause?.code === "no_trusted_site";
      throw isStillOff ? new Error(`Devices cannot connect to ${server?.name} yet`) : error;
    }
    await next();
    return false;
  }
  const need = html`${children}
    <p>Pairing needs a machine that serves your files to phones and computers. None does yet.</p>`;
  if (!server)
    return html`<${Dialog} title=${title} cancel="Close" submit="Let devices connect" action=${turnOnHere}>${need}<//>`;
  return html`<${Dialog} title=${title} cancel="Close" submit="I have done that" action=${checkServer}>
    ${need}
    <p>
      Turn that on at your server, <strong>${server.name}</strong>. Open Lockstep there, and choose${" "}
      <strong>Machines › Pair a device › Let devices connect</strong>. If it has no screen, run this on it:
    </p>
    <${Command} text="lockstep public on --lan" />
  <//>`;
}

/**
 * Code shows a pairing code for as long as it works.
 * @param {{pairing: Api.Pairing, renew: () => unknown, turnOn: () => void}} props
 */
export function Code({ pairing, renew, turnOn }) {
  const devices = useDevices().data?.devices ?? [pairing];
  const device = devices.find(({ name, created }) => name === pairing.name && created === pairing.created);
  if (!device) {
    const button = html`<${Button} action=${renew}>Show a new code<//>`;
    return html`<${Notice} tone="warn" actions=${button}>This code no longer works.<//>`;
  }
  if (!device.pair_by) return html`<p role="status"><strong>${deviceTitle(device)}</strong> is paired.</p>`;
  const qrCode = html`<${QRCode} text=${pairing.url} alt="QR code that pairs the device" />`;
  const address = html`<strong>${pairing.served_by?.url}</strong>`;
  const scanFirst = html`${qrCode}
    <p>Scan this with its camera. On a computer, open ${address} and type:</p>
    <${Command} text=${pairing.code} />`;
  const typeFirst = html`<p>On that computer, open ${address} and type:</p>
    <${Command} text=${pairing.code} />
    <p>A phone or tablet can scan this instead.</p>
    ${qrCode}`;
  return html`${isComputer(device) ? typeFirst : scanFirst}
    <p class="muted">It works once, until ${dateTime(device.pair_by)}, for whoever has it.</p>
    <${SiteNotes} pairing=${pairing} turnOn=${turnOn} />`;
}

/**
 * SiteNotes says what may keep a new device from working, and prepares its user for a self-signed certificate.
 * turnOn is as in Serving.
 * @param {{pairing: Api.Pairing, turnOn?: () => void}} props
 */
function SiteNotes({ pairing, turnOn }) {
  return html`<${CertificateNote} pairing=${pairing} />
    <${Serving} warnings=${otherWarnings(pairing)} turnOn=${turnOn} />`;
}
