// Adding a directory or a text file.
import { call } from "../lib/api.js";
import { display, fromRaw, join, target } from "../lib/path.js";
import { folderURL, navigate } from "../lib/router.js";
import { openDialog } from "./actions.js";
import { announce } from "./announce.js";
import { NameDialog } from "./name.js";

/** @typedef {import("../lib/path.js").Item & {folder: string}} Directory */

/**
 * create adds an empty entry to a directory, wherever that is now.
 * @param {Directory} directory @param {"mkdir" | "save"} action @param {string} name is percent-encoded
 */
export async function create({ folder, id, path }, action, name) {
  const { rel } = target(folder, id ? name : join(path, name));
  const made = await call("change", { folder, action, in: id, path: rel });
  return { folder, revision: made.revision, path: made.path ? fromRaw(made.path) : join(path, name) };
}

/**
 * creations returns the ways to add something to a directory.
 * @param {Directory} directory @returns {import("./menu.js").MenuItem[]}
 */
export function creations(directory) {
  /** @param {string} name */
  async function makeDirectory(name) {
    announce(`Created ${display(name)}`, [await create(directory, "mkdir", name)]);
  }
  /** @param {string} name */
  async function makeFile(name) {
    const file = await create(directory, "save", name);
    announce(`Created ${display(name)}`, [file]);
    navigate(folderURL(file.folder, "edit", file.path));
  }
  const kinds = [
    { title: "New folder", icon: "folder-plus", initial: "", apply: makeDirectory },
    { title: "New text file", icon: "file-plus", initial: "Notes.txt", apply: makeFile },
  ];
  return kinds.map(({ icon, ...kind }) => ({
    label: kind.title,
    icon,
    action: () => openDialog(NameDialog, { ...kind, submit: "Create" }),
  }));
}
