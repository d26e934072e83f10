import { html } from "../lib/view.js";
import { Notice } from "./basic.js";

/**
 * CertificateNote prepares the user of a new device for the self-signed certificate of a site on the home network.
 * @param {{pairing: Api.Pairing}} props
 */
export function CertificateNote({ pairing: { fingerprint, app } }) {
  if (!fingerprint) return null;
  return html`<${Notice}>
    <p>
      The device will warn that the connection is not private. Continue only if the certificate’s details show this
      SHA-256 fingerprint:
    </p>
    <p><code class="fingerprint">${fingerprint}</code></p>
    <p>Without a public name, it works only at home${!app && ", and the page cannot be installed as an app"}.</p>
  <//>`;
}

/**
 * otherWarnings returns the warnings of a pairing that CertificateNote does not already put into other words.
 * @param {Api.Pairing} pairing
 */
export function otherWarnings({ fingerprint, warnings }) {
  return warnings?.filter(({ cause }) => !fingerprint || cause?.code !== "site_only_network");
}
