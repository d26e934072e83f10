// Deleting, moving or copying a selection. That is one request for each folder, with one Undo for all.
import { call } from "../lib/api.js";
import { number } from "../lib/format.js";
import { arranged, subjectOf } from "../lib/outcome.js";
import { display, fromRaw, target } from "../lib/path.js";
import { titleOf } from "../lib/session.js";
import { html, useRef } from "../lib/view.js";
import { closeDialog, Dialog, openDialog } from "./actions.js";
import { announce } from "./announce.js";
import { Notice } from "./basic.js";

/** @import { Item } from "../lib/path.js" */
/** @typedef {Api.ArrangeRequest["action"]} Action */

/**
 * @typedef {object} Group has the selected items of one folder.
 * @property {string} folder
 * @property {Item[]} items
 * @property {(items: Item[], haveLeft: boolean) => void} [onDone] receives those that have been dealt with
 */

/**
 * @typedef {object} Job
 * @property {Action} action
 * @property {Group[]} groups
 * @property {Api.RequestOf<"arrange">["to"]} [to]
 * @property {string} [place] is the name of to
 */

/** MAX_ITEMS keeps a request within what the public site accepts. */
const MAX_ITEMS = 5000;
const MAX_NAMES_SHOWN = 5;

const verbs = { remove: "deleted", move: "moved", copy: "copied" };

/** @param {Group[]} groups */
export const itemsIn = (groups) => groups.flatMap((group) => group.items);

/**
 * requestItem names an item in a request. A provisional conflict copy has no ID yet.
 * @param {Item} item
 */
export const requestItem = ({ id, path }) => (id ? { id } : { path: target("", path).rel });

/** @param {Group} group */
function split(group) {
  const parts = [];
  for (let start = 0; start < group.items.length; start += MAX_ITEMS) {
    parts.push({ ...group, items: group.items.slice(start, start + MAX_ITEMS) });
  }
  return parts;
}

/**
 * arrange is the action of a dialog. If a name is taken, it replaces the dialog with a question, and returns false.
 * @param {Job} job
 * @param {Api.ArrangeRequest["if_taken"]} ifTaken
 * @param {Api.ArrangeResult[]} earlier has the results for the job's first folders, if those are done
 */
export async function arrange(job, ifTaken = "ask", earlier = []) {
  const { action, groups, to, place } = job;
  const results = [...earlier];
  function report(trouble = "") {
    const { text, isComplete } = arranged({ verb: verbs[action], place }, itemsIn(groups), results);
    announce(text + trouble, results, !isComplete || trouble !== "");
  }
  for (const { folder, items, onDone } of groups.flatMap(split).slice(earlier.length)) {
    let result;
    try {
      result = await call("arrange", { action, folder, items: items.map(requestItem), to, if_taken: ifTaken });
    } catch (error) {
      if (results.length === earlier.length) throw error;
      report(`. Stopped at ${subjectOf(items)} in ${titleOf(folder)}: ${/** @type {Failure} */ (error).message}`);
      return true;
    }
    if (ifTaken === "ask" && result.taken?.length) {
      if (results.length > 0) report(); // The user may leave the question unanswered.
      openDialog(TakenDialog, { job, earlier: results, names: result.taken.map(fromRaw) });
      return false;
    }
    results.push(result);
    onDone?.(items, action !== "copy" && result.done + result.vanished > 0);
  }
  report();
  return true;
}

/** @param {{job: Job, earlier: Api.ArrangeResult[], names: string[]}} props */
function TakenDialog({ job, earlier, names }) {
  const isSkipping = useRef(false);
  function answer() {
    const ifTaken = isSkipping.current ? "skip" : "keep_both";
    isSkipping.current = false;
    return arrange(job, ifTaken, earlier);
  }
  const buttons = html`<button type="button" onClick=${closeDialog}>Cancel</button>
    <button onClick=${() => (isSkipping.current = true)}>Skip</button>`;
  const title = names.length === 1 ? "This name is taken" : "These names are taken";
  const hidden = names.length - MAX_NAMES_SHOWN;
  return html`<${Dialog} title=${title} submit="Keep both" action=${answer} buttons=${buttons}>
    <p>${job.place} already has:</p>
    <ul class="changes">
      ${names.slice(0, MAX_NAMES_SHOWN).map((name) => html`<li>${display(name)}</li>`)}
      ${hidden > 0 && html`<li class="muted">and ${number(hidden)} more</li>`}
    </ul>
    <p>Nothing is replaced. If you keep both, the new one gets another name.</p>
  <//>`;
}

/** @param {{groups: Group[]}} props */
export function ReadOnlyNotices({ groups }) {
  return groups.map(
    ({ folder, items }) =>
      html`<${Notice}>${subjectOf(items)} will be left alone, because ${titleOf(folder)} is read-only.<//>`,
  );
}
