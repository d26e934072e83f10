// Folders and their problems, as everyone sees them.
import { useStore } from "../lib/hooks.js";
import { conflictURL, folderURL } from "../lib/router.js";
import { session, titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Explained, Icon } from "./basic.js";

/** @param {{name: string, note?: string, details?: unknown, children?: unknown}} props */
export function FolderTile({ name, note, details, children }) {
  return html`<li>
    <span class="tile info"><${Icon} name="folder" /></span>
    <div class="push"><a class="title" href=${folderURL(name)}>${titleOf(name)}</a><small>${note}</small></div>
    <div class="states">${children}</div>
    ${details && html`<div class="details">${details}</div>`}
  </li>`;
}

/**
 * SessionProblems never says that all is well, because a device or login does not learn enough to know that.
 * @param {{onlyGeneral?: boolean}} props onlyGeneral leaves out the problems of particular files.
 */
export function SessionProblems({ onlyGeneral }) {
  return useStore(session)?.problems.map(({ message, hint, conflict }) => {
    if (conflict && onlyGeneral) return null;
    const compare = conflict && html`<a class="button" href=${conflictURL(conflict)}>Compare them</a>`;
    return html`<${Explained} message=${message} hint=${hint} buttons=${compare} />`;
  });
}
