import { html, useState } from "../lib/view.js";
import { Icon } from "./basic.js";

/**
 * Advanced hides what few people need until they ask for it. subject tells it from others on the page.
 * @param {{subject: string, startOpen?: boolean, children?: Children}} props
 */
export function Advanced({ subject, startOpen = false, children }) {
  const [open, setOpen] = useState(startOpen);
  /** @param {Event} event */
  function toggle(event) {
    event.stopPropagation(); // A click in the menu would otherwise close it on a phone.
    setOpen(!open);
  }
  return html`<button
      type="button"
      class="quiet advanced"
      aria-label="Advanced ${subject}"
      aria-expanded=${open}
      onClick=${toggle}
    >
      <${Icon} name="chevron-right" />Advanced
    </button>
    ${open && children}`;
}
