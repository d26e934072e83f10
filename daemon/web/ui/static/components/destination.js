// Asking where to move or copy a selection, and saying who will see it there.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { subjectOf, whoSees } from "../lib/outcome.js";
import { parentOf, targetOf } from "../lib/path.js";
import { folderNamed, session, titleOf } from "../lib/session.js";
import { html, useState } from "../lib/view.js";
import { Dialog } from "./actions.js";
import { arrange, itemsIn, ReadOnlyNotices } from "./arrange.js";
import { Field } from "./basic.js";
import { DirectoryPicker } from "./picker.js";

/** @import { Group } from "./arrange.js" */
/** @import { Directory } from "./create.js" */

/**
 * destinationsFor returns the names of the folders that can receive the items.
 * @param {Group[]} groups
 */
export function destinationsFor(groups) {
  const listed = (session.value?.folders ?? []).map(({ name }) => name);
  // The items may be in a private folder, which the administrator's session does not list.
  const all = new Set([...listed, ...groups.map(({ folder }) => folder)]);
  return [...all].filter((name) => folderNamed(name)?.write);
}

/**
 * DestinationDialog asks for one destination, in any folder that the user may change.
 * @param {{action: "move" | "copy", groups: Group[], readOnly?: Group[]}} props
 */
export function DestinationDialog({ action, groups, readOnly = [] }) {
  const verb = action === "move" ? "Move" : "Copy";
  const folders = destinationsFor(groups);
  const home = groups.find(({ folder }) => folders.includes(folder));
  const start = { folder: home?.folder ?? folders[0], path: home ? parentOf(home.items[0].path) : "" };
  const [to, setTo] = useState(/** @type {Directory} */ (start));
  /** @param {Group} group */
  function withoutThoseInPlace(group) {
    if (action === "copy" || group.folder !== to.folder) return group;
    return { ...group, items: group.items.filter(({ path }) => parentOf(path) !== to.path) };
  }
  const changed = groups.map(withoutThoseInPlace).filter(({ items }) => items.length > 0);
  const place = subjectOf([to]) || titleOf(to.folder);
  const run = () => arrange({ action, groups: changed, to: targetOf(to.folder, to), place });
  const isReady = to.id !== undefined && changed.length > 0;
  const folderChoice = html`<${Field}
    label="${verb} to"
    options=${Object.fromEntries(folders.map((name) => [name, titleOf(name)]))}
    value=${to.folder}
    onValue=${(/** @type {string} */ folder) => folder !== to.folder && setTo({ folder, path: "" })}
  />`;
  const title = `${verb} ${subjectOf(itemsIn(groups))}`;
  return html`<${Dialog} title=${title} submit="${verb} here" disabled=${!isReady} action=${run}>
    <${ReadOnlyNotices} groups=${readOnly} />
    ${folders.length > 1 && folderChoice}
    <${DirectoryPicker}
      key=${to.folder}
      folder=${to.folder}
      value=${to.path}
      onValue=${(/** @type {string} */ path, /** @type {string=} */ id) => setTo({ folder: to.folder, path, id })}
      except=${groups.find(({ folder }) => folder === to.folder)?.items}
    />
    <${Audience} ...${to} />
  <//>`;
}

/**
 * ownerOf names the person whose own folder this is, if it is one.
 * @param {string} folder
 */
function ownerOf(folder) {
  if (folderNamed(folder)?.private) return "you";
  return session.value?.private_folders?.find(({ name }) => name === folder)?.title;
}

/** @param {Directory} directory */
function Audience({ folder, id }) {
  /** @param {AbortSignal} signal */
  async function load(signal) {
    if (id === undefined) return null;
    // A login learns nothing of other shares.
    if (session.value?.kind === "login") return { others: true, link: false, login: false };
    return call("share/audience", { folder, directory: id }, signal);
  }
  const { data, error } = useLoad(load, [folder, id]);
  const who = data && whoSees(data, { title: titleOf(folder), owner: ownerOf(folder) });
  return html`<p class="audience" role="status">
    <span class="muted">Who can see files here</span>
    <b>${error ? "That could not be checked" : (who ?? "…")}</b>
  </p>`;
}
