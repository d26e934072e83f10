// Making an invite, using one, and the list of those that can still be used.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { titleOf } from "../lib/session.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify } from "./actions.js";
import { useSuggestedDirectory } from "./addfolder.js";
import { Advanced } from "./advanced.js";
import { Card, Field, Loaded, Notice, Sentence } from "./basic.js";
import { Command } from "./command.js";

/** @import { Status } from "../lib/status.js" */

const REFRESH_MS = 3000;

/** @param {{status: Status}} props */
export function Invites({ status }) {
  // Creating an invite does not change the status, so the list is polled.
  const invites = useLoad((signal) => call("invite/ls", {}, signal), "", Math.floor(status.time / REFRESH_MS));
  if (!invites.data?.items.length) return null;
  /** @param {string} id */
  async function revoke(id) {
    await call("invite/revoke", { invite: id });
    notify("The invite was revoked");
    invites.reload();
  }
  /** @param {Api.OpenInvite} invite */
  const row = ({ id, node, created, expires }) =>
    html`<li key=${id}>
      <div class="grow">
        <span class="title">Invite ${id}</span>
        <p class="muted">Created on ${machineTitle(node)}, ${dateTime(created)} · Expires ${dateTime(expires)}</p>
      </div>
      <${Button} class="danger" aria-label="Revoke invite ${id}" action=${() => revoke(id)}>Revoke<//>
    </li>`;
  return html`<${Card} title="Unused invites"
    ><ul class="rows">
      ${invites.data.items.map(row)}
    </ul><//
  >`;
}

const INVITE_TTL_NS = 3600e9;

/**
 * joinArguments says where a folder goes. The other machine's shell is unknown, so the directory is used only if
 * none would find a command in it.
 * @param {string} folder @param {string} directory
 */
function joinArguments(folder, directory) {
  if (directory === folder || !/^[\p{L}\p{M}\p{N} ._-]+$/u.test(directory)) return `~/${folder}`;
  return `--name ${folder} ~/${directory.includes(" ") ? `"${directory}"` : directory}`;
}

/** @param {{isForFormerMachine?: boolean}} props */
export function InviteDialog({ isForFormerMachine }) {
  const { folders: all, cluster } = /** @type {Status} */ (useStore(live).status);
  const folders = all.filter((folder) => !folder.share);
  const [known] = useState(cluster.nodes?.map((member) => member.id) ?? []);
  const [folder, setFolder] = useState(folders[0]?.name ?? "Lockstep");
  const invite = useLoad((signal) => call("invite", { role: "auto", ttl_ns: INVITE_TTL_NS }, signal));
  const joined = cluster.nodes?.find((member) => !known.includes(member.id));
  const names = Object.fromEntries(folders.map(({ name }) => [name, titleOf(name)]));
  const place = joinArguments(folder, useSuggestedDirectory(folder) ?? "");
  /** @param {string} token */
  const command = (token) =>
    isForFormerMachine ? `lockstep machine join ${token}` : `lockstep up --detach --join ${token} ${place}`;
  const firstStep = isForFormerMachine
    ? html`<p>On the other machine, choose <strong>Machines › Join again</strong>, and paste this:</p>`
    : html`<p>
        Install and open Lockstep on the other machine. Choose <strong>I have an invite</strong>, and paste this:
      </p>`;
  /** @param {Api.ResponseOf<"invite">} invitation */
  const instructions = ({ token, expires, notice }) =>
    html`${firstStep}
      <${Command} text=${token} />
      ${notice && html`<p class="muted"><${Sentence} text=${notice} /></p>`}
      <${Notice} tone="warn"
        >Keep it secret, because the machine that uses it can read every folder.
        ${` It works once and expires on ${dateTime(expires)}.`}<//
      >
      <${Advanced} subject="ways to join">
        <p>On a machine without a screen, paste this into a terminal:</p>
        ${!isForFormerMachine && folders.length > 1 && html`<${Field} label="First folder to sync" options=${names} value=${folder} onValue=${setFolder} />`}
        <${Command} key=${place} text=${command(token)} />
      <//>`;
  return html`<${Dialog} title="Invite a machine">
    ${joined ? html`<${Notice} role="status">${machineTitle(joined.name)} has joined.<//>` : html`<${Loaded} from=${invite}>${instructions}<//>`}
  <//>`;
}

/**
 * tokenIn finds where the token begins in a pasted command. The daemon finds its end, or explains what is wrong.
 * @param {string} text
 */
export const tokenIn = (text) => text.match(/lockstep\d+-.+/s)?.[0] ?? text;

export function JoinAgainDialog() {
  const [invite, setInvite] = useState("");
  const join = () => call("join", { token: tokenIn(invite) }).then(() => notify("This machine is joining again"));
  return html`<${Dialog} title="Join again" submit="Join" action=${join}>
    <p>
      Do this if you have recovered another machine from a backup, or if this one was removed. This machine keeps its
      files and edits, and shares all its folders with the machine that made the invite. Use only an invite from a
      machine of your own.
    </p>
    <${Field}
      label="Invite"
      required
      value=${invite}
      onValue=${setInvite}
      help="On your other machine, choose Machines › Invite a machine. Paste the result here."
    />
  <//>`;
}
