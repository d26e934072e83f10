// Taking back one revision while keeping the later ones.
import { call } from "../lib/api.js";
import { capitalize, count, number, revisionName } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { isInDoubt } from "../lib/keys.js";
import { skipReasons } from "../lib/outcome.js";
import { display, pathOf, revision, targetOf } from "../lib/path.js";
import { movedBy, sizeOf } from "../lib/plan.js";
import { admin, everywhere, refresh, titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { ActionBadge, Loaded, Warning } from "./basic.js";
import { Deletions, wordsFor } from "./deletions.js";
import { suspensionNote, takeBack } from "./restore.js";

const MAX_SHOWN = 200;
const actions = {
  create: "Restore",
  modify: "Revert",
  rename: "Rename",
  attributes: "Attributes",
  delete: "Delete",
  skip: "Leave",
};

/**
 * plannedChange shows one item of a dry run.
 * @param {Api.RollbackChange} change
 */
export const plannedChange = (change) =>
  html`<li>
    <${ActionBadge} action=${change.action} edited=${change.edited} names=${actions} />
    <span>
      ${change.folder && html`<span class="muted">${titleOf(change.folder)} / </span>`}
      ${change.from && html`<span class="muted">${display(pathOf(change, "from"))} → </span>`}
      ${display(pathOf(change))}${change.kind === "directory" && "/"}
      ${change.why && html`<span class="muted"> (${skipReasons[change.why]})</span>`}
    </span>
  </li>`;

/**
 * firstShown returns the items of a dry run that fit in a list. Deletions come first, and what is left alone comes last.
 * @param {Api.RollbackChange[]} items @param {number} limit
 */
export function firstShown(items, limit) {
  /** @param {Api.RollbackChange} item */
  const rank = ({ action }) => Number(action !== "delete") + Number(action === "skip");
  return items.toSorted((a, b) => rank(a) - rank(b)).slice(0, limit);
}

/** @param {Api.UndoResult} result @param {Api.RollbackChange[]} items @param {number} [files] in the revision */
function summary(result, items, files = 0) {
  const { changes, skipped, tally, move } = result;
  if (changes > 0 && move) {
    const words = movedBy(result, { from: titleOf(move.from), to: titleOf(move.to), back: move.back });
    return result.notice ? `${words} ${capitalize(result.notice)}.` : words;
  }
  if (changes > 0 && result.withdraws) return `This takes back the copy of ${sizeOf(tally)}, also from Deleted.`;
  const untouched = files - tally.files;
  const rest = untouched > 0 ? ` It leaves the other ${number(untouched)} alone.` : "";
  if (changes > 0) return `This changes ${sizeOf(tally)} ${everywhere()}.${rest} Later changes are kept.`;
  if (!skipped) return "This revision has already been undone.";
  const isOvertaken = items.some((item) => item.why === "changed");
  if (isOvertaken) return "This is no longer the latest change. Undo the later change first.";
  return "No part of this revision can be undone.";
}

/** @param {Api.ChangesWithUndoResult} plan @param {number} [files] in the revision */
function describe({ result, items }, files) {
  const shown = firstShown(items, MAX_SHOWN);
  const hidden = result.changes + result.skipped - shown.length;
  return html`<p>${summary(result, items, files)}</p>
    <${Warning} text=${result.warning} />
    ${
      shown.length > 0 &&
      html`<ul class="changes scroll" tabindex="0" aria-label="Changes">
        ${shown.map(plannedChange)}
        ${hidden > 0 && html`<li class="muted">Only the first ${number(shown.length)} are shown.</li>`}
      </ul>`
    }`;
}

/**
 * report announces a result, and offers to take it back in turn.
 * @param {Api.UndoResult} result @param {string} [name]
 */
function report(result, name) {
  const { folder } = result;
  if (!result.revision) return notify("Nothing was undone, because the files have changed since the preview");
  const revisions = [result.first_undone ?? 0, result.undone].filter(Boolean);
  const parts = [
    `Undid ${name ?? revisions.map(revisionName).join(" to ")}`,
    result.skipped > 0 && `${count(result.skipped, "item")} left alone`,
    result.notice,
    suspensionNote(result),
    result.local && "the change is queued for the other machines",
    admin.value && !result.on_disk && "the files on this machine may not be updated yet",
  ];
  // Edits of the disk can take several revisions, so they are taken back together.
  const undo = result.local
    ? () => takeBack(folder, { path: "" }, result)
    : () => openDialog(UndoDialog, { folder, rev: result.revision, name: name && "your undo" });
  refresh();
  notify(parts.filter(Boolean).join("; "), { undo, change: { folder, revision: result.revision } });
}

/**
 * UndoDialog previews and then takes back the revision rev of a folder, within the item that id or path names.
 * name replaces its number. files is the size of the revision, if the user has just been told that.
 * @param {{folder: string, rev: number, id?: string, path?: string, name?: string, files?: number}} props
 */
export function UndoDialog({ folder, rev, id, path = "", name, files }) {
  const request = { target: targetOf(folder, { id, path }), rev: revision(rev) };
  const preview = useLoad((signal) => call("undo", { ...request, dry_run: true }, signal));
  async function commit() {
    try {
      const done = await call("undo", request);
      report(done.result, name);
    } catch (error) {
      if (!isInDoubt(error)) preview.reload();
      throw error;
    }
  }
  /** @param {Api.ChangesWithUndoResult} plan */
  const content = (plan) => describe(plan, files);
  const title = `Undo ${name ?? revisionName(rev)}?`;
  const words = wordsFor(preview.data, "Undo", { title, submit: "Undo this change" });
  const cause = `Undoing ${name ?? revisionName(rev)}`;
  return html`<${Dialog} ...${words} action=${commit} disabled=${!preview.data?.result.changes}>
    ${preview.data && !preview.data.result.withdraws && html`<${Deletions} plan=${preview.data} cause=${cause} />`}
    <${Loaded} from=${preview}>${content}<//>
  <//>`;
}
