// The message after a change, and its Undo.
import { call } from "../lib/api.js";
import { undone } from "../lib/outcome.js";
import { revision, target } from "../lib/path.js";
import { refresh } from "../lib/session.js";
import { notify } from "./actions.js";

/**
 * announce reports a finished change, and offers to take it back. A change has one result for each folder that its
 * items were in, and a very large one has several revisions there.
 * @param {string} text @param {(import("./actions.js").FolderRevision & {earlier?: number[] | null})[]} results
 */
export function announce(text, results, failed = false) {
  const revisions = results
    .filter((result) => result.revision)
    .flatMap(({ folder, earlier, revision: last }) => [...(earlier ?? []), last].map((n) => ({ folder, revision: n })))
    .toReversed();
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
