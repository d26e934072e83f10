// The checkpoints in which this machine holds back erased history, and the files in one.
import { Button, Dialog, notify, openDialog } from "../components/actions.js";
import { DirectoryField } from "../components/addfolder.js";
import { Badge, Card, Empty, ErrorNotice, Loaded, Notice, PageHeader, Pager, Sentence } from "../components/basic.js";
import { EntryRow, EntryTable, labelWithin, ListingPager, useSearch } from "../components/entries.js";
import { Breadcrumbs, loadLog } from "../components/history.js";
import { PrivateGate } from "../components/private.js";
import { call, download } from "../lib/api.js";
import { authorOf, bytes, capitalize, count, dateTime, number } from "../lib/format.js";
import { useDebounced, useLoad, usePages } from "../lib/hooks.js";
import { useListing } from "../lib/listing.js";
import { baseName, display, pathOf, revision, target } from "../lib/path.js";
import { sizeOf } from "../lib/plan.js";
import { checkpointURL } from "../lib/router.js";
import { proposedDirectory, titleOf } from "../lib/session.js";
import { html, useState } from "../lib/view.js";

/** @import { Route } from "../lib/router.js" */
/** @typedef {{target: Api.Target, rev: Api.Rev}} Version */

/** @param {Route} props */
export function Checkpoints({ checkpoint, checkpointFolder, path, query }) {
  const list = useLoad((signal) => call("checkpoints", { name: checkpoint }, signal), checkpoint);
  /** @param {Api.ListCheckpoint} answer */
  function browse({ items: [found] }) {
    const folder = found.folders?.find(({ name }) => name === checkpointFolder);
    if (!folder) return html`<${Summaries} checkpoints=${[found]} />`;
    return html`<${PrivateGate} key=${folder.id} owner=${folder.private_to}
      ><${Browser} checkpoint=${found} folder=${folder} path=${path} rev=${query.rev ?? folder.head_revision}
    /><//>`;
  }
  /** @param {Api.ListCheckpoint} answer */
  function overview({ items }) {
    if (items.length > 0) return html`<${Summaries} checkpoints=${items} />`;
    return html`<${Card}
      ><${Empty} icon="clock" title="No checkpoints"
        >This machine is not holding back any history. Your other machines may be.<//
      ><//
    >`;
  }
  return html`<${PageHeader}
      title=${checkpoint ? `Checkpoint ${checkpoint}` : "Checkpoints"}
      subtitle="Before this machine erases history, it keeps a copy that no other machine can drop."
    />
    <${Loaded} from=${list}>${checkpoint ? browse : overview}<//>`;
}

/** @param {Api.Checkpoint} checkpoint */
const expiry = ({ expires }) => (expires ? `Expires ${dateTime(expires)}` : "Does not expire");

/**
 * Summaries shows the newest checkpoint first. The sizes follow later, because measuring them reads all history.
 * @param {{checkpoints: Api.Checkpoint[]}} props
 */
function Summaries({ checkpoints }) {
  const measured = useLoad((signal) => call("checkpoints", { sizes: true }, signal));
  /** @param {string} name */
  const sizeOf = (name) => measured.data?.items.find((item) => item.name === name)?.size;
  return checkpoints
    .toReversed()
    .map(
      (checkpoint) =>
        html`<${Summary} key=${checkpoint.name} checkpoint=${checkpoint} size=${sizeOf(checkpoint.name)} />`,
    );
}

/** @param {{checkpoint: Api.Checkpoint, size?: number | null}} props */
function Summary({ checkpoint, size }) {
  const { name, taken, causes, error } = checkpoint;
  const folders = checkpoint.folders?.filter(({ private_to }) => !private_to);
  /** @param {Api.CheckpointCause} cause */
  const cause = ({ why, count }) => html`<li>${capitalize(why)}${count > 1 && ` (${number(count)} times)`}</li>`;
  /** @param {Api.CheckpointFolder} folder */
  const row = (folder) =>
    html`<tr key=${folder.id}>
      <td>
        <strong>${titleOf(folder.name)}</strong>
        <p class="muted">
          Up to revision ${folder.head_revision}${folder.head_time && ` of ${dateTime(folder.head_time)}`}
        </p>
      </td>
      <td class="numeric">
        <a
          class="button"
          aria-label="Browse ${titleOf(folder.name)} in ${name}"
          href=${checkpointURL(name, folder.name)}
          >Browse</a
        >
      </td>
    </tr>`;
  return html`<${Card} title=${name} actions=${html`<${Badge} label=${expiry(checkpoint)} />`}>
    <div class="stack padded">
      <ul>
        ${causes?.map(cause)}
      </ul>
      <p class="muted">Taken ${dateTime(taken)}${size != null && ` · Holds back ${bytes(size)}`}</p>
      <${ErrorNotice} error=${error && { message: error }} />
    </div>
    <table>
      <tbody>
        ${folders?.map(row)}
      </tbody>
    </table>
  <//>`;
}

/** @param {{checkpoint: Api.Checkpoint, folder: Api.CheckpointFolder, path: string, rev: string | number}} props */
function Browser({ checkpoint, folder, path, rev }) {
  /** @param {string} path */
  const targetOf = (path) => ({ ...target(folder.name, path), checkpoint: checkpoint.name });
  /** @param {string} path */
  const versionOf = (path) => ({ target: targetOf(path), rev: revision(rev) });
  /** @param {string} path @param {string | number} rev */
  const urlOf = (path, rev) => checkpointURL(checkpoint.name, folder.name, path, rev);
  /** @param {string} path */
  const restore = (path) => () => openDialog(RestoreDialog, { folder, path, version: versionOf(path) });
  const restoreAll = html`<button onClick=${restore(path)}>
    ${path ? "Restore this folder" : "Restore all files"}
  </button>`;
  return html`<${Notice} actions=${restoreAll}>
      You are looking at revision ${rev} of ${titleOf(folder.name)}. If these files are already damaged, choose an
      earlier revision below.
    <//>
    <${Listing}
      key=${path}
      folder=${folder}
      path=${path}
      versionOf=${versionOf}
      urlOf=${(/** @type {string} */ dir) => urlOf(dir, rev)}
      restore=${restore}
    />
    <${Revisions} target=${targetOf("")} shown=${+rev} urlOf=${(/** @type {number} */ rev) => urlOf("", rev)} />`;
}

/**
 * @param {{folder: Api.CheckpointFolder, path: string, versionOf: (path: string) => Version,
 *   urlOf: (path: string) => string, restore: (path: string) => () => void}} props
 */
function Listing({ folder, path, versionOf, urlOf, restore }) {
  const [search, searchBox] = useSearch();
  const pages = useListing({ ...versionOf(path), search, recursive: search !== "" });
  /** @param {Api.ListEntry} entry */
  function row(entry) {
    const entryPath = pathOf(entry);
    const label = labelWithin(path, entryPath);
    const href = entry.kind === "directory" ? urlOf(entryPath) : null;
    const actions = html`${entry.kind === "file" && html`<${Button} class="quiet" icon="download" title="Download" aria-label="Download ${label}" action=${() => download(versionOf(entryPath))} />`}
      <${Button}
        class="quiet"
        icon="rotate-ccw"
        title="Restore"
        aria-label="Restore ${label}"
        action=${restore(entryPath)}
      />`;
    return html`<${EntryRow} key=${entryPath} entry=${entry} label=${label} href=${href}>
      ${entry.purged ? html`<${Badge} label="Purged" />` : actions}
    <//>`;
  }
  /** @param {Api.BrowseResponse} page */
  function table(page) {
    if (page.items.length > 0) return html`<${EntryTable} event="Modified">${page.items.map(row)}<//>`;
    return html`<${Empty} icon="folder" title=${search ? "No names match" : "This folder is empty"} />`;
  }
  return html`<${Card}>
    <header><${Breadcrumbs} folder=${folder.name} path=${path} urlOf=${urlOf} />${searchBox}</header>
    <${Loaded} from=${pages}>${table}<//>
    <${ListingPager} pages=${pages} />
  <//>`;
}

/** @param {{target: Api.Target, shown: number, urlOf: (rev: number) => string}} props */
function Revisions({ target, shown, urlOf }) {
  const pages = usePages((before, signal) => loadLog("commit", { target, sample: 1 }, before, signal), target);
  /** @param {Api.LogCommit} commit */
  const row = (commit) =>
    html`<tr key=${commit.revision}>
      <td>
        <a href=${urlOf(commit.revision)} onClick=${() => scrollTo(0, 0)}>Revision ${commit.revision}</a>
        <p class="muted">
          ${dateTime(commit.time)} · ${authorOf(commit)} ${commit.tally && ` · ${sizeOf(commit.tally)}`}
        </p>
      </td>
      <td class="numeric">${commit.revision === shown && html`<${Badge} tone="info" label="Shown" />`}</td>
    </tr>`;
  /** @param {{items: Api.LogCommit[]}} page */
  const table = ({ items }) =>
    html`<table>
      <tbody>
        ${items.map(row)}
      </tbody>
    </table>`;
  return html`<${Card} title="Revisions"><${Loaded} from=${pages}>${table}<//><${Pager} pages=${pages} /><//>`;
}

/** @param {Api.Result} result */
const written = (result) => result.files + result.symlinks;

/**
 * RestoreDialog previews and then writes a version to the folder's directory, or to another one.
 * @param {{folder: Api.CheckpointFolder, path: string, version: Version}} props
 */
function RestoreDialog({ folder, path, version }) {
  const [to, setTo] = useState(folder.path || proposedDirectory(titleOf(folder.name)));
  const settled = useDebounced(to);
  const preview = useLoad((signal) => call("restore", { ...version, to: settled, dry_run: true }, signal), settled);
  const name = display(baseName(path)) || folder.name;
  async function restore() {
    const { result } = await call("restore", { ...version, to });
    const done = `Restored ${count(written(result), "file")} to ${result.to}`;
    if (result.failed === 0) return notify(done);
    preview.reload();
    const message = `${done}, but ${count(result.failed, "item")} could not be written`;
    throw Object.assign(new Error(message), { paths: result.problems });
  }
  /** @param {Api.RestoreResponse} plan */
  const describe = ({ result, synced, notice }) =>
    html`<p>
      <${Sentence} text=${notice} />This writes ${count(written(result), "file")}${" "}
      (${bytes(result.bytes)})${synced && ", which will sync to your other machines"}.
      ${result.unchanged > 0 && ` It skips ${count(result.unchanged, "identical file")}.`}
      ${result.replaced > 0 && html` It moves ${count(result.replaced, "replaced file")} to <code>.lockstep/reverted</code>.`}
      ${result.failed > 0 && ` It skips ${count(result.failed, "item")} because something else is in the way.`}
      ${" "}Nothing is deleted.
    </p>`;
  const changes = preview.data && written(preview.data.result) + preview.data.result.directories;
  return html`<${Dialog}
    title="Restore ${name} from revision ${version.rev.number}?"
    submit="Restore"
    action=${restore}
    disabled=${to !== settled || !changes}
  >
    <${DirectoryField}
      value=${to}
      onValue=${setTo}
      help="Choose the synced folder to put the files back, or another directory to get a copy."
    />
    <${Loaded} from=${preview}>${describe}<//>
  <//>`;
}
