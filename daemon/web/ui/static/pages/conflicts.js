import { Button, notify } from "../components/actions.js";
import { Card, Empty, Loaded, PageHeader } from "../components/basic.js";
import { isComparedAsText, LabeledPreview, TextDiff } from "../components/compare.js";
import { MergeOffer } from "../components/merge.js";
import { ComingConflicts } from "../components/waiting.js";
import { call, download } from "../lib/api.js";
import { bytes, dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf, versionAt } from "../lib/path.js";
import { conflictURL } from "../lib/router.js";
import { admin, folderNamed, refresh, titleOf, useChange } from "../lib/session.js";
import { html } from "../lib/view.js";

/** @import { Query } from "../lib/router.js" */
/** @import { Status } from "../lib/status.js" */
/** @typedef {Api.ConflictSide | null | undefined} Side A deleted side is missing. */

/** @param {{status?: Status, query: Query}} props Only the administrator has a status. */
export function Conflicts({ status, query }) {
  const change = useChange();
  const version = status?.folders.map((folder) => `${folder.head_revision}:${folder.conflicts_open}`).join() ?? change;
  const conflicts = useLoad((signal) => call("conflicts", {}, signal), "", version);
  /** @param {Api.ListConflict} answer */
  function content({ items, more }) {
    if (items.length === 0) {
      if (status?.folders.some((folder) => folder.tentative?.edited_on_both_sides)) return null;
      return html`<${Card}
        ><${Empty} icon="circle-check" title="No conflicts"
          >If a file is edited in two places at once, both versions appear here.<//
        ><//
      >`;
    }
    // The oldest is the default, so that a new conflict does not replace the one being read.
    const selected =
      items.find(({ id }) => id === query.id) ?? items.reduce((a, b) => (new Date(a.time) < new Date(b.time) ? a : b));
    const detail = html`<${Conflict} key=${selected.id} conflict=${selected} onResolved=${conflicts.reload} />`;
    if (items.length === 1) return detail;
    /** @param {Api.Conflict} conflict */
    const link = (conflict) =>
      html`<a href=${conflictURL(conflict.id)} aria-current=${conflict === selected}>
        <span class="title">${display(pathOf(conflict))}</span
        ><small>${titleOf(conflict.folder)} · ${dateTime(conflict.time)}</small>
      </a>`;
    return html`<div class="master-detail">
      <${Card} title="Open conflicts">
        <nav class="choices" aria-label="Conflicts">${items.map(link)}</nav>
        ${more && html`<p class="padded muted">More appear as you resolve these.</p>`}
      <//>
      ${detail}
    </div>`;
  }
  return html`<${PageHeader} title="Conflicts" subtitle="Merge the edits or choose a version. Both stay in history." />
    ${status && html`<${ComingConflicts} status=${status} />`}
    <${Loaded} from=${conflicts}>${content}<//>`;
}

/**
 * Conflict does not refresh by itself. The daemon refuses a choice about outdated versions.
 * @param {{conflict: Api.Conflict, onResolved: () => void}} props
 */
function Conflict({ conflict, onResolved }) {
  const { folder } = conflict;
  const path = pathOf(conflict);
  const mayResolve = Boolean(admin.value) || Boolean(folderNamed(folder)?.write);
  const request = { folder, number: Number(conflict.id.split("#").at(-1)) };
  const detail = useLoad((signal) => call("conflicts/draft", request, signal));
  /** @param {Side} side */
  const content = (side) => (side?.kind === "file" ? versionAt(folder, pathOf(side), side.revision) : undefined);

  /** @param {"conflicts/resolve" | "conflicts/merge"} operation @param {{keep: string} | {text: string}} choice */
  async function submit(operation, choice) {
    let result;
    try {
      result = await call(operation, { ...request, ...choice, if_unchanged_since: detail.data?.conflict.revision });
    } catch (error) {
      detail.reload();
      throw error;
    }
    const keptAs = result.kept_as ? `. The copy is now ${result.kept_as}` : "";
    const queued = result.local ? ". This will be added to history when enough machines are online" : "";
    notify(`Resolved the conflict in ${display(path)}${keptAs}${queued}`);
    refresh();
    onResolved();
  }
  /** @param {string} keep */
  const resolve = (keep) => () => submit("conflicts/resolve", { keep });
  /** @param {string} text */
  const merge = (text) => submit("conflicts/merge", { text });

  /** @param {Side} side @param {string} keep @param {string} author @param {ReturnType<typeof content>} base */
  function column(side, keep, author, base) {
    const place = keep === "current" ? "In the file now" : "Set aside";
    const version = content(side);
    return html`<div>
      <div class="stack padded side">
        <div>
          <h3>${base ? `What ${author} changed` : `From ${author}`}</h3>
          <p class="muted">
            ${side ? `${place} · saved ${dateTime(side.time)} · ${side.kind === "file" ? bytes(side.size) : side.kind}` : "Deleted"}
          </p>
        </div>
        <div class="inline">
          ${mayResolve && html`<${Button} action=${resolve(keep)}>Keep the version from ${author}<//>`}
          ${version && html`<${Button} icon="download" action=${() => download(version)}>Download<//>`}
        </div>
      </div>
      ${base && html`<${TextDiff} before=${base} after=${version} />`}
      ${!isComparedAsText(path) && side?.kind === "file" && html`<${LabeledPreview} folder=${folder} path=${pathOf(side)} rev=${side.revision} size=${side.size} label="From ${author}" />`}
    </div>`;
  }

  /** @param {Api.ConflictDraft} draft */
  function sides(draft) {
    const { current, other } = draft.conflict;
    const base = draft.has_base && isComparedAsText(path) ? content(draft.conflict.base) : undefined;
    const comparesSides = !base && isComparedAsText(path) && Boolean(content(current) ?? content(other));
    const readOnly = html`<p class="padded muted">Someone who can change this folder has to choose between these.</p>`;
    return html`${mayResolve ? html`<${MergeOffer} draft=${draft} path=${path} save=${merge} />` : readOnly}
      <div class="halves ${base ? "changes" : ""}">
        ${column(current, "current", draft.current_author, base)}${column(other, "other", draft.other_author, base)}
      </div>
      ${comparesSides && html`<${TextDiff} split before=${content(current)} after=${content(other)} />`}`;
  }
  return html`<${Card}
    title="${titleOf(folder)} / ${display(path)}"
    actions=${detail.data && mayResolve && html`<${Button} action=${resolve("both")}>Keep both files<//>`}
  >
    <${Loaded} from=${detail}>${sides}<//>
  <//>`;
}
