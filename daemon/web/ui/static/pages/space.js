// What a folder's files and history take on this machine, and what would be lost with each machine.
import { Button, notify } from "../components/actions.js";
import { Actions, Card, Empty, Loaded, Sentence, Warning } from "../components/basic.js";
import { SelectionTree } from "../components/selection.js";
import { call } from "../lib/api.js";
import { bytes, count, dateTime, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { machineTitle } from "../lib/status.js";
import { html } from "../lib/view.js";

/** @param {{folder: Api.FolderStatus}} props */
export function Space({ folder }) {
  const { name } = folder;
  const space = useLoad((signal) => call("space", { folder: name }, signal), "", folder.only ?? "");
  /** @param {Api.Space} data */
  const describe = (data) =>
    html`<${Warning} text=${data.warning} />
      <${Usage} ...${data} />
      ${Boolean(data.unfinished_uploads_bytes) && html`<${UnfinishedUploads} space=${data} onChange=${space.reload} />`}
      ${Boolean(data.losses?.length) && html`<${Losses} ...${data} />`}
      <${Card} title="Files whose history takes the most room">
        <${LargestFiles} folder=${name} files=${data.largest} />
      <//>`;
  return html`<${SelectionTree} folder=${folder} /><${Loaded} from=${space}>${describe}<//>`;
}

/** @param {Api.Space} props */
function Usage({ folders, advice, held_back }) {
  const [used] = folders ?? [];
  const total = used.local_bytes + used.stored_current_bytes + used.stored_older_bytes;
  /** @param {string} label @param {number} size */
  const row = (label, size) =>
    html`<tr>
      <td>${label}</td>
      <td class="numeric">${bytes(size)}</td>
    </tr>`;
  return html`<${Card} title="${titleOf(used.name)} takes ${bytes(total)} on this machine">
    <table>
      <tbody>
        ${row("Current files", used.local_bytes)} ${row("Their stored copy", used.stored_current_bytes)}
        ${row("Older versions", used.stored_older_bytes)}
      </tbody>
    </table>
    ${
      Boolean(advice?.length || held_back) &&
      html`<div class="stack padded">
        ${advice?.map((item) => html`<${Advice} ...${item} />`)} ${held_back && html`<${HeldBack} held=${held_back} />`}
      </div>`
    }
  <//>`;
}

/** @param {Api.SpaceAdvice} props */
function Advice({ cause, summary, actions }) {
  const settings = folderURL(cause?.folder ?? "", "settings");
  if (cause?.code === "space_older") {
    return html`<p>
      To keep fewer older versions, change <a href=${settings}>History to keep</a>. The space is freed when this
      machine's checkpoint expires, by default after a week.
    </p>`;
  }
  return html`<p><${Sentence} text=${summary} /></p>
    <${Actions} actions=${actions} />`;
}

/** @param {{space: Api.Space, onChange: () => void}} props */
function UnfinishedUploads({ space, onChange }) {
  /** @param {Api.UploadSender} sender */
  async function discard(sender) {
    const { freed_bytes, arriving } = await call("space/discard-uploads", { sender: sender.id });
    const kept = arriving ? ` Kept ${count(arriving, "file")} still arriving.` : "";
    notify(`Freed ${bytes(freed_bytes)}.${kept}`);
    onChange();
  }
  /** @param {Api.UploadSender} sender */
  function row(sender) {
    const from = senderName(sender);
    return html`<tr key=${sender.id}>
      <td>
        ${from}
        <div class="muted">${count(sender.files, "file")}, kept until ${dateTime(sender.expires)}</div>
      </td>
      <td class="numeric">${bytes(sender.bytes)}</td>
      <td class="numeric">
        <${Button} aria-label="Delete unfinished uploads: ${from}" action=${() => discard(sender)}>Delete<//>
      </td>
    </tr>`;
  }
  return html`<${Card} title="Unfinished uploads to all folders take ${bytes(space.unfinished_uploads_bytes ?? 0)}">
    <p class="padded">
      An upload that nobody continues is deleted after a day. If you delete it now, its sender has to start it again.
    </p>
    <table>
      <tbody>
        ${space.unfinished_uploads?.map(row)}
      </tbody>
    </table>
  <//>`;
}

/** @param {Api.UploadSender} sender */
function senderName({ kind, name, label, folder }) {
  if (!name) return "This machine's web interface";
  // A label alone could pose as another name.
  const isLabelDifferent = label && label.toLowerCase() !== name;
  const shown = isLabelDifferent ? `${name} (${label})` : name;
  return `The ${kind} ${shown}, to ${titleOf(folder ?? "")}`;
}

/** @param {{held: Api.HeldBack}} props */
function HeldBack({ held }) {
  const until = held.until ? new Date(held.until).toLocaleDateString([], { dateStyle: "medium" }) : "you free it";
  return html`<p>
      For all folders, ${bytes(held.bytes)} is held back by${" "}
      <a href="#/checkpoints">${count(held.checkpoints, "checkpoint")}</a> until ${until}.
    </p>
    <${Actions} actions=${[{ op: "gc", lead: "if you need nothing from there", label: "Free the space now…" }]} />`;
}

/** @param {Api.Space} props */
function Losses({ losses, loss_notice }) {
  /** @param {Api.Loss} loss */
  const line = ({ machine, remote, summary }) => {
    const name = remote ? machine : machineTitle(machine);
    return html`<p>Losing ${remote && "the backup "}<strong>${name}</strong> would lose ${summary}.</p>`;
  };
  return html`<${Card} title="If a machine is lost">
    <div class="stack padded">
      ${losses?.map(line)} ${loss_notice && html`<p class="muted"><${Sentence} text=${loss_notice} /></p>`}
    </div>
  <//>`;
}

/** @param {{folder: string, files: Api.FileSpace[]}} props */
function LargestFiles({ folder, files }) {
  if (files.length === 0) return html`<${Empty} icon="clock" title="No older versions are stored here" />`;
  /** @param {Api.FileSpace} file */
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
