import { AcceptShareDialog } from "../components/acceptshare.js";
import { Button, openDialog } from "../components/actions.js";
import { AddFolderDialog } from "../components/addfolder.js";
import { Alerts } from "../components/alerts.js";
import { AutostartWarning, useAutostart } from "../components/autostart.js";
import { Banners } from "../components/banners.js";
import { Badge, Card, Empty, Icon, Notice, PageHeader, Sentence } from "../components/basic.js";
import { FolderTile } from "../components/folders.js";
import { Mounts } from "../components/mounts.js";
import { MachinePause, PauseAll } from "../components/pause.js";
import { PauseButton, Problems } from "../components/problems.js";
import { LostRemotes } from "../components/recover.js";
import { DestroyedFolders, RemovedFolders } from "../components/purge.js";
import { isReplacement, ReplacedShares } from "../components/replaced.js";
import { Stranded } from "../components/selection.js";
import { StillSynced } from "../components/stillsynced.js";
import { Upgrade } from "../components/upgrade.js";
import { Waiting } from "../components/waiting.js";
import { bytes, count } from "../lib/format.js";
import { folderURL } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { folderState, sharingNote, totalsNote } from "../lib/status.js";
import { html } from "../lib/view.js";
import { InviteButton, MachineRow } from "./machines.js";

/** @import { FolderStatus, Status } from "../lib/status.js" */

/** @param {{status: Status}} props */
export function Overview({ status }) {
  const { folders, cluster, node } = status;
  const unsubscribed = status.unsubscribed ?? [];
  const members = cluster.nodes ?? [];
  const online = members.filter((member) => member.online).length;
  return html`<${PageHeader}
      title="Overview"
      subtitle="${count(folders.length, "folder")} on ${node.name} · ${online} of ${count(members.length, "machine")} online"
    >
      <${AddButtons} />
    <//>
    <${Notices} status=${status} />
    <${FolderList} status=${status} />
    <${Mounts} status=${status} />
    <${RemovedFolders} folders=${folders.length + unsubscribed.length} />
    <${DestroyedFolders} />
    <${Card} title="Machines" actions=${html`<${InviteButton} />`}>
      <ul class="rows">
        ${members.map((member) => html`<${MachineRow} key=${member.id} member=${member} status=${status} />`)}
      </ul>
    <//>`;
}

/**
 * Summary is the administrator's part of the first page. It has every notice of the overview.
 * @param {{status: Status}} props
 */
export function Summary({ status }) {
  const notices = html`<${Notices} status=${status} />`;
  if (status.folders.length === 0)
    return html`${notices}<${FolderList} status=${status} />
      <div class="inline"><${AddButtons} /></div>`;
  const synced = status.folders.map((folder) => {
    const note = `${count(folder.files, "file")} · ${bytes(folder.bytes)}${totalsNote(folder)}${sharingNote(folder)}`;
    return html`<${FolderTile} key=${folder.name} name=${folder.name} note=${note}>
      <${Badge} ...${folderState(folder)} />
      ${lacksCopies(folder.replication) && html`<${Badge} tone="warn" label="Too few copies" />`}
    <//>`;
  });
  const others = status.unsubscribed?.map(
    (name) =>
      html`<${FolderTile} key=${name} name=${name} note="Not synced on this machine">
        <button onClick=${() => openDialog(AddFolderDialog, { name })}>Sync here</button>
      <//>`,
  );
  return html`${notices}
    <ul class="folders" aria-label="Folders">
      ${synced}${others}
    </ul>`;
}

const AddButtons = () =>
  html`<${Button} class="primary" icon="plus" action=${() => openDialog(AddFolderDialog)}>Add folder<//>
    <${Button} icon="link" action=${() => openDialog(AcceptShareDialog)}>Accept a share<//>`;

/** @param {{status: Status}} props */
function Notices({ status }) {
  const { cluster, node } = status;
  const autostart = useAutostart();
  /** @param {Api.Reason | undefined} reason */
  const isProblem = (reason) => status.problems?.some(({ code }) => code === reason?.code);
  const storageNotices = (status.notices ?? []).filter((_, i) => {
    const reason = status.notice_reasons?.[i];
    return !isProblem(reason) && !isReplacement(reason);
  });
  const notices = [node.notice, cluster.has_quorum && !cluster.superseded && cluster.notice, ...storageNotices].filter(
    Boolean,
  );
  return html`<${Banners}>
    <${Alerts} status=${status} />
    <${Problems} status=${status} />
    <${MachinePause} status=${status} />
    <${LostRemotes} status=${status} />
    <${Waiting} status=${status} />
    <${Stranded} status=${status} />
    <${StillSynced} status=${status} />
    <${ReplacedShares} status=${status} />
    ${notices.map((text) => html`<${Notice}><${Sentence} text=${text} /><//>`)}
    <${AutostartWarning} autostart=${autostart.data} />
    <${Upgrade} status=${status} />
    <${Alerts} status=${status} news />
  <//>`;
}

/** @param {{status: Status}} props */
function FolderList({ status }) {
  const { folders } = status;
  const unsubscribed = status.unsubscribed ?? [];
  return html`${folders.length === 0 && unsubscribed.length > 0 && html`<${Notice}>Your other machines have the folders below. Choose Sync here for each one that you want on this machine.<//>`}
    <${Card} title="Folders" actions=${folders.length + unsubscribed.length > 0 && html`<${PauseAll} />`}>
      ${folders.length + unsubscribed.length === 0 && html`<${Empty} icon="folder-plus" title="No folders yet">Add a folder to sync it and keep its history.<//>`}
      <ul class="rows">
        ${folders.map((folder) => html`<${FolderRow} key=${folder.id} folder=${folder} status=${status} />`)}
        ${unsubscribed.map((name) => html`<${AvailableFolder} key=${name} name=${name} />`)}
      </ul>
    <//>`;
}

// Every edit is under-replicated for some seconds, so warn only if something prevents copying.
const harmless = ["keepers_copying", "sole_keeper"];
/** @param {FolderStatus["replication"]} replication */
const lacksCopies = (replication) => replication?.reasons?.slice(1).some(({ code }) => !harmless.includes(code));

/** @param {{folder: FolderStatus, status: Status}} props */
function FolderRow({ folder, status }) {
  const { name, transferSize = 0, replication } = folder;
  return html`<li>
    <span class="tile info"><${Icon} name="folder" /></span>
    <div class="grow">
      <div class="inline">
        <a class="title" href=${folderURL(name)}>${titleOf(name)}</a><${Badge} ...${folderState(folder)} />
        ${lacksCopies(replication) && html`<${Badge} tone="warn" label="Too few copies" />`}
      </div>
      <p class="muted">
        ${folder.path} · ${count(folder.files, "file")} ·${" "}
        ${bytes(folder.bytes)}${totalsNote(folder)}${sharingNote(folder)}
      </p>
      <p class="live">
        ${status.messages.folders?.[name]?.map(({ message }) => html`<${Sentence} text=${message} />`)}
      </p>
      <p class="muted"><${Sentence} text=${replication?.summary} /></p>
      ${transferSize > 0 && html`<progress aria-label="Download of ${titleOf(name)}" max=${transferSize} value=${transferSize - folder.pending_bytes} />`}
    </div>
    <div class="inline">
      ${folder.conflicts_open > 0 && html`<a class="button" href="#/conflicts">Resolve conflicts</a>`}
      <a class="button" href=${folderURL(name, "timeline")}><${Icon} name="clock" />History</a>
      <${PauseButton} folder=${folder} />
    </div>
  </li>`;
}

/** @param {{name: string}} props */
function AvailableFolder({ name }) {
  return html`<li>
    <span class="tile neutral"><${Icon} name="folder" /></span>
    <div class="grow">
      <a class="title" href=${folderURL(name)}>${titleOf(name)}</a>
      <p class="muted">Not synced on this machine</p>
    </div>
    <${Button} icon="download" action=${() => openDialog(AddFolderDialog, { name })}>Sync here<//>
  </li>`;
}
