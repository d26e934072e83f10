import { Button, Dialog, notify, openDialog } from "../components/actions.js";
import { Advanced } from "../components/advanced.js";
import { Badge, Card, ErrorNotice, Field, Icon, Notice, PageHeader, Sentence } from "../components/basic.js";
import { DevicesCard } from "../components/devices.js";
import { InviteDialog, Invites } from "../components/invites.js";
import { AddPersonDialog } from "../components/people.js";
import { LostSite, PublicCard } from "../components/public.js";
import { LostMachine } from "../components/recover.js";
import { RelayAdvice, RelayCard } from "../components/relay.js";
import { reportRevoked, unawareNotice } from "../components/revoked.js";
import { ReplacesField, soleServer, StaysOnField } from "../components/server.js";
import { Upgrade } from "../components/upgrade.js";
import { call } from "../lib/api.js";
import { dateTime, resembles } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { dataAtRisk, LeaveDialog, SuspendedShares } from "./setup.js";

/** @import { Status } from "../lib/status.js" */
/** @typedef {NonNullable<Status["cluster"]["nodes"]>[number]} Member */
/** @typedef {Api.ResponseOf<"node/rm">} Removal */

/** useStatus is for dialogs, which open only from a page that has a status. */
const useStatus = () => /** @type {Status} */ (useStore(live).status);

/** @param {{status: Status}} props */
export function Machines({ status }) {
  const { cluster, messages } = status;
  const mapping = status.node.port_mapping;
  const needed = soleServer(cluster)?.role === "voter" ? "the server is" : "most of the voting machines are";
  /** @param {Member} member */
  function row(member) {
    const details = html`<p class="muted">${[member.address, member.version].filter(Boolean).join(" · ")}</p>
      <p class="muted">
        <${Sentence} text=${member.connection?.error && `No direct connection: ${member.connection.error}`} />
      </p>
      ${member.id === status.node.id && mapping && html`<p class="muted"><${Sentence} text=${mapping.message} /></p>`}`;
    return html`<${MachineRow} key=${member.id} member=${member} status=${status} details=${details}>
      <button
        aria-label="Settings of ${machineTitle(member.name)}"
        onClick=${() => openDialog(MachineDialog, { member })}
      >
        Settings
      </button>
      ${member.id === status.node.id && html`<button class="danger" onClick=${() => openDialog(LeaveDialog)}>Leave…</button>`}
      ${member.id !== status.node.id && html`<button class="danger" aria-label="Remove ${machineTitle(member.name)}" onClick=${() => openDialog(RemoveDialog, { member })}>Remove</button>`}
    <//>`;
  }
  /** @param {Member} member */
  function voteRow({ id, name, role }) {
    const vote = role === "voter" ? "Voter" : "Does not vote";
    return html`<li key=${id}>
      <span class="grow">${machineTitle(name)}</span>${name === cluster.leader ? "Voter and leader" : vote}
    </li>`;
  }
  return html`<${PageHeader} title="Machines" subtitle="Every machine here can read and change every folder."
      ><${InviteButton} class="primary"
    /><//>
    <${Upgrade} status=${status} />
    <${Card}
      ><ul class="rows">
        ${cluster.nodes?.map(row)}
      </ul><//
    >
    <${LostMachine} status=${status} />
    <${Invites} status=${status} />
    <${DevicesCard} addPerson=${() => openDialog(AddPersonDialog, {})} />
    <${PublicCard} status=${status} />
    <${RelayCard} status=${status} />
    <${Advanced} subject="details">
      <${Card} title="Votes">
        <div class="padded">
          <p>Any machines that reach each other sync. Their changes are added to history while ${needed} online.</p>
          <${Sentence} text=${messages.tolerance?.message} />
        </div>
        <ul class="rows">
          ${cluster.nodes?.map(voteRow)}
        </ul>
      <//>
    <//>`;
}

/** @param {Member} member */
function describeConnection({ connection, online, last_seen }) {
  if (connection?.cause?.code === "older_version") return "Upgrade Lockstep on that machine to sync with it";
  if (!online) return last_seen ? `Last seen ${dateTime(last_seen)}` : "Not connected";
  // Unlike the address of a relay, the name of a machine has no colon.
  const through = connection?.via?.includes(":") ? "Through the relay at" : "Relayed through";
  const route = connection?.route === "relayed" ? `${through} ${machineTitle(connection.via)}` : "Direct connection";
  return connection?.rtt_s ? `${route} · ${Math.ceil(connection.rtt_s * 1000)} ms` : route;
}

/** @param {{member: Member, status: Status, details?: Children, children?: Children}} props */
function MachineRow({ member, status, details, children }) {
  return html`<li>
    <span class="tile neutral"><${Icon} name="laptop" /></span>
    <div class="grow">
      <div class="inline">
        <span class="title">${machineTitle(member.name)}</span>
        ${!resembles(machineTitle(member.name), member.name) && html`<span class="muted">(${member.name})</span>`}
        ${member.server && html`<${Badge} label="Server" />`}
        <span class="live"
          ><${Badge} tone=${member.online ? "good" : "neutral"} label=${member.online ? "Online" : "Offline"}
        /></span>
      </div>
      <p class="muted">${member.id === status.node.id ? "This machine" : describeConnection(member)}</p>
      ${details}
    </div>
    ${children && html`<div class="inline">${children}</div>`}
  </li>`;
}

/** @param {Attributes} props */
const InviteButton = (props) =>
  html`<${Button} icon="plus" action=${() => openDialog(WhoseMachineDialog)} ...${props}>Invite a machine<//>`;

function WhoseMachineDialog() {
  const [isOthers, setOthers] = useState(false);
  function addPerson() {
    openDialog(AddPersonDialog, {});
    return false;
  }
  if (isOthers) {
    return html`<${Dialog} key="others" title="Add them as a person instead" submit="Add a person" action=${addPerson}>
      <p>
        A person gets a private folder, and only those other folders that you choose. They use them in a browser or a
        WebDAV app, and their computer needs no invite.
      </p>
      <p>To give a friend just one folder, use that folder's Sharing tab.</p>
    <//>`;
  }
  return html`<${Dialog} key="whose" title="Whose machine is it?" action=${() => {}}>
    <p>A machine can read and change every folder, including people’s private ones.</p>
    <div class="inline">
      <button type="button" onClick=${() => openDialog(InviteDialog)}>It is mine</button>
      <button type="button" onClick=${() => setOthers(true)}>It is someone else’s</button>
    </div>
  <//>`;
}

const votes = { auto: "Automatic", always: "Prefer this machine", never: "Never" };

/** @param {{member: Member, asServer?: boolean}} props asServer is the answer that the dialog starts with. */
export function MachineDialog({ member, asServer = member.server }) {
  const [vote, setVote] = useState(member.vote);
  const [address, setAddress] = useState("");
  const [server, setServer] = useState(Boolean(asServer));
  const [replaces, setReplaces] = useState(false);
  const { cluster } = useStatus();
  const [first] = useState(soleServer(cluster));
  const serverChanged = server !== Boolean(member.server);
  const isSecondServer = server && serverChanged && first;
  async function save() {
    /** @type {Api.RequestOf<"node/set">} */
    const request = { name: member.id };
    if (serverChanged) request.server = String(server);
    if (isSecondServer) request.only_server = replaces;
    if (vote !== member.vote) request.vote = vote;
    if (address) request.addresses = [address.trim()];
    await call("node/set", request);
    notify(`Saved the settings of ${machineTitle(member.name)}`);
  }
  return html`<${Dialog}
    title="Settings of ${machineTitle(member.name)}"
    submit="Save"
    action=${save}
    disabled=${vote === member.vote && !address && !serverChanged}
  >
    <${StaysOnField} value=${server} onValue=${setServer} />
    ${isSecondServer && html`<${ReplacesField} first=${first} value=${replaces} onValue=${setReplaces} />`}
    <${Advanced} subject="settings"
      ><${Field}
        label="Voting"
        options=${votes}
        value=${vote}
        onValue=${setVote}
        help="If you have one server, only it votes, unless you choose Never for it."
      />
      ${member.connection && html`<${Field} label="New address" placeholder="host:7417" value=${address} onValue=${setAddress} help="Needed only if the machine is not found automatically." />`}<//
    >
  <//>`;
}

/** @param {{member: Member}} props */
export function RemoveDialog({ member }) {
  const preview = useLoad((signal) => call("node/rm", { name: member.id, force: true, dry_run: true }, signal));
  const [force, setForce] = useState(false);
  async function remove() {
    const name = member.title ?? member.name;
    const { admitted, relay, warnings } = await call("node/rm", { name: member.id, force });
    if (!admitted?.length && !relay) return reportRevoked(`Removed ${name}`, { warnings });
    notify(`Removed ${name}`);
    openDialog(RemovedDialog, { name, admitted, relay, warnings });
    return false;
  }
  const invitees = preview.data?.admitted ?? [];
  const risks = preview.data ? dataAtRisk(preview.data) : [];
  const lost = preview.data?.files_at_risk?.length ? "files" : "versions";
  return html`<${Dialog}
    title="Remove ${machineTitle(member.name)}?"
    submit="Remove"
    danger
    action=${remove}
    disabled=${!preview.data}
  >
    <p>It stops syncing and keeps the files that it has. It needs a new invite to come back.</p>
    <${ErrorNotice} error=${preview.error} retry=${preview.reload} />
    <${LostSite} url=${preview.data?.public_url} />
    <${SuspendedShares} shares=${preview.data?.suspended_shares} />
    ${invitees.length > 0 && html`<p>These machines joined through it, and keep their access: ${invitees.map(({ name }) => machineTitle(name)).join(", ")}.</p>`}
    ${
      risks.length > 0 &&
      html`<${Notice} tone="warn">
          ${risks.map((text) => html`<p>${text}</p>`)}
          <p>Your other machines can copy them only while it is online.</p>
        <//>
        <label class="inline"
          ><input type="checkbox" checked=${force} onChange=${() => setForce(!force)} />Remove it even if ${lost} are
          lost</label
        >`
    }
  <//>`;
}

/**
 * RemovedDialog shows the ways in that a removed machine has left behind.
 * @param {Pick<Removal, "admitted" | "relay" | "warnings"> & {name: string}} props
 */
function RemovedDialog({ name, admitted, relay, warnings }) {
  const [unaware, setUnaware] = useState(warnings ?? []);
  const [removed, setRemoved] = useState(/** @type {string[]} */ ([]));
  /** @param {string} id */
  async function remove(id) {
    const result = await call("node/rm", { name: id, force: true });
    const isNew = (/** @type {Api.SiteWarning} */ warning) => !unaware.some((old) => old.message === warning.message);
    setUnaware([...unaware, ...(result.warnings ?? []).filter(isNew)]);
    setRemoved((ids) => [...ids, id]);
  }
  /** @param {NonNullable<Removal["admitted"]>[number]} machine */
  const row = (machine) =>
    html`<li key=${machine.id}>
      <div class="grow">
        <span class="title">${machineTitle(machine.name)}</span>
        <p class="muted">Invited by ${machineTitle(machine.invited_by)}, ${dateTime(machine.invited)}</p>
      </div>
      ${removed.includes(machine.id) ? html`<${Badge} label="Removed" />` : html`<${Button} class="danger" aria-label="Shut out ${machineTitle(machine.name)}" action=${() => remove(machine.id)}>Shut out<//>`}
    </li>`;
  const advice = html`${unaware.map(unawareNotice)}<${RelayAdvice} name=${name} reasons=${relay} />`;
  if (!admitted?.length) return html`<${Dialog} title="Shut ${name} out of the relay">${advice}<//>`;
  return html`<${Dialog} title="Machines that joined through ${name}">
    <p>They still have access. Shut out any that you do not know. Versions that only such a machine has are lost.</p>
    <ul class="rows">
      ${admitted.map(row)}
    </ul>
    ${advice}
  <//>`;
}
