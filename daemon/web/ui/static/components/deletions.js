// What the confirmation of an undo or a rollback says if its plan deletes files.
import { count } from "../lib/format.js";
import { changedBy } from "../lib/plan.js";
import { html } from "../lib/view.js";

/** @typedef {import("../lib/plan.js").Plan} Plan */

/** @param {{kind: string}} change */
const isDirectory = (change) => change.kind === "directory";

/**
 * listedDeletions returns the deletions of a plan, or null if its list lacks some of them.
 * @param {Plan} plan
 */
function listedDeletions({ result, items }) {
  const listed = items.filter((change) => change.action === "delete");
  return listed.length < (result.counts?.delete ?? 0) ? null : listed;
}

/**
 * deleted names what a plan deletes, such as "301 files". It returns "" if that is nothing, or only empty directories.
 * @param {Plan} plan
 */
function deleted(plan) {
  const listed = listedDeletions(plan);
  if (!listed) return count(plan.result.counts?.delete ?? 0, "item"); // Those that are not listed may be directories.
  const files = listed.filter((change) => !isDirectory(change));
  return files.length > 0 ? count(files.length, "file") : "";
}

/**
 * wordsFor returns the heading and the button of a Dialog that confirms plan. Those are the usual ones unless
 * the plan deletes files. verb, such as "Undo", is for a plan that does more than that.
 * @param {Plan | undefined} plan @param {string} verb @param {{title: string, submit: string}} usual
 */
export function wordsFor(plan, verb, usual) {
  const files = plan && deleted(plan);
  if (!files) return usual;
  const onlyDeletes = plan.result.changes === plan.result.counts?.delete;
  const submit = onlyDeletes ? `Delete ${files}` : `${verb} and delete ${files}`;
  return { title: `${submit}?`, submit, danger: true };
}

/**
 * Deletions says why files will go. cause is the subject of the sentence, such as "Undoing revision 5".
 * @param {{plan: Plan, cause: string}} props
 */
export function Deletions({ plan, cause }) {
  if (!deleted(plan)) return null;
  const what = changedBy(plan, "delete");
  return html`<p>${cause} deletes ${what}. Deleted files stay in history, where you can recover them.</p>`;
}
