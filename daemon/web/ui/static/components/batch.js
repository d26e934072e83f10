// Applying one operation to each item of a selection.
import { call } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { isInDoubt } from "../lib/keys.js";
import { display, isInside, pathOf, targetOf } from "../lib/path.js";
import { changedBy, sizeOf } from "../lib/plan.js";
import { refresh, everywhere } from "../lib/session.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Dialog, notify } from "./actions.js";
import { Loaded, Notice, Warning } from "./basic.js";
import { Deletions, wordsFor } from "./deletions.js";
import { firstShown, plannedChange } from "./undo.js";

/** @import { Item } from "../lib/path.js" */
/** @typedef {keyof typeof operations} Operation */

const MAX_SHOWN = 200;

// guarded says whether the operation takes if_unchanged_since. undelete never replaces anything.
const operations = {
  undo: {
    verb: "Undo the last change to",
    submit: "Undo changes",
    done: "Undid the last change to",
    guarded: true,
  },
  rollback: { verb: "Restore", submit: "Restore", done: "Restored", guarded: true },
  undelete: { verb: "Recover", submit: "Recover", done: "Recovered", guarded: false },
};

/**
 * whyUnchanged explains a dry run that lists nothing.
 * @param {{occupied?: number, skipped?: number}} result
 */
function whyUnchanged({ occupied, skipped }) {
  if (occupied) return "another file is in its place";
  if (skipped) return "only the folder's owner can change it";
  return "nothing would change";
}

/** @param {Api.RollbackChange | undefined} item */
const isChange = (item) => item !== undefined && item.action !== "skip";

/**
 * plan makes a dry run for each item, parents first, and omits those that an earlier one covers. It adds them up
 * in the form of a single dry run.
 * @param {Operation} operation
 * @param {(item: Item) => Api.RequestOf<Operation>} requestFor
 * @param {Item[]} selected @param {AbortSignal} signal
 */
async function plan(operation, requestFor, selected, signal) {
  /** @type {(Item & {previous: number, warning?: string, isCutShort: boolean, tally?: Api.Tally})[]} A step that is done has a tally. */
  const steps = [];
  /** @type {Map<string, Api.RollbackChange>} */
  const listed = new Map();
  const total = { changes: 0, tally: { files: 0, directories: 0, actions: { delete: 0 } } };
  const problems = [];
  for (const { id, path } of selected.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    // A list that is cut short cannot show that it covers a path, which would then be counted twice.
    if (steps.some((step) => step.isCutShort && isInside(path, step.path))) continue;
    try {
      const { result, items, more } = await call(operation, { ...requestFor({ id, path }), dry_run: true }, signal);
      const added = items.filter((change) => !listed.has(pathOf(change)));
      const repeated = items.filter((change) => isChange(change) && isChange(listed.get(pathOf(change))));
      if (items.length === 0) problems.push(`${display(path)}: ${whyUnchanged(result)}`);
      if (added.length > 0 && result.changes > 0) {
        const warning = "warning" in result ? result.warning : "";
        const repeatedFiles = repeated.filter((change) => change.kind !== "directory");
        const repeatedDeletions = repeatedFiles.filter((change) => change.action === "delete");
        steps.push({ id, path, previous: result.previous, warning, isCutShort: Boolean(more) });
        total.changes += result.changes - repeated.length;
        total.tally.files += result.tally.files - repeatedFiles.length;
        total.tally.directories += result.tally.directories - (repeated.length - repeatedFiles.length);
        total.tally.actions.delete += (result.tally.actions?.delete ?? 0) - repeatedDeletions.length;
      }
      for (const change of added) listed.set(pathOf(change), change);
    } catch (error) {
      signal.throwIfAborted();
      problems.push(`${display(path)}: ${/** @type {Failure} */ (error).message}`);
    }
  }
  return { steps, result: total, items: [...listed.values()], problems };
}

/** @param {Awaited<ReturnType<typeof plan>>} plan */
function describe({ steps, items, problems }) {
  const shown = firstShown(items, MAX_SHOWN);
  const hasMore = items.length > shown.length || steps.some((step) => step.isCutShort);
  return html`${steps.length > 0 && html`<p>This changes the files ${everywhere()}. You can undo each item in History.</p>`}
    <${Warning} text=${steps.find((step) => step.warning)?.warning} />
    ${
      shown.length > 0 &&
      html`<ul class="changes scroll" tabindex="0" aria-label="Changes">
        ${shown.map(plannedChange)}
        ${hasMore && html`<li class="muted">Only the first ${number(shown.length)} are shown.</li>`}
      </ul>`
    }
    ${problems.length > 0 && html`<${Notice}>${count(problems.length, "item")} will be left alone. ${problems.slice(0, 3).join("; ")}<//>`}`;
}

/** @param {{tally?: Api.Tally}[]} steps */
const sumOf = (steps) => ({
  files: steps.reduce((sum, { tally }) => sum + (tally?.files ?? 0), 0),
  directories: steps.reduce((sum, { tally }) => sum + (tally?.directories ?? 0), 0),
});

/**
 * BatchDialog previews and then applies undo, rollback (to rev) or undelete to each item. It stops at the first
 * failure, or when it is closed. It calls onDone with the items that are done.
 * @param {object} props
 * @param {string} props.folder
 * @param {Item[]} props.items
 * @param {Operation} props.operation
 * @param {Api.RequestOf<"rollback">["rev"]} [props.rev]
 * @param {(items: Item[]) => void} [props.onDone]
 */
export function BatchDialog({ folder, items, operation, rev, onDone }) {
  const { verb, submit, done, guarded } = operations[operation];
  /** @param {Item} item */
  const requestFor = (item) => ({ target: targetOf(folder, item), rev });
  // Finished items leave the plan, because undoing one again would bring its change back.
  const [remaining, setRemaining] = useState(items);
  const preview = useLoad((signal) => plan(operation, requestFor, remaining, signal), remaining);
  // One selected directory can stand for thousands of files.
  const subject = preview.data?.result.changes ? changedBy(preview.data) : "your selection";
  const [progress, setProgress] = useState("");
  const closed = useRef(false);
  useEffect(() => () => void (closed.current = true), []);
  async function commit() {
    const steps = preview.data?.steps ?? [];
    let isOutdated = false;
    try {
      for (const [index, step] of steps.entries()) {
        if (step.tally || closed.current) continue;
        setProgress(`${number(index + 1)} of ${number(steps.length)}…`);
        const request = { ...requestFor(step), if_unchanged_since: guarded ? step.previous : undefined };
        step.tally = (await call(operation, request)).result.tally;
      }
    } catch (error) {
      // After a lost reply the plan stays, so that another try repeats the very request whose outcome is unknown.
      isOutdated = !isInDoubt(error);
      throw error;
    } finally {
      const applied = steps.filter((step) => step.tally);
      const finished = remaining.filter(({ path }) => applied.some((step) => isInside(`${path}/`, step.path)));
      if (applied.length > 0) notify(`${done} ${sizeOf(sumOf(applied))}`);
      refresh();
      setProgress("");
      onDone?.(finished);
      if (isOutdated) {
        setRemaining(remaining.filter((item) => !finished.includes(item)));
        preview.reload();
      }
    }
  }
  const title = `${verb} ${subject}?`;
  const words = wordsFor(preview.data, operation === "undo" ? "Undo" : verb, { title, submit });
  return html`<${Dialog} ...${words} action=${commit} disabled=${!preview.data?.steps.length}>
    ${preview.data && html`<${Deletions} plan=${preview.data} cause="This" />`}
    <${Loaded} from=${preview}>${describe}<//>
    ${progress && html`<p class="muted" role="status">${progress}</p>`}
  <//>`;
}
