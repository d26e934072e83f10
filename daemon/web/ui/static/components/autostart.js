// Starting Lockstep automatically: the question in set-up, the warning and the setting.
import { call } from "../lib/api.js";
import { connections, Store, useAction, useLoad, useStore } from "../lib/hooks.js";
import { html, useEffect } from "../lib/view.js";
import { Button, notify } from "./actions.js";
import { ErrorNotice, Notice } from "./basic.js";

const dismissedKey = "lockstep.autostart.dismissed";

// changes counts the reasons to ask the daemon again.
const changes = new Store(0);
const refresh = () => changes.set(changes.value + 1);

/** @type {Record<string, string>} */
const SENTENCES = {
  off: "Lockstep does not start automatically, so syncing ends at the next reboot.",
  needs_login: "After a reboot, this machine syncs only while you are logged in.",
  login: "Lockstep starts when you log in.",
  boot: "Lockstep starts when this machine does.",
  external: "Something else starts Lockstep on this machine, such as a container or a service of your own.",
};

/** useAutostart loads the state. The status lacks it, because the daemon must ask the service manager. */
export function useAutostart() {
  const version = useStore(changes) + useStore(connections);
  useEffect(() => {
    const listener = () => refresh(); // The user may have run the command in a terminal.
    addEventListener("focus", listener);
    return () => removeEventListener("focus", listener);
  }, []);
  return useLoad((signal) => call("autostart", {}, signal), "", version);
}

/** @param {boolean} enabled */
const setAutostart = (enabled) => call("autostart", { enabled }).finally(refresh);

/** startAutomatically finishes set-up. It reports a failure itself, since set-up has succeeded. */
export async function startAutomatically() {
  try {
    await setAutostart(true);
  } catch (error) {
    const { message } = /** @type {Failure} */ (error);
    notify(`Lockstep may not start automatically: ${message}`, { failed: true });
  }
}

/** @param {{value: boolean, onValue: (value: boolean) => void, disabled?: boolean, children?: Children}} props */
export const AutostartField = ({ value, onValue, disabled, children }) =>
  html`<div>
    <label class="inline">
      <input type="checkbox" checked=${value} disabled=${disabled} onChange=${() => onValue(!value)} />
      Start Lockstep automatically
    </label>
    <p class="muted">${children}</p>
  </div>`;

/** @param {Api.Autostart} props */
function Remedy({ state, can_change, command }) {
  if (state === "off" && can_change) return null;
  if (command) return html`To change that, run <code>${command}</code>`;
  return state === "off" && html`Have your system run <code>lockstep service daemon</code> when it starts.`;
}

/**
 * AutostartWarning appears if syncing would not survive a reboot, until it is dismissed in this browser.
 * @param {{autostart?: Api.Autostart}} props
 */
export function AutostartWarning({ autostart }) {
  if (!autostart) return null;
  const { state, can_change } = autostart;
  if (!["off", "needs_login"].includes(state) || localStorage.getItem(dismissedKey) === state) return null;
  async function turnOn() {
    const after = await setAutostart(true);
    if (after.command) throw new Error(`This needs an administrator. Run: ${after.command}`);
    notify(SENTENCES[after.state]);
  }
  function dismiss() {
    localStorage.setItem(dismissedKey, state);
    refresh();
  }
  const actions = html`${can_change && html`<${Button} class="primary" action=${turnOn}>Start automatically<//>`}
    <${Button} action=${dismiss}>I start it myself<//>`;
  return html`<${Notice} tone="warn" actions=${actions}>
    <p>${SENTENCES[state]} <${Remedy} ...${autostart} /></p>
  <//>`;
}

/** AutostartSetting is a checkbox that takes effect at once. */
export function AutostartSetting() {
  const { data, error, reload } = useAutostart();
  const change = useAction(setAutostart);
  if (!data) return html`<${ErrorNotice} error=${error} retry=${reload} />`;
  if (data.state === "external") return html`<p class="muted">${SENTENCES.external}</p>`;
  return html`<${AutostartField} value=${data.state !== "off"} onValue=${change.run} disabled=${!data.can_change}>
      ${SENTENCES[data.state]} <${Remedy} ...${data} />
    <//>
    <${ErrorNotice} error=${change.error} />`;
}
