// The outcome of taking access away.
import { html } from "../lib/view.js";
import { Dialog, notify, openDialog } from "./actions.js";
import { Notice, Sentence } from "./basic.js";

/**
 * reportRevoked says that access was taken away, unless a machine still grants it. That needs the user to act, so it
 * gets a dialog. Return the result from the action of a Dialog, which would otherwise close the new one.
 * @param {string} text
 * @param {{warnings?: Api.SiteWarning[] | null}} result
 */
export function reportRevoked(text, { warnings }) {
  if (!warnings?.length) {
    notify(text);
    return true;
  }
  openDialog(UnawareDialog, { text, warnings });
  return false;
}

/** @param {{text: string, warnings: Api.SiteWarning[]}} props */
function UnawareDialog({ text, warnings }) {
  return html`<${Dialog} title="${text}, but not yet everywhere" action=${() => {}}>
    ${warnings.map(unawareNotice)}
  <//>`;
}

/** @param {Api.SiteWarning} warning */
export const unawareNotice = ({ message, hint }) =>
  html`<${Notice} tone="warn"><${Sentence} text=${message} /><${Sentence} text=${hint} /><//>`;
