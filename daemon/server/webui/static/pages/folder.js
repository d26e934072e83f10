// The header and tabs that all pages of a folder share.
import { Button, openDialog } from "../components/actions.js";
import { AddFolderDialog } from "../components/addfolder.js";
import { Alerts } from "../components/alerts.js";
import { Banners } from "../components/banners.js";
import { Badge, PageHeader } from "../components/basic.js";
import { PauseButton, Problems } from "../components/problems.js";
import { Stranded } from "../components/selection.js";
import { IgnoredHere, StillSynced, Unsent, Withheld } from "../components/stillsynced.js";
import { Waiting } from "../components/waiting.js";
import { call } from "../lib/api.js";
import { bytes, count } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { target } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { folderState, sharingNote, totalsNote } from "../lib/status.js";
import { html } from "../lib/view.js";
import { Deleted, Files } from "./files.js";
import { Settings } from "./settings.js";
import { Sharing } from "./sharing.js";
import { Space } from "./space.js";
import { Timeline } from "./timeline.js";
import { Versions } from "./versions.js";

const pages = new Map(
  Object.entries({
    timeline: Timeline,
    files: Files,
    deleted: Deleted,
    space: Space,
    sharing: Sharing,
    settings: Settings,
  }),
);
const historyTabs = { files: "Files", timeline: "Timeline", deleted: "Deleted" };
const tabs = { ...historyTabs, space: "Space", sharing: "Sharing", settings: "Settings" };

export function Folder({ status, folder, tab, path, query }) {
  return html`<${PageHeader}
      title=${folder.name}
      badge=${html`<${Badge} ...${folderState(folder)} />`}
      subtitle="${folder.path} · ${count(folder.files, "file")} · ${bytes(folder.bytes)}${totalsNote(folder)}${sharingNote(folder)}"
    >
      <${PauseButton} folder=${folder} />
    <//>
    <${Banners}>
      <${Alerts} status=${status} only=${folder.name} />
      <${Problems} status=${status} only=${folder.name} />
      <${Waiting} status=${status} only=${folder.name} />
      <${Stranded} status=${status} only=${folder.name} />
      <${StillSynced} status=${status} only=${folder.name} />
    <//>
    <${IgnoredHere} status=${status} name=${folder.name} />
    <${Unsent} status=${status} name=${folder.name} />
    <${Withheld} status=${status} name=${folder.name} />
    <${Tabs} tabs=${tabs} folder=${folder} tab=${tab} path=${path} query=${query} />`;
}

/** UnsyncedFolder shows the history of a folder that this machine does not sync. The status has only its name. */
export function UnsyncedFolder({ status, name, tab, path, query }) {
  const newest = { target: target(name), limit: 1, steps: true };
  const latest = useLoad((signal) => call("log", newest, signal), name, status.change);
  const folder = { id: name, name, head_revision: latest.data?.items[0]?.commit.revision ?? 0 };
  return html`<${PageHeader} title=${name} subtitle="Not synced on this machine">
      <${Button} icon="download" action=${() => openDialog(AddFolderDialog, { name })}>Sync here<//>
    <//>
    <${Tabs} tabs=${historyTabs} folder=${folder} tab=${tab} path=${path} query=${query} />`;
}

function Tabs({ tabs, folder, tab, path, query }) {
  const current = Object.hasOwn(tabs, tab) ? tab : "files";
  return html`<nav class="tabs" aria-label="Folder">
      ${Object.entries(tabs).map(([name, label]) => html`<a href=${folderURL(folder.name, name)} aria-current=${name === current && "page"}>${label}</a>`)}
    </nav>
    <${tab === "versions" ? Versions : pages.get(current)}
      key="${folder.id}/${path}"
      folder=${folder}
      path=${path}
      query=${query}
    />`;
}
