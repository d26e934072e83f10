// Putting the page on a home screen.
import { Store, useStore } from "../lib/hooks.js";
import { html } from "../lib/view.js";
import { Button } from "./actions.js";

/** @typedef {Event & {prompt(): Promise<unknown>}} InstallOffer */

const offer = new Store(/** @type {InstallOffer | null} */ (null));
addEventListener("beforeinstallprompt", (event) => offer.set(/** @type {InstallOffer} */ (event)));

// No authority certifies a private address, and a page whose certificate was accepted by hand cannot be installed.
const PRIVATE_ADDRESS = /^(10|172\.(1[6-9]|2\d|3[01])|192\.168|169\.254)(\.\d+)+$|^\[f[cde]/;

function isInstalled() {
  const saysSafari = "standalone" in navigator && navigator.standalone === true;
  return saysSafari || matchMedia("(display-mode: standalone)").matches;
}

/** mustInstallFirst reports whether this is a browser tab on iOS, whose storage an installed page does not get. */
export function mustInstallFirst() {
  const isDisguisedPad = /Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1;
  const isIOS = isDisguisedPad || /iPhone|iPad/.test(navigator.userAgent);
  return isIOS && !isInstalled() && !PRIVATE_ADDRESS.test(location.hostname);
}

/** InstallButton appears if the browser offers to install the page. */
export function InstallButton() {
  const current = useStore(offer);
  async function install() {
    await current?.prompt();
    offer.set(null); // An offer works only once.
  }
  return current && html`<${Button} icon="smartphone" action=${install}>Install as an app<//>`;
}
