import { count } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Notice, PathReasons } from "./basic.js";

/** Waiting lists the paths that do not sync until enough machines are back, for all folders or the one named only. */
export function Waiting({ status, only }) {
  return status.folders.map(({ name, tentative }) => {
    if (!tentative?.waiting?.length || (only && name !== only)) return null;
    const total = (tentative.edited_on_both_sides ?? 0) + (tentative.git_directories ?? 0) + (tentative.by_former_machines ?? 0);
    return html`<${Notice} key=${name}>
      <strong>${!only && `${name}: `}${count(total, "item")} will sync later. Nothing is lost.</strong>
      <${PathReasons} paths=${tentative.waiting} />
    <//>`;
  });
}
