// Pairing a device. A code works once, so only a tap redeems it: an app that previews the link must not use it up.
import { Form } from "../components/actions.js";
import { Card, Field, Notice } from "../components/basic.js";
import { Command } from "../components/command.js";
import { mustInstallFirst } from "../components/install.js";
import { Doorway } from "../components/shell.js";
import { DraftWarning, endReplacedToken, forgetWork } from "../components/signout.js";
import { call, keepToken, token } from "../lib/api.js";
import { useLoad, useStore } from "../lib/hooks.js";
import { route } from "../lib/router.js";
import { html, useState } from "../lib/view.js";

/** @param {string} text a code, or a link that contains one */
const codeIn = (text) => text.replace(/^.*#pair=/s, "").trim();

/** @param {string} text */
async function redeem(text) {
  const paired = await call("pair", { code: codeIn(text) }, undefined, "");
  const replaced = token.value;
  if (replaced) forgetWork();
  keepToken(paired.token);
  // A code that was typed leaves the user on the page that they came for, such as an app's request to connect.
  if (location.hash.startsWith("#pair=")) location.replace("#/");
  if (replaced) await endReplacedToken(replaced);
}

/**
 * Pair is the page that a QR code opens.
 * @param {{link: string}} props
 */
export function Pair({ link }) {
  const [asksToInstall, setAsksToInstall] = useState(mustInstallFirst);
  const isSignedIn = Boolean(useStore(token));
  if (asksToInstall) return html`<${InstallFirst} code=${codeIn(link)} skip=${() => setAsksToInstall(false)} />`;
  return html`<${Doorway}>
    <${Card}>
      <${Form}
        submit=${isSignedIn ? "Sign out and pair" : "Pair this device"}
        danger=${isSignedIn}
        buttons=${isSignedIn && html`<a class="button" href="#/">Stay signed in</a>`}
        action=${() => redeem(link)}
      >
        <h1>Your files on this device</h1>
        <p>It stays signed in to ${location.host} until you sign out, or this device is removed.</p>
        ${isSignedIn && html`<${AlreadySignedIn} />`}
      <//>
    <//>
  <//>`;
}

function AlreadySignedIn() {
  const { name, kind, person } = useLoad((signal) => call("session", {}, signal)).data ?? {};
  const links = kind === "device" && !person ? ", and ends the links that were made here" : "";
  return html`<${Notice} tone="warn">
    <strong>You are already signed in${name && ` as ${name}`}</strong>
    <p>Pairing signs you out${links}. Continue only if you made this code yourself.</p>
    <${DraftWarning} action="Pairing" />
  <//>`;
}

/** @param {{code: string, skip: () => void}} props */
function InstallFirst({ code, skip }) {
  return html`<${Doorway}>
    <${Card}>
      <div class="stack padded">
        <h1>Add Lockstep to your Home Screen first</h1>
        <p>On an iPhone or iPad, the Home Screen does not share a sign-in with the browser.</p>
        <ol class="steps">
          <li>Copy this code. It works once, for ten minutes.<${Command} text=${code} /></li>
          <li>Tap <strong>Share</strong>, and then <strong>Add to Home Screen</strong>.</li>
          <li>Open Lockstep from the Home Screen, and paste the code.</li>
        </ol>
      </div>
    <//>
    <button onClick=${skip}>Use it only in this browser</button>
  <//>`;
}

/** CodeForm pairs with a typed or pasted code. */
export function CodeForm() {
  const [text, setText] = useState("");
  const isForApp = useStore(route).page === "connect";
  return html`<${Form} submit="Pair this device" action=${() => redeem(text)}>
    <h1>Your files on this device</h1>
    ${isForApp && html`<p>To connect your app, first pair this browser.</p>`}
    <${Field}
      label="Pairing code"
      autocomplete="one-time-code"
      required
      value=${text}
      onValue=${setText}
      help="Get one under Devices on another of your devices, or ask whoever runs the server."
    />
  <//>`;
}
