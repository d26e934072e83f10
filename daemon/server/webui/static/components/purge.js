// Purging files, and folders that were removed from the cluster.
import { call } from "../lib/api.js";
import { bytes, count, dateTime, number } from "../lib/format.js";
import { Store, useLoad, useStore } from "../lib/hooks.js";
import { baseName, display, pathOf, target } from "../lib/path.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Badge, Card, Field, Loaded, Notice } from "./basic.js";

/** erasures counts this page's purges and destructions, which create no revision. */
export const erasures = new Store(0);

export function PurgeDialog({ folder, path }) {
  const request = { target: target(folder, path), keep_current: true };
  const preview = useLoad((signal) => call("purge", { ...request, dry_run: true }, signal));
  async function purge() {
    try {
      const result = await call("purge", { ...request, plan: preview.data.plan });
      notify(`Purged ${count(result.versions, "version")}`);
      erasures.set(erasures.value + 1);
    } catch (error) {
      preview.reload();
      throw error;
    }
  }
  const names = (list) => list.map((item) => `${item.folder}:${display(pathOf(item))}`).join(", ");
  const describe = (plan) =>
    html`<p>
        This erases ${count(plan.versions, "version")} (${bytes(plan.bytes)}) on every machine and bucket. You cannot
        undo it. Names and existing backups remain.
      </p>
      <ul class="changes scroll" tabindex="0" aria-label="Files" hidden=${plan.paths === 0}>
        ${plan.list.map((item) => html`<li>${display(pathOf(item))}</li>`)}
        ${plan.paths > plan.list.length && html`<li class="muted">and ${number(plan.paths - plan.list.length)} more</li>`}
      </ul>
      ${plan.current > 0 && html`<${Notice}>The current content is kept. To purge it too, delete the file first.<//>`}
      ${plan.identical.length > 0 && html`<${Notice}>Identical content remains in ${names(plan.identical)}.<//>`}
      ${plan.outside_path.length > 0 && html`<${Notice}>Moved files and conflict copies that still exist are not purged: ${names(plan.outside_path)}.<//>`}`;
  return html`<${Dialog}
    title="Purge ${display(baseName(path))} from history?"
    submit="Purge"
    danger
    action=${purge}
    disabled=${!preview.data}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/** Purges lists a folder's past purges, if it has any. */
export function Purges({ folder }) {
  const { data } = useLoad((signal) => call("purges", { folder }, signal), folder, useStore(erasures));
  if (!data?.items.length) return null;
  const row = (purge) =>
    html`<li>
      <div class="grow">
        <span class="title">${display(pathOf(purge))}</span>
        <p class="muted">${count(purge.versions, "version")} · ${dateTime(purge.time)} · ${purge.node}</p>
      </div>
      ${purge.erased && html`<${Badge} label="Erased on this machine" />`}
    </li>`;
  return html`<${Card} title="Purged from history"><ul class="rows">${data.items.map(row)}</ul><//>`;
}

/** RemovedFolders lists the folders that can be restored. It reloads when the number of folders changes. */
export function RemovedFolders({ folders }) {
  const { data } = useLoad((signal) => call("folders/removed", {}, signal), folders, useStore(erasures));
  if (!data?.items.length) return null;
  const row = (folder) =>
    html`<li key=${folder.id}>
      <div class="grow">
        <span class="title">${folder.name}</span>
        <p class="muted">Removed on ${folder.node} · can be restored until ${dateTime(folder.expires)}</p>
      </div>
      <div class="inline">
        <${Button} icon="rotate-ccw" action=${() => openDialog(RestoreDialog, { folder })}>Restore<//>
        <${Button} icon="trash" action=${() => openDialog(DestroyDialog, { folder })}>Destroy<//>
      </div>
    </li>`;
  return html`<${Card} title="Removed folders"><ul class="rows">${data.items.map(row)}</ul><//>`;
}

function RestoreDialog({ folder }) {
  const [name, setName] = useState(folder.name);
  async function restore() {
    await call("folder/restore", { name: folder.id, as: name });
    notify(`Restored ${name}`);
  }
  return html`<${Dialog} title="Restore ${folder.name}?" submit="Restore" action=${restore}>
    <p>Its history, tags and settings come back. To resume syncing, choose “Sync here” on each machine.</p>
    <${Field} label="Name" required value=${name} onValue=${setName} />
  <//>`;
}

function DestroyDialog({ folder }) {
  async function destroy() {
    await call("folder/destroy", { name: folder.id });
    notify(`Destroyed ${folder.name}`);
    erasures.set(erasures.value + 1);
  }
  return html`<${Dialog} title="Destroy ${folder.name}?" submit="Destroy" danger action=${destroy}>
    <p>Its history is erased on every machine and bucket. You cannot undo this. No current files are deleted.</p>
  <//>`;
}
