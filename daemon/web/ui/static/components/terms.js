// The rights, quota and expiry that guests, logins and links have in common.
import { bytes, inputTime } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Field } from "./basic.js";

/** @typedef {{access: string, hooks: boolean, quota: string, expires: string}} Terms */

const GB = 1e9;

/** @param {{used: number, quota?: number}} share */
export const usage = ({ used, quota }) => (quota ? `${bytes(used)} of ${bytes(quota)} used` : `${bytes(used)} added`);

/**
 * termsOf returns the values of TermsFields for a share, or the defaults.
 * @param {Partial<Api.Guest>} [share]
 */
export const termsOf = (share) => ({
  access: share?.upload_only ? "upload" : share?.write ? "write" : "read",
  hooks: Boolean(share?.allow_hooks),
  quota: share?.quota ? `${Number((share.quota / GB).toPrecision(4))}` : "",
  expires: share?.expires ? inputTime(share.expires) : "",
});

/**
 * requestOf is the inverse of termsOf.
 * @param {Terms} terms
 */
export const requestOf = ({ access, hooks, quota, expires }) => ({
  write: access !== "read",
  upload_only: access === "upload",
  allow_hooks: access === "write" && hooks,
  quota: access === "read" ? 0 : Math.round(Number(quota) * GB),
  expires: expires ? new Date(expires).toISOString() : undefined,
});

export const readOrWrite = { read: "Read only", write: "Read and write" };

/**
 * TermsFields edits the result of termsOf. choices names the kinds of access, or is null if there is no choice.
 * @param {{terms: Terms, onTerms: (terms: Terms) => void, choices?: Record<string, string> | null}} props
 */
export function TermsFields({ terms, onTerms, choices = readOrWrite }) {
  /** @param {keyof Terms} key */
  const control = (key) => ({
    value: terms[key],
    onValue: (/** @type {string} */ value) => onTerms({ ...terms, [key]: value }),
  });
  const hooks = html`<label class="check">
    <input type="checkbox" checked=${terms.hooks} onChange=${() => onTerms({ ...terms, hooks: !terms.hooks })} />
    Allow hooks and settings such as .husky and .vscode, which can run programs as you. A guest must also choose to
    trust you when accepting.
  </label>`;
  return html`${choices && html`<${Field} label="Access" options=${choices} ...${control("access")} />`}
    ${terms.access === "write" && hooks}
    ${terms.access !== "read" && html`<${Field} label="Quota in GB" type="number" min="0.000000001" max="1000000" step="any" placeholder="No limit" ...${control("quota")} help="It counts all that is ever added, because history keeps it." />`}
    <${Field}
      label="Share ends"
      type="datetime-local"
      max="2200-01-01T00:00"
      ...${control("expires")}
      help="Leave it empty to share until you revoke it."
    />`;
}

/**
 * ShareName shows how a name was written, and its plain form. A label alone could pose as another name.
 * @param {{name: string, label?: string}} props
 */
export function ShareName({ name, label = name }) {
  const differs = label.toLowerCase() !== name;
  return html`<bdi class="title">${label}</bdi>${differs && html`<span class="muted">${name}</span>`}`;
}
