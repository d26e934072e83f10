// QR codes. They are apart from links.js, whose imports a device must not load at its start.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { html } from "../lib/view.js";

/** @param {{text: string, alt: string}} props */
export function QRCode({ text, alt }) {
  const { data } = useLoad((signal) => call("qr", { text }, signal), text);
  return data && html`<img class="qr" src="data:image/png;base64,${data.png}" alt=${alt} />`;
}
