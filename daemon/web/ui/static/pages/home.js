// The first page: search, problems, folders and recent changes.
import { Card, Empty, Notice, PageHeader } from "../components/basic.js";
import { FolderTile, SessionProblems } from "../components/folders.js";
import { MassChanges } from "../components/masschanges.js";
import { Recent } from "../components/recent.js";
import { UploadButton } from "../components/upload.js";
import { listDrafts } from "../lib/drafts.js";
import { baseName, display } from "../lib/path.js";
import { ownFolderNote } from "../lib/person.js";
import { folderURL } from "../lib/router.js";
import { admin, folderNamed } from "../lib/session.js";
import { html } from "../lib/view.js";
import { accessNote, Folder } from "./folder.js";
import { SearchBox } from "./search.js";

/** @import { Session } from "../lib/session.js" */

/** @param {{user: Session | null}} props The administrator sees the problems even if the files cannot be listed. */
export function Home({ user }) {
  const folders = user?.folders ?? [];
  // A login has one folder and no history, so there is nothing to choose from.
  if (user?.kind === "login" && folders.length === 1)
    return html`<${Drafts} /><${Folder} folder=${folders[0]} tab="files" path="" query=${{}} />`;
  const hasFolders = folders.length > 0;
  // With only their own folder, a person need not choose where an upload goes.
  const hasOnlyOwn = folders.length === 1 && folders[0].private;
  return html`<${PageHeader} title="Your files">
      ${hasOnlyOwn && html`<${UploadButton} class="primary" folder=${folders[0].name} path="" />`}
    <//>
    <${MassChanges} alerts=${user?.alerts} />
    ${hasFolders && html`<${SearchBox} />`}
    <${Drafts} />
    <${admin.value?.Folders ?? Folders} user=${user} />
    ${hasFolders && html`<${Recent} />`}`;
}

/** @param {{user: Session}} props */
function Folders({ user: { folders } }) {
  const tiles = folders.map((folder) => {
    const note = folder.private ? ownFolderNote(folder) : accessNote(folder);
    return html`<${FolderTile} key=${folder.name} name=${folder.name} note=${note} />`;
  });
  const none = html`<${Card}><${Empty} icon="folder" title="No folders are open to this device" /><//>`;
  return html`<${SessionProblems} /> ${
      tiles.length > 0
        ? html`<ul class="folders" aria-label="Folders">
            ${tiles}
          </ul>`
        : none
    }`;
}

function Drafts() {
  const drafts = listDrafts().filter(({ folder }) => folderNamed(folder));
  return drafts.map(({ folder, path }) => {
    const resume = html`<a class="button" href=${folderURL(folder, "edit", path)}>Continue editing</a>`;
    return html`<${Notice} actions=${resume}>Your changes to ${display(baseName(path))} are not saved yet.<//>`;
  });
}
