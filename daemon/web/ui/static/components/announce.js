// The message after a change, and its Undo.
import { call } from "../lib/api.js";
import { undone } from "../lib/outcome.js";
import { revision, target } from "../lib/path.js";
import { refresh } from "../lib/session.js";
import { notify } from "./actions.js";

/**
 * announce reports a finished change, and offers to take it back. A change has one revision for each folder that its
 * items were in.
 * @param {string} text @param {import("./actions.js").FolderRevision[]} results
 */
export function announce(text, results, failed = false) {
  const revisions = results.filter((result) => result.revision).toReversed();
  /** @type {Api.ChangesWithUndoResult[]} They outlast a failure, so that another try continues after them. */
  const answers = [];
  async function undo() {
    try {
      for (const change of revisions.slice(answers.length)) {
        answers.push(await call("undo", { target: target(change.folder), rev: revision(change.revision) }));
      }
      const outcome = undone(answers);
      notify(outcome.text, { failed: !outcome.isComplete, stays: outcome.hasNotice });
    } catch (error) {
      const { message, hint } = /** @type {Failure} */ (error);
      notify(`The undo did not finish: ${[message, hint].filter(Boolean).join("; ")}`, { failed: true, undo });
    }
    refresh();
  }
  refresh();
  notify(text, { failed, undo: revisions.length > 0 ? undo : undefined, change: revisions[0] });
}
