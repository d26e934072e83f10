// Wording the size of a change. The daemon does the counting, so that every page and command gives the same number.
import { count } from "./format.js";

/**
 * Plan is the response to an undo, a rollback or a recovery, or to its dry run.
 * @typedef {{result: {tally: Api.Tally}}} Plan
 */

/**
 * sizeOf names what a change affects, such as "41 files". Folders are named only if it affects no file.
 * @param {Api.Tally} tally
 */
export const sizeOf = ({ files, directories }) =>
  files === 0 && directories > 0 ? count(directories, "folder") : count(files, "file");

/**
 * changedBy is sizeOf for a plan.
 * @param {Plan} plan
 */
export const changedBy = (plan) => sizeOf(plan.result.tally);

/**
 * movedBy says what the undo of a move between folders will do.
 * @param {Pick<Api.UndoResult, "tally" | "counts">} result
 * @param {{from: string, to: string, back?: boolean}} move with the folders' titles
 */
export function movedBy({ tally, counts }, { from, to, back }) {
  const what = sizeOf(tally);
  if (counts?.create) return `This moves ${what} from ${from} ${back ? "back to" : "to"} ${to}.`;
  const [are, copies] = (tally.files || tally.directories) === 1 ? ["is", "copy"] : ["are", "copies"];
  return `${what} ${are} already ${back ? "back " : ""}in ${to}. This removes the second ${copies} from ${from}.`;
}

/**
 * areBack announces recovered files, as in "200 files are back".
 * @param {number} files
 */
export const areBack = (files) => `${count(files, "file")} ${files === 1 ? "is" : "are"} back`;
