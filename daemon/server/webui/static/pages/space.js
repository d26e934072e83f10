// What a folder's files and history take on this machine.
import { Card, Empty, Loaded } from "../components/basic.js";
import { SelectionTree } from "../components/selection.js";
import { call } from "../lib/api.js";
import { bytes, count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { html } from "../lib/view.js";

export function Space({ folder }) {
  const { name } = folder;
  const space = useLoad((signal) => call("space", { folder: name }, signal), "", folder.only ?? "");
  const describe = ({ folders, largest, checkpoints }) =>
    html`<p class="padded">
        The history of ${name} takes <strong>${bytes(folders[0].stored_bytes)}</strong> on this
        machine${!folder.only && `, beside ${bytes(folders[0].working_bytes)} of current files`}.
        ${!folder.share && html` To keep less, change <a href=${folderURL(name, "settings")}>History to keep</a>.`}
      </p>
      ${checkpoints > 0 &&
      html`<p class="padded">
        This machine also has <a href="#/checkpoints">${count(checkpoints, "checkpoint")}</a>, which can hold back the
        space of erased history. If you need nothing from there, free it with <code>lockstep gc --now</code>.
      </p>`}
      <${LargestFiles} folder=${name} files=${largest} />`;
  return html`<${SelectionTree} folder=${folder} />
    <${Card} title="Files whose history takes the most room"><${Loaded} from=${space}>${describe}<//><//>`;
}

function LargestFiles({ folder, files }) {
  if (files.length === 0) return html`<${Empty} icon="clock" title="No older versions are stored here" />`;
  const row = (file) =>
    html`<tr>
      <td><a href=${folderURL(folder, "versions", pathOf(file))}>${display(pathOf(file))}</a></td>
      <td class="numeric">${number(file.versions)}</td>
      <td class="numeric">${bytes(file.stored_bytes)}</td>
    </tr>`;
  return html`<table>
    <thead>
      <tr>
        <th>File</th>
        <th class="numeric">Older versions</th>
        <th class="numeric">Size</th>
      </tr>
    </thead>
    <tbody>
      ${files.map(row)}
    </tbody>
  </table>`;
}
