// The administrator's part of Home: what needs a decision, and the state of each folder.
import { bytes, count } from "../lib/format.js";
import { inContainer, titleOf } from "../lib/session.js";
import { folderState, isAtLeast, sharingNote, totalsNote } from "../lib/status.js";
import { html } from "../lib/view.js";
import { KeyReminder } from "../pages/backup.js";
import { AcceptShareDialog } from "./acceptshare.js";
import { Button, openDialog } from "./actions.js";
import { AddFolderDialog } from "./addfolder.js";
import { AutostartWarning, useAutostart } from "./autostart.js";
import { Banners } from "./banners.js";
import { Actions, Badge, Card, Empty, Sentence } from "./basic.js";
import { FolderTile } from "./folders.js";
import { PauseAll } from "./pause.js";
import { Problems, problemsAbout } from "./problems.js";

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
  const reminders = (status.all_problems ?? []).filter(isReminder);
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
    ${reminders.map(reminder)}
    <${KeyReminder} status=${status} />`;
}

/**
 * isReminder is true for advice to make a backup. That can stand for weeks, and so gets no banner.
 * @param {Api.Problem} problem
 */
const isReminder = ({ subject, severity }) => subject.topic === "backups" && severity === "notice";

/** @param {Api.Problem} problem */
const reminder = ({ message, actions }) =>
  html`<div class="muted reminder inline"><${Sentence} text=${message} /><${Actions} actions=${actions} /></div>`;

/**
 * Decisions has a banner for each thing that needs the user. What only informs belongs on the Activity page.
 * @param {{status: Status}} props
 */
function Decisions({ status }) {
  const autostart = useAutostart();
  // A recovery leaves two steps, which Home asks for one at a time. Activity always offers the second.
  const later = problemsAbout(status, "lost_backup").length > 0 ? problemsAbout(status, "suspension") : [];
  const problems = (status.all_problems ?? []).filter(
    (problem) => isAtLeast(problem, "notice") && !isReminder(problem) && !later.includes(problem),
  );
  return html`<${Banners}>
    <${Problems} problems=${problems} />
    ${!inContainer() && html`<${AutostartWarning} autostart=${autostart.data} />`}
  <//>`;
}

/** @param {{folder: FolderStatus, status: Status}} props */
function SyncedFolder({ folder, status }) {
  const { name, transferSize = 0, pending_bytes } = folder;
  const note = `${count(folder.files, "file")} · ${bytes(folder.bytes)}${totalsNote(folder)}${sharingNote(folder)}`;
  const messages = status.messages.folders?.[name] ?? [];
  const badgeSaysAll = folder.in_sync || folder.state === "scanning";
  const details = html`<small class="live"
      >${messages.map(({ message }) => html`<${Sentence} text=${message} />`)}</small
    >
    ${transferSize > 0 && html`<progress aria-label="Download of ${titleOf(name)}" max=${transferSize} value=${transferSize - pending_bytes} />`}`;
  const lack = status.messages.missing_copies?.[name];
  const missingCopies =
    lack &&
    html`<small>History: ${lack.message}. <${Sentence} text=${lack.hint} /></small>
      <${Actions} actions=${lack.actions} />`;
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
