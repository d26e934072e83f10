// The header and tabs that the pages of a folder share.
import { Card, Empty, PageHeader } from "../components/basic.js";
import { SessionProblems } from "../components/folders.js";
import { DropTarget, UploadButton } from "../components/upload.js";
import { useStore } from "../lib/hooks.js";
import { folderURL, route } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Deleted } from "./deleted.js";
import { Edit } from "./edit.js";
import { Files } from "./files.js";
import { OwnLinks } from "./ownlinks.js";
import { Timeline } from "./timeline.js";
import { Versions } from "./versions.js";
import { View } from "./view.js";

/** @typedef {{folder: Api.SessionFolder, path: string, query: import("../lib/router.js").Query}} PageProps */

export const fileTabs = { files: "Files", timeline: "History", deleted: "Deleted" };

/** @param {Api.SessionFolder} folder */
export function accessNote({ write, upload_only }) {
  if (upload_only) return "Upload only";
  return write ? "" : "Read only";
}

/**
 * Folder is what a device or login sees. The administrator gets ManagedFolder.
 * @param {PageProps & {tab: string}} props
 */
export function Folder(props) {
  const { folder, tab } = props;
  const showsLinks = folder.links && tab === "sharing";
  const note = folder.private ? "Private" : accessNote(folder);
  const badge = note && html`<span class="badge neutral">${note}</span>`;
  return html`<${PageHeader} title=${titleOf(folder.name)} badge=${badge} />
    <${SessionProblems} onlyGeneral />
    ${folder.history && html`<${Tabs} tabs=${{ ...fileTabs, sharing: "Sharing" }} folder=${folder.name} tab=${tab} />`}
    <${showsLinks ? OwnLinks : FilePages} key=${folder.name} ...${props} />`;
}

/** @param {{tabs: Record<string, string>, folder: string, tab: string}} props */
export function Tabs({ tabs, folder, tab }) {
  const current = Object.hasOwn(tabs, tab) ? tab : "files";
  const links = Object.entries(tabs).map(
    ([name, label]) => html`<a href=${folderURL(folder, name)} aria-current=${name === current && "page"}>${label}</a>`,
  );
  return html`<nav class="tabs" aria-label="Folder">${links}</nav>`;
}

/**
 * FilePages shows the page that tab names, if the user may see it.
 * @param {PageProps & {tab: string}} props
 */
export function FilePages({ folder, tab, path, query }) {
  const { opened } = useStore(route);
  if (folder.upload_only) return html`<${Inbox} folder=${folder} />`;
  const historyPages = folder.history && { timeline: Timeline, deleted: Deleted, versions: Versions };
  const pages = new Map(Object.entries({ view: View, edit: Edit, ...historyPages }));
  const page = pages.get(tab) ?? Files;
  return html`<${page} key=${opened} folder=${folder} path=${path} query=${query} />`;
}

/** @param {{folder: Api.SessionFolder}} props */
function Inbox({ folder }) {
  const place = { folder: folder.name, path: "" };
  return html`<${Card}>
      <${Empty} icon="upload" title="Send files to ${titleOf(folder.name)}">
        <p>You can add files here, but not see what is already there.</p>
        <div class="inline"><${UploadButton} class="primary" ...${place} /></div>
      <//>
    <//>
    <${DropTarget} ...${place} />`;
}
