import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";

/**
 * Banners holds a page's notices. Until the user asks for all, a phone shows only the start of the first, and its action
 * if that has the class "shortcut".
 * @param {{children: Children}} props
 */
export function Banners({ children }) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const [open, setOpen] = useState(false);
  const [total, setTotal] = useState(0);
  useLayoutEffect(() => setTotal(box.current?.querySelectorAll(".notice").length ?? 0));
  const label = total > 1 ? `Show ${total}` : "Details";
  return html`<div class="banners ${open ? "" : "brief"}" ref=${box}>
    ${children}
    <button class="narrow" aria-expanded=${open} onClick=${() => setOpen(!open)}>${open ? "Show less" : label}</button>
  </div>`;
}
