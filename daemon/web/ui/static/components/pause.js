// Pausing and resuming the whole machine.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Button, notify } from "./actions.js";
import { Icon, Notice } from "./basic.js";
import { Menu } from "./menu.js";

/** @import { Status } from "../lib/status.js" */

const HOUR = 3600;
const lengths = {
  "For 1 hour": HOUR,
  "For 2 hours": 2 * HOUR,
  "For 8 hours": 8 * HOUR,
  "For a day": 24 * HOUR,
  "Until I resume": 0,
};

/** @param {number} seconds */
async function pauseAll(seconds) {
  await call("folder/pause", { name: "", paused: true, for_seconds: seconds });
  notify("Paused all folders");
}

async function resumeAll() {
  await call("folder/pause", { name: "", paused: false });
  notify("Resumed all folders");
}

export function PauseAll() {
  const items = Object.entries(lengths).map(([label, seconds]) => ({
    label,
    icon: seconds ? "clock" : "pause",
    action: () => pauseAll(seconds),
  }));
  return html`<${Menu} subject="Pause all folders" items=${items}><${Icon} name="pause" />Pause all<//>`;
}

/**
 * MachinePause is one notice for all the folders that the machine's pause holds.
 * @param {{status: Status}} props
 */
export function MachinePause({ status }) {
  const { paused_by, paused_until } = status.node;
  if (!paused_by) return null;
  const until = `until ${paused_until ? dateTime(paused_until) : "you resume"}`;
  const resumed = status.folders.filter((folder) => !folder.paused_by).map((folder) => folder.name);
  const resume = html`<${Button} class="shortcut" icon="play" action=${resumeAll}>Resume all<//>`;
  return html`<${Notice} tone="warn" actions=${resume}>
    <strong>Paused ${paused_by === "metered" ? "while the connection is metered" : until}.</strong>
    <p>This machine sends and receives no files${resumed.length > 0 && `, except in ${resumed.join(", ")}`}.</p>
  <//>`;
}
