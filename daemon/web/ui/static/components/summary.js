// The administrator's part of Home: what needs a decision, and the state of each folder.
import { bytes, count } from "../lib/format.js";
import { inContainer, titleOf } from "../lib/session.js";
import { folderState, sharingNote, totalsNote } from "../lib/status.js";
import { html } from "../lib/view.js";
import { isBackupReminder, LostBackups, NoBackup } from "../pages/backup.js";
import { AcceptShareDialog } from "./acceptshare.js";
import { Button, openDialog } from "./actions.js";
import { AddFolderDialog } from "./addfolder.js";
import { Alerts } from "./alerts.js";
import { AutostartWarning, useAutostart } from "./autostart.js";
import { Banners } from "./banners.js";
import { Badge, Card, Empty, Notice, Sentence } from "./basic.js";
import { FolderTile } from "./folders.js";
import { MachinePause, PauseAll } from "./pause.js";
import { Problems } from "./problems.js";
import { isReplacement, ReplacedShares } from "./replaced.js";
import { Stranded } from "./selection.js";
import { isSuspension, PausedPeople, SuspendedAccess } from "./suspended.js";

/** @import { FolderStatus, Status } from "../lib/status.js" */

/** @param {{status: Status}} props */
export function Summary({ status }) {
  const { folders } = status;
  const unsubscribed = status.unsubscribed ?? [];
  const tiles = html`<ul class="folders" aria-label="Folders">
    ${folders.map((folder) => html`<${SyncedFolder} key=${folder.name} folder=${folder} status=${status} />`)}
    ${unsubscribed.map((name) => html`<${AvailableFolder} key=${name} name=${name} />`)}
  </ul>`;
  const none = html`<${Card}>
    <${Empty} icon="folder-plus" title="No folders yet">Add a folder to sync it and keep its history.<//>
  <//>`;
  const hasFolders = folders.length + unsubscribed.length > 0;
  const syncsNone = hasFolders && folders.length === 0;
  return html`<${Decisions} status=${status} />
    ${syncsNone && html`<p>Your other machines have the folders below. Choose Sync here for each one that you want on this machine.</p>`}
    ${hasFolders ? tiles : none}
    <div class="inline">
      <${Button} class=${hasFolders ? "" : "primary"} icon="plus" action=${() => openDialog(AddFolderDialog)}
        >Add folder<//
      >
      <${Button} icon="link" action=${() => openDialog(AcceptShareDialog)}>Accept a share<//>
      ${hasFolders && html`<${PauseAll} />`}
    </div>
    <${NoBackup} status=${status} />`;
}

/**
 * Decisions has a banner for each thing that needs the user. What only informs belongs on the Activity page.
 * @param {{status: Status}} props
 */
function Decisions({ status }) {
  const autostart = useAutostart();
  const notices = (status.messages.notices ?? []).filter(
    (notice) => !notice.activity && !isReplacement(notice) && !isSuspension(notice) && !isBackupReminder(notice),
  );
  // A recovery leaves two steps, which Home asks for one at a time. Activity always offers the second.
  const afterRecovery = status.lost_remotes?.length ? LostBackups : SuspendedAccess;
  return html`<${Banners}>
    <${Alerts} status=${status} />
    <${Problems} status=${status} />
    <${MachinePause} status=${status} />
    <${PausedPeople} status=${status} />
    <${afterRecovery} status=${status} />
    <${Stranded} status=${status} />
    <${ReplacedShares} status=${status} />
    ${notices.map(({ message, hint }) => html`<${Notice}><${Sentence} text=${message} /><${Sentence} text=${hint} /><//>`)}
    ${!inContainer() && html`<${AutostartWarning} autostart=${autostart.data} />`}
  <//>`;
}

// Every edit is under-replicated for some seconds, so warn only if something prevents copying.
const harmless = ["keepers_copying", "sole_keeper"];
/** @param {FolderStatus["replication"]} replication */
const lacksCopies = (replication) => replication?.reasons?.slice(1).some(({ code }) => !harmless.includes(code));

const needMoreKeepers = ["no_keepers", "too_few_keepers"];

/**
 * MissingCopies explains the badge "Too few copies".
 * @param {{replication: FolderStatus["replication"]}} props
 */
function MissingCopies({ replication }) {
  const needsKeeper = replication?.reasons?.some(({ code }) => needMoreKeepers.includes(code));
  if (!needsKeeper) return html`<small><${Sentence} text=${replication?.summary} /></small>`;
  return html`<small
    >Too few machines keep this folder's history. For another copy, sync the folder on another machine, or${" "}
    <a href="#/backup">add a backup</a> that stays connected.</small
  >`;
}

/** @param {{folder: FolderStatus, status: Status}} props */
function SyncedFolder({ folder, status }) {
  const { name, transferSize = 0, pending_bytes, replication } = folder;
  const note = `${count(folder.files, "file")} · ${bytes(folder.bytes)}${totalsNote(folder)}${sharingNote(folder)}`;
  const messages = status.messages.folders?.[name] ?? [];
  const badgeSaysAll = folder.in_sync || folder.state === "scanning";
  const details = html`<small class="live"
      >${messages.map(({ message }) => html`<${Sentence} text=${message} />`)}</small
    >
    ${transferSize > 0 && html`<progress aria-label="Download of ${titleOf(name)}" max=${transferSize} value=${transferSize - pending_bytes} />`}`;
  const missingCopies = lacksCopies(replication) && html`<${MissingCopies} replication=${replication} />`;
  return html`<${FolderTile} name=${name} note=${note} details=${badgeSaysAll ? missingCopies : details}>
    <${Badge} ...${folderState(folder)} />
    ${missingCopies && html`<${Badge} tone="warn" label="Too few copies" />`}
  <//>`;
}

/** @param {{name: string}} props */
function AvailableFolder({ name }) {
  return html`<${FolderTile} name=${name} note="Not synced on this machine">
    <button onClick=${() => openDialog(AddFolderDialog, { name })}>Sync here</button>
  <//>`;
}
