import { count } from "../lib/format.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Notice, PathReasons } from "./basic.js";

/** @import { Status } from "../lib/status.js" */

/**
 * Waiting lists the paths that do not sync until enough machines are back, in the folder named only.
 * @param {{status: Status, only: string}} props
 */
export function Waiting({ status, only }) {
  return status.folders.map(({ name, tentative }) => {
    if (!tentative?.waiting?.length || name !== only) return null;
    const total =
      (tentative.edited_on_both_sides ?? 0) + (tentative.git_directories ?? 0) + (tentative.by_former_machines ?? 0);
    return html`<${Notice} key=${name}>
      <strong>${count(total, "item")} will sync later. Nothing is lost.</strong>
      <${PathReasons} paths=${tentative.waiting} />
    <//>`;
  });
}

/**
 * ComingConflicts lists the paths that were changed on both sides while too few machines are online.
 * @param {{status: Status}} props
 */
export function ComingConflicts({ status }) {
  return status.folders.map(({ name, tentative }) => {
    if (!tentative?.edited_on_both_sides) return null;
    const paths = tentative.waiting?.filter(({ cause }) => cause?.code === "edited_on_both_sides");
    return html`<${Notice} key=${name}>
      <strong
        >${titleOf(name)}: ${count(tentative.edited_on_both_sides, "item")} may become${" "}
        ${tentative.edited_on_both_sides === 1 ? "a conflict" : "conflicts"}.</strong
      >
      <${PathReasons} paths=${paths} />
    <//>`;
  });
}
