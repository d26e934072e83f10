// Shows the actions that the daemon suggests with a problem, a warning or an error.
//
// No action acts by itself. It leads to a page, or to a dialog that says what it will do and waits for a confirmation.
import { call } from "../lib/api.js";
import { capitalize } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { fromRaw, parentOf } from "../lib/path.js";
import { folderURL, route } from "../lib/router.js";
import { folderNamed } from "../lib/session.js";
import { live, machineTitle, statusOf } from "../lib/status.js";
import { html } from "../lib/view.js";
import { ReconnectDialog, RemoveDialog as RemoveBackupDialog, startAdding } from "../pages/backup.js";
import { MachineDialog, RemoveDialog as RemoveMachineDialog } from "../pages/machines.js";
import { RemoveDialog as RemoveFolderDialog, SettingsDialog } from "../pages/settings.js";
import { LeaveDialog } from "../pages/setup.js";
import { AcceptShareDialog } from "./acceptshare.js";
import { openDialog } from "./actions.js";
import { AddFolderDialog } from "./addfolder.js";
import { PairDialog } from "./devices.js";
import { JoinAgainDialog } from "./invites.js";
import { AddPersonDialog, RemovePersonDialog, RestoredDialog } from "./people.js";
import { PublicDialog } from "./public.js";
import { LockOutDialog, RecoverDialog } from "./recover.js";
import * as remedies from "./remedies.js";
import { RemoveEverywhereDialog } from "./removefolder.js";
import { RollbackDialog } from "./restore.js";
import { RevokeShareDialog } from "./revoked.js";
import { ForgetDialog } from "./stillsynced.js";
import { UndoDialog } from "./undo.js";
import { UnignoredDialog } from "./unignored.js";
import { FinishDialog } from "./upgrade.js";

/** @import { Status } from "../lib/status.js" */
/** @typedef {string | (() => void) | undefined} Place The address of a page, a function that opens a dialog, or none. */
/** @typedef {Record<string, any>} Args Some fields of an operation's request. The user supplies those that are empty. */

/** @type {<Props extends object>(component: (props: Props) => Children, props?: NoInfer<Props>) => Place} */
const dialog = (component, props) => () => openDialog(component, props);

/** @param {string} folder @param {string} name of the tab */
const tab = (folder, name) => folderNamed(folder) && folderURL(folder, name);

/** @param {string} folder @param {Place} place is only for a folder that this machine syncs. */
const ifSynced = (folder, place) => statusOf(folder) && place;

/** @param {string} name @param {Status} status */
const memberNamed = (name, status) => status.cluster.nodes?.find((member) => member.name === name);

/** @param {Args} args @param {Status} status */
function space({ folder }, { folders }) {
  const [largest] = folders.toSorted((a, b) => b.bytes - a.bytes);
  return tab(folder || largest?.name, "space");
}

/** @param {Args} args @param {Place} place is only for an action that says which revision it means. */
const atRevision = ({ target, rev }, place) =>
  rev?.number !== undefined && folderNamed(target.folder) ? place : tab(target.folder, "timeline");

/** @param {Args} args */
const folderAndPath = ({ target }) => ({ folder: target.folder, path: fromRaw(target.rel) });

/** @param {Args} args */
function list({ target: { folder }, deleted, recursive }) {
  if (deleted) return tab(folder, "deleted");
  return folderNamed(folder) && folderURL(folder, "files", "", recursive ? { view: "list", sort: "-size" } : {});
}

/** @param {Args} args */
function removeFolder({ name, everywhere }) {
  if (everywhere) return folderNamed(name) && dialog(RemoveEverywhereDialog, { name });
  return dialog(RemoveFolderDialog, statusOf(name) ?? { name });
}

/** @param {Args} args */
function setFolder({ name, set }) {
  // The other settings need the user's input or a preview, which the page has.
  const isReady = set.copies || set.history || set.mode || set.permissions;
  return ifSynced(name, isReady ? dialog(SettingsDialog, { name, set }) : tab(name, "settings"));
}

/** @param {Args} args @param {Status} status */
function setMachine({ name, server }, status) {
  const isOnlyChoice = !name && server === "true" && status.cluster.nodes?.length === 1;
  const member = memberNamed(isOnlyChoice ? status.node.name : name, status);
  return member ? dialog(MachineDialog, { member, asServer: server ? server === "true" : undefined }) : "#/machines";
}

/** @param {Args} args @param {Status} status */
function removeMachine({ name }, status) {
  const member = memberNamed(name, status);
  return member ? dialog(RemoveMachineDialog, { member }) : "#/machines";
}

/** @param {Args} args @param {Status} status */
function rejoin({ name, take_over, resume }, { cluster }) {
  if (take_over) return dialog(remedies.TakeOverDialog);
  if (resume) return dialog(remedies.ResumeDialog);
  if (name !== undefined) return dialog(remedies.JoinCopyDialog);
  return dialog(remedies.RejoinDialog, { others: cluster.split?.nodes ?? undefined });
}

/** @param {string} name @param {Status} status */
const isLostBackup = (name, status) => status.lost_remotes?.some((backup) => backup.name === name);

/** @param {Args} args @param {Status} status @param {() => void} [next] */
function addBackup({ name }, status, next) {
  if (isLostBackup(name, status)) return dialog(ReconnectDialog, { status, name, next });
  if (route.value.address === "#/backup") return undefined; // The page has that button.
  return () => startAdding(status);
}

/**
 * places says where the browser does each operation. TestEveryActionHasAPlace reads the keys.
 * @type {Partial<Record<string, (args: Args, status: Status, next?: () => void) => Place>>}
 */
const places = {
  status: () => "#/",
  space: space,
  doctor: () => "#/diagnostics",
  conflicts: () => "#/conflicts",
  "conflicts/show": () => "#/conflicts",

  list: list,
  why: ({ target }) => ifSynced(target.folder, folderURL(target.folder, "files", parentOf(fromRaw(target.rel)))),
  log: ({ target }) => tab(target.folder, "timeline"),
  tags: ({ folder }) => tab(folder, "timeline"),
  purges: ({ folder }) => tab(folder, "timeline"),
  checkpoints: () => "#/checkpoints",
  rollback: (args) => atRevision(args, dialog(RollbackDialog, { ...folderAndPath(args), to: args.rev?.number })),
  undo: (args) => atRevision(args, dialog(UndoDialog, { ...folderAndPath(args), rev: args.rev?.number })),
  verify: () => dialog(remedies.RepairDialog),
  gc: ({ accept_loss }) => dialog(accept_loss ? remedies.AcceptLossDialog : remedies.FreeNowDialog),

  folders: () => "#/",
  "folders/removed": () => "#/activity",
  ignored: ({ folder }) => ifSynced(folder, folderURL(folder, "settings", "", { focus: "rules" })),
  "folder/add": ({ name, path }) => dialog(AddFolderDialog, { name, path: path || undefined }),
  "folder/rm": (args) => args.name && removeFolder(args),
  "folder/restore": ({ name }) => (name ? dialog(remedies.RestoreFolderDialog, { name }) : "#/activity"),
  "folder/move": ({ name }) => ifSynced(name, dialog(remedies.LocateDialog, { name })),
  "folder/allow": ({ name }) => ifSynced(name, dialog(remedies.ApproveDialog, { name })),
  "folder/revert": ({ name }) => ifSynced(name, dialog(remedies.RevertDialog, { name })),
  "folder/pause": ({ name = "", paused }) => (paused ? "#/" : dialog(remedies.UnpauseDialog, { name })),
  "folder/forget-ignored": ({ folder }) => ifSynced(folder, dialog(ForgetDialog, { name: folder })),
  "folder/unignored": ({ target: { folder }, decision }) =>
    ifSynced(folder, dialog(UnignoredDialog, { name: folder, decision })),
  "folder/keep": (args) => ifSynced(args.target.folder, dialog(remedies.KeepDialog, folderAndPath(args))),
  "folder/set": setFolder,

  nodes: () => "#/machines",
  invite: () => "#/machines",
  "invite/ls": () => "#/machines",
  join: () => dialog(JoinAgainDialog),
  leave: () => dialog(LeaveDialog),
  "node/rm": removeMachine,
  "node/set": setMachine,
  rejoin: rejoin,
  "upgrade/finish": () => dialog(FinishDialog),
  recover: ({ remove_others }) => dialog(remove_others ? LockOutDialog : RecoverDialog),
  "recover/restored": () => dialog(RestoredDialog),

  shares: ({ folder }) => tab(folder, "sharing"),
  "share/add": ({ folder }) => tab(folder, "sharing"),
  "share/set": ({ folder, name, resume }) =>
    resume && folder && name ? dialog(remedies.ResumeShareDialog, { folder, name }) : tab(folder, "sharing"),
  "share/rm": ({ folder, name }) =>
    folder && name ? dialog(RevokeShareDialog, { folder, name }) : tab(folder, "sharing"),
  "share/accept": () => dialog(AcceptShareDialog, {}),
  devices: () => "#/machines",
  "device/add": ({ name, person }) => (person ? dialog(PairDialog, { name, person }) : "#/machines"),
  "device/rm": ({ name, lost }) => (name ? dialog(remedies.RevokeDeviceDialog, { name, lost }) : "#/machines"),
  people: () => "#/people",
  "person/add": ({ name, own }) => dialog(AddPersonDialog, { name, own }),
  "person/set": () => "#/people",
  "person/rm": ({ name }) => (name ? dialog(RemovePersonDialog, { name }) : "#/people"),
  "public/status": () => "#/machines",
  "public/on": ({ lan }) => dialog(PublicDialog, { atHome: lan }),
  "public/off": () => "#/machines",

  "remote/add": addBackup,
  "remote/rm": ({ name }, status, next) =>
    isLostBackup(name, status) ? dialog(RemoveBackupDialog, { name, next }) : "#/backup",
};

/**
 * elsewhere says where to do an action. It returns "" for this machine.
 * @param {Api.Action} action
 */
function elsewhere({ machines, place }) {
  if (place) return place;
  if (!machines?.length || machines.includes(live.value.status?.node.name ?? "")) return "";
  return `on ${machines.map((name) => `"${machineTitle(name)}"`).join(" or ")}`;
}

/**
 * CheckpointsHereOr leads to this machine's checkpoints, or says where to look if it has none.
 * @param {{where: string}} props
 */
function CheckpointsHereOr({ where }) {
  const { data, error } = useLoad((signal) => call("checkpoints", {}, signal));
  if (data?.items.length) return html`<a class="button" href="#/checkpoints">Checkpoints</a>`;
  if (!data && !error) return null;
  return html`open Lockstep ${where}, and look under <b>Advanced › Checkpoints</b>.`;
}

/**
 * control returns what the user can choose for an action, or null if the browser leaves the action out.
 * @param {Api.Action} action @param {() => void} [next]
 */
function control(action, next) {
  const { op, args = {}, label = "", command, page } = action;
  const where = elsewhere(action);
  if (!op && !command) return null;
  if (!op && label) return `${label} ${where || "on this machine"}`;
  if (!op) return html`run <code>${command}</code> ${where || "in a terminal on this machine"}`;
  const placeOf = places[op];
  if (!placeOf) return null;
  if (where && op === "checkpoints") return html`<${CheckpointsHereOr} where=${where} />`;
  if (where) return html`<b>${label.replace(/…$/, "")}</b> ${where}`;
  const { status } = live.value;
  if (!status) return null; // Until the machine is set up, there are no pages to lead to.
  const place = page ? `#/${page}` : placeOf(args ?? {}, status, next);
  if (!place || place === (route.value.address || "#/")) return null;
  if (typeof place === "string") return html`<a class="button" href=${place}>${label}</a>`;
  return html`<button type="button" onClick=${place}>${label}</button>`;
}

/**
 * Suggestions has a control for each action. Inside a dialog, next opens that again after the dialog of a lost backup.
 * @param {{actions: Api.Action[], next?: () => void}} props
 */
export function Suggestions({ actions, next }) {
  const shown = actions
    .map((action) => ({ lead: action.lead, choice: control(action, next) }))
    .filter(({ choice }) => choice);
  if (shown.length === 0) return null;
  return html`<div class="suggestions">
    ${shown.map(({ lead, choice }) => html`<div>${lead && `${capitalize(lead)}: `}${choice}</div>`)}
  </div>`;
}
