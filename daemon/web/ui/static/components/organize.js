// The menu items that rename, move, copy or delete a selection.
import { call } from "../lib/api.js";
import { subjectOf } from "../lib/outcome.js";
import { baseName, decode, display, target } from "../lib/path.js";
import { folderNamed, refresh } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Dialog, openDialog } from "./actions.js";
import { announce } from "./announce.js";
import { arrange, itemsIn, ReadOnlyNotices, requestItem } from "./arrange.js";
import { DestinationDialog, destinationsFor } from "./destination.js";
import { NameDialog } from "./name.js";

/** @import { Group } from "./arrange.js" */

/**
 * rearrangements returns what the user may do with the current items of some folders. Those of a read-only folder can
 * only be copied.
 * @param {...Group} all @returns {import("./menu.js").MenuItems}
 */
export function rearrangements(...all) {
  const groups = all.filter(({ folder }) => folderNamed(folder)?.write);
  const readOnly = all.filter((group) => !groups.includes(group));
  const canChange = groups.length > 0;
  const canRename = canChange && itemsIn(all).length === 1;
  const move = () => openDialog(DestinationDialog, { action: "move", groups, readOnly });
  const copy = () => openDialog(DestinationDialog, { action: "copy", groups: all });
  const remove = () => openDialog(DeleteDialog, { groups, readOnly });
  return [
    canRename && { label: "Rename", icon: "pencil", action: () => openDialog(RenameDialog, all[0]) },
    canChange && { label: "Move", icon: "folder-input", action: move },
    destinationsFor(all).length > 0 && { label: "Copy", icon: "copy", action: copy },
    canChange && { label: "Delete", icon: "trash", danger: true, action: remove },
  ];
}

/** @param {Group} group */
function RenameDialog({ folder, items, onDone }) {
  const subject = subjectOf(items);
  const initial = decode(baseName(items[0].path));
  /** @param {string} name */
  async function rename(name) {
    if (decode(name) === initial) return;
    const item = { ...requestItem(items[0]), name: target(folder, name).rel };
    const result = await call("arrange", { action: "move", folder, items: [item] });
    if (result.taken?.length) throw new Error(`the name ${display(name)} is taken. Choose another`);
    if (result.vanished > 0) {
      refresh();
      throw new Error(`${subject} has been deleted, or moved to another folder`);
    }
    onDone?.(items, true);
    announce(`Renamed ${subject} to ${display(name)}`, [result]);
  }
  return html`<${NameDialog} title="Rename ${subject}" submit="Rename" initial=${initial} apply=${rename} />`;
}

/** @param {{groups: Group[], readOnly: Group[]}} props */
function DeleteDialog({ groups, readOnly }) {
  const items = itemsIn(groups);
  const where = groups.length === 1 ? "this folder" : "their folders";
  const run = () => arrange({ action: "remove", groups });
  return html`<${Dialog} title="Delete ${subjectOf(items)}?" submit="Delete" danger action=${run}>
    <p>This deletes ${items.length === 1 ? "it" : "them"} for everyone who has ${where}. You can undo that.</p>
    <${ReadOnlyNotices} groups=${readOnly} />
  <//>`;
}
