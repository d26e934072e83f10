// Asking for the name of a file or directory.
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { Dialog } from "./actions.js";
import { Field } from "./basic.js";

/**
 * encodeName returns what the user has typed as a percent-encoded name. It throws if that cannot be one.
 * @param {string} typed
 */
export function encodeName(typed) {
  if (typed.includes("/")) throw new Error("a name cannot contain a slash");
  if (["", ".", ".."].includes(typed.trim())) throw new Error("choose another name");
  return encodeURIComponent(typed.trim());
}

/**
 * NameDialog calls apply with a percent-encoded name.
 * @param {{title: string, submit: string, initial: string, apply(name: string): unknown}} props
 */
export function NameDialog({ title, submit, initial, apply }) {
  const [typed, setTyped] = useState(initial);
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  // Typing replaces the name, but not its extension.
  useLayoutEffect(() => input.current?.setSelectionRange(0, initial.replace(/(.)\.\w+$/, "$1").length), []);
  return html`<${Dialog} title=${title} submit=${submit} action=${() => apply(encodeName(typed))}>
    <${Field} label="Name" required inputRef=${input} value=${typed} onValue=${setTyped} />
  <//>`;
}
