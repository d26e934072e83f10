// The versions of one file.
import { Button, openDialog } from "../components/actions.js";
import { ActionBadge, Card, Empty, Loaded, Pager } from "../components/basic.js";
import { isComparedAsText, LabeledPreview, TextDiff } from "../components/compare.js";
import { iconOf } from "../components/entries.js";
import { makeLink, mayBeText } from "../components/fileactions.js";
import { Breadcrumbs, loadLog } from "../components/history.js";
import { Preview } from "../components/preview.js";
import { RollbackDialog } from "../components/restore.js";
import { RestoreSetAsideDialog } from "../components/setaside.js";
import { call, download } from "../lib/api.js";
import { authorOf, bytes, byWhom, dateTime, revisionTitle } from "../lib/format.js";
import { useLoad, usePages } from "../lib/hooks.js";
import { isGone, locate } from "../lib/listing.js";
import { decode, display, itemOf, pathOf, target, versionAt } from "../lib/path.js";
import { conflictURL, folderURL, followRename } from "../lib/router.js";
import { admin, canRestore, useChange } from "../lib/session.js";
import { html, useRef, useState } from "../lib/view.js";

/** @param {Api.LogVersion} [version] */
const hasContent = (version) =>
  version?.kind === "file" && version.action !== "delete" && !version.to && !version.purged;

/**
 * isSetAside reports whether a version is only in history, or in a conflict copy. It never was the current one.
 * @param {Api.LogVersion} [version]
 */
const isSetAside = (version) => version?.action === "set-aside";

// How many versions are read to find one that was not set aside.
const LOOKBACK = 30;

/**
 * useFollowedRenames keeps the page with the file that it has shown, when that or a directory above it is renamed.
 * @param {string} folder @param {string} path @param {Api.LogVersion} [latest]
 */
function useFollowedRenames(folder, path, latest) {
  const shown = useRef(/** @type {string | undefined} */ (undefined));
  if (latest && !latest.to) shown.current = latest.id;
  /** @param {AbortSignal} signal */
  async function follow(signal) {
    if (!shown.current) return;
    try {
      const now = await locate(folder, { id: shown.current, path }, signal);
      if (!signal.aborted && decode(now.path) !== decode(path)) followRename(now.path);
    } catch (error) {
      if (!isGone(/** @type {Failure} */ (error))) throw error;
    }
  }
  useLoad(follow, [shown.current], useChange());
}

/** @param {import("./folder.js").PageProps} props */
export function Versions({ folder, path, query }) {
  const { name } = folder;
  const head = useChange();
  const request = { target: target(name, path) };
  const pages = usePages((before, signal) => loadLog("version", request, before, signal), path, head);
  // The selected version is loaded separately, because it need not be on the current page.
  const selection = useLoad(
    async (signal) => {
      /** @param {Api.RequestOf<"log">} options */
      const log = (options) =>
        call("log", { ...request, ...options }, signal).then(({ items }) => items.map((entry) => entry.version));
      const [newest, through] = await Promise.all([
        log({ limit: LOOKBACK }),
        log({ limit: LOOKBACK, through: Number(query.rev ?? 0) }),
      ]);
      const [version, ...older] = query.rev ? through : through.filter((v) => !v?.conflict);
      const latest = newest.find((v) => !isSetAside(v));
      return { latest, version, previous: older.find((v) => !isSetAside(v)) };
    },
    [path, query.rev],
    head,
  );
  useFollowedRenames(name, path, selection.data?.latest);
  const [mode, setMode] = useState("Changes");

  /** @param {Api.LogVersion} version */
  const link = (version) =>
    html`<a
      key="${version.revision} ${version.path}"
      href=${folderURL(name, "versions", path, { rev: version.revision })}
      aria-current=${version.revision === selection.data?.version?.revision}
    >
      <span class="inline"
        ><span class="title">${revisionTitle(version)}</span
        ><${ActionBadge} action=${version.action} edited=${version.edited}
      /></span>
      <small>${dateTime(version.saved ?? version.time)} · ${authorOf(version)}${version.purged && " · purged"}</small>
      ${version.provisional && html`<small>Provisional, not on disk</small>`}
      ${pathOf(version) !== path && !isSetAside(version) && html`<small>as ${display(pathOf(version))}</small>`}
    </a>`;
  return html`<div><${Breadcrumbs} folder=${name} path=${path} /></div>
    <div class="master-detail">
      <${Card} title="Versions">
        <${Loaded} from=${pages}
          >${() => html`<nav class="choices" aria-label="Versions">${pages.data?.items.map(link)}</nav>`}<//
        >
        <${Pager} pages=${pages} />
      <//>
      <${Card}
        ><${Loaded} from=${selection}
          >${() => html`<${Version} access=${folder} mode=${mode} setMode=${setMode} ...${selection.data} />`}<//
        ><//
      >
    </div>
    ${admin.value && html`<${admin.value.PurgeOption} folder=${name} path=${path} />`}`;
}

/**
 * @param {object} props
 * @param {Api.SessionFolder} props.access
 * @param {Api.LogVersion} [props.version]
 * @param {Api.LogVersion} [props.previous]
 * @param {Api.LogVersion} [props.latest]
 * @param {string} props.mode
 * @param {(mode: string) => void} props.setMode
 */
function Version({ access, version, previous, latest, mode, setMode }) {
  const folder = access.name;
  if (!version) return html`<${Empty} icon="file" title="This version is not in history" />`;
  const path = pathOf(version);
  /** @param {Api.LogVersion} v */
  const restore = (v) => () =>
    isSetAside(v)
      ? openDialog(RestoreSetAsideDialog, { folder, path: pathOf(v), rev: v.revision })
      : openDialog(RollbackDialog, { folder, ...itemOf(v), to: v.revision });
  if (version.to) {
    const to = pathOf(version, "to");
    return html`<${Empty} icon="file" title="This file was renamed"
      ><a href=${folderURL(folder, "versions", to)}>${display(to)}</a><//
    >`;
  }
  if (version.action === "delete") {
    return html`<${Empty} icon="trash" title="Deleted ${byWhom(version)}">
      ${previous && !previous.purged && canRestore(folder) && html`<${Button} icon="rotate-ccw" action=${restore(previous)}>Restore the previous version<//>`}
    <//>`;
  }
  if (version.purged) return html`<${Empty} icon="trash" title="This version was purged" />`;

  // Each mode is the pair of versions to show. Two documents or films do not fit side by side on a phone.
  const isLatest = version.revision === latest?.revision;
  const canCompare = mayBeText(version) || iconOf(version) === "image";
  /** @type {Record<string, (Api.LogVersion | undefined)[]>} */
  const modes = {
    ...(canCompare && hasContent(previous) && { Changes: [previous, version] }),
    Content: [undefined, version],
    ...(canCompare && !isLatest && hasContent(latest) && { "Changes since": [version, latest] }),
  };
  const current = mode in modes ? mode : "Content";
  const [before, after] = modes[current];
  const whySetAside = version.conflict ? "set aside in a conflict that is still open" : "set aside, not in the folder";
  const share = () => makeLink({ folder: access, path, rev: isLatest ? undefined : version.revision });
  return html`<header>
      <div class="push">
        <h2>${revisionTitle(version)}</h2>
        <small
          >${bytes(version.size)}${isLatest && " · current version"}${isSetAside(version) && ` · ${whySetAside}`}</small
        >
      </div>
      ${
        Object.keys(modes).length > 1 &&
        html`<div class="segmented" role="group" aria-label="View">
          ${Object.keys(modes).map((name) => html`<button aria-pressed=${name === current} onClick=${() => setMode(name)}>${name}</button>`)}
        </div>`
      }
      <div class="inline">
        ${hasContent(version) && html`<${Button} icon="download" action=${() => download(versionAt(folder, path, version.revision))}>Download<//>`}
        ${hasContent(version) && !isSetAside(version) && access.links && html`<${Button} icon="link" action=${share}>Make a link<//>`}
        ${version.conflict && html`<a class="button primary" href=${conflictURL(version.conflict)}>Open the conflict</a>`}
        ${!isLatest && !version.conflict && canRestore(folder) && html`<${Button} class="primary" icon="rotate-ccw" action=${restore(version)}>Restore<//>`}
      </div>
    </header>
    <${Content} folder=${folder} before=${before} after=${after} />`;
}

/**
 * Content previews a version, or compares it with the one before.
 * @param {{folder: string, before?: Api.LogVersion, after: Api.LogVersion}} props
 */
function Content({ folder, before, after }) {
  if (!hasContent(after))
    return html`<${Empty} icon=${iconOf(after)} title=${after.kind === "symlink" ? "Symbolic link" : "Folder"} />`;
  /** @param {Api.LogVersion} v */
  const file = (v) => ({ folder, path: pathOf(v), rev: v.revision, size: v.size });
  if (!before) return html`<${Preview} ...${file(after)} />`;
  if (!isComparedAsText(after.path)) {
    const halves = [before, after].map((v) => html`<${LabeledPreview} ...${file(v)} label=${revisionTitle(v)} />`);
    return html`<div class="halves">${halves}</div>`;
  }
  const [older, newer] = [before, after].map((v) => versionAt(folder, pathOf(v), v.revision));
  return html`<${TextDiff} before=${older} after=${newer} />`;
}
