// The settings of this machine. Those of a folder are in settings.js.
import { Button, Dialog, Form, notify, openDialog } from "../components/actions.js";
import { Advanced } from "../components/advanced.js";
import { AutostartSetting } from "../components/autostart.js";
import { Card, Checkbox, ErrorNotice, Field, Loaded, PageHeader } from "../components/basic.js";
import { Mounts } from "../components/mounts.js";
import { call, replaceToken } from "../lib/api.js";
import { useAction, useLoad } from "../lib/hooks.js";
import { inContainer, onWindows } from "../lib/session.js";
import { html, useState } from "../lib/view.js";

/** @import { Status } from "../lib/status.js" */
/** @typedef {{config: Api.ConfigResult, save: (set: Record<string, string>) => Promise<void>}} Editor */

/** @param {{status: Status}} props */
export function Config({ status }) {
  const config = useLoad((signal) => call("config", {}, signal), "");
  /** @param {Api.ConfigResult} loaded */
  const cards = (loaded) => html`<${Cards} loaded=${loaded} />`;
  return html`<${PageHeader} title="Machine settings" subtitle="They apply at once, and only to this machine." />
    <${Loaded} from=${config}>${cards}<//>
    <${Mounts} status=${status} />
    <${Browsers} />
    ${!inContainer() && html`<${OtherSettings} />`}`;
}

const OtherSettings = () =>
  html`<${Advanced} subject="settings">
    <p class="muted">For all other settings, run <code>lockstep config</code> in a terminal.</p>
  <//>`;

function Browsers() {
  const button = html`<${Button} action=${() => openDialog(SignOutOthersDialog)}>Sign out other browsers…<//>`;
  return html`<${Card} title="Browsers" actions=${button}>
    <p class="padded muted">A browser that has signed in here stays signed in, and has full control of this machine.</p>
  <//>`;
}

function SignOutOthersDialog() {
  async function signOutOthers() {
    await replaceToken();
    notify("Signed out all other browsers");
  }
  return html`<${Dialog} title="Sign out all other browsers?" submit="Sign them out" action=${signOutOthers}>
    <p>They need a new link to manage this machine, and earlier links stop working. Paired devices are not affected.</p>
  <//>`;
}

/** @param {{loaded: Api.ConfigResult}} props */
function Cards({ loaded }) {
  const [config, setConfig] = useState(loaded);
  /** @type {Editor["save"]} */
  async function save(set) {
    setConfig(await call("config", { set }));
    notify("Saved the settings");
  }
  const editor = { config, save };
  const general = html`<${Card} title="General">
    <div class="stack padded">
      <${AutostartSetting} />
      <${Choices} ...${editor} />
    </div>
  <//>`;
  return html`<div class="columns">
    ${!inContainer() && general}
    <${Card} title="Bandwidth"><${Limits} ...${editor} /><//>
  </div>`;
}

/**
 * Choices are saved as soon as they are made.
 * @param {Editor} props
 */
function Choices({ config: { values }, save }) {
  const { run, error } = useAction(save);
  const metered = html`<${Field}
    label="On a metered connection"
    help="Such as a phone's hotspot. This needs Linux with NetworkManager."
    options=${{ auto: "Pause if this is a laptop", true: "Pause", false: "Keep syncing" }}
    value=${values?.pause_on_metered}
    onValue=${(/** @type {string} */ choice) => run({ pause_on_metered: choice })}
  />`;
  return html`<div>
      <${Checkbox}
        value=${values?.notifications === "true"}
        onValue=${(/** @type {boolean} */ on) => run({ notifications: String(on) })}
      >
        Show notifications
      <//>
      <p class="muted">On this machine's desktop, when something needs your attention.</p>
    </div>
    ${!onWindows() && metered}
    <${ErrorNotice} error=${error} />`;
}

/**
 * rateOf returns the value for what was typed. The daemon would take a bare number for bytes, which nobody means.
 * @param {string} text
 */
function rateOf(text) {
  if (Number(text) > 0) throw new Error(`Add a unit, as in ${text.trim()} MB/s or ${text.trim()} kB/s`);
  return text.trim() || "0";
}

/** @param {Editor} props */
function Limits({ config, save }) {
  const [edits, setEdits] = useState(/** @type {Record<string, string>} */ ({}));
  async function submit() {
    await save(Object.fromEntries(Object.entries(edits).map(([key, text]) => [key, rateOf(text)])));
    setEdits({});
  }
  /** @param {string} key @param {string} label */
  function field(key, label) {
    const saved = config.values?.[key] === "0" ? "" : config.values?.[key];
    const onValue = (/** @type {string} */ text) => setEdits((earlier) => ({ ...earlier, [key]: text }));
    return html`<${Field} label=${label} placeholder="No limit" value=${edits[key] ?? saved} onValue=${onValue} />`;
  }
  return html`<${Form} submit="Save limits" action=${submit} disabled=${Object.keys(edits).length === 0}>
    <p class="muted">For example, 500 kB/s, 2 MB/s or 20 Mbit/s. Leave a field empty for no limit.</p>
    ${field("limit_up", "Upload limit")} ${field("limit_down", "Download limit")}
  <//>`;
}
