// Rollback and recovery of deleted files.
import { call } from "../lib/api.js";
import { count, number, revisionName } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { isInDoubt } from "../lib/keys.js";
import { baseName, display, pathOf, revision, target, targetOf } from "../lib/path.js";
import { areBack, changedBy } from "../lib/plan.js";
import { admin, everywhere, refresh, titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { ActionBadge, Loaded, Sentence, Warning } from "./basic.js";
import { Deletions, wordsFor } from "./deletions.js";

/** @import { Item } from "../lib/path.js" */

/** @type {Record<string, string>} */
const plannedActions = {
  create: "Restore",
  modify: "Revert",
  rename: "Move",
  attributes: "Attributes",
  delete: "Delete",
};

/** @param {Api.RollbackChange} change */
const plannedRow = (change) =>
  html`<li>
    <${ActionBadge} action=${change.action} edited=${change.edited} names=${plannedActions} />
    <span>
      ${change.from && html`<span class="muted">${display(pathOf(change, "from"))} → </span>`}
      ${display(pathOf(change))}
    </span>
  </li>`;

/** @param {Api.ChangesWithRollbackResult} props */
function Preview({ result, items, more }) {
  const shown = items.slice(0, 200);
  return html`<div class="inline">
      ${Object.entries(result.tally.actions ?? {}).map(
        ([action, files]) =>
          html`<span class="badge neutral">${plannedActions[action]}: ${count(files, "file")}</span>`,
      )}
    </div>
    <ul class="changes scroll" tabindex="0" aria-label="Changes">
      ${shown.map(plannedRow)}
      ${(more || items.length > shown.length) && html`<li class="muted">Only the first ${number(shown.length)} are shown.</li>`}
    </ul>`;
}

/**
 * takeBack rolls back to the state before result. If the files have changed again, or if there is a
 * warning, the user gets a preview instead.
 * @param {string} folder @param {Item} item @param {{previous: number, revision: number}} result
 */
export async function takeBack(folder, item, result) {
  const request = { target: targetOf(folder, item), rev: revision(result.previous) };
  const ask = () => openDialog(RollbackDialog, { folder, ...item, to: result.previous });
  try {
    const preview = await call("rollback", { ...request, dry_run: true });
    if (preview.result.warning) return ask();
    await call("rollback", { ...request, if_unchanged_since: result.revision });
    refresh();
    notify("The change was undone");
  } catch (error) {
    if (isInDoubt(error)) {
      const undo = () => takeBack(folder, item, result);
      return notify(`The undo did not finish: ${/** @type {Failure} */ (error).message}`, { failed: true, undo });
    }
    ask();
  }
}

/**
 * suspensionNote says which logins and links a change has suspended, if any.
 * @param {{suspended_shares?: Api.ShareName[] | null}} result
 */
export function suspensionNote({ suspended_shares }) {
  const names = suspended_shares?.map(({ name }) => name).join(", ");
  return names && `sharing with ${names} is paused until you resume it on Home`;
}

/**
 * reportRestored announces a result and offers to undo it.
 * @param {string} text @param {string} folder @param {Item} item
 * @param {Api.RollbackResult | Api.UndeleteResult | Api.UndoResult} result
 */
export function reportRestored(text, folder, item, result) {
  const undo = () => takeBack(folder, item, result);
  const caveats = [
    result.notice,
    suspensionNote(result),
    result.local && "the change is queued for the other machines",
    admin.value && !result.on_disk && "the files on this machine may not be updated yet",
  ];
  refresh();
  const change = { folder, revision: result.revision };
  if (result.revision) notify([text, ...caveats.filter(Boolean)].join("; "), { undo, change });
  else notify("Nothing had to change");
}

/**
 * RollbackDialog previews and then commits a rollback of a folder or path to the revision to.
 * With an ID, it restores that file or directory wherever it is now.
 * @param {{folder: string, id?: string, path?: string, to: number}} props
 */
export function RollbackDialog({ folder, id, path = "", to }) {
  const request = { target: targetOf(folder, { id, path }), rev: revision(to) };
  const preview = useLoad((signal) => call("rollback", { ...request, dry_run: true }, signal));
  const name = display(baseName(preview.data ? pathOf(preview.data.result) : path)) || titleOf(folder);
  const verb = path ? "Restore" : "Roll back";
  async function commit() {
    try {
      const { result } = await call("rollback", { ...request, if_unchanged_since: preview.data?.result.previous });
      // The preview has explained what a guest leaves alone, which is too long for a toast.
      const explained = result.skipped && result.notice === preview.data?.result.notice;
      if (explained) result.notice = `${count(result.skipped ?? 0, "item")} left alone`;
      reportRestored(
        `${path ? "Restored" : "Rolled back"} ${name} to ${revisionName(result.target)}`,
        folder,
        { id, path },
        result,
      );
    } catch (error) {
      if (!isInDoubt(error)) preview.reload();
      throw error;
    }
  }
  /** @param {Api.ChangesWithRollbackResult} plan */
  function describe(plan) {
    const { changes, purged, skipped, warning } = plan.result;
    const notice = html`<${Sentence} text=${plan.result.notice} />`;
    if (changes > 0)
      return html`<p>${notice}This changes ${changedBy(plan)} ${everywhere()}. You can undo it.</p>
        <${Warning} text=${warning} />
        <${Preview} ...${plan} />`;
    if (purged) return html`<p>Nothing would change, because every file that differs was purged. ${notice}</p>`;
    if (skipped) return html`<p>Nothing would change. ${notice}</p>`;
    return html`<p>Nothing would change, because ${name} already matches that revision.</p>`;
  }
  const subject = `${name} to ${revisionName(to)}`;
  const words = wordsFor(preview.data, verb, { title: `${verb} ${subject}?`, submit: verb });
  const cause = `${path ? "Restoring" : "Rolling back"} ${subject}`;
  return html`<${Dialog} ...${words} action=${commit} disabled=${!preview.data?.result.changes}>
    ${preview.data && html`<${Deletions} plan=${preview.data} cause=${cause} />`}
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}

/**
 * recover brings back a deleted file or directory. It never changes existing files.
 * @param {string} folder @param {Item} item
 */
export async function recover(folder, item) {
  const { result } = await call("undelete", { target: targetOf(folder, item) });
  if (result.changes === 0 && result.occupied > 0)
    throw new Error("another file is in its place; rename that file first");
  if (result.changes === 0 && result.skipped) throw new Error(result.notice);
  reportRestored(`Recovered ${display(baseName(item.path))}`, folder, item, result);
}

/**
 * recoverSince brings back all that was deleted from a folder at or after a time. It never changes existing files.
 * @param {string} folder @param {string} since
 */
export async function recoverSince(folder, since) {
  const { result } = await call("undelete", { target: target(folder), all: true, since });
  if (result.changes === 0 && result.occupied > 0)
    throw new Error("other files are in their places; rename those first");
  if (result.changes === 0 && result.skipped) throw new Error(result.notice);
  reportRestored(areBack(result.tally.files), folder, { path: "" }, result);
}
