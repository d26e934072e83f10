// What to install on each system, and what to scan or type there.
import { html } from "../lib/view.js";
import { Field } from "./basic.js";
import { Command } from "./command.js";
import { QRCode } from "./qr.js";

/** @typedef {keyof typeof systems} System */

const systems = {
  computer: "A computer with Windows, macOS or Linux",
  android: "An Android phone or tablet",
  iphone: "An iPhone or iPad",
  webdav: "Any app that uses WebDAV",
};

/** @type {Record<System, string>} */
const benefits = {
  computer: "The files appear in the file manager, stay in sync, and can be left online until they are opened.",
  android: "The app can upload new photos by itself, and keep files for use offline.",
  iphone: "The app can upload new photos by itself, including Live Photos.",
  webdav: "File managers and backup programs sign in with an address, a user name and a password.",
};

/** @param {{value: System, onValue: (system: System) => void}} props */
export const SystemField = (props) =>
  html`<${Field} label="What do you want to connect?" options=${systems} help=${benefits[props.value]} ...${props} />`;

/**
 * ComputerSteps needs no password, because the program signs in through a browser. children replace the last step.
 * @param {{address?: string, children?: Children}} props
 */
export function ComputerSteps({ address, children }) {
  const signIn = `A browser opens. Choose Connect there. If it first asks for a pairing code, close this dialog and choose
    Add a device. That browser and the program then both appear in your list of devices.`;
  return html`<ol class="steps">
    <li>On the computer, install the free program <strong>Nextcloud Files</strong>, from nextcloud.com/install.</li>
    <li>Choose <strong>Log in</strong>, and enter this address:<${Command} text=${address} /></li>
    <li>${children ?? signIn}</li>
  </ol>`;
}

/**
 * AppLogin shows a new app's password in the form that suits its system.
 * @param {{pairing: Api.Pairing, system: System}} props
 */
export function AppLogin({ pairing, system }) {
  if (system === "android") return html`<${AndroidSteps} link=${pairing.app_link} />`;
  if (system === "iphone") return html`<${IPhoneSteps} link=${pairing.app_link} address=${pairing.served_by?.url} />`;
  const lines = { "WebDAV address": pairing.url, User: pairing.user, Password: pairing.password };
  /** @param {[string, string | undefined]} entry */
  const line = ([label, text]) =>
    html`<div class="field" role="group" aria-label=${label}>
      <strong>${label}</strong><${Command} text=${text} />
    </div>`;
  return html`${Object.entries(lines).map(line)}
    <p class="muted">Enter these in the app now, because the password cannot be shown again.</p>`;
}

/** @param {{link?: string}} props */
function AndroidSteps({ link = "" }) {
  return html`<ol class="steps">
      <li>Install the free app <strong>Nextcloud</strong>, from Google Play or F-Droid.</li>
      <li>
        <p>If you are on that phone now, tap this:</p>
        <a class="button" href=${link}>Open the app</a>
        <p>Otherwise, tap <strong>Log in</strong> and the QR symbol in the app, and scan this code.</p>
        <${QRCode} text=${link} alt="QR code that signs the app in" />
      </li>
      <li>In the app’s menu, turn on <strong>Auto upload</strong> for the camera.</li>
    </ol>
    <p class="muted">
      The code is a password, and cannot be shown again. These steps have not been tested on a phone.
    </p>`;
}

/** @param {{link?: string, address?: string}} props */
function IPhoneSteps({ link = "", address }) {
  return html`<ol class="steps">
      <li>Install the free app <strong>Nextcloud</strong>, from the App Store.</li>
      <li>
        <p>Tap <strong>Log in</strong> and the QR symbol in the app, and scan this code.</p>
        <${QRCode} text=${link} alt="QR code that signs the app in" />
        <p>If you are on that phone now, enter this address in the app instead, and choose Connect when it asks.</p>
        <${Command} text=${address} />
        <p>If it first asks for a pairing code, close this dialog and choose Add a device.</p>
      </li>
      <li>In the app’s settings, turn on <strong>Auto upload</strong>. Its Media tab stays empty, so look in Files.</li>
    </ol>
    <p class="muted">
      The code is a password, and cannot be shown again. These steps have not been tested on a phone.
    </p>`;
}
