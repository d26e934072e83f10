// The header and tabs that all pages of a folder share.
import { Alerts } from "../components/alerts.js";
import { Banners } from "../components/banners.js";
import { Badge, PageHeader } from "../components/basic.js";
import { PauseButton, Problems } from "../components/problems.js";
import { Stranded } from "../components/selection.js";
import { IgnoredHere, StillSynced, Unsent, Withheld } from "../components/stillsynced.js";
import { Waiting } from "../components/waiting.js";
import { bytes, count } from "../lib/format.js";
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
    versions: Versions,
    deleted: Deleted,
    space: Space,
    sharing: Sharing,
    settings: Settings,
  }),
);
const tabs = { files: "Files", timeline: "Timeline", deleted: "Deleted", space: "Space", sharing: "Sharing", settings: "Settings" };

export function Folder({ status, folder, tab, path, query }) {
  const current = Object.hasOwn(tabs, tab) ? tab : "files";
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
    <nav class="tabs" aria-label="Folder">
      ${Object.entries(tabs).map(([name, label]) => html`<a href=${folderURL(folder.name, name)} aria-current=${name === current && "page"}>${label}</a>`)}
    </nav>
    <${pages.get(tab) ?? Files} key="${folder.id}/${path}" folder=${folder} path=${path} query=${query} />`;
}
