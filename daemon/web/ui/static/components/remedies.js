// The dialogs that put a problem right. See suggestions.js.
import { call } from "../lib/api.js";
import { bytes, count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { areBack } from "../lib/plan.js";
import { refresh, titleOf } from "../lib/session.js";
import { statusOf } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Dialog, notify } from "./actions.js";
import { DirectoryField } from "./addfolder.js";
import { Badge, Field, Loaded, Sentence } from "./basic.js";
import { RevokeDialog } from "./devices.js";
import { erasures, RestoreDialog } from "./purge.js";
import { keep } from "./selection.js";

/** @param {{name: string}} props name is empty for the whole machine. */
export function UnpauseDialog({ name }) {
  const what = name ? titleOf(name) : "this machine";
  const resume = () => call("folder/pause", { name, paused: false }).then(() => notify(`Resumed ${what}`));
  return html`<${Dialog} title="Resume syncing ${what}?" submit="Resume" action=${resume}>
    <p>What has changed during the pause is sent and received.</p>
  <//>`;
}

/** @param {{folder: string, path: string}} props */
export const KeepDialog = ({ folder, path }) =>
  html`<${Dialog} title="Keep this on this machine?" submit="Keep" action=${() => keep(folder, path)}>
    <p>
      This machine syncs <strong>${display(path)}</strong> in ${titleOf(folder)} again, and downloads what it lacks.
    </p>
  <//>`;

export function FreeNowDialog() {
  const preview = useLoad((signal) => call("gc", { now: true, dry_run: true }, signal));
  async function free() {
    try {
      const result = await call("gc", { now: true, plan: preview.data?.plan });
      notify(`Freed ${bytes(result.freed_bytes)}`);
      erasures.set(erasures.value + 1);
    } catch (error) {
      preview.reload();
      throw error;
    }
  }
  /** @param {Api.ResponseOf<"gc">} plan */
  const describe = ({ freed_bytes, dropped_checkpoints, retention, remotes }) =>
    html`<p>
        This frees about ${bytes(freed_bytes)}. It drops ${count(dropped_checkpoints?.length ?? 0, "checkpoint")} of
        this machine, and erases the history that only checkpoints hold. You cannot undo it. No current files are
        deleted.
      </p>
      ${retention?.map(({ folder, pruned }) => html`<p>${titleOf(folder)} loses ${count(pruned, "old revision")}.</p>`)}
      ${remotes?.map((name) => html`<p>The backup ${name} loses all of its old snapshots.</p>`)}`;
  return html`<${Dialog} title="Free the space now?" submit="Erase" danger action=${free} disabled=${!preview.data}>
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

export function AcceptLossDialog() {
  async function accept() {
    const result = await call("gc", { accept_loss: true });
    notify(`Freed ${bytes(result.freed_bytes)}`);
  }
  return html`<${Dialog} title="Give up the damaged versions?" submit="Give them up" danger action=${accept}>
    <p>
      They can then never be restored, and space is freed again. Switch on all your machines first: nothing is given up
      until each has confirmed that it has no copy.
    </p>
  <//>`;
}

export function RepairDialog() {
  const [found, setFound] = useState(/** @type {Api.ResponseOf<"verify"> | null} */ (null));
  async function repair() {
    setFound(await call("verify", { repair: true }));
    return false;
  }
  /** @param {Api.VerifyProblem} problem */
  const row = ({ path, message, repaired, note }) =>
    html`<li>
      <${Badge} tone=${repaired ? "good" : "bad"} label=${repaired ? "Repaired" : "Not repaired"} />
      <p>
        ${path && html`<code>${display(pathOf({ path }))}</code> `}<${Sentence} text=${message} /><${Sentence}
          text=${note}
        />
      </p>
    </li>`;
  const plan = html`<p>
    This reads all files and history on this machine, and replaces damaged data with intact copies. With many files it
    can take hours. Leave this page open meanwhile.
  </p>`;
  const result = found?.items.length
    ? html`<ul class="path-reasons">
        ${found.items.map(row)} ${found.more && html`<li>There are more.</li>`}
      </ul>`
    : html`<p>Nothing is damaged.</p>`;
  return html`<${Dialog} title="Check and repair this machine" submit=${!found && "Start"} action=${repair}>
    ${found ? result : plan}
  <//>`;
}

/**
 * Missing stands in for a dialog until its subject has been looked up, and if that is gone.
 * @param {{title: string, list: import("../lib/hooks.js").Load<unknown>, children: Children}} props
 */
const Missing = ({ title, list, children }) =>
  html`<${Dialog} title=${title}><${Loaded} from=${list}>${() => html`<p>${children}</p>`}<//><//>`;

/** @param {{name: string}} props */
export function RestoreFolderDialog({ name }) {
  const list = useLoad((signal) => call("folders/removed", {}, signal));
  const matches = list.data?.items.filter((folder) => folder.name === name || folder.id === name) ?? [];
  if (matches.length === 1) return html`<${RestoreDialog} folder=${matches[0]} />`;
  const why = matches.length
    ? "Several removed folders have this name. Choose one in their list."
    : "It is not among the removed folders.";
  return html`<${Missing} title="Restore ${name}" list=${list}>${why}<//>`;
}

/** @param {{name: string, lost?: boolean}} props */
export function RevokeDeviceDialog({ name, lost }) {
  const list = useLoad((signal) => call("devices", {}, signal));
  const found = list.data?.devices?.find((device) => device.name === name);
  // A device that is revoked already can still be reported as lost.
  const device = found ?? (lost && list.data && { name, links: 0 });
  if (device) return html`<${RevokeDialog} device=${device} lost=${lost} changed=${refresh} />`;
  return html`<${Missing} title="Revoke ${name}" list=${list}>No device has this name any more.<//>`;
}

/** @param {{paths: Api.PlanPaths}} props */
function MissingPaths({ paths }) {
  const sample = paths.sample ?? [];
  const more = paths.count - sample.length;
  return html`<ul class="changes scroll" tabindex="0" aria-label="Deleted paths">
    ${sample.map((entry) => html`<li><${Badge} tone="bad" label="Delete" /><span>${display(pathOf(entry))}</span></li>`)}
    ${more > 0 && html`<li class="muted">and ${number(more)} more</li>`}
  </ul>`;
}

/** @param {{name: string}} props */
export function ApproveDialog({ name }) {
  const preview = useLoad((signal) => call("folder/allow", { name, dry_run: true }, signal));
  const approve = () => call("folder/allow", { name }).then(() => notify("The changes were approved"));
  /** @param {Api.FolderAllowResult} plan */
  const describe = ({ deletes, restored, suspect_files = 0, missing, outdated = 0 }) =>
    html` ${outdated > 0 && html`<p>This sends ${count(outdated, "outdated file")} from the backup to every machine.</p>`}
    ${deletes > 0 && html`<p>This deletes ${count(deletes, "file")} on every machine. You can recover them from history.</p>`}
    ${missing && missing.count > 0 && html`<${MissingPaths} paths=${missing} />`}
    ${restored > 0 && html`<p>It keeps ${count(restored, "file")} that another machine has changed.</p>`}
    ${suspect_files > 0 && html`<p>This sends ${count(suspect_files, "file")} that a power loss may have damaged.</p>`}`;
  return html`<${Dialog}
    title="Approve the changes in ${titleOf(name)}?"
    submit="Approve"
    danger
    action=${approve}
    disabled=${!preview.data}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** @param {number} files */
const skippedByRevert = (files) =>
  `${count(files, "file")} cannot come back: deleted on another machine too, replaced by a newer file, or no longer in history`;

/** @param {Api.FolderRevertResult} result */
function announceRevert({ restored, pending = 0, skipped = 0 }) {
  const sentences = [
    restored === 0 && "The changes were reverted",
    restored > pending && areBack(restored - pending),
    pending > 0 && `This machine is still waiting for ${count(pending, "file")}`,
    skipped > 0 && skippedByRevert(skipped),
  ];
  notify(`${sentences.filter(Boolean).join(". ")}.`);
}

/** @param {{name: string}} props */
export function RevertDialog({ name }) {
  const isRestored = statusOf(name)?.cause?.code === "root_restored";
  return html`<${isRestored ? CatchUpDialog : BringBackDialog} name=${name} />`;
}

/** @param {{name: string}} props */
function BringBackDialog({ name }) {
  const preview = useLoad((signal) => call("folder/revert", { name, dry_run: true }, signal));
  const revert = () => call("folder/revert", { name }).then(announceRevert);
  /** @param {Api.FolderRevertResult} plan */
  const describe = (plan) =>
    html`<p>This brings back ${count(plan.restored, "file")} from history.</p>
      ${plan.skipped && html`<p>${skippedByRevert(plan.skipped)}.</p>`}
      ${plan.displaced > 0 && html`<p>It moves ${count(plan.displaced, "local item")} to <code>.lockstep/reverted</code>. The history of your own folders keeps them too.</p>`}`;
  return html`<${Dialog}
    title="Revert the changes in ${titleOf(name)}?"
    submit="Revert"
    action=${revert}
    disabled=${!preview.data}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** @param {{name: string}} props */
function CatchUpDialog({ name }) {
  const preview = useLoad((signal) => call("folder/revert", { name, dry_run: true }, signal));
  const catchUp = () => call("folder/revert", { name }).then(() => notify(`${titleOf(name)} is catching up`));
  /** @param {Api.FolderRevertResult} plan */
  const describe = ({ restored, displaced, edited = 0, undone = 0 }) =>
    html`<p>This brings back ${count(restored, "newer file")} on this machine.</p>
      ${displaced > 0 && html`<p>It moves ${count(displaced, "outdated file")} to <code>.lockstep/reverted</code>.</p>`}
      ${undone > 0 && html`<p>It undoes ${count(undone, "change")} that the restore has already sent.</p>`}
      ${edited > 0 && html`<p>It keeps and syncs ${count(edited, "file")} that changed since the restore.</p>`}`;
  return html`<${Dialog}
    title="Let ${titleOf(name)} catch up?"
    submit="Catch up"
    action=${catchUp}
    disabled=${!preview.data}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** @param {{name: string}} props */
export function LocateDialog({ name }) {
  const [path, setPath] = useState("");
  const move = () =>
    call("folder/move", { name, path }).then((result) => notify(`The folder is now at ${result.path}`));
  return html`<${Dialog} title="Where is ${titleOf(name)} now?" submit="Use this directory" action=${move}>
    <${DirectoryField} value=${path} onValue=${setPath} help="Choose the place that you moved the folder to." />
  <//>`;
}

/** @param {{others?: string[]}} props */
export function RejoinDialog({ others }) {
  const rejoin = () => call("rejoin", {}).then(() => notify("This machine is rejoining"));
  return html`<${Dialog} title="Rejoin the other machines?" submit="Rejoin" action=${rejoin}>
    <p>This machine will continue with the history, tags and settings of ${others?.join(", ") ?? "the others"}.</p>
    <p>It keeps its files and sends its edits. A file that both sides changed becomes a conflict.</p>
  <//>`;
}

export function JoinCopyDialog() {
  const [name, setName] = useState("");
  const join = () => call("rejoin", { name }).then((result) => notify(`This machine has joined as ${result.name}`));
  return html`<${Dialog} title="Join as a new machine?" submit="Join" action=${join}>
    <p>It keeps its folders and sends its edits. The original keeps syncing.</p>
    <${Field} label="Name of this machine" value=${name} onValue=${setName} required />
  <//>`;
}

export function TakeOverDialog() {
  const takeOver = () => call("rejoin", { take_over: true }).then(() => notify("This machine has taken over"));
  return html`<${Dialog} title="Replace the original?" submit="Take over" danger action=${takeOver}>
    <p>Switch the original off first. This machine takes its name, and the original cannot return without an invite.</p>
  <//>`;
}

export function ResumeDialog() {
  const resume = () => call("rejoin", { resume: true }).then(() => notify("This machine is starting again"));
  return html`<${Dialog} title="Resume syncing?" submit="Resume" action=${resume}>
    <p>Choose this only if the machine was never copied. Switch on one of your other machines first.</p>
  <//>`;
}

/** @param {{folder: string, name: string, changed?: () => void}} props */
export function ResumeShareDialog({ folder, name, changed }) {
  async function resume() {
    await call("share/set", { folder, name, resume: true });
    notify(`Resumed ${name}`);
    changed?.();
  }
  return html`<${Dialog} title="Resume ${name}?" submit="Resume" action=${resume}>
    <p>Whoever has it gets all that is there now in ${titleOf(folder)}, which may not be what you shared.</p>
  <//>`;
}
