// What the user may do with a file or directory. Rows, tiles and the file's own page offer the same.
import { download } from "../lib/api.js";
import { versionAt } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { admin, canRestore } from "../lib/session.js";
import { openDialog } from "./actions.js";
import { iconOf } from "./entries.js";
import { rearrangements } from "./organize.js";
import { RollbackDialog } from "./restore.js";

/**
 * @typedef {object} Place
 * @property {Api.SessionFolder} folder
 * @property {string} path
 * @property {number} [rev] is set if the user is looking at the past
 */

/** MAX_EDITED_BYTES keeps typing smooth on a phone, and a draft within the browser's storage. */
export const MAX_EDITED_BYTES = 512 << 10;

/** @param {Place} place */
export const canChange = ({ folder, rev }) => folder.write && rev === undefined;

/**
 * mayBeText goes by the name. The editor checks the content.
 * @param {{kind: string, path: string}} entry
 */
export function mayBeText(entry) {
  const isPacked = /\.(pdf|docx?|xlsx?|pptx?|od[tsp]|epub|zip|gz|7z|rar|exe|bin)$/i.test(entry.path);
  return ["file", "file-text"].includes(iconOf(entry)) && !isPacked;
}

/** @param {Place} place */
export async function makeLink({ folder, path, rev }, isDirectory = false) {
  const { LinkDialog } = await import("./links.js");
  openDialog(LinkDialog, { folder: folder.name, path, isDirectory, rev });
}

/** @param {Place} place */
async function shareDirectory({ folder, path }) {
  const { LoginDialog } = await import("./links.js");
  openDialog(LoginDialog, { folder: folder.name, path });
}

/**
 * @param {Place} place @param {Api.ListEntry} entry @param {import("./arrange.js").Group["onDone"]} onDone
 * @returns {import("./menu.js").MenuItems}
 */
export function actionsOn(place, entry, onDone) {
  const { folder, path, rev } = place;
  const isDirectory = entry.kind === "directory";
  const hasContent = entry.kind !== "symlink";
  const hasVersions = folder.history && !isDirectory;
  const isEditable = canChange(place) && mayBeText(entry) && entry.size <= MAX_EDITED_BYTES;
  const isShareable = admin.value !== null && folder.links && isDirectory && rev === undefined;
  const isRestorable = canRestore(folder.name) && rev !== undefined;

  const save = () => download(versionAt(folder.name, path, rev), isDirectory ? "zip-link" : "link");
  const edit = () => navigate(folderURL(folder.name, "edit", path));
  const showVersions = () => navigate(folderURL(folder.name, "versions", path, { rev: rev && entry.revision }));
  const restore = () => openDialog(RollbackDialog, { folder: folder.name, id: entry.id, path, to: Number(rev) });
  return [
    hasContent && { label: "Download", icon: "download", action: save },
    hasContent && folder.links && { label: "Make a link", icon: "link", action: () => makeLink(place, isDirectory) },
    isShareable && { label: "Share with someone", icon: "lock", action: () => shareDirectory(place) },
    isEditable && { label: "Edit", icon: "file-text", action: edit },
    hasVersions && { label: "Versions", icon: "clock", action: showVersions },
    isRestorable && { label: "Restore", icon: "rotate-ccw", action: restore },
    ...(rev === undefined ? rearrangements({ folder: folder.name, items: [{ id: entry.id, path }], onDone }) : []),
  ];
}
