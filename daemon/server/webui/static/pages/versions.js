// The versions of one file.
import { Button, openDialog } from "../components/actions.js";
import { ActionBadge, Card, Empty, Loaded, Pager } from "../components/basic.js";
import { isComparedAsText, LabeledPreview, TextDiff } from "../components/compare.js";
import { Breadcrumbs, historyVersion, loadLog } from "../components/history.js";
import { LinkDialog } from "../components/links.js";
import { Preview } from "../components/preview.js";
import { erasures, PurgeOption } from "../components/purge.js";
import { RollbackDialog } from "../components/restore.js";
import { call, download } from "../lib/api.js";
import { bytes, dateTime, revisionTitle } from "../lib/format.js";
import { useLoad, usePages, useStore } from "../lib/hooks.js";
import { display, pathOf, target, versionAt } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { canEdit } from "../lib/status.js";
import { html, useState } from "../lib/view.js";

const hasContent = (version) =>
  version?.kind === "file" && version.action !== "delete" && !version.to && !version.purged;

export function Versions({ folder, path, query }) {
  const { name } = folder;
  const head = `${historyVersion(folder)} ${useStore(erasures)}`;
  const request = { target: target(name, path) };
  const pages = usePages((before, signal) => loadLog(request, before, signal), "", head);
  // The selected version is loaded separately, because it need not be on the current page.
  const selection = useLoad(
    async (signal) => {
      const log = (options) =>
        call("log", { ...request, ...options }, signal).then(({ items }) => items.map((entry) => entry.version));
      const [[latest], [version, previous]] = await Promise.all([
        log({ limit: 1 }),
        log({ limit: 2, through: query.rev && Number(query.rev) }),
      ]);
      return { latest, version, previous };
    },
    [query.rev],
    head,
  );
  const [mode, setMode] = useState("Changes");

  const link = (version) =>
    html`<a
      key=${version.revision}
      href=${folderURL(name, "versions", path, { rev: version.revision })}
      aria-current=${version.revision === selection.data?.version?.revision}
    >
      <span class="inline"
        ><span class="title">${revisionTitle(version)}</span
        ><${ActionBadge} action=${version.action} edited=${version.edited}
      /></span>
      <small>${dateTime(version.saved ?? version.time)} · ${version.node}${version.purged && " · purged"}</small>
      ${version.provisional && html`<small>Provisional, not on disk</small>`}
      ${pathOf(version) !== path && html`<small>as ${display(pathOf(version))}</small>`}
    </a>`;
  return html`<div><${Breadcrumbs} folder=${name} path=${path} /></div>
    <div class="master-detail">
      <${Card} title="Versions">
        <${Loaded} from=${pages}
          >${({ items }) => html`<nav class="choices" aria-label="Versions">${items.map(link)}</nav>`}<//
        >
        <${Pager} pages=${pages} />
      <//>
      <${Card}
        ><${Loaded} from=${selection}
          >${(data) => html`<${Version} folder=${name} canLink=${!folder.share} mode=${mode} setMode=${setMode} ...${data} />`}<//
        ><//
      >
    </div>
    <${PurgeOption} folder=${name} path=${path} />`;
}

function Version({ folder, canLink, version, previous, latest, mode, setMode }) {
  if (!version) return html`<${Empty} icon="file" title="This version is not in history" />`;
  const path = pathOf(version);
  const content = (v) => v && versionAt(folder, pathOf(v), v.revision);
  const restore = (v) => () =>
    openDialog(RollbackDialog, { folder, path: pathOf(v), currentPath: pathOf(latest), to: v.revision });
  if (version.to) {
    const to = pathOf(version, "to");
    return html`<${Empty} icon="file" title="This file was renamed"
      ><a href=${folderURL(folder, "versions", to)}>${display(to)}</a><//
    >`;
  }
  if (version.action === "delete") {
    return html`<${Empty} icon="trash" title="Deleted on ${version.node}">
      ${previous && !previous.purged && canEdit(folder) && html`<${Button} icon="rotate-ccw" action=${restore(previous)}>Restore the previous version<//>`}
    <//>`;
  }
  if (version.purged) return html`<${Empty} icon="trash" title="This version was purged" />`;

  // Each mode is the pair of versions to show.
  const isLatest = version.revision === latest.revision;
  const modes = {
    ...(hasContent(previous) && { Changes: [previous, version] }),
    Content: [undefined, version],
    ...(!isLatest && hasContent(latest) && { "Changes since": [version, latest] }),
  };
  const current = mode in modes ? mode : "Content";
  const [before, after] = modes[current];

  const makeLink = () => openDialog(LinkDialog, { folder, path, rev: isLatest ? undefined : version.revision });

  function preview() {
    if (!hasContent(version))
      return html`<${Empty} icon="link" title=${version.kind === "symlink" ? "Symbolic link" : "Directory"} />`;
    if (!before) return html`<${Preview} folder=${folder} path=${path} rev=${version.revision} size=${version.size} />`;
    if (isComparedAsText(path)) return html`<${TextDiff} before=${content(before)} after=${content(after)} />`;
    const sides = [before, after].map(
      (v) =>
        html`<${LabeledPreview}
          folder=${folder}
          path=${pathOf(v)}
          rev=${v.revision}
          size=${v.size}
          label=${revisionTitle(v)}
        />`,
    );
    return html`<div class="halves">${sides}</div>`;
  }
  return html`<header>
      <div class="push">
        <h2>${revisionTitle(version)}</h2>
        <small>${bytes(version.size)}${isLatest && " · current version"}</small>
      </div>
      ${
        Object.keys(modes).length > 1 &&
        html`<div class="segmented" role="group" aria-label="View">
          ${Object.keys(modes).map((name) => html`<button aria-pressed=${name === current} onClick=${() => setMode(name)}>${name}</button>`)}
        </div>`
      }
      <div class="inline">
        ${hasContent(version) && html`<${Button} icon="download" action=${() => download(content(version))}>Download<//>`}
        ${hasContent(version) && canLink && html`<${Button} icon="link" action=${makeLink}>Make a link<//>`}
        ${!isLatest && canEdit(folder) && html`<${Button} class="primary" icon="rotate-ccw" action=${restore(version)}>Restore${path !== pathOf(latest) && " under old name"}<//>`}
      </div>
    </header>
    ${preview()}`;
}
