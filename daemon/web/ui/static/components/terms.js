// The rights, quota and expiry that guests, logins, links, devices and people have in common.
import { call } from "../lib/api.js";
import { bytes, inputTime } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { deviceTitle } from "../lib/person.js";
import { html } from "../lib/view.js";
import { Field } from "./basic.js";

/** @typedef {{access: string, hooks: boolean, quota: string, expires: string}} Terms */

/** @typedef {Map<string, string>} Rights has "read" or "write" for each folder that is given. */

const GB = 1e9;

/** @param {number} [size] in bytes becomes the value of a field, which is empty for no limit. */
export const inGB = (size) => (size ? `${Number((size / GB).toPrecision(4))}` : "");

/** @param {string} typed */
export const fromGB = (typed) => Math.round(Number(typed) * GB);

/** @param {{used: number, quota?: number}} share */
export const usage = ({ used, quota }) => (quota ? `${bytes(used)} of ${bytes(quota)} used` : `${bytes(used)} added`);

/**
 * termsOf returns the values of TermsFields for a share, or the defaults.
 * @param {Partial<Api.Guest>} [share]
 */
export const termsOf = (share) => ({
  access: share?.upload_only ? "upload" : share?.write ? "write" : "read",
  hooks: Boolean(share?.allow_hooks),
  quota: inGB(share?.quota),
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
  quota: access === "read" ? 0 : fromGB(quota),
  expires: expires ? new Date(expires).toISOString() : undefined,
});

export const readOrWrite = { read: "Read only", write: "Read and write" };

/** @param {{name: string, label?: string}} person */
export const nameOf = ({ name, label }) => label ?? name;

/** usePeople returns the people, for writtenName. The list is empty until it has loaded. */
export const usePeople = () => useLoad((signal) => call("people", {}, signal)).data?.people ?? [];

/**
 * titleIn is like titleOf, but also works for a private folder, which the session does not list.
 * @param {{name: string, title?: string}} folder
 */
export const titleIn = ({ name, title }) => title || name;

/**
 * ownerOf names the person whose private folder this is.
 * @param {{private_to?: string, person_title?: string}} folder
 */
export const ownerOf = (folder) => folder.person_title ?? folder.private_to ?? "";

/** @param {Rights} rights */
export const foldersOf = (rights) => [...rights].map(([name, right]) => ({ name, write: right === "write" }));

/**
 * RightsFields asks what a device or a person may do in each folder.
 * @param {{folders: Api.Folder[], rights: Rights, onRights: (rights: Rights) => void}} props
 */
export function RightsFields({ folders, rights, onRights }) {
  /** @param {string} name @param {string} right */
  function choose(name, right) {
    const next = new Map(rights);
    if (right === "none") next.delete(name);
    else next.set(name, right);
    onRights(next);
  }
  /** @param {Api.Folder} folder */
  const field = (folder) =>
    html`<${Field}
      key=${folder.name}
      label=${titleIn(folder)}
      options=${{ none: "No access", ...readOrWrite }}
      value=${rights.get(folder.name) ?? "none"}
      onValue=${(/** @type {string} */ right) => choose(folder.name, right)}
    />`;
  return html`<div class="rights">${folders.map(field)}</div>
    <p class="muted">Even with Read only, they can make links that show a folder’s files to anyone.</p>`;
}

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
 * The plain form leaves out the name of the person whose device or link it is.
 * @param {{name: string, label?: string, person?: string}} props
 */
export function ShareName({ name, label, person }) {
  const plain = deviceTitle({ name, person });
  const differs = label && label.toLowerCase() !== plain;
  return html`<bdi class="title">${label ?? plain}</bdi>${differs && html`<span class="muted">${plain}</span>`}`;
}
