// Counting what an undo, a rollback or a recovery changes. Alerts and recent changes count only files, so a dialog that
// added the directories to them would seem to be about something else.
import { count } from "./format.js";

/**
 * Plan is the response to such an operation, or to its dry run. If it is large, items has only the first changes.
 * @typedef {object} Plan
 * @property {{changes: number, counts?: Record<string, number> | null}} result
 * @property {Pick<Api.RollbackChange, "action" | "kind">[]} items
 */

/**
 * changedBy names what a plan changes, such as "41 files and 2 folders". With action, it counts only those changes.
 * It says "items" if the plan's list lacks some of them, because those may be of either kind.
 * @param {Plan} plan @param {string} [action]
 */
export function changedBy({ result, items }, action) {
  const total = action ? (result.counts?.[action] ?? 0) : result.changes;
  const listed = items.filter((change) => (action ? change.action === action : change.action !== "skip"));
  if (listed.length < total) return count(total, "item");
  const directories = listed.filter((change) => change.kind === "directory").length;
  const files = listed.length - directories;
  if (directories === 0) return count(files, "file");
  if (files === 0) return count(directories, "folder");
  return `${count(files, "file")} and ${count(directories, "folder")}`;
}
