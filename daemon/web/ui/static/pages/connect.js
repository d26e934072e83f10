// The page that an app opens in order to sign in. Anyone can make its address, and send it to the person.
import { Form } from "../components/actions.js";
import { Card, Empty, Field, Loaded, Notice, PageHeader } from "../components/basic.js";
import { call } from "../lib/api.js";
import { clock } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { suggestedName } from "../lib/person.js";
import { html, useState } from "../lib/view.js";

/** @param {{folder: string, user: import("../lib/session.js").Session}} props folder is the ticket. */
export function Connect({ folder: ticket, user }) {
  const request = useLoad((signal) => call("connect/show", { ticket }, signal), ticket);
  /** @param {Api.ConnectResponse} app */
  const question = (app) => html`<${Question} key=${ticket} ticket=${ticket} request=${app} person=${user.person} />`;
  return html`<${PageHeader} title="Connect an app" /> <${Card}><${Loaded} from=${request}>${question}<//><//>`;
}

/** @param {{ticket: string, request: Api.ConnectResponse, person: string}} props */
function Question({ ticket, request: { app, address, same_address, time }, person }) {
  const [name, setName] = useState(suggestedName(app));
  const [isDone, setDone] = useState(false);
  async function approve() {
    await call("connect/approve", { ticket, name: name.trim() });
    setDone(true);
  }
  if (isDone) {
    return html`<${Empty} icon="circle-check" title="${name} is connected">
      <p role="status">Go back to the app. You can remove it at any time, under Devices.</p>
    <//>`;
  }
  const elsewhere = html`<${Notice} tone="warn" role="alert">
    The app is not in the same network as this browser. It may be someone else’s.
  <//>`;
  return html`<${Form} submit="Connect" buttons=${html`<a class="button" href="#/">Cancel</a>`} action=${approve}>
    <p>
      At ${clock(time)}, an app at the address ${address} asked to open <strong>all folders of ${person}</strong>, and
      to change them. It calls itself “${app || "an app"}”.
    </p>
    <p>
      <strong>Connect it only if you have just chosen to log in there. If someone sent you this page, cancel.</strong>
    </p>
    ${!same_address && elsewhere}
    <${Field} label="Name" required value=${name} onValue=${setName} help="Its changes appear under this name." />
  <//>`;
}
