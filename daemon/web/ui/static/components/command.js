import { html, useRef, useState } from "../lib/view.js";
import { Button } from "./actions.js";

/**
 * Command shows text with a button that copies it. children may have the same text with markup.
 * @param {{text: string, children?: Children}} props
 */
export function Command({ text, children }) {
  const ref = useRef(/** @type {HTMLElement | null} */ (null));
  const [copied, setCopied] = useState(false);
  async function copy() {
    if (ref.current) getSelection()?.selectAllChildren(ref.current);
    if (!navigator.clipboard) return; // It is missing on plain HTTP, except on loopback.
    await navigator.clipboard.writeText(text);
    setCopied(true);
  }
  return html`<div class="command">
    <code ref=${ref}>${children ?? text}</code><${Button} icon="copy" action=${copy}>${copied ? "Copied" : "Copy"}<//>
  </div>`;
}
