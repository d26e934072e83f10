import { openDialog } from "../components/actions.js";
import { ActionBadge, Badge, Card, Empty, Loaded, Pager, Provisional } from "../components/basic.js";
import { loadLog, TimePicker } from "../components/history.js";
import { RollbackDialog } from "../components/restore.js";
import { UndoDialog } from "../components/undo.js";
import { call } from "../lib/api.js";
import { byWhom, clock, dateTime, day, number, revisionName, revisionTitle } from "../lib/format.js";
import { useLoad, usePages } from "../lib/hooks.js";
import { display, pathOf, revision, target } from "../lib/path.js";
import { sizeOf } from "../lib/plan.js";
import { folderURL, navigate } from "../lib/router.js";
import { admin, canRestore, titleOf, useChange } from "../lib/session.js";
import { html, useState } from "../lib/view.js";

const SAMPLE_SIZE = 3;
/** @type {Record<string, string>} */
const origins = {
  resolve: "Conflict resolved",
  merge: "Automatic merge",
  import: "Import",
  transaction: "Transaction",
  forget: "Stopped tracking",
  "set-aside": "Not in the folder",
};

/** @param {Api.LogCommit} commit */
const previous = (commit) => (commit.queued ? (commit.previous ?? 0) : commit.revision - 1);

/** @param {Api.LogCommit} commit */
function originOf({ origin = "", target, move }) {
  if (move) return `Moved ${move.back ? "back " : ""}from ${titleOf(move.from)} to ${titleOf(move.to)}`;
  if (origin === "rollback") return target ? `Restored from ${revisionName(target)}` : "Restored";
  if (origin === "undo") return target ? `Undo of ${revisionName(target)}` : "Undo";
  return origins[origin];
}

/** @param {import("./folder.js").PageProps} props */
export function Timeline({ folder, query: { until } }) {
  const { name } = folder;
  const version = useChange();
  const pages = usePages(
    (before, signal) => loadLog("commit", { target: target(name), until, sample: SAMPLE_SIZE }, before, signal),
    [until],
    version,
  );
  const newest = { target: target(name), limit: 1, steps: true };
  const latest = useLoad((signal) => call("log", newest, signal), "", version);
  const head = latest.data?.items[0]?.commit?.revision ?? 0;
  const tags =
    useLoad(async (signal) => admin.value && call("tags", { folder: name }, signal), "", version).data?.items ?? [];
  /** @param {string | null} time */
  const jump = (time) => navigate(folderURL(name, "timeline", "", { until: time }));

  /** @param {{items: Api.LogCommit[]}} page */
  function list({ items }) {
    if (items.length === 0) {
      return html`<${Empty} icon="clock" title=${until ? "No revisions before that time" : "No revisions yet"}
        >Every change to this folder appears here.<//
      >`;
    }
    return [...Map.groupBy(items, (commit) => day(commit.time))].map(
      ([date, commits]) =>
        html`<div key=${date}>
          <h3 class="day">${date}</h3>
          <ul class="rows timeline">
            ${commits.map((commit) => html`<${Commit} key=${commit.revision} folder=${name} head=${head} commit=${commit} tags=${tags} />`)}
          </ul>
        </div>`,
    );
  }
  const controls = html`<${TimePicker}
      label="Jump to"
      value=${until}
      onValue=${jump}
    />${until && html`<button onClick=${() => jump(null)}>Show latest</button>`}`;
  const chart = { folder: { name, head_revision: head }, selected: until, onSelect: jump };
  return html`${admin.value && html`<${admin.value.ActivityChart} ...${chart} />`}
    <${Card} title="Revisions" actions=${controls}><${Loaded} from=${pages}>${list}<//><${Pager} pages=${pages} /><//>`;
}

/** @param {{folder: string, head: number, commit: Api.LogCommit, tags: Api.Tag[]}} props */
function Commit({ folder, head, commit, tags }) {
  const [expanded, setExpanded] = useState(false);
  const rev = commit.revision;
  const sample = commit.sample ?? [];
  const origin = originOf(commit);
  const undoLabel = rev === head ? `Undo the latest change, ${revisionName(rev)}` : `Undo ${revisionName(rev)}`;
  const hasSuccessor = commit.queued ? rev !== head : rev < head; // The numbers of queued saves have no order.
  const showAll = commit.tally ? `Show the changes to ${sizeOf(commit.tally)}` : "Show all changes";
  const rollBack = () => openDialog(RollbackDialog, { folder, to: rev });
  return html`<li>
    <time class="muted" datetime=${commit.time}>${clock(commit.time)}</time>
    <div class="grow">
      <div class="inline">
        <span class="title">${revisionTitle(commit)}</span><span class="muted">${byWhom(commit)}</span>
        ${commit.queued && html`<${Badge} tone="warn" label="Not in history yet" />`}
        ${commit.carrier && html`<span class="muted">carried by ${commit.carrier}</span>`}
        ${commit.saved && html`<span class="muted">saved ${dateTime(commit.saved)}</span>`}
        ${origin && html`<${Badge} tone="warn" label=${origin} />`}
        ${tags.filter((tag) => tag.revision === rev).map((tag) => html`<${Badge} label=${tag.name} />`)}
      </div>
      <p class="muted">${commit.message}</p>
      ${
        expanded
          ? html`<${AllChanges} folder=${folder} commit=${commit} />`
          : html`<ul class="changes">
              ${sample.map((change) => changeRow(folder, commit, change))}
            </ul>`
      }
      ${
        sample.length === SAMPLE_SIZE &&
        commit.changes > SAMPLE_SIZE &&
        html`<button class="link" aria-expanded=${expanded} onClick=${() => setExpanded(!expanded)}>
          ${expanded ? "Show fewer" : showAll}
        </button>`
      }
    </div>
    <div class="inline">
      <a class="button" aria-label="Browse ${revisionName(rev)}" href=${folderURL(folder, "files", "", { rev })}
        >Browse</a
      >
      ${canRestore(folder) && html`<button aria-label=${undoLabel} onClick=${() => openDialog(UndoDialog, { folder, rev })}>Undo</button>`}
      ${hasSuccessor && canRestore(folder) && html`<button aria-label="Roll back to here, ${revisionName(rev)}" onClick=${rollBack}>Roll back to here</button>`}
    </div>
  </li>`;
}

/** @param {{folder: string, commit: Api.LogCommit}} props */
function AllChanges({ folder, commit }) {
  const changes = useLoad((signal) =>
    call("show", { target: target(folder), rev: revision(commit.revision), limit: 500 }, signal),
  );
  /** @param {Api.ShowResponse} shown */
  const list = ({ items, more }) =>
    html`<ul class="changes scroll">
      ${items.map((change) => changeRow(folder, commit, change))}
      ${more && html`<li class="muted">Only the first ${number(items.length)} are shown.</li>`}
    </ul>`;
  return html`<${Loaded} from=${changes}>${list}<//>`;
}

/** @param {string} folder @param {Api.LogCommit} commit @param {Api.PathChange} change */
function changeRow(folder, commit, change) {
  const rev = commit.revision;
  const path = pathOf(change);
  const isDirectory = (change.new ?? change.old)?.kind === "directory";
  const href = isDirectory
    ? folderURL(folder, "files", path, { rev: change.new ? rev : previous(commit) })
    : folderURL(folder, "versions", path, { rev });
  return html`<li>
    <${ActionBadge} action=${change.action} edited=${change.edited} />
    <span>
      ${change.action === "rename" && html`<span class="muted">${display(pathOf(change, "from"))} → </span>`}
      <a href=${href}>${display(path)}${isDirectory && "/"}</a>
      ${change.new?.provisional && html` <${Provisional} />`}
    </span>
  </li>`;
}
