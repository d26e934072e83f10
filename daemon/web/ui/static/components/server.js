// The questions that make a machine a server, in set-up and in its settings.
import { call } from "../lib/api.js";
import { machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { Field } from "./basic.js";

/** @typedef {Attributes & {value: boolean, onValue: (value: boolean) => void}} Answer */

/**
 * soleServer returns the cluster's server, if exactly one may vote.
 * @param {Api.ClusterStatus} cluster
 */
export function soleServer(cluster) {
  const servers = (cluster.nodes ?? []).filter(({ server, vote }) => server && vote !== "never");
  return servers.length === 1 ? servers[0] : null;
}

/** @param {Api.StatusResponse} status */
export const isOnServer = ({ node, cluster }) =>
  (cluster.nodes ?? []).some(({ id, server }) => server && id === node.id);

/**
 * otherServer returns a server, unless this machine is one.
 * @param {import("../lib/status.js").Status} status
 */
export function otherServer({ node, cluster }) {
  const servers = (cluster.nodes ?? []).filter(({ server }) => server);
  return servers.some(({ id }) => id === node.id) ? undefined : servers[0];
}

/** @param {Answer & {yes: string, no: string}} props */
const YesNoField = ({ yes, no, value, onValue, ...props }) =>
  html`<${Field}
    options=${{ no, yes }}
    value=${value ? "yes" : "no"}
    onValue=${(/** @type {string} */ answer) => onValue(answer === "yes")}
    ...${props}
  />`;

const PRICE =
  "A server works while all your other machines are off. While it is off, files still sync, but history waits. " +
  "If you lose it, you must recover on another machine.";

/** @param {Answer} props */
export const StaysOnField = (props) =>
  html`<${YesNoField}
    label="Does this machine stay on?"
    no="No"
    yes="Yes, it is a server"
    help=${PRICE}
    ...${props}
  />`;

/** @param {Answer & {first: Api.ClusterMember}} props */
export const ReplacesField = ({ first, ...props }) =>
  html`<${YesNoField}
    label="Does it replace ${machineTitle(first.name)}?"
    no="No, both are servers"
    yes="Yes, it is the only server"
    help="With two servers, you cannot rely on either to work alone."
    ...${props}
  />`;

/** @param {{id: string, first: Api.ClusterMember}} props */
function SecondServerDialog({ id, first }) {
  const [replaces, setReplaces] = useState(false);
  const save = () => call("node/set", { name: id, server: "true", only_server: replaces });
  return html`<${Dialog} title="Make this machine a server" submit="Save" action=${save}>
    <p>${machineTitle(first.name)} is already your server.</p>
    <${ReplacesField} first=${first} value=${replaces} onValue=${setReplaces} />
  <//>`;
}

/**
 * ServerDialog asks which machine stays on. It stays open, for its parent to replace once the status shows the server.
 * @param {{members: Api.ClusterMember[]}} props
 */
export function ServerDialog({ members }) {
  const [id, setID] = useState(members.length === 1 ? members[0].id : "");
  async function save() {
    await call("node/set", { name: id, server: "true" });
    return false;
  }
  const names = Object.fromEntries(members.map((member) => [member.id, machineTitle(member.name)]));
  return html`<${Dialog} title="First choose a server" submit="Make it the server" action=${save}>
    <p>A person’s own folder is stored on a machine that stays on, so that their phone can always reach it.</p>
    <${Field}
      label="Which machine stays on?"
      options=${{ "": "Choose…", ...names }}
      required
      value=${id}
      onValue=${setID}
      help=${PRICE}
    />
  <//>`;
}

/** becomeServer marks a machine that has just been set up. It reports a failure itself, since set-up has succeeded. */
export async function becomeServer() {
  try {
    const { node, cluster } = await call("status", { linearizable: true });
    const first = soleServer(cluster);
    if (first) openDialog(SecondServerDialog, { id: node.id, first });
    else await call("node/set", { name: node.id, server: "true" });
  } catch (error) {
    const { message } = /** @type {Failure} */ (error);
    notify(`This machine is not a server yet: ${message}. You can change that under Machines.`, { failed: true });
  }
}
