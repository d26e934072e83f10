// A menu of actions. It opens at its button, or on a phone as a sheet within reach of the thumb.
import { html, useLayoutEffect, useRef, useState } from "../lib/view.js";
import { notifyFailure } from "./actions.js";
import { Icon } from "./basic.js";

/** @typedef {{label: string, icon: string, action: () => unknown, danger?: boolean}} MenuItem */
/** @typedef {(MenuItem | false)[]} MenuItems Those that are false are left out. */

/**
 * Menu's button shows its children, or else three dots. subject is what the actions apply to.
 * @param {{subject: string, items: MenuItems, class?: string, disabled?: boolean, children?: unknown}} props
 */
export function Menu({ subject, items, class: className, disabled, children }) {
  const button = useRef(/** @type {HTMLElement | null} */ (null));
  const [open, setOpen] = useState(false);
  const offered = items.filter(Boolean);
  if (offered.length === 0) return null;
  const look = children ? { class: className } : { class: "quiet more", "aria-label": `Actions for ${subject}` };
  const sheet = { subject, items: offered, anchor: button.current, onClose: () => setOpen(false) };
  return html`<button
      type="button"
      ref=${button}
      aria-haspopup="dialog"
      disabled=${disabled}
      onClick=${() => setOpen(true)}
      ...${look}
    >
      ${children ?? html`<${Icon} name="ellipsis-vertical" />`}
    </button>
    ${open && html`<${Sheet} ...${sheet} />`}`;
}

/** @param {{subject: string, items: MenuItem[], anchor: HTMLElement, onClose: () => void}} props */
function Sheet({ subject, items, anchor, onClose }) {
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    const follow = () => ref.current && placeAt(ref.current, anchor.getBoundingClientRect());
    ref.current?.showModal();
    follow();
    const listening = new AbortController();
    for (const type of ["resize", "scroll"]) addEventListener(type, follow, { signal: listening.signal });
    return () => listening.abort();
  }, []);
  function close() {
    ref.current?.close();
    onClose();
  }
  /** @param {MenuItem} item */
  async function choose(item) {
    close(); // This returns the focus to the button, where the action's own dialog will leave it.
    try {
      await item.action();
    } catch (error) {
      notifyFailure(/** @type {Failure} */ (error));
    }
  }
  const buttons = items.map(
    (item) =>
      html`<button type="button" class=${item.danger ? "danger" : ""} onClick=${() => choose(item)}>
        <${Icon} name=${item.icon} />${item.label}
      </button>`,
  );
  // A click on the backdrop counts as one on the dialog.
  // The close event comes a frame late, when the menu may have been opened again with another sheet.
  return html`<dialog
    ref=${ref}
    class="menu"
    aria-label=${subject}
    onClose=${() => ref.current && onClose()}
    onClick=${close}
    onKeyDown=${step}
  >
    <strong class="narrow">${subject}</strong>${buttons}
  </dialog>`;
}

/** @param {HTMLDialogElement} menu @param {DOMRect} anchor */
function placeAt(menu, anchor) {
  const fitsBelow = anchor.bottom + menu.offsetHeight < innerHeight;
  const top = fitsBelow ? anchor.bottom : anchor.top - menu.offsetHeight;
  menu.style.setProperty("--top", `${Math.max(0, top)}px`);
  menu.style.setProperty("--left", `${Math.max(0, anchor.right - menu.offsetWidth)}px`);
}

/** @param {KeyboardEvent & {target: HTMLElement}} event */
function step(event) {
  const { previousElementSibling, nextElementSibling } = event.target;
  const neighbor = { ArrowUp: previousElementSibling, ArrowDown: nextElementSibling }[event.key];
  if (neighbor === undefined) return;
  event.preventDefault();
  if (neighbor instanceof HTMLButtonElement) neighbor.focus();
}
