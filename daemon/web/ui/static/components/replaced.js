// Logins and links that have stopped working because something else has taken the place of what they showed.
import { call } from "../lib/api.js";
import { pathOf } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Notice } from "./basic.js";
import { RevokeShareDialog } from "./revoked.js";

/** @param {{code: string}} reason */
export const isReplacement = ({ code }) => code === "share_replaced" || code === "share_directory_gone";

/** @param {{status: import("../lib/status.js").Status}} props */
export function ReplacedShares({ status }) {
  return (status.notice_reasons ?? []).filter(isReplacement).map(({ code, folder = "", path = "", detail = "" }) => {
    const isGone = code === "share_directory_gone";
    const share = { folder, name: detail };
    const actions = html`<a class="button" href=${folderURL(folder, "files", pathOf({ path }))}>See what is there</a>
      ${!isGone && html`<${Button} action=${() => openDialog(ResumeReplacedDialog, share)}>Resume<//>`}
      <${Button} action=${() => openDialog(RevokeShareDialog, share)}>Revoke<//>`;
    const text = isGone
      ? `“${path}” was deleted and made again, so its share “${detail}” shows nothing. Revoke that, and share the new one if you want to.`
      : `“${path}” may have been replaced, so its share “${detail}” is suspended.`;
    return html`<${Notice} tone="warn" actions=${actions}>${text}<//>`;
  });
}

/** @param {{folder: string, name: string, changed?: () => void}} props */
export function ResumeReplacedDialog({ folder, name, changed }) {
  async function resume() {
    await call("share/set", { folder, name, resume: true });
    notify(`Resumed ${name}`);
    changed?.();
  }
  return html`<${Dialog} title="Resume ${name}?" submit="Resume" action=${resume}>
    <p>Whoever has it gets all that is there now in ${titleOf(folder)}, which may not be what you shared.</p>
  <//>`;
}
