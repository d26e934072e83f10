// Restoring a version that was set aside. The daemon does that by undoing the revision that set it aside.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { isInDoubt } from "../lib/keys.js";
import { skipReasons } from "../lib/outcome.js";
import { baseName, display, pathOf, revision, target } from "../lib/path.js";
import { everywhere } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Dialog } from "./actions.js";
import { Loaded, Warning } from "./basic.js";
import { reportRestored } from "./restore.js";

/** @param {Api.ChangesWithUndoResult} plan */
function describe({ result, items }) {
  const skipped = items.find((item) => item.why);
  if (skipped?.why) return html`<p>This version cannot be restored, because ${skipReasons[skipped.why]}.</p>`;
  const change = items.find((item) => item.kind !== "directory");
  if (!change) return html`<p>Nothing would change, because the file already has this content.</p>`;
  const replaces = change.action !== "create" && "The version that it replaces stays in history.";
  return html`<p>This puts it back as <code>${display(pathOf(change))}</code> ${everywhere()}. ${replaces}</p>
    <${Warning} text=${result.warning} />`;
}

/**
 * RestoreSetAsideDialog previews and then restores the version that revision rev has set aside. path is where history
 * keeps that version.
 * @param {{folder: string, path: string, rev: number}} props
 */
export function RestoreSetAsideDialog({ folder, path, rev }) {
  const request = { target: target(folder, path), rev: revision(rev) };
  const preview = useLoad((signal) => call("undo", { ...request, dry_run: true }, signal));
  const restored = preview.data?.items.find((item) => item.kind !== "directory");
  const restoredPath = restored ? pathOf(restored) : path; // History keeps a conflict's version under another name.
  const name = display(baseName(restoredPath));
  async function commit() {
    try {
      const { result } = await call("undo", request);
      reportRestored(`Restored ${name}`, folder, { path: restoredPath }, result);
    } catch (error) {
      if (!isInDoubt(error)) preview.reload();
      throw error;
    }
  }
  return html`<${Dialog}
    title="Restore this version of ${name}?"
    submit="Restore"
    action=${commit}
    disabled=${!preview.data?.result.changes}
  >
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}
