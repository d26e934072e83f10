// Signing out. Forgetting the token is not enough, because a copy of it would still work.
import { call, endToken, forgetToken } from "../lib/api.js";
import { forgetCookies } from "../lib/cookies.js";
import { countAllDrafts, discardAllDrafts } from "../lib/drafts.js";
import { count } from "../lib/format.js";
import { Store, useStore } from "../lib/hooks.js";
import { forgetTransfers } from "../lib/interrupted.js";
import { admin, inContainer, session } from "../lib/session.js";
import { html, useEffect, useState } from "../lib/view.js";
import { Dialog, notify } from "./actions.js";
import { Notice, Warning } from "./basic.js";

/** caveats has the reasons why the last sign-out may not have ended the access everywhere. */
const caveats = new Store(/** @type {string[]} */ ([]));

/** forgetWork removes what the next user of this browser must not find. Show a DraftWarning first. */
export function forgetWork() {
  discardAllDrafts();
  forgetTransfers();
}

/** @param {{action: string}} props */
export function DraftWarning({ action }) {
  const drafts = countAllDrafts();
  return drafts > 0 && html`<p>${action} discards your unsaved changes to ${count(drafts, "file")}.</p>`;
}

/** @param {string[]} reasons become the caveats. */
function leave(reasons) {
  caveats.set(reasons);
  forgetWork();
  location.replace("#/");
  forgetCookies();
  forgetToken();
}

/** SignOutCaveats belongs on the page that follows a sign-out. */
export function SignOutCaveats() {
  useEffect(() => () => caveats.set([]), []);
  return useStore(caveats).map((text) => html`<${Warning} text=${text} />`);
}

/** stillValid says what to do about a token that this browser has forgotten, but the server has not ended. */
function stillValid() {
  const risk = "This browser has forgotten its sign-in, but a copy of it may still work.";
  if (admin.value) return `${risk} To end that, sign in again and choose Machine settings › Sign out other browsers.`;
  if (session.value?.kind === "login")
    return "You are signed out, but links in this browser’s downloads may still work.";
  if (session.value?.person) return `${risk} To end that, remove it under Devices on another of your devices.`;
  return `${risk} To end that, ask whoever runs the server to revoke this device.`;
}

/** Consequences says what ends, and how to get in again. */
function Consequences() {
  if (admin.value) {
    const wayBack = inContainer()
      ? "restart the container, and open the newest link in its log"
      : "open Lockstep on that machine";
    return html`<p>This signs out every browser that manages this machine. Paired devices are not affected.</p>
      <p>To sign in again, ${wayBack}.</p>`;
  }
  if (session.value?.kind === "login") return html`<p>Your password keeps working.</p>`;
  if (session.value?.person) {
    return html`<p>This removes this device. Your files and links stay.</p>
      <p>
        To see them here again, you will need a new pairing code. Get one under Devices on another of your devices, or
        ask whoever runs your server.
      </p>`;
  }
  return html`<p>This removes this device, and ends the links that were made on it.</p>
    <p>To see your files here again, you will need a new pairing code.</p>`;
}

export function SignOutDialog() {
  const [hasFailed, setFailed] = useState(false);
  async function signOut() {
    setFailed(false);
    try {
      const warnings = await endToken();
      leave(warnings.map(({ message }) => `You are signed out, but ${message}`));
      return true;
    } catch (error) {
      setFailed(true);
      throw error;
    }
  }
  const failure = html`<${Notice} tone="warn">
    <strong>You may still be signed in</strong>
    <p>Try again. If you must leave now, this browser can forget its sign-in, but a copy of that may still work.</p>
    <p><button type="button" onClick=${() => leave([stillValid()])}>Only forget it here</button></p>
  <//>`;
  return html`<${Dialog} title="Sign out?" submit="Sign out" action=${signOut}>
    <${Consequences} />
    <${DraftWarning} action="This" />
    ${hasFailed && failure}
  <//>`;
}

/**
 * endReplacedToken signs out of the token that a new pairing has replaced, and tells the user if that fails.
 * @param {string} replaced
 */
export async function endReplacedToken(replaced) {
  try {
    const { warnings } = await call("sign-out", {}, undefined, replaced);
    if (warnings?.length) notify(`The earlier sign-in has ended, but ${warnings[0].message}`, { failed: true });
  } catch (error) {
    if (/** @type {Failure} */ (error).status === 401) return; // It has ended already.
    notify("The earlier sign-in could not be ended. Ask whoever runs the server to revoke it", { failed: true });
  }
}
