// The latest changes in all folders.
import { call } from "../lib/api.js";
import { authorOf, briefTime, count, isLater } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { loadPage } from "../lib/listing.js";
import { baseName, itemOf, parentOf, pathOf, target } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { canRestore, titleOf, useChange } from "../lib/session.js";
import { html, useEffect } from "../lib/view.js";
import { Button, openDialog, withdrawOlderUndo } from "./actions.js";
import { Card, Empty, Loaded, Warning } from "./basic.js";
import { BatchDialog } from "./batch.js";
import { iconOf } from "./entries.js";
import { FileRow, nameOf, placeOf } from "./filerow.js";
import { UndoDialog } from "./undo.js";

const LIMIT = 20;

// BatchDialog sends two requests for each file, so it does not suit a larger burst than this.
const MAX_RECOVERED = 200;

/** @type {Record<string, string>} */
const verbs = {
  create: "Added",
  recover: "Recovered",
  modify: "Edited",
  rename: "Moved",
  delete: "Deleted",
  mixed: "Changed",
};

export function Recent() {
  const recent = useLoad((signal) => call("recent", { limit: LIMIT }, signal), "", useChange());
  useEffect(() => withdrawOlderUndo(recent.data?.items ?? []), [recent.data]);
  /** @param {Api.RecentChange} change */
  function row(change) {
    const key = [change.folder, change.revision, change.action, change.path].join("/");
    if (change.move) return html`<${Move} key=${key} change=${change} move=${change.move} />`;
    if (!change.count) return html`<${Change} key=${key} change=${change} />`;
    return html`<${Burst} key=${key} change=${change} />`;
  }
  /** @param {Api.RecentResult} result */
  function list(result) {
    if (result.items.length > 0)
      return html`<ul aria-label="Recent changes">
        ${result.items.map(row)}
      </ul>`;
    return html`<${Empty} icon="clock" title="No recent changes">Files appear here when they are added or edited.<//>`;
  }
  return html`<${Warning} text=${recent.data?.notice} />
    <${Card} title="Recent changes"><${Loaded} from=${recent}>${list}<//><//>`;
}

/** @param {Api.RecentChange} change */
function whatHappened(change) {
  const from = change.from && pathOf(change, "from");
  const isRenamed = from && baseName(from) !== baseName(pathOf(change));
  return isRenamed ? `Renamed from ${nameOf(from)}` : verbs[change.action];
}

/** @param {{change: Api.RecentChange}} props */
function Change({ change }) {
  const path = pathOf(change, change.current_path ? "current_path" : "path");
  const isDeleted = change.action === "delete";
  const tab = change.kind === "directory" ? "files" : "view";
  return html`<${FileRow}
    icon=${isDeleted ? "trash" : iconOf(change)}
    tone=${isDeleted ? "neutral" : "info"}
    title=${nameOf(path)}
    href=${folderURL(change.folder, isDeleted ? "versions" : tab, path)}
    place=${placeOf(change.folder, parentOf(path))}
    facts=${[`${whatHappened(change)} by ${authorOf(change)}`, briefTime(change.saved ?? change.time)]}
  >
    <${Undo} change=${change} path=${pathOf(change)} subject=${nameOf(path)} />
  <//>`;
}

/** @param {{change: Api.RecentChange, move: Api.FolderMove}} props */
function Move({ change, move }) {
  const path = pathOf(change, change.current_path ? "current_path" : "path");
  const subject = change.count ? `${change.estimate ? "about " : ""}${count(change.count, "file")}` : nameOf(path);
  const directory = change.count ? path : parentOf(path);
  const showsArrival = change.folder === move.to;
  const ask = () =>
    openDialog(UndoDialog, { folder: change.folder, rev: change.revision, name: `the move of ${subject}` });
  return html`<${FileRow}
    icon=${change.count ? "copy" : iconOf(change)}
    tone="info"
    title=${`Moved ${subject} ${move.back ? "back to" : "to"} ${titleOf(move.to)}`}
    href=${folderURL(move.to, "files", showsArrival ? directory : "")}
    place=${`From ${titleOf(move.from)}`}
    facts=${[`Moved by ${authorOf(change)}`, briefTime(change.saved ?? change.time)]}
  >
    ${
      canRestore(move.from) &&
      canRestore(move.to) &&
      html`<${Button} class="quiet" aria-label="Undo the move of ${subject}" action=${ask}>Undo<//>`
    }
  <//>`;
}

/** @param {{change: Api.RecentChange}} props */
function Burst({ change }) {
  const { folder, action } = change;
  const path = pathOf(change);
  const isDeleted = action === "delete";
  const title = `${change.estimate ? "About " : ""}${count(change.count ?? 0, "file")}`;
  function remedy() {
    // Otherwise Undo beside "6 files deleted" would also take back the edits that were saved with them.
    if (change.whole_revision) return html`<${Undo} change=${change} path="" subject=${title} />`;
    const canRecover = isDeleted && canRestore(folder) && (change.count ?? 0) <= MAX_RECOVERED;
    if (!canRecover) return html`<a class="button quiet" href=${folderURL(folder, "timeline")}>Details</a>`;
    return html`<${Button} class="quiet" aria-label="Undo the deletion of ${title}" action=${() => askToRecover(change)}
      >Undo<//
    >`;
  }
  return html`<${FileRow}
    icon=${isDeleted ? "trash" : "copy"}
    tone=${isDeleted ? "neutral" : "info"}
    title=${title}
    href=${isDeleted ? folderURL(folder, "deleted") : folderURL(folder, "files", path)}
    place=${placeOf(folder, path)}
    facts=${[`${verbs[action]} by ${authorOf(change)}`, briefTime(change.saved ?? change.time)]}
  >
    ${remedy()}
  <//>`;
}

/**
 * askToRecover offers to recover what a burst has deleted, as when a selection was deleted in one revision for each
 * file. Undoing all revisions of the burst would also take back the other changes that were saved in between.
 * @param {Api.RecentChange} burst
 */
async function askToRecover({ folder, node, revision: last, first_revision: first = last }) {
  /** @type {Api.RequestOf<"browse">} */
  const request = { target: target(folder), deleted: true, recursive: true, sort: "time", descending: true };
  const items = [];
  let cursor;
  do {
    const page = await loadPage(request, cursor);
    const sinceFirst = page.items.filter(({ deleted }) => deleted && !isLater(first, deleted.revision));
    const ofBurst = sinceFirst.filter(({ deleted }) => deleted?.node === node && !isLater(deleted.revision, last));
    items.push(...ofBurst.map(itemOf));
    cursor = sinceFirst.length > 0 ? page.next : undefined; // The pages that follow are older still.
  } while (cursor);
  if (items.length === 0) throw new Error("these files are no longer among the deleted ones");
  openDialog(BatchDialog, { folder, items, operation: "undelete" });
}

/** @param {{change: Api.RecentChange, path: string, subject: string}} props */
function Undo({ change, path, subject }) {
  const { folder, revision } = change;
  if (!canRestore(folder)) return null;
  const name = `the change to ${subject}`;
  const ask = () => openDialog(UndoDialog, { folder, path, rev: revision, name, files: change.count });
  return html`<${Button} class="quiet" aria-label="Undo ${name}" action=${ask}>Undo<//>`;
}
