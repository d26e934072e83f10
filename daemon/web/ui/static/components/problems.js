// Problems that need the user, each with the action that fixes it.
import { call } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { areBack } from "../lib/plan.js";
import { folderURL } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { DirectoryField } from "./addfolder.js";
import { Badge, Field, Loaded, Notice, PathReasons, Sentence } from "./basic.js";
import { RestoredDialog } from "./people.js";
import { joinAgainAdvice, quietRecoveryOffer, recoveryOffer } from "./recover.js";
import { RollbackDialog } from "./restore.js";
import { UndoDialog } from "./undo.js";
import { unignoredRemedy } from "./unignored.js";

/** @import { Status } from "../lib/status.js" */
/** @typedef {Partial<Api.Text> & {actions?: Children, paths?: Api.BlockedPath[] | null, tone?: string}} Remedy */

/** @param {{folder: Api.FolderStatus}} props */
export function PauseButton({ folder }) {
  const paused = folder.state === "paused";
  async function toggle() {
    await call("folder/pause", { name: folder.name, paused: !paused });
    notify(`${paused ? "Resumed" : "Paused"} ${titleOf(folder.name)}`);
  }
  return html`<${Button} icon=${paused ? "play" : "pause"} action=${toggle}>${paused ? "Resume" : "Pause"}<//>`;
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

/**
 * lostRemedy offers to give up the first of a folder's lost versions, which is the one that the problem names.
 * @param {string} folder @param {Api.LostFile} file
 * @returns {Remedy}
 */
function lostRemedy(folder, file) {
  const path = pathOf(file);
  function open() {
    if (file.previous) openDialog(RollbackDialog, { folder, path, to: file.previous });
    else openDialog(UndoDialog, { folder, path, rev: file.revision });
  }
  const cause = file.may_be_on
    ? `It was saved on ${file.may_be_on}, which no longer syncs this folder. The file may still be in its old place ` +
      "there, and adding the folder there again brings it back. Use this button only if the file is gone"
    : "The machine that saved it lost it, or was removed, before another one had received it";
  if (file.apps_may_have) {
    return {
      hint: `${cause}. A person’s app may have the only copy, so do not delete or restore the file`,
      actions: html`<button onClick=${() => openDialog(RestoredDialog, {})}>Have the apps send it again</button>`,
    };
  }
  return {
    hint: file.deletes ? `${cause}. No earlier version is left` : cause,
    actions: html`<button onClick=${open}>
      ${file.deletes ? "Delete the file" : "Go back to the previous version"}
    </button>`,
  };
}

/**
 * remedy returns what a problem needs beyond the daemon's message and hint, whose commands Sentence turns into buttons.
 * @param {Api.Reason} problem
 * @param {Status} status
 * @param {string} hint the daemon's
 * @returns {Remedy}
 */
function remedy(problem, status, hint = "") {
  const folder = status.folders.find((f) => f.name === problem.folder);
  const cause = problem.code === "folder_problem" ? (problem.cause ?? problem) : problem;
  /** @param {string} href @param {string} label */
  const link = (href, label) => html`<a class="button" href=${href}>${label}</a>`;
  /** @param {(props: {name: string}) => Children} component @param {string} label */
  const dialog = (component, label) =>
    html`<button onClick=${() => openDialog(component, { name: problem.folder ?? "" })}>${label}</button>`;
  const diagnose = link("#/diagnostics", "Run diagnostics");

  if (folder?.share?.state === "stopped" && cause.code === folder.share.cause?.code) return {};
  const offer = cause.code === "no_quorum" && recoveryOffer(status);
  if (offer) return offer;
  const question = cause.code === "paths_blocked" && folder && unignoredRemedy(folder);
  if (question) return question;
  const detail = cause.cause?.code ?? "";
  const spaceLinks = status.folders.map(({ name }) => link(folderURL(name, "space"), `Space used by ${titleOf(name)}`));
  if (detail === "remote_full") {
    return {
      hint: "The backup goes on by itself once there is room. Free some space on it, or delete large files and purge them from history, which by default frees their space after a week",
      actions: spaceLinks,
    };
  }
  if (detail === "remote_overdue") return { actions: link("#/backup", "See your backups") };
  switch (cause.code) {
    case "paused":
      return { hint: "", actions: html`<${PauseButton} folder=${folder} />` };
    case "conflicts_open":
      return {
        hint: "Both versions are kept until you choose",
        actions: html`<a class="button shortcut" href="#/conflicts">Resolve</a>`,
      };
    case "suspect_files":
    case "local_only_changes":
      return { paths: folder?.local_only };
    case "paths_blocked":
      if (!folder || folder.share) return { hint: "", paths: folder?.blocked }; // The ignore rules are the owner's.
      return {
        hint: "Fix the cause and syncing resumes, or ignore these paths",
        actions: link(folderURL(folder.name, "settings", "", { focus: "rules" }), "Edit ignore rules"),
        paths: folder?.blocked,
      };
    case "newest_lost":
      return folder?.lost ? lostRemedy(folder.name, folder.lost[0]) : {};
    case "peer_blocked":
    case "peer_local_only":
    case "peer_never_synced":
    case "peer_halted":
      return { paths: folder?.nodes?.find((node) => node.name === cause.nodes?.[0])?.paths };
    case "history_fills_disk":
    case "history_crowds_disk":
      return {
        hint: "Free some space, or keep less history",
        actions: spaceLinks,
      };
    case "node_removed":
      return { hint: `${hint}. If a stolen machine removed it, run \`lockstep recover --remove-others\`` };
    case "mount_unsaved":
    case "mount_incomplete":
    case "mount_write_lost":
      return {};
    case "following_recovery":
    case "folder_awaits_quorum":
      return { tone: "info" };
    case "exchange_full":
      return { actions: link("#/machines", "Show machines") };
    case "no_quorum": {
      const waysOut = quietRecoveryOffer(status);
      return {
        tone: status.folders.some((f) => f.tentative?.peers?.length) ? "info" : "warn",
        message: "Too few machines are online to add to history. Those that reach each other keep syncing",
        hint: [status.messages.quorum_advice?.message, waysOut && joinAgainAdvice].filter(Boolean).join(". "),
        actions: [link("#/machines", "Show machines"), waysOut],
      };
    }
    case "halted":
      if (detail === "stopped_duplicate") {
        return {
          message: "Syncing has stopped, because this machine and another are copies of each other",
          hint: "Your files and edits are kept",
          actions: [
            html`<button onClick=${() => openDialog(JoinCopyDialog, {})}>Join as a new machine</button>`,
            html`<button onClick=${() => openDialog(TakeOverDialog, {})}>Replace the original</button>`,
            html`<button onClick=${() => openDialog(ResumeDialog, {})}>It was never copied</button>`,
          ],
        };
      }
      if (detail === "stopped_history_lost") {
        return {
          message: "Syncing has stopped, because this machine has lost its history. Your files are untouched",
          hint: "Run `lockstep machine leave` and tick Leave anyway. Then set this machine up again, from a backup if you have one",
        };
      }
      if (["stopped_disk_full", "awaiting_room"].includes(detail)) return {};
      if (detail === "root_restored") {
        return {
          message: `Syncing has stopped, because ${folder?.path} was restored from an older backup`,
          hint: "Catch up to get the newer files back and keep your new edits, or send the old state to every machine",
          actions: [dialog(CatchUpDialog, "Catch up"), dialog(ApproveDialog, "Send the old state")],
        };
      }
      if (["read_only_empty", "read_only_replaced"].includes(detail)) {
        return {
          message: `Syncing has stopped, because the disk at ${folder?.path} is unplugged, erased or another one`,
          hint: "Nothing is deleted on other machines, and syncing resumes when it is back. To send what is there now, stop syncing the folder here and add it again as Send only",
          actions: dialog(LocateDialog, "Locate folder"),
        };
      }
      if (!["root_missing", "root_empty"].includes(detail)) return { actions: diagnose };
      return {
        message: `Syncing has stopped, because ${folder?.path} is ${detail === "root_empty" ? "empty" : "missing"}`,
        hint: "It may have been moved, or its disk may be unplugged. Nothing is deleted on other machines, and syncing resumes when it is back. If you deleted it, choose Remove folder in its Settings, and then Sync here on Home to get the files back",
        actions: dialog(LocateDialog, "Locate folder"),
      };
    default:
      return hint.includes("`lockstep ") ? {} : { actions: diagnose };
  }
}

/**
 * Problems lists all problems, or those that affect the folder named only.
 * @param {{status: Status, only?: string}} props
 */
export function Problems({ status, only }) {
  return status.problems?.map((problem, i) => {
    if (problem.code === "remote_writer_lost") return null; // LostBackups shows it.
    if (problem.code === "urgent_alert") return null; // See Alerts.
    if (problem.cause?.code === "files_stranded") return null; // See Stranded.
    if (problem.code === "paused") return null; // See MachinePause.
    if (!only && problem.cause?.code === "paused" && problem.cause.cause) return null; // See MachinePause.
    if (only && problem.folder && problem.folder !== only) return null;
    const text = status.messages.problems?.[i];
    const { message, hint, actions, paths, tone = "warn" } = { ...text, ...remedy(problem, status, text?.hint) };
    return html`<${Notice} key="${problem.folder} ${problem.cause?.code} ${i}" tone=${tone} actions=${actions}>
      <strong>${problem.folder && !only && `${titleOf(problem.folder)}: `}<${Sentence} text=${message} /></strong>
      <p><${Sentence} text=${hint} /></p>
      <${PathReasons} paths=${paths} />
    <//>`;
  });
}
