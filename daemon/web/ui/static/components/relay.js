// The relay that is not a member: its state, and the dialogs that start and stop using it.
import { call } from "../lib/api.js";
import { useStore } from "../lib/hooks.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Actions, Card, Field, Notice, Sentence } from "./basic.js";
import { Command } from "./command.js";

/** @import { Status } from "../lib/status.js" */

/** @param {{status: Status}} props */
export function RelayCard({ status }) {
  const { relay } = status.node;
  const open = () => openDialog(UseDialog);
  if (!relay) {
    return html`<${Card} title="Relay" actions=${html`<${Button} action=${open}>Use a relay…<//>`}>
      <p class="padded muted">
        If no port can be forwarded, a relay on a rented server connects your machines and guests. It cannot read what
        they sync.
      </p>
    <//>`;
  }
  const actions = html`<${Button} action=${open}>New token…<//>
    <${Button} class="danger" action=${() => openDialog(OffDialog)}>Stop using it…<//>`;
  const problem = status.messages.relay;
  const state = html`<${Sentence} text=${relay.message} /><${Sentence} text=${problem?.hint} />
    <${Actions} actions=${problem?.actions} />`;
  const member = status.cluster.nodes?.find(({ id }) => id === relay.web_key);
  const site = machineTitle(member?.name) || "a machine that is not one of yours";
  return html`<${Card} title="Relay" actions=${actions}>
    <div class="stack padded">
      ${problem ? html`<${Notice} tone="warn">${state}<//>` : html`<p>${state}</p>`}
      ${relay.web_key && html`<p class="muted">It sends the visitors of links to ${site}.</p>`}
    </div>
  <//>`;
}

/** @param {string} text @param {Api.RelayResult} result */
function report(text, { queued }) {
  notify(queued ? `${text}. Your other machines follow once enough of them are online` : text);
}

function UseDialog() {
  const status = /** @type {Status} */ (useStore(live).status);
  const [line, setLine] = useState("");
  async function use() {
    const result = await call("relay/use", { token: line.trim().split(/\s+/).at(-1) });
    report(`Using the relay at ${result.address}`, result);
  }
  const [where, command] = status.node.relay
    ? ["Run this on the relay:", "lockstep relay token"]
    : ["Install Lockstep on a machine that has a public address, and run this there:", "lockstep relay serve"];
  return html`<${Dialog} title="Use a relay" submit="Use relay" action=${use}>
    <p>${where}</p>
    <${Command} text=${command} />
    <${Field}
      label="The line that it prints"
      placeholder="lockstep relay use …"
      required
      value=${line}
      onValue=${setLine}
      help="It contains the relay's secret. Your other machines get it from this one."
    />
  <//>`;
}

function OffDialog() {
  const stop = async () => report("Stopped using the relay", await call("relay/off"));
  return html`<${Dialog} title="Stop using the relay?" submit="Stop using it" danger action=${stop}>
    <p>This applies to all your machines. Machines, guests and links that have no other route are cut off.</p>
  <//>`;
}

/**
 * RelayAdvice says what remains to be done on the relay after the removal of a machine.
 * @param {{name: string, reasons?: Api.Reason[]}} props
 */
export function RelayAdvice({ name, reasons = [] }) {
  /** @param {string} wanted */
  const has = (wanted) => reasons.some(({ code }) => code === wanted);
  const rotate = html`<p>
      ${name} still knows the relay's secret. Run this on the relay, and paste the line that it prints under Machines,
      New token:
    </p>
    <${Command} text="lockstep relay rotate" />`;
  const web = html`<p>The relay may still send the visitors of your links to ${name}. To stop that, run this there:</p>
    <${Command} text="lockstep relay web off" />`;
  return [has("relay_secret_known") && rotate, has("relay_web_kept") && web];
}
