// The links that a device has made, or a person with any of theirs.
import { Button, notify, openDialog } from "../components/actions.js";
import { Badge, Card, Empty, Icon, Loaded } from "../components/basic.js";
import { RevokeShareDialog } from "../components/revoked.js";
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { display, pathOf } from "../lib/path.js";
import { session } from "../lib/session.js";
import { html } from "../lib/view.js";

/** @param {import("./folder.js").PageProps} props */
export function OwnLinks({ folder }) {
  const shares = useLoad((signal) => call("shares", { folder: folder.name }, signal));
  function list() {
    const links = shares.data?.guests ?? [];
    if (links.length === 0) return html`<${Empty} icon="link" title="No links">Make one from the menu of a file.<//>`;
    return html`<ul class="rows">
      ${links.map((link) => html`<${LinkRow} key=${link.name} link=${link} changed=${shares.reload} />`)}
    </ul>`;
  }
  const title = session.value?.person ? "Your links" : "Links made on this device";
  return html`<${Card} title=${title}><${Loaded} from=${shares}>${list}<//><//>`;
}

/** @param {{link: Api.Guest, changed: () => void}} props */
export function LinkRow({ link, changed }) {
  const { folder, name, label = name, path = "", upload_only, expires, gone } = link;
  const place = display(pathOf(typeof path === "string" ? { path } : { path_b64: path.b64 }));
  const facts = [
    place || (!gone && folder),
    upload_only && "upload only",
    !gone && expires && `until ${dateTime(expires)}`,
  ];
  const revoke = () => openDialog(RevokeShareDialog, { folder, name, label: `the link ${label}`, changed });
  const isPaused = link.state === "suspended";
  const canResume = isPaused && Boolean(session.value?.person);
  async function resume() {
    await call("share/set", { folder, name, resume: true });
    changed();
    notify(`Resumed the link ${label}`);
  }
  return html`<li>
    <span class="tile neutral"><${Icon} name="link" /></span>
    <div class="grow">
      <span class="title">${label}</span> ${isPaused && html`<${Badge} tone="warn" label="Paused" />`}
      ${gone && html`<${Badge} tone="warn" label="Not working" />`}
      <p class="muted">${facts.filter(Boolean).join(" · ")}</p>
      ${gone && html`<p>This link no longer works, because its file or folder has been deleted.</p>`}
    </div>
    <div class="inline">
      ${canResume && html`<${Button} aria-label="Resume ${label}" action=${resume}>Resume<//>`}
      <button aria-label="Revoke ${label}" onClick=${revoke}>Revoke</button>
    </div>
  </li>`;
}
