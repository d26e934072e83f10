import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { machineTitle } from "../lib/status.js";
import { html } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { ErrorNotice, Notice, Sentence } from "./basic.js";

/** @import { Status } from "../lib/status.js" */

/**
 * Upgrade says what an upgrade waits for, and offers to finish it.
 * @param {{status: Status}} props
 */
export function Upgrade({ status }) {
  const { cluster, messages, node } = status;
  if (!messages.upgrade) return null;
  const self = cluster.nodes?.find((member) => member.id === node.id);
  const canFinish = (self?.max_level ?? 0) > (cluster.level ?? 0);
  const waitsFor = cluster.upgrade?.nodes?.map(machineTitle).join(", ");
  const label = waitsFor ? `Go on without ${waitsFor}…` : "Finish the upgrade…";
  const next = canFinish
    ? html`<button type="button" onClick=${() => openDialog(FinishDialog)}>${label}</button>`
    : html`<${Sentence} text=${messages.upgrade.hint} />`;
  return html`<${Notice}>
    <div class="inline">
      <p class="grow"><${Sentence} text=${messages.upgrade.message} /></p>
      ${next}
    </div>
  <//>`;
}

export function FinishDialog() {
  const preview = useLoad((signal) => call("upgrade/finish", { dry_run: true }, signal));
  async function finish() {
    await call("upgrade/finish", {});
    notify("The upgrade is finished");
  }
  /** @param {Api.MachineVersion} machine */
  function leftOut({ name, version }) {
    const why = version ? `last ran version ${version}, so` : "has not reported its version. If that is older,";
    return html`<${Notice} tone="warn"
      >${name} ${why} it stops syncing. It keeps its changes, and catches up once you upgrade it. Until then, the others
      must do without it, and report a problem while it is on.<//
    >`;
  }
  /** @param {Api.MachineVersion} machine */
  const offline = ({ name, version }) =>
    html`<p>${name} is offline. It last ran version ${version}, so it follows when it returns.</p>`;
  return html`<${Dialog} title="Finish the upgrade?" submit="Finish" danger action=${finish} disabled=${!preview.data}>
    <p>This starts the new features. No machine can go back to an older version afterwards.</p>
    <${ErrorNotice} error=${preview.error} retry=${preview.reload} />
    ${preview.data?.left_out?.map(leftOut)} ${preview.data?.offline?.map(offline)}
  <//>`;
}
