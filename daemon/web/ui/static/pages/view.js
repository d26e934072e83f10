// One file: its preview, and what can be done with it.
import { Button } from "../components/actions.js";
import { Card, Empty, Loaded, Notice } from "../components/basic.js";
import { dateOf } from "../components/entries.js";
import { actionsOn } from "../components/fileactions.js";
import { Breadcrumbs } from "../components/history.js";
import { Menu } from "../components/menu.js";
import { Preview } from "../components/preview.js";
import { call } from "../lib/api.js";
import { bytes } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { isGone, locate } from "../lib/listing.js";
import { baseName, decode, display, parentOf, pathOf, versionAt } from "../lib/path.js";
import { folderURL, followRename } from "../lib/router.js";
import { useChange } from "../lib/session.js";
import { html, useRef } from "../lib/view.js";

/** @import { Place } from "../components/fileactions.js" */

// These actions get buttons, and the others stay in the menu.
const prominent = ["Download", "Make a link", "Edit", "Versions", "Restore"];

/** @param {Place} place @param {AbortSignal} signal */
async function loadEntry({ folder, path, rev }, signal) {
  const { items } = await call("browse", { ...versionAt(folder.name, path, rev), limit: 1 }, signal);
  const entry = items.find((item) => decode(pathOf(item)) === decode(path));
  if (!entry) location.replace(folderURL(folder.name, "files", path, { rev })); // It is a directory.
  return entry;
}

/**
 * followEntry is loadEntry for a current file that the page has shown, wherever that is now. If it is gone, the page
 * shows what has taken its place.
 * @param {Place} place @param {string} id @param {AbortSignal} signal
 */
async function followEntry(place, id, signal) {
  try {
    const { path, file } = await locate(place.folder.name, { id, path: place.path }, signal);
    if (!signal.aborted && decode(path) !== decode(place.path)) followRename(path);
    return file;
  } catch (error) {
    if (!isGone(/** @type {Failure} */ (error))) throw error;
    return loadEntry(place, signal);
  }
}

/** @param {import("./folder.js").PageProps} props */
export function View({ folder, path, query }) {
  const rev = query.rev ? Number(query.rev) : undefined;
  const place = { folder, path, rev };
  const shown = useRef(/** @type {string | undefined} */ (undefined));
  /** @param {AbortSignal} signal */
  const load = (signal) =>
    shown.current && !rev ? followEntry(place, shown.current, signal) : loadEntry(place, signal);
  const file = useLoad(load, [rev], useChange());
  if (file.data) shown.current = file.data.id;
  const mayBeInHistory = file.error && folder.history;
  return html`<div><${Breadcrumbs} folder=${folder.name} path=${path} query=${query} /></div>
    ${rev && html`<${Notice}>This version is from history. The file may have changed since.<//>`}
    <${Card}><${Loaded} from=${file}>${() => html`<${File} place=${place} entry=${file.data} />`}<//><//>
    ${mayBeInHistory && html`<a class="button" href=${folderURL(folder.name, "versions", path)}>Look in history</a>`}`;
}

/** @param {{place: Place, entry: Api.ListEntry}} props */
function File({ place, entry }) {
  const { folder, path } = place;
  const name = display(baseName(path));
  const leave = () => location.replace(folderURL(folder.name, "files", parentOf(path)));
  const actions = actionsOn(place, entry, (_, hasLeft) => hasLeft && leave()).filter((item) => item !== false);
  const buttons = actions
    .filter(({ label }) => prominent.includes(label))
    .map(({ label, icon, action }) => html`<${Button} key=${label} icon=${icon} action=${action}>${label}<//>`);
  return html`<header class="toolbar">
      <div class="grow">
        <h2>${name}</h2>
        <small>${[bytes(entry.size), dateOf(entry)].filter(Boolean).join(" · ")}</small>
      </div>
      <div class="inline commands">${buttons}</div>
      <${Menu} subject=${name} items=${actions.filter(({ label }) => !prominent.includes(label))} />
    </header>
    <${Content} key="${entry.content} ${entry.mtime}" place=${place} entry=${entry} />`;
}

/** @param {{place: Place, entry: Api.ListEntry}} props */
function Content({ place: { folder, path, rev }, entry }) {
  if (entry.purged) return html`<${Empty} icon="trash" title="This version was purged" />`;
  if (entry.kind === "symlink") return html`<${Empty} icon="link" title="Symbolic link" />`;
  return html`<${Preview} folder=${folder.name} path=${path} rev=${rev} size=${entry.size} />`;
}
