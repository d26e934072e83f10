// The directories in which this machine shows folders on demand.
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Badge, Card, Icon, Sentence } from "./basic.js";

/** @import { Status } from "../lib/status.js" */

/** @param {Api.Mount} mount */
function mountState({ state, cause, unsaved }) {
  if (unsaved > 0) return { label: "Unsaved files", tone: "bad" };
  if (state === "stale") return { label: "Stopped", tone: "warn" };
  if (state === "unmounted") return { label: "Unmounted", tone: "neutral" };
  if (cause) return { label: "Problem", tone: "warn" };
  return { label: "Mounted", tone: "good" };
}

/** @param {{mount: Api.Mount}} props */
function MountRow({ mount }) {
  return html`<li>
    <span class="tile neutral"><${Icon} name=${mount.history ? "clock" : "folder"} /></span>
    <div class="grow">
      <div class="inline">
        <span class="title">${mount.history ? `History of ${titleOf(mount.folder)}` : titleOf(mount.folder)}</span
        ><${Badge} ...${mountState(mount)} />
      </div>
      <p class="muted">${mount.state === "mounted" ? "At" : "Was at"} ${mount.path}</p>
      ${mount.error && html`<p><${Sentence} text=${mount.error} /></p>`}
      ${Boolean(mount.ignored) && html`<p>Files that the folder ignores are kept in <code>${mount.ignored_dir}</code>. Move out what you need, and then delete that directory.</p>`}
    </div>
  </li>`;
}

/**
 * Mounts lists the mounts, if there are any. Problems says where their unsaved files are.
 * @param {{status: Status}} props
 */
export function Mounts({ status }) {
  if (!status.mounts?.length) return null;
  return html`<${Card} title="Mounts">
    <ul class="rows">
      ${status.mounts.map((mount) => html`<${MountRow} mount=${mount} />`)}
    </ul>
  <//>`;
}
