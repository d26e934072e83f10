// Applying one operation to each selected path.
import { call } from "../lib/api.js";
import { count, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf, target } from "../lib/path.js";
import { refresh } from "../lib/session.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Dialog, notify } from "./actions.js";
import { Loaded, Notice, Warning } from "./basic.js";
import { plannedChange } from "./undo.js";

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

/**
 * plan makes a dry run for each path, parents first, and omits those that an earlier one covers.
 * @param {Operation} operation
 * @param {(path: string) => Api.RequestOf<Operation>} requestFor
 * @param {string[]} paths @param {AbortSignal} signal
 */
async function plan(operation, requestFor, paths, signal) {
  const steps = [];
  const changes = new Map();
  const problems = [];
  for (const path of paths.toSorted()) {
    try {
      const { result, items } = await call(operation, { ...requestFor(path), dry_run: true }, signal);
      const added = items.filter((change) => !changes.has(pathOf(change)));
      if (items.length === 0) problems.push(`${display(path)}: ${whyUnchanged(result)}`);
      if (added.length > 0 && result.changes > 0)
        steps.push({
          path,
          previous: result.previous,
          warning: "warning" in result ? result.warning : "",
          unlisted: Math.max(0, result.changes - items.length),
        });
      for (const change of added) changes.set(pathOf(change), change);
    } catch (error) {
      signal.throwIfAborted();
      problems.push(`${display(path)}: ${/** @type {Failure} */ (error).message}`);
    }
  }
  return { steps, changes: [...changes.values()], problems };
}

/** @param {Awaited<ReturnType<typeof plan>>} plan */
function describe({ steps, changes, problems }) {
  const shown = changes.slice(0, MAX_SHOWN);
  const hidden = steps.reduce((sum, step) => sum + step.unlisted, changes.length - shown.length);
  return html`${steps.length > 0 && html`<p>This changes the files on every machine. Each item gets its own revision, which you can undo in the timeline.</p>`}
    <${Warning} text=${steps.find((step) => step.warning)?.warning} />
    ${
      shown.length > 0 &&
      html`<ul class="changes scroll" tabindex="0" aria-label="Changes">
        ${shown.map(plannedChange)} ${hidden > 0 && html`<li class="muted">and ${number(hidden)} more</li>`}
      </ul>`
    }
    ${problems.length > 0 && html`<${Notice}>${count(problems.length, "item")} will be left alone. ${problems.slice(0, 3).join("; ")}<//>`}`;
}

/**
 * BatchDialog previews and then applies undo, rollback (to rev) or undelete to each of paths. It
 * stops at the first failure, or when it is closed. It calls onApplied with the paths that are done.
 * @param {object} props
 * @param {string} props.folder
 * @param {string[]} props.paths
 * @param {Operation} props.operation
 * @param {Api.RequestOf<"rollback">["rev"]} [props.rev]
 * @param {(paths: string[]) => void} props.onApplied
 */
export function BatchDialog({ folder, paths, operation, rev, onApplied }) {
  const { verb, submit, done, guarded } = operations[operation];
  /** @param {string} path */
  const requestFor = (path) => ({ target: target(folder, path), rev });
  // Finished paths leave the plan, because undoing one again would bring its change back.
  const [remaining, setRemaining] = useState(paths);
  const preview = useLoad((signal) => plan(operation, requestFor, remaining, signal), remaining);
  const [progress, setProgress] = useState("");
  const closed = useRef(false);
  useEffect(() => () => void (closed.current = true), []);
  async function commit() {
    const steps = preview.data?.steps ?? [];
    /** @type {string[]} */
    const applied = [];
    try {
      for (const { path, previous } of steps) {
        if (closed.current) break;
        setProgress(`${number(applied.length + 1)} of ${number(steps.length)}…`);
        await call(operation, { ...requestFor(path), if_unchanged_since: guarded ? previous : undefined });
        applied.push(path);
      }
    } catch (error) {
      preview.reload();
      throw error;
    } finally {
      const finished = remaining.filter((path) => applied.some((parent) => `${path}/`.startsWith(`${parent}/`)));
      if (finished.length > 0) notify(`${done} ${count(finished.length, "item")}`);
      refresh();
      setProgress("");
      const left = remaining.filter((path) => !finished.includes(path));
      if (applied.length < steps.length) setRemaining(left);
      onApplied(paths.filter((path) => !left.includes(path)));
    }
  }
  return html`<${Dialog}
    title="${verb} ${count(remaining.length, "item")}?"
    submit=${submit}
    action=${commit}
    disabled=${!preview.data?.steps.length}
  >
    <${Loaded} from=${preview}>${describe}<//>
    ${progress && html`<p class="muted" role="status">${progress}</p>`}
  <//>`;
}
