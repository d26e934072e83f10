// Where the files from Android's share sheet go. Any site can open this page with files, so it always asks.
import { Form } from "../components/actions.js";
import { Card, Empty, Field, Loaded, PageHeader } from "../components/basic.js";
import { DirectoryPicker } from "../components/picker.js";
import { nameOf, upload } from "../components/upload.js";
import { encodePath } from "../lib/chosen.js";
import { bytes, count } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { baseName, display } from "../lib/path.js";
import { folderURL, route } from "../lib/router.js";
import { folderNamed, session, titleOf } from "../lib/session.js";
import { takeShared } from "../lib/sharesheet.js";
import { html, useState } from "../lib/view.js";

export function Shared() {
  const { id = "" } = useStore(route).query;
  const shared = useLoad(() => takeShared(id), id);
  const folders = (useStore(session)?.folders ?? []).filter((f) => f.write || f.upload_only).map((f) => f.name);
  /** @param {File[]} files */
  function content(files) {
    if (folders.length === 0) return html`<${Empty} icon="lock" title="You may not add files to any folder" />`;
    if (files.length > 0) return html`<${Destination} files=${files} folders=${folders} />`;
    return html`<${Empty} icon="upload" title="No files are waiting">
      <p>Go back to the other app, and share them again.</p>
    <//>`;
  }
  return html`<${PageHeader} title="Upload shared files" /> <${Card}><${Loaded} from=${shared}>${content}<//><//>`;
}

/** @param {{files: File[], folders: string[]}} props */
function Destination({ files, folders }) {
  const [place, setPlace] = useState(
    /** @type {import("../lib/uploadplan.js").Place} */ ({ folder: folders[0], path: "" }),
  );
  // The sender must not choose a directory, or hide a file.
  const chosen = files.map((file) => ({ file, name: baseName(file.name).replace(/^(?=\.|$)/, "_") }));
  const start = () => upload(place, chosen, () => location.replace(folderURL(place.folder, "files", place.path)));
  const cancel = html`<button type="button" onClick=${() => location.replace("#/")}>Cancel</button>`;
  const folderField = html`<${Field}
    label="Folder"
    options=${Object.fromEntries(folders.map((name) => [name, titleOf(name)]))}
    value=${place.folder}
    onValue=${(/** @type {string} */ folder) => setPlace({ folder, path: "" })}
  />`;
  const directories = html`<${DirectoryPicker}
    folder=${place.folder}
    value=${place.path}
    onValue=${(/** @type {string} */ path, /** @type {string | undefined} */ id) => setPlace({ ...place, id, path })}
  />`;
  return html`<${Form} submit="Upload to ${nameOf(place)}" action=${start} buttons=${cancel}>
    <p>Choose where to put ${count(files.length, "file")}. If you have not just shared anything, cancel.</p>
    <ul class="shared-files" tabindex="0" aria-label="Files">
      ${chosen.map(({ file, name }) => html`<li>${display(encodePath(name))}<small>${bytes(file.size)}</small></li>`)}
    </ul>
    ${folders.length > 1 && folderField} ${!folderNamed(place.folder)?.upload_only && directories}
  <//>`;
}
