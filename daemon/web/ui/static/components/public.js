// Where links and WebDAV logins are served, and the dialogs that turn that on and off for this machine.
import { call } from "../lib/api.js";
import { dateTime } from "../lib/format.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { live, machineTitle } from "../lib/status.js";
import { html, useState } from "../lib/view.js";
import { Button, Dialog, notify, openDialog } from "./actions.js";
import { Actions, Card, Checkbox, ErrorNotice, Field, Loaded, Notice, Sentence, Warning } from "./basic.js";
import { Command } from "./command.js";
import { Problems, problemsAbout } from "./problems.js";
import { otherServer, StaysOnField } from "./server.js";

/** @import { Status } from "../lib/status.js" */
/** @typedef {Api.RequestOf<"public/on">} Request */

const REFRESH_MS = 3000;

// The choices of PublicDialog. The keys are the modes of the status.
const ways = {
  internet: "Anywhere",
  lan: "Only on my home network",
  certificate: "Advanced: own certificate",
  proxy: "Advanced: own proxy",
};

// One site serves both links and devices. PublicDialog speaks of the one that the user came for.
const purposes = {
  links: {
    title: "Turn on links",
    intro:
      "This machine will serve links and WebDAV while it is on. Only those who have a link or a login see any files.",
    where: "Where should links open?",
    done: "Links are on",
  },
  devices: {
    title: "Let devices connect",
    intro: "Phones and computers will connect to this machine while it is on. Only those that you pair see any files.",
    where: "Where should they work?",
    done: "Devices can connect",
  },
};

// remedies has the label of the button that replaces a warning's advice, and leads back to the open dialog.
/** @type {Record<string, string>} */
const remedies = {
  gateway_off: "Turn on links…",
  site_only_machine: "Turn on links…",
  site_only_network: "Serve to anywhere…",
};

/**
 * Serving says which machine serves links, and what may keep them from working. turnOn opens PublicDialog. Leave it
 * out beside a secret, which another dialog would replace.
 * @param {{served_by?: Api.Site, warnings?: Api.SiteWarning[], turnOn?: () => void}} props
 */
export function Serving({ served_by, warnings = [], turnOn }) {
  /** @param {Api.SiteWarning} warning */
  function warning({ cause, message, hint, actions }) {
    const remedy = cause && remedies[cause.code];
    const button = remedy && turnOn && html`<${Button} action=${turnOn}>${remedy}<//>`;
    return html`<${Notice} tone="warn" actions=${button}>
      <${Sentence} text=${message} />${!remedy && html`<${Sentence} text=${hint} />`}
      ${!remedy && turnOn && html`<${Actions} actions=${actions} />`}
    <//>`;
  }
  const site = served_by && html`<p class="muted">Served by ${machineTitle(served_by.machine)} at ${served_by.url}</p>`;
  return html`${site}${warnings.map(warning)}`;
}

/**
 * LostSite says what it means to lose the machine that serves url, if there is one.
 * @param {{url?: string}} props
 */
export function LostSite({ url }) {
  if (!url) return null;
  return html`<${Notice} tone="warn">
    Without it, the links and WebDAV logins at ${url} do not work. To keep them, make that address lead to another
    machine, and turn on links there. If it was stolen, it can still pose as that site: change the password of any
    dynamic DNS service, use a new name instead, and revoke and replace the links and logins, and any paired devices.
  <//>`;
}

/** @param {{status: Status}} props */
export function PublicCard({ status }) {
  const site = status.node.public;
  const tick = Math.floor(status.time / REFRESH_MS);
  const { data } = useLoad((signal) => call("shares", {}, signal), site?.url, tick);
  const best = data?.served_by;
  const open = () => openDialog(PublicDialog);
  const check = site?.mode === "internet" && html`<${Button} action=${() => openDialog(CheckDialog)}>Check<//>`;
  const actions = site
    ? html`${check}
        <${Button} aria-label="Change how links are served" action=${open}>Change…<//>
        <${Button} class="danger" action=${() => openDialog(OffDialog)}>Turn off…<//>`
    : html`<${Button} action=${open}>${best ? "Serve them here…" : "Turn on links…"}<//>`;
  const isOff = data && !best && !site;
  return html`<${Card} title="Links and WebDAV" actions=${actions}>
    <div class="stack padded">
      ${site && html`<${SiteState} ...${site} status=${status} />`}
      ${best && best.url !== site?.url && html`<${Serving} ...${data} />`}
      ${isOff && html`<p class="muted">Nobody can open links yet. Turn them on at a machine that stays on.</p>`}
    </div>
  <//>`;
}

/** @param {Api.PublicStatus & {status: Status}} props */
function SiteState({ status, mode, message, problem, notice, fingerprint, expires, relayed, caa, listen }) {
  const problems = problemsAbout(status, "site");
  const selfSigned = html`<p>
      Browsers will warn that the connection is not private, because this machine has signed its own certificate. Open
      the warning's details, check that it has this SHA-256 fingerprint, and continue.
    </p>
    <${Command} text=${fingerprint} />
    <p class="muted">Links contain this machine's address, so have your router reserve it.</p>`;
  const validity = expires && `The certificate is valid until ${dateTime(expires)}, and is renewed automatically.`;
  const record = html`<p>To keep others from getting a certificate, add this record at your DNS provider:</p>
    <${Command} text=${caa} />`;
  return [
    problems.length > 0 ? html`<${Problems} problems=${problems} />` : html`<p><${Sentence} text=${message} /></p>`,
    html`<${Warning} text=${notice} />`,
    mode === "lan" && fingerprint && selfSigned,
    mode === "internet" && !problem && html`<p class="muted">${validity}</p>`,
    listen && html`<p class="muted">This machine listens on ${listen}.</p>`,
    mode === "certificate" && expires && html`<p class="muted">Your certificate ends on ${dateTime(expires)}.</p>`,
    relayed && html`<${RelayWarning} />`,
    relayed && caa && record,
  ];
}

const RelayWarning = () =>
  html`<${Notice} tone="warn">
    Whoever controls the relay can get a certificate for this site, and so take over every link and login that is used
    through it. Syncing is not affected.
  <//>`;

function CheckDialog() {
  const check = useLoad((signal) => call("public/status", { check: true }, signal));
  /** @param {Api.PublicStatus} site */
  const result = ({ host, notice }) =>
    notice ? html`<${Warning} text=${notice} />` : html`<p>From this network, ${host} leads to this machine.</p>`;
  return html`<${Dialog} title="Check the address"><${Loaded} from=${check}>${result}<//><//>`;
}

function OffDialog() {
  async function turnOff() {
    await call("public/off");
    notify("Turned off links");
  }
  return html`<${Dialog} title="Turn off links?" submit="Turn off" danger action=${turnOff}>
    <p>Links and WebDAV logins at this address stop working until you turn them on again. Syncing is not affected.</p>
  <//>`;
}

/**
 * PublicDialog asks where to serve, then what the daemon's plan calls for. next opens the dialog that follows it.
 * onClose is as in Dialog. formerURL is where a lost machine served.
 * @param {{next?: () => void, onClose?: () => void, atHome?: boolean, formerURL?: string,
 *   purpose?: keyof typeof purposes}} props
 */
export function PublicDialog({ next, onClose, atHome, formerURL, purpose = "links" }) {
  const words = purposes[purpose];
  const status = /** @type {Status} */ (useStore(live).status);
  const { node, cluster } = status;
  const { mode = "", host = hostToReuse(formerURL), url, cert, key, proxy, listen } = node.public ?? {};
  const isOwn = mode === "certificate" || mode === "proxy";
  const usualWay = isOwn ? mode : "internet";
  const [way, setWay] = useState(atHome ? "lan" : usualWay);
  const [request, setRequest] = useState(
    /** @type {Request} */ ({ host: isOwn ? url : host, cert, key, proxy, listen: isOwn ? listen : "" }),
  );
  const [staysOn, setStaysOn] = useState(false);
  const [plan, setPlan] = useState(/** @type {Api.PublicPlan | null} */ (null));
  const [outcome, setOutcome] = useState(/** @type {{site: Api.PublicStatus, error?: Failure} | null} */ (null));
  /** @param {Request} fields */
  const change = (fields) => setRequest((old) => ({ ...old, ...fields }));
  const sent = requestFor(way, request);
  const servers = (cluster.nodes ?? []).filter((member) => member.server);

  async function prepare() {
    setPlan(await call("public/plan", sent));
    return false;
  }
  async function turnOn() {
    const site = await call("public/on", sent);
    try {
      if (staysOn) await call("node/set", { name: node.id, server: "true" });
      setOutcome({ site });
    } catch (error) {
      const { message, hint } = /** @type {Failure} */ (error);
      setOutcome({ site, error: { message: `this machine was not made a server: ${message}`, hint } });
    }
    return false;
  }
  /** @param {string} chosen */
  function chooseWay(chosen) {
    setWay(chosen);
    change({ listen: "", proxy: "" }); // Each way has its own defaults.
  }
  function back() {
    change({ agree_tos: false, fixed_address: false }); // They were given for this plan.
    setPlan(null);
  }
  function proceed() {
    next?.();
    return false;
  }

  // Each step has its own key, so that it starts without the error of another.
  if (outcome) {
    return html`<${Dialog}
      key="done"
      onClose=${onClose}
      title=${words.done}
      cancel="Close"
      submit=${next && "Continue"}
      action=${proceed}
    >
      <${SiteState} ...${outcome.site} status=${status} />
      <${ErrorNotice} error=${outcome.error} />
    <//>`;
  }
  if (plan) {
    const offersServer = servers.length === 0;
    const button = html`<button type="button" onClick=${back}>Back</button>`;
    return html`<${Dialog}
      key="plan"
      onClose=${onClose}
      title=${words.title}
      submit="Turn on"
      action=${turnOn}
      buttons=${button}
    >
      <${Plan} plan=${plan} request=${sent} change=${change} node=${node} />
      ${offersServer && html`<${StaysOnField} value=${staysOn} onValue=${setStaysOn} />`}
    <//>`;
  }
  const server = otherServer(status);
  return html`<${Dialog} key="where" onClose=${onClose} title=${words.title} submit="Next" action=${prepare}>
    <p>${words.intro}</p>
    ${server && html`<${Notice}>It is better to do this on ${server.name}, which stays on.<//>`}
    <${Field}
      label=${words.where}
      options=${ways}
      value=${way}
      onValue=${chooseWay}
      help="Your home network needs no name and no change to the router, but browsers show a warning."
    />
    ${way !== "lan" && html`<${HostFields} way=${way} request=${request} change=${change} />`}
  <//>`;
}

/**
 * hostToReuse returns the name in url, with its port. It leaves out an IP address, which was the lost machine's own.
 * @param {string} [url]
 */
function hostToReuse(url) {
  const host = url?.replace("https://", "") ?? "";
  const isAddress = /^(\[|[\d.:]+$)/.test(host);
  return isAddress ? "" : host;
}

/**
 * requestFor leaves out what was typed for the other ways.
 * @param {string} way
 * @param {Request} typed
 * @returns {Request}
 */
function requestFor(way, { host, cert, key, proxy, listen, ...authority }) {
  if (way === "lan") return { lan: true };
  if (way === "certificate") return { host, cert, key, proxy, listen };
  if (way === "proxy") return { host, proxy: proxy || "localhost", listen };
  return { host, ...authority };
}

/** @param {{way: string, request: Request, change: (fields: Request) => void}} props */
function HostFields({ way, request, change }) {
  /** @param {keyof Request} key */
  const control = (key) => ({
    value: request[key] ?? "",
    onValue: (/** @type {string} */ value) => change({ [key]: value }),
  });
  if (way !== "internet") {
    const files = html`
      <${Field} label="Certificate file" placeholder="/etc/lockstep/fullchain.pem" required ...${control("cert")} />
      <${Field} label="Key file" placeholder="/etc/lockstep/privkey.pem" required ...${control("key")} />
    `;
    return html`<${Field} label="Address for links" placeholder="files.example.org" required ...${control("host")} />
      ${way === "certificate" && files}
      <${Field}
        label="Your proxy connects from"
        placeholder=${way === "proxy" ? "localhost" : "There is no proxy"}
        help="An IP address or network, or localhost for this machine."
        ...${control("proxy")}
      />
      <${Field} label="Listen on" placeholder="Optional, such as 127.0.0.1:7420" ...${control("listen")} />`;
  }
  return html`<${Field}
      label="Host name"
      placeholder="files.example.org"
      required
      help="It must lead to your router or your relay. A dynamic DNS service gives you one, often for free."
      ...${control("host")}
    />
    <details>
      <summary>Certificate authority</summary>
      <div class="stack">
        <${Field} label="Email" placeholder="Optional" ...${control("email")} />
        <${Field}
          label="ACME directory"
          placeholder="The last one used, or Let's Encrypt"
          ...${control("acme_directory")}
        />
        <${Field}
          label="Its root certificate"
          tag="textarea"
          placeholder="Optional, as PEM"
          ...${control("acme_root")}
        />
      </div>
    </details>`;
}

/**
 * @param {{plan: Api.PublicPlan, request: Request, change: (fields: Request) => void, node: Api.NodeStatus}} props
 */
function Plan({ plan, request, change, node }) {
  /** @param {keyof Request} key */
  const control = (key) => ({
    value: request[key],
    onValue: (/** @type {boolean} */ value) => change({ [key]: value }),
  });
  const replaces =
    plan.replaces &&
    html`<${Notice} tone="warn">This replaces ${plan.replaces}. Links that contain it will not open.<//>`;
  if (request.lan)
    return html`<p>Only devices on your home network will be able to connect.</p>
      ${replaces}`;
  if (plan.listen) {
    const duty = request.cert
      ? "Visitors must be able to reach that port. A renewed certificate is used without a restart."
      : "Your proxy must pass requests on to that port. They are not encrypted on the way.";
    return html`<p>
        Links will begin with <strong>${plan.url}</strong>, and this machine will listen on ${plan.listen}.
      </p>
      <p>${duty}</p>
      ${replaces}`;
  }

  const port = node.listen.split(":").at(-1);
  const throughRouter = html`<p>Your router must forward TCP port 443 to port ${port} of this machine.</p>
    <${Checkbox} ...${control("map_port")}>Ask the router to do that<//>`;
  const relayWeb = html`<p>Unless you have done so, first run this on the relay:</p>
    <${Command} text="lockstep relay web ${plan.key}" />`;
  const fixedAddress = html`<${Checkbox} required ...${control("fixed_address")}>This address stays mine<//>
    <p class="muted">
      Most home connections get another address from time to time. Whoever gets yours next could take over every link
      and login. A name avoids that.
    </p>`;
  // The authority chooses this URL, so it must not be able to run a script here.
  const termsLink = /^https?:\/\//.test(plan.terms_url ?? "")
    ? html`<a href=${plan.terms_url} target="_blank" rel="noreferrer">${plan.terms_url}</a>`
    : html`<code>${plan.terms_url}</code>`;
  const terms = html`<p>The certificate authority lists the name in public logs. Its terms are at:</p>
    ${termsLink}
    <${Checkbox} required ...${control("agree_tos")}>I accept these terms<//>`;
  return [
    html`<p>Lockstep will get a certificate for <strong>${plan.host}</strong>, which can take a few minutes.</p>`,
    replaces,
    plan.relay ? html`<${RelayWarning} />` : throughRouter,
    plan.needs_relay_web && relayWeb,
    plan.needs_fixed_address && fixedAddress,
    plan.needs_terms && terms,
  ];
}
