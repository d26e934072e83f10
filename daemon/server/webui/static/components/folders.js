// Folders and their problems, as everyone sees them.
import { useStore } from "../lib/hooks.js";
import { folderURL } from "../lib/router.js";
import { session, titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Icon, Notice, Sentence } from "./basic.js";

/** @param {{name: string, note?: string, children?: unknown}} props */
export function FolderTile({ name, note, children }) {
  return html`<li>
    <span class="tile info"><${Icon} name="folder" /></span>
    <div class="push"><a class="title" href=${folderURL(name)}>${titleOf(name)}</a><small>${note}</small></div>
    <div class="states">${children}</div>
  </li>`;
}

/** SessionProblems never says that all is well, because a device or login does not learn enough to know that. */
export function SessionProblems() {
  return useStore(session)?.problems.map(
    ({ message, hint }) =>
      html`<${Notice} tone="warn">
        <strong><${Sentence} text=${message} /></strong>
        <p><${Sentence} text=${hint} /></p>
      <//>`,
  );
}
