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
 * areBack announces recovered files, as in "200 files are back".
 * @param {number} files
 */
export const areBack = (files) => `${count(files, "file")} ${files === 1 ? "is" : "are"} back`;
