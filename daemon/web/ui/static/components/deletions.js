// What the confirmation of an undo or a rollback says if its plan deletes files.
import { count } from "../lib/format.js";
import { html } from "../lib/view.js";

/** @typedef {import("../lib/plan.js").Plan} Plan */

/**
 * deleted names the files that a plan deletes, such as "301 files". It returns "" if there are none.
 * @param {Plan} plan
 */
function deleted({ result }) {
  const files = result.tally.actions?.delete;
  return files ? count(files, "file") : "";
}

/**
 * wordsFor returns the heading and the button of a Dialog that confirms plan. Those are the usual ones unless
 * the plan deletes files. verb, such as "Undo", is for a plan that does more than that.
 * @param {Plan | undefined} plan @param {string} verb @param {{title: string, submit: string}} usual
 */
export function wordsFor(plan, verb, usual) {
  const files = plan && deleted(plan);
  if (!files) return usual;
  const onlyDeletes = plan.result.tally.files === plan.result.tally.actions?.delete;
  const submit = onlyDeletes ? `Delete ${files}` : `${verb} and delete ${files}`;
  return { title: `${submit}?`, submit, danger: true };
}

/**
 * Deletions says why files will go. cause is the subject of the sentence, such as "Undoing revision 5".
 * @param {{plan: Plan, cause: string}} props
 */
export function Deletions({ plan, cause }) {
  const what = deleted(plan);
  if (!what) return null;
  return html`<p>${cause} deletes ${what}. Deleted files stay in history, where you can recover them.</p>`;
}
