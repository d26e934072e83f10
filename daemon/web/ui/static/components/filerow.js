// The rows of lists that span folders: search results and recent changes.
import { baseName, display } from "../lib/path.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Icon } from "./basic.js";

/**
 * placeOf names a directory, starting with its folder.
 * @param {string} folder @param {string} path
 */
export const placeOf = (folder, path) => [titleOf(folder), ...path.split("/").filter(Boolean).map(display)].join(" / ");

/** @param {string} path */
export const nameOf = (path) => display(baseName(path));

/**
 * FileRow is one link, apart from its children, which are buttons. A picture takes the place of the icon.
 * @param {{icon: string, picture?: Children, tone: string, title: string, href: string, place: string, facts: unknown[],
 *   children?: Children}} props
 */
export function FileRow({ icon, picture, tone, title, href, place, facts, children }) {
  return html`<li class="file-row">
    <span class="tile ${tone}">${picture || html`<${Icon} name=${icon} />`}</span>
    <div class="grow">
      <a class="title" href=${href}>${title}</a>
      <p class="muted"><span>${place}</span> <span>${facts.filter(Boolean).join(" · ")}</span></p>
    </div>
    ${children}
  </li>`;
}
