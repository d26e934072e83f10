// The Backup page: the list of backups, and adding, testing, reconnecting and removing one.
import { Button, Dialog, Form, notify, openDialog } from "../components/actions.js";
import { Badge, Card, Checkbox, Empty, Field, Icon, Notice, PageHeader, Sentence } from "../components/basic.js";
import { Command } from "../components/command.js";
import { answersFor, explain, RecoveryKeyField, useLocation } from "../components/location.js";
import { Problems, problemsAbout } from "../components/problems.js";
import { isOnServer, soleServer } from "../components/server.js";
import { call, token } from "../lib/api.js";
import { ago, bytes, count, dateTime, day, resembles } from "../lib/format.js";
import { Store, useStore } from "../lib/hooks.js";
import { titleOf } from "../lib/session.js";
import { machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

/** @typedef {Api.BackupKeyResult & {versioned?: boolean, typed?: string}} Added */

// keySheet is the backup whose recovery key the page shows. In the browser, the key is only ever in this tab's memory.
const keySheet = new Store(/** @type {Added | null} */ (null));
token.addEventListener("change", () => token.value || keySheet.set(null));

/** @param {{status: Api.StatusResponse}} props */
export function Backup({ status }) {
  const added = useStore(keySheet);
  if (added) return html`<${RecoveryKey} key=${added.name} added=${added} />`;
  const backups = status.remotes ?? [];
  const rows = backups.map(
    (backup) => html`<${BackupRow} key="${backup.name} ${backup.writer}" backup=${backup} status=${status} />`,
  );
  const list = html`<ul class="rows">
    ${rows}
  </ul>`;
  const none = html`<${Empty} icon="hard-drive" title="No backup yet">
    Add a disk, an SFTP server or a bucket. It brings everything back, even if you lose all your machines. To continue a
    lost machine's backup, add it on the machine that has its disk or stays on.
  <//>`;
  const hasOnlyLost = backups.length === 0 && Boolean(status.lost_remotes?.length);
  return html`<${PageHeader} title="Backup" subtitle="An encrypted copy of all your folders, with their history.">
      <button class="primary" onClick=${() => openDialog(AddDialog, { status })}>
        <${Icon} name="plus" />Add a backup
      </button>
    <//>
    <${Problems} problems=${problemsAbout(status, "lost_backup")} />
    <${UnconfirmedKeys} backups=${backups} />
    ${!hasOnlyLost && html`<${Card}>${backups.length > 0 ? list : none}<//>`}`;
}

/**
 * UnconfirmedKeys offers the keys again that the user has not confirmed as stored.
 * @param {{backups: Api.Backup[]}} props
 */
function UnconfirmedKeys({ backups }) {
  const unconfirmed = backups.filter((backup) => backup.key_unconfirmed);
  return unconfirmed.map(({ name }) => {
    const show = async () => keySheet.set(await call("remote/key", { name }));
    const button = html`<${Button} aria-label="Show the key of ${name}" action=${show}>Show the key<//>`;
    return html`<${Notice} key=${name} tone="warn" actions=${button}>
      <strong>The recovery key is not stored yet for ${name}.</strong>
      <p>If you lose this machine before you store the key, nobody can get your files back from that backup.</p>
    <//>`;
  });
}

/**
 * KeyReminder is for Home.
 * @param {{status: Api.StatusResponse}} props
 */
export function KeyReminder({ status }) {
  if (!status.remotes?.some((backup) => backup.key_unconfirmed)) return null;
  return html`<p class="muted reminder">
    Your backup's recovery key is not stored yet. <a href="#/backup">Store the key</a>
  </p>`;
}

/** @type {Record<string, {tone?: string, label: string}>} */
const states = {
  current: { tone: "good", label: "Up to date" },
  behind: { label: "Catching up" },
  failed: { tone: "bad", label: "Not working" },
  remote_full: { tone: "bad", label: "Full" },
  remote_overdue: { tone: "bad", label: "Out of date" },
  offline: { label: "Its machine is offline" },
  unplugged: { label: "Unplugged" },
};

/** @type {Record<string, string>} */
const troubles = {
  remote_unreachable: "Its server does not answer. It catches up when the server is back",
  remote_denied: "Its server refuses the access key. Enter a new one under Change",
  remote_unplugged: "Its disk is not there. Plug it in",
  remote_full: "It catches up when there is room",
  remote_login_failed: "Its server refuses the login. Choose Change to see the key that its owner must add",
  remote_host_changed: "Its server's host key has changed. Someone may be posing as the server, so ask its owner",
  remote_gone: "Its data is gone. To copy everything again, choose Change and save",
  remote_corrupt: "Some of its data is damaged, and is being copied again",
  remote_taken_over: "Another machine now makes this backup. You can remove it here",
};

/** @param {Api.Backup} backup */
function troubleOf({ state, cause, writer }) {
  if (state === "unplugged") return `It catches up when you plug it into ${machineTitle(writer)}`;
  if (!cause) return "";
  if (cause.code === "remote_overdue")
    return `It catches up while ${machineTitle(writer)} is on, connected and not paused`;
  return troubles[cause.code] ?? cause.detail ?? `The Backup page of ${machineTitle(writer)} says why`;
}

/** @param {{backup: Api.Backup, status: Api.StatusResponse}} props */
function BackupRow({ backup, status }) {
  const { name, writer, url, state, cause, stored_bytes, saved } = backup;
  const badge = states[cause?.code ?? ""] ?? states[state];
  // Only the machine that makes a backup knows where it is, and has its credentials.
  const isMadeHere = Boolean(url);
  const maker = isMadeHere
    ? "Made by this machine"
    : `Made by ${machineTitle(writer)}, where you can test or remove it`;
  const facts = [url, maker, stored_bytes && bytes(stored_bytes)];
  const age = saved && html`<p title=${dateTime(saved)}>Newest copy: ${ago(saved)}</p>`;
  const needsChange = state === "failed" || state === "unplugged";
  const change = () => openDialog(AddDialog, { status, existing: backup });
  const mayBeOnlyCopy = backup.only_copy || (isOnServer(status) && !backup.removable);
  const choose = () => openDialog(OnlyCopyDialog, { backup });
  const actions = html`<div class="inline">
    <button aria-label="Test ${name}" onClick=${() => openDialog(TestDialog, { name })}>Test</button>
    ${needsChange && html`<button aria-label="Change ${name}" onClick=${change}>Change</button>`}
    ${mayBeOnlyCopy && html`<button aria-label="Only copy in ${name}" onClick=${choose}>Only copy…</button>`}
    <${RemoveButton} name=${name} isOnlyCopy=${backup.only_copy} />
  </div>`;
  return html`<li>
    <span class="tile neutral"><${Icon} name="hard-drive" /></span>
    <div class="grow">
      <div class="inline"><span class="title">${name}</span><${Badge} ...${badge} /></div>
      ${age}
      ${backup.only_copy && html`<p>It has the only copy of the folders that ${machineTitle(writer)} does not sync.</p>`}
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      <p><${Sentence} text=${troubleOf(backup)} /></p>
    </div>
    ${isMadeHere && actions}
  </li>`;
}

/**
 * OnlyCopyField is the choice to leave a server's folders to the backup.
 * @param {{value: boolean, onValue: (value: boolean) => void}} props
 */
function OnlyCopyField({ value, onValue }) {
  const risks = html`<${Notice} tone="warn" role="status">
    <strong>This backup will have the only copy of people’s own folders.</strong>
    <p>
      That also goes for the history of any other folder that this server does not sync. The server keeps thumbnails and
      recent files, and fetches the rest when someone opens it.
    </p>
    <p>
      If you lose the backup, those files are gone. Ransomware on this server could erase them too, unless the backup is
      a bucket for which you have turned on object lock at your provider.
    </p>
  <//>`;
  return html`<${Checkbox} value=${value} onValue=${onValue}>Store more than fits on this server<//> ${value && risks}`;
}

/** @param {{backup: Api.Backup}} props */
function OnlyCopyDialog({ backup }) {
  const { name } = backup;
  const [only_copy, setOnlyCopy] = useState(Boolean(backup.only_copy));
  async function save() {
    await call("remote/add", { name, url: "", only_copy }).catch(explain);
    notify(only_copy ? `This server now leaves its files to ${name}` : "This server keeps its own copy");
  }
  const download = html`<p>This server will download those files from the backup, and needs room for all of them.</p>`;
  return html`<${Dialog} title="Keep the only copy in ${name}?" submit="Save" action=${save}>
    <${OnlyCopyField} value=${only_copy} onValue=${setOnlyCopy} />
    ${backup.only_copy && !only_copy && download}
  <//>`;
}

/**
 * useOnlyCopy returns the choice for a backup that this machine does not make yet, and its field if there is a choice.
 * A disk that is added in the browser may be unplugged, so it cannot have the only copy.
 * @param {Api.StatusResponse} status @param {string} kind
 */
function useOnlyCopy(status, kind) {
  const [isChosen, setChosen] = useState(false);
  const isPossible = isOnServer(status) && kind !== "disk";
  return {
    only_copy: isPossible && isChosen ? true : undefined,
    field: isPossible && html`<${OnlyCopyField} value=${isChosen} onValue=${setChosen} />`,
  };
}

/**
 * unusedName suggests a name. Adding a backup under the name of another would change that one.
 * @param {string} kind @param {string[]} taken
 */
function unusedName(kind, taken) {
  let name = kind;
  for (let n = 2; taken.includes(name); n++) name = `${kind}-${n}`;
  return name;
}

/**
 * startAdding opens AddDialog from another page. It goes to this page first, because only this one shows the new key.
 * @param {Api.StatusResponse} status
 */
export function startAdding(status) {
  // A dialog that opened before the address has changed would be closed by the change.
  addEventListener("hashchange", () => openDialog(AddDialog, { status }), { once: true });
  location.hash = "#/backup";
}

/**
 * AddDialog adds a backup, or changes the location or credentials of an existing one.
 * @param {{status: Api.StatusResponse, existing?: Api.Backup}} props
 */
function AddDialog({ status, existing }) {
  const place = useLocation(existing?.url);
  const { only_copy, field: onlyCopyField } = useOnlyCopy(status, place.kind);
  const [typedName, setTypedName] = useState(existing?.name ?? "");
  const [isInUse, setInUse] = useState(false);
  const [key, setKey] = useState("");
  const taken = [...(status.remotes ?? []), ...(status.lost_remotes ?? [])].map(({ name }) => name);
  const suggested = unusedName(place.kind, taken);

  async function add() {
    const location = await place.locate().catch(explain);
    if (!location) return false;
    const name = typedName.trim() || suggested;
    const stays_attached = Boolean(existing && !existing.removable);
    const request = { ...location, name, stays_attached, only_copy, recovery_key: key, confirm_key_later: true };
    const added = await call("remote/add", request).catch((error) => {
      if (error.cause?.code === "remote_in_use") setInUse(true);
      return explain(error);
    });
    const { recovery_key } = added;
    if (recovery_key) keySheet.set({ ...added, recovery_key, endpoint: location.endpoint, typed: name });
    else notify(`This machine now makes the backup ${added.name}`);
    if (!added.rescued) return true;
    openDialog(RescuedDialog, { name, rescued: added.rescued });
    return false;
  }

  const server = soleServer(status.cluster);
  const serverIsBetter = !existing && server && server.id !== status.node.id;
  const adviceText =
    `This machine, ${machineTitle(status.node.name)}, would make the backup, and only while it is on. ` +
    `Your server ${machineTitle(server?.name)} is the better place: open Lockstep there to add it.`;
  const advice = html`<${Notice}>${adviceText}<//>`;
  const nameField = html`<${Field} label="Name" placeholder=${suggested} value=${typedName} onValue=${setTypedName} />`;
  const keyField = html`<${RecoveryKeyField} value=${key} onValue=${setKey} required=${false} />`;
  const title = existing ? `Change ${existing.name}` : "Add a backup";
  return html`<${Dialog} title=${title} submit=${existing ? "Save" : "Add"} action=${add}>
    ${serverIsBetter && advice} ${place.fields} ${!existing && nameField} ${isInUse && keyField}
    ${!existing && onlyCopyField}
  <//>`;
}

/**
 * inGroups makes a key easier to type from paper. The gaps are margins, so that a copy has no spaces.
 * @param {string} key
 */
const inGroups = (key) => key.match(/^AGE-SECRET-KEY-|.{1,5}/g)?.map((group) => html`<span>${group}</span>`);

/**
 * RecoveryKey takes the place of the page until the user has stored the key. Only its sheet is printed.
 * @param {{added: Added}} props
 */
function RecoveryKey({ added }) {
  const [isStored, setStored] = useState(false);
  async function confirm() {
    await call("remote/confirm-key", { name: added.name, recovery_key: added.recovery_key });
    keySheet.set(null);
  }
  const { kind, server, user, path, bucket } = answersFor(added.url);
  const location = {
    disk: `The directory ${added.url} on a disk`,
    sftp: `The directory ${path} of the user ${user} on the SFTP server ${server}`,
    bucket: `The bucket ${bucket} on the S3 server ${added.endpoint || "of AWS"}`,
  }[kind];
  const sameDisk = html`<${Notice} tone="warn">
    This directory is on the same disk as your files or their history, and would be lost with it. If you meant another
    disk, remove this backup, plug the disk in and add it again.
  <//>`;
  const versioned = html`<${Notice}>
    This bucket keeps deleted objects. It grows without end, unless you let your provider expire their old versions.
  <//>`;
  const isRenamed = added.typed && !resembles(added.typed, added.name);
  const renamed = html`<${Notice}>The backup “${added.typed}” is listed as ${added.name}.<//>`;
  const printButton = html`<button type="button" onClick=${() => print()}>Print</button>`;
  return html`<${PageHeader}
      title="Store your recovery key"
      subtitle="Without it, nobody can get your files back from this backup. After Done, it is never shown again."
    />
    ${isRenamed && renamed} ${added.same_disk && sameDisk} ${added.versioned && versioned}
    <section class="card stack padded key-sheet">
      <h2>Lockstep recovery key</h2>
      <${Command} text=${added.recovery_key}>${inGroups(added.recovery_key)}<//>
      <p><strong>Backup:</strong> ${added.name}, as of ${day(Date.now())}</p>
      <p><strong>Location:</strong> ${location}</p>
      <h2>If all your machines are lost</h2>
      <ol class="steps">
        <li>Install Lockstep on a new machine, and open it.</li>
        <li>Choose “Recover from a backup”, and enter the location. Plug in the disk, or have your login at hand.</li>
        <li>Enter the key above, and choose Recover.</li>
      </ol>
      <p>Keep this key away from your machines and from the backup. Whoever has both can read all your files.</p>
    </section>
    <${Card}>
      <${Form} submit="Done" action=${confirm} disabled=${!isStored} buttons=${printButton}>
        <${Checkbox} value=${isStored} onValue=${setStored}>I have printed the key, or stored it in a safe place<//>
      <//>
    <//>`;
}

/** @param {{name: string}} props */
function TestDialog({ name }) {
  const [key, setKey] = useState("");
  async function test() {
    const result = await call("remote/test", { name, recovery_key: key }).catch(explain);
    openDialog(TestedDialog, result);
    return false;
  }
  return html`<${Dialog} title="Test ${name}" submit="Test" action=${test}>
    <p>Enter the recovery key from where you have stored it. Lockstep then tries to get some files back with it.</p>
    <${RecoveryKeyField} value=${key} onValue=${setKey} />
  <//>`;
}

/** @param {Api.BackupTestResult} result */
function TestedDialog({ name, saved, files, failed, outdated }) {
  const problems = html`<${Notice} tone="bad">
    ${failed && html`<p>These files are missing or damaged: ${failed.join(", ")}.</p>`}
    ${outdated && html`<p>The newest copy is damaged, so an older one was tested.</p>`}
    <p>Wait until the backup is up to date, and test it again. If it still fails, add a new backup.</p>
  <//>`;
  const passed = !failed && !outdated;
  return html`<${Dialog} title=${passed ? `The backup ${name} works` : `The backup ${name} has problems`}>
    <p>Your recovery key is right. The test restored ${count(files, "file")} from the copy of ${dateTime(saved)}.</p>
    ${!passed && problems}
  <//>`;
}

/** @typedef {{name: string, isOnlyCopy?: boolean, next?: () => void}} Removal */

/** @param {Removal} props */
function RemoveButton({ name, isOnlyCopy }) {
  const open = () => openDialog(RemoveDialog, { name, isOnlyCopy });
  return html`<button type="button" class="danger" aria-label="Remove ${name}" onClick=${open}>Remove</button>`;
}

/** @param {Removal} props */
export function RemoveDialog({ name, isOnlyCopy, next }) {
  const [hasOnlyCopy, setHasOnlyCopy] = useState(false);
  const [force, setForce] = useState(false);
  async function remove() {
    await call("remote/rm", { name, force }).catch((error) => {
      if (["remote_has_only_copy", "remote_is_only_copy"].includes(error.cause?.code)) setHasOnlyCopy(true);
      explain(error);
    });
    notify(`Removed the backup ${name}`);
    next?.();
    return !next;
  }
  const warning = html`<${Notice} tone="warn">
    This server has left files to this backup. Without it, nobody can open those that have no other copy.
  <//>`;
  return html`<${Dialog} title="Remove the backup ${name}?" submit="Remove" danger action=${remove}>
    ${isOnlyCopy && warning}
    <p>It gets no more changes. What it has stays there until you delete it, and its recovery key still opens that.</p>
    ${hasOnlyCopy && html`<${Checkbox} value=${force} onValue=${setForce}>Remove it anyway<//>`}
  <//>`;
}

/** @param {{status: Api.StatusResponse, name: string, next?: () => void}} props */
export function ReconnectDialog({ status, name, next }) {
  const place = useLocation();
  const { only_copy, field: onlyCopyField } = useOnlyCopy(status, place.kind);
  const [key, setKey] = useState("");
  async function reconnect() {
    const location = await place.locate().catch(explain);
    if (!location) return false;
    const request = { ...location, name, only_copy, recovery_key: key };
    const { rescued } = await call("remote/reconnect", request).catch(explain);
    notify(`This machine now makes the backup ${name}`);
    if (rescued) {
      openDialog(RescuedDialog, { name, rescued, next });
      return false;
    }
    next?.();
    return !next;
  }
  return html`<${Dialog} title="Reconnect ${name}" submit="Continue the backup" action=${reconnect} onClose=${next}>
    ${place.fields}
    <${RecoveryKeyField} value=${key} onValue=${setKey} />
    ${onlyCopyField}
  <//>`;
}

/** @param {{name: string, rescued: Api.Rescued[], next?: () => void}} props */
function RescuedDialog({ name, rescued, next }) {
  const notSynced = "That directory is not synced or backed up. Move what you want to keep into a folder.";
  /** @param {Api.Rescued} rescue */
  function describe({ folder, path, synced, files, incomplete }) {
    const saved = html`<p>
      The newer files of ${titleOf(folder)} are now in <code>${path}</code>. ${!synced && notSynced}
    </p>`;
    return html`${files > 0 && saved}
    ${incomplete && html`<p>Lost from ${titleOf(folder)}, because their backup is incomplete: ${incomplete.join(", ")}.</p>`}`;
  }
  function proceed() {
    next?.();
    return false;
  }
  return html`<${Dialog} title="Files that only ${name} had" submit=${next && "Continue"} action=${next && proceed}>
    ${rescued.map(describe)}
  <//>`;
}
