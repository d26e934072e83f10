import { Button, notify } from "../components/actions.js";
import { Card, Empty, Loaded, PageHeader } from "../components/basic.js";
import { ImagePreview, isImage, TextDiff } from "../components/compare.js";
import { call, download } from "../lib/api.js";
import { bytes, dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf, versionAt } from "../lib/path.js";
import { html } from "../lib/view.js";

export function Conflicts({ status, query }) {
  const version = status.folders.map((folder) => `${folder.head_revision}:${folder.conflicts_open}`).join();
  const conflicts = useLoad((signal) => call("conflicts", {}, signal), "", version);
  function content({ items, more }) {
    if (items.length === 0) {
      return html`<${Card}
        ><${Empty} icon="circle-check" title="No conflicts"
          >If two machines edit the same file at once, both versions appear here.<//
        ><//
      >`;
    }
    // The oldest is the default, so that a new conflict does not replace the one being read.
    const selected =
      items.find(({ id }) => id === query.id) ?? items.reduce((a, b) => (new Date(a.time) < new Date(b.time) ? a : b));
    const detail = html`<${Conflict} key=${selected.id} conflict=${selected} onResolved=${conflicts.reload} />`;
    if (items.length === 1) return detail;
    const link = (conflict) =>
      html`<a href="#/conflicts?id=${encodeURIComponent(conflict.id)}" aria-current=${conflict === selected}>
        <span class="title">${display(pathOf(conflict))}</span
        ><small>${conflict.folder} · ${dateTime(conflict.time)}</small>
      </a>`;
    return html`<div class="master-detail">
      <${Card} title="Open conflicts">
        <nav class="choices" aria-label="Conflicts">${items.map(link)}</nav>
        ${more && html`<p class="padded muted">More appear as you resolve these.</p>`}
      <//>
      ${detail}
    </div>`;
  }
  return html`<${PageHeader} title="Conflicts" subtitle="Choose what to keep. The other version stays in history." />
    <${Loaded} from=${conflicts}>${content}<//>`;
}

// Conflict does not refresh by itself. The daemon refuses a choice about outdated versions.
function Conflict({ conflict, onResolved }) {
  const { folder } = conflict;
  const path = pathOf(conflict);
  const request = { folder, number: Number(conflict.id.split("#").at(-1)) };
  const detail = useLoad((signal) => call("conflicts/show", request, signal));
  const content = (side) => (side?.kind === "file" ? versionAt(folder, pathOf(side), side.revision) : undefined);

  const resolve = (keep) => async () => {
    try {
      await call("conflicts/resolve", { ...request, keep, if_unchanged_since: detail.data.revision });
    } catch (error) {
      detail.reload();
      throw error;
    }
    notify(`Resolved the conflict in ${display(path)}`);
    onResolved();
  };

  function column(side, keep, label) {
    return html`<div class="stack padded side">
      <div>
        <h3>${label}${side && `, from ${side.node}`}</h3>
        <p class="muted">
          ${side ? `${dateTime(side.time)} · ${side.kind === "file" ? bytes(side.size) : side.kind}` : "Deleted"}
        </p>
      </div>
      <div class="inline">
        <${Button} class="primary" action=${resolve(keep)}>Keep ${keep}<//>
        ${content(side) && html`<${Button} icon="download" action=${() => download(content(side))}>Download<//>`}
      </div>
    </div>`;
  }

  function comparison(current, other) {
    const image = (side) =>
      html`<div>
        ${content(side) && html`<${ImagePreview} version=${content(side)} path=${path} size=${side.size} label="From ${side.node}" />`}
      </div>`;
    if (isImage(path)) return html`<div class="halves">${image(current)}${image(other)}</div>`;
    return (
      (content(current) || content(other)) &&
      html`<${TextDiff} split before=${content(current)} after=${content(other)} />`
    );
  }

  const sides = ({ current, other }) =>
    html`<div class="halves">
        ${column(current, "current", "Current version")}${column(other, "other", "Other version")}
      </div>
      ${comparison(current, other)}`;
  return html`<${Card}
    title="${folder} / ${display(path)}"
    actions=${detail.data && html`<${Button} action=${resolve("both")}>Keep both<//>`}
  >
    <${Loaded} from=${detail}>${sides}<//>
  <//>`;
}
