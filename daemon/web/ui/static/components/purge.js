// Purging files, and folders that were removed from the cluster.
import { call } from "../lib/api.js";
import { bytes, count, dateTime, number } from "../lib/format.js";
import { Store, useLoad, useStore } from "../lib/hooks.js";
import { baseName, display, pathOf, target } from "../lib/path.js";
import { machineTitle, shareOf } from "../lib/status.js";
import { html, useEffect, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Badge, Card, Field, Loaded, Notice, Sentence } from "./basic.js";

/** erasures counts this page's purges and destructions, which create no revision. */
export const erasures = new Store(0);

/**
 * Remaining says which machines and buckets hold purged content, and how to get it back or erase it there.
 * @param {{of: Pick<Api.Purge, "holders" | "advice">}} props
 */
function Remaining({ of }) {
  return html`<ul class="changes" aria-label="Where the content remains">
      ${of.holders?.map((holder) => html`<li>${holder.summary}</li>`)}
    </ul>
    ${of.advice && html`<p class="muted"><${Sentence} text=${of.advice} /></p>`}`;
}

/**
 * PurgeOption offers to purge a path. It is folded away, because purging is rare and destructive.
 * @param {{folder: string, path: string}} props
 */
export function PurgeOption({ folder, path }) {
  const [open, setOpen] = useState(false);
  if (shareOf(folder)) return null;
  return html`<div class="inline end">
    ${open && html`<button class="danger" onClick=${() => openDialog(PurgeDialog, { folder, path })}>Purge from history…</button>`}
    <button class="quiet" aria-expanded=${open} onClick=${() => setOpen(!open)}>Advanced</button>
  </div>`;
}

/** @param {{folder: string, path: string}} props */
function PurgeDialog({ folder, path }) {
  const request = { target: target(folder, path), keep_current: true };
  const preview = useLoad((signal) => call("purge", { ...request, dry_run: true }, signal));
  async function purge() {
    if (!preview.data) return false;
    try {
      const result = await call("purge", { ...request, plan: preview.data.plan });
      notify(
        `Purged ${count(result.versions + result.checkpoint_versions, "version")}. The content is not erased everywhere yet.`,
      );
      erasures.set(erasures.value + 1);
    } catch (error) {
      preview.reload();
      throw error;
    }
  }
  /** @param {Api.PurgePath[]} list */
  const names = (list) => list.map((item) => `${item.folder}:${display(pathOf(item))}`).join(", ");
  /** @param {Api.PurgeResult} plan */
  function describe(plan) {
    const list = plan.list ?? [];
    const checkpointed = plan.checkpoint_list ?? [];
    const identical = plan.identical ?? [];
    const outside = plan.outside_path ?? [];
    return html`<p>
        This erases ${count(plan.versions, "version")} (${bytes(plan.bytes)}) from history. Names and existing backups
        remain. The content does not disappear everywhere at once:
      </p>
      <${Remaining} of=${plan} />
      <ul class="changes scroll" tabindex="0" aria-label="Files" hidden=${plan.paths === 0}>
        ${list.map((item) => html`<li>${display(pathOf(item))}</li>`)}
        ${plan.paths > list.length && html`<li class="muted">and ${number(plan.paths - list.length)} more</li>`}
      </ul>
      ${
        plan.checkpoint_versions > 0 &&
        html`<${Notice}>
          This also erases ${count(plan.checkpoint_versions, "version")} that only this machine's checkpoints still
          have, possibly the last copy:${" "}
          ${names(checkpointed)}${plan.checkpoint_paths > checkpointed.length ? " and more" : ""}.
        <//>`
      }
      ${plan.current > 0 && html`<${Notice}>The current content is kept. To purge it too, delete the file first.<//>`}
      ${identical.length > 0 && html`<${Notice}>Identical content remains in ${names(identical)}.<//>`}
      ${outside.length > 0 && html`<${Notice}>Moved files and conflict copies that still exist are not purged: ${names(outside)}.<//>`}`;
  }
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

/**
 * usePurges loads the purges of a folder, or of all folders. It reloads them until they are erased everywhere.
 * @param {string} folder
 */
function usePurges(folder) {
  const { data, reload } = useLoad((signal) => call("purges", { folder }, signal), folder, useStore(erasures));
  const purges = data?.items ?? [];
  const pending = purges.some((purge) => !purge.erased_everywhere);
  useEffect(() => {
    if (!pending) return;
    const timer = setInterval(reload, 5000);
    return () => clearInterval(timer);
  }, [pending, folder]);
  return purges;
}

/** @param {Api.Purge} purge */
function purgeRow(purge) {
  const what = purge.destroyed ? "All versions" : count(purge.versions, "version");
  return html`<li>
    <div class="grow">
      <span class="title">${purge.destroyed ? purge.folder : display(pathOf(purge))}</span>
      <p class="muted">${what} · ${dateTime(purge.time)} · ${machineTitle(purge.node)}</p>
      ${!purge.erased_everywhere && html`<${Remaining} of=${purge} />`}
    </div>
    ${purge.destroyed && !purge.erased && html`<a class="button" href="#/checkpoints">Open checkpoints</a>`}
    ${purge.erased && html`<${Badge} label=${purge.erased_everywhere ? "Erased everywhere" : "Erased on this machine"} />`}
  </li>`;
}

/**
 * Purges lists a folder's past purges, if it has any.
 * @param {{folder: string}} props
 */
export function Purges({ folder }) {
  const purges = usePurges(folder);
  if (!purges.length) return null;
  return html`<${Card} title="Purged from history"
    ><ul class="rows">
      ${purges.map(purgeRow)}
    </ul><//
  >`;
}

/** DestroyedFolders lists the destroyed folders whose content is not erased everywhere yet. */
export function DestroyedFolders() {
  const held = usePurges("").filter((purge) => purge.destroyed && !purge.erased_everywhere);
  if (!held.length) return null;
  return html`<${Card} title="Destroyed, but not erased everywhere"
    ><ul class="rows">
      ${held.map(purgeRow)}
    </ul><//
  >`;
}

/**
 * RemovedFolders lists the folders that can be restored. It reloads when the number of folders changes.
 * @param {{folders: number}} props
 */
export function RemovedFolders({ folders }) {
  const { data, reload } = useLoad((signal) => call("folders/removed", {}, signal), folders, useStore(erasures));
  if (!data?.items.length) return null;
  /** @param {Api.RemovedFolder} folder */
  const row = (folder) =>
    html`<li key=${folder.id}>
      <div class="grow">
        <span class="title">${folder.title ?? folder.name}</span>
        <p class="muted">Removed on ${machineTitle(folder.node)} · can be restored until ${dateTime(folder.expires)}</p>
      </div>
      <div class="inline">
        <${Button} icon="rotate-ccw" action=${() => openDialog(RestoreDialog, { folder, changed: reload })}>Restore<//>
        <${Button} icon="trash" action=${() => openDialog(DestroyDialog, { folder })}>Destroy<//>
      </div>
    </li>`;
  return html`<${Card} title="Removed folders"
    ><ul class="rows">
      ${data.items.map(row)}
    </ul><//
  >`;
}

/** @param {{folder: Api.RemovedFolder, changed?: () => void}} props */
export function RestoreDialog({ folder, changed }) {
  const [name, setName] = useState(folder.name);
  async function restore() {
    const restored = await call("folder/restore", { name: folder.id, as: name });
    notify(`Restored ${restored.title ?? name}`);
    changed?.();
  }
  return html`<${Dialog} title="Restore ${folder.title ?? folder.name}?" submit="Restore" action=${restore}>
    <p>Its history, tags and settings come back. To resume syncing, choose “Sync here” on each machine.</p>
    <${Field} label="Name" required value=${name} onValue=${setName} />
  <//>`;
}

/** @param {{folder: Api.RemovedFolder}} props */
function DestroyDialog({ folder }) {
  const preview = useLoad((signal) => call("folder/destroy", { name: folder.id, dry_run: true }, signal));
  async function destroy() {
    await call("folder/destroy", { name: folder.id });
    notify(`Destroyed ${folder.title ?? folder.name}`);
    erasures.set(erasures.value + 1);
  }
  /** @param {Api.ResponseOf<"folder/destroy">} plan */
  const remaining = (plan) => html`<${Remaining} of=${plan} />`;
  return html`<${Dialog} title="Destroy ${folder.title ?? folder.name}?" submit="Destroy" danger action=${destroy}>
    <p>
      This erases its history, and you cannot undo it. That includes all that this machine's checkpoints keep of it. No
      current files are deleted. The content does not disappear everywhere at once:
    </p>
    <${Loaded} from=${preview}>${remaining}<//>
  <//>`;
}
