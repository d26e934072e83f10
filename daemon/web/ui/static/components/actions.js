// Buttons, forms, dialogs and the toast that reports their results.
import { isLater } from "../lib/format.js";
import { Store, useAction, useStore } from "../lib/hooks.js";
import { html, useEffect, useLayoutEffect, useRef } from "../lib/view.js";
import { Actions, asSentence, ErrorNotice, Icon } from "./basic.js";

/** @typedef {{folder: string, revision: number}} FolderRevision */

/**
 * @typedef {object} Toast
 * @property {string} text
 * @property {(() => unknown) | null} [undo]
 * @property {FolderRevision} [change] the last revision of what undo takes back
 * @property {boolean} [failed]
 * @property {boolean} [stays]
 * @property {Api.Action[] | null} [actions]
 */

/**
 * @typedef {{action: () => unknown, submit?: string, danger?: boolean, disabled?: boolean, buttons?: Children,
 *   children?: Children}} FormProps
 */

const toast = new Store(/** @type {Toast | null} */ (null));
const dialog = new Store(/** @type {Children} */ (null));

/**
 * notify shows a message. It stays until dismissed if it reports a failure or offers an undo, or if stays is set.
 * @param {string} text
 * @param {Omit<Toast, "text">} options
 */
export function notify(text, { undo, change, failed, stays } = {}) {
  toast.set({ text, undo, change, failed, stays });
}

/**
 * notifyFailure shows an error of the daemon with its advice, which may have buttons.
 * @param {Pick<Failure, "message" | "hint" | "actions">} error
 */
export function notifyFailure({ message, hint, actions }) {
  toast.set({ text: [message, hint].filter(Boolean).join("; "), failed: true, actions });
}

/**
 * @template {object} Props
 * @param {(props: Props) => Children} component
 * @param {NoInfer<Props>} [props]
 */
export const openDialog = (component, props) => dialog.set(html`<${component} ...${props} key=${Symbol()} />`);

export const dismissToast = () => toast.set(null);

/**
 * withdrawOlderUndo takes Undo from the toast if a page lists a later change of the same folder. Beside that change,
 * the button would seem to be for it. The text stays for as long as that of any toast without an Undo.
 * @param {FolderRevision[]} listed
 */
export function withdrawOlderUndo(listed) {
  const message = toast.value;
  if (!message?.change) return;
  const { folder, revision } = message.change;
  const isOvertaken = listed.some((other) => other.folder === folder && isLater(other.revision, revision));
  if (isOvertaken) notify(message.text, { failed: message.failed });
}

// Whoever signs in next must not inherit a dialog, or an offer to undo.
function forgetOverlays() {
  dialog.set(null);
  dismissToast();
}

export const closeDialog = () => dialog.set(null);

/**
 * Overlays shows the current dialog, and stacks the toast on its children in the corner of the window.
 * @param {{children?: Children}} props
 */
export function Overlays({ children }) {
  const message = useStore(toast);
  useEffect(() => {
    if (!message || message.undo || message.failed || message.stays) return;
    const timer = setTimeout(dismissToast, 6000);
    return () => clearTimeout(timer);
  }, [message]);
  useLayoutEffect(() => forgetOverlays, []);
  return html`${useStore(dialog)}
    <div class="corner">
      <div role="status">${message && html`<${Message} ...${message} />`}</div>
      ${children}
    </div>`;
}

/** @param {Toast} toast */
function Message({ text, undo, failed, actions }) {
  return html`<div class="toast">
    <${Icon} name=${failed ? "triangle-exclamation-point" : "circle-check"} />
    <div class="grow">${asSentence(text)}<${Actions} actions=${actions} /></div>
    ${undo && html`<${Button} action=${undo}>Undo<//>`}
    <button class="quiet" aria-label="Dismiss" onClick=${dismissToast}><${Icon} name="x" /></button>
  </div>`;
}

/**
 * Button runs an action, shows that it is in progress, and reports a failure in the toast.
 * @param {{action: () => unknown, icon?: string, children?: Children} & Attributes} props
 */
export function Button({ action, icon, children, ...props }) {
  const { run, busy, error } = useAction(action);
  useEffect(() => {
    if (error) notifyFailure(error);
  }, [error]);
  // The second half of a double click could hit the next item, which has taken this one's place.
  /** @param {MouseEvent} event */
  const onClick = (event) => event.detail > 1 || run();
  return html`<button type="button" aria-busy=${busy} onClick=${onClick} ...${props}>
    ${icon && html`<${Icon} name=${icon} />`}${children}
  </button>`;
}

/**
 * Form runs an action on submission and shows its error. submit is the button's label, if any.
 * @param {FormProps} props
 */
export function Form({ action, submit, danger, disabled, buttons, children }) {
  const { run, busy, error } = useAction(action);
  /** @param {SubmitEvent} event */
  function onSubmit(event) {
    event.preventDefault();
    run();
  }
  return html`<form class="stack padded" onSubmit=${onSubmit}>
    ${children}
    <${ErrorNotice} error=${error} />
    <div class="inline end">
      ${buttons}
      ${submit && html`<button class="primary ${danger ? "danger" : ""}" aria-busy=${busy} disabled=${disabled}>${submit}</button>`}
    </div>
  </form>`;
}

/**
 * Dialog is a modal Form. It closes when its action succeeds, unless the action returns false.
 * onClose opens the dialog to return to, if there is one. cancel labels the button that closes it.
 * @param {FormProps & {title: string, cancel?: string, onClose?: () => void}} props
 */
export function Dialog({ title, action, cancel, onClose = closeDialog, children, ...form }) {
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const close = () => ref.current?.close();
  // As with Escape, a listener for "cancel" can keep the dialog open.
  function dismiss() {
    if (ref.current?.dispatchEvent(new Event("cancel", { cancelable: true }))) close();
  }
  useLayoutEffect(() => {
    ref.current?.showModal();
    addEventListener("hashchange", dismiss);
    return () => removeEventListener("hashchange", dismiss);
  }, []);
  async function run() {
    try {
      if ((await action()) !== false) close();
    } catch (error) {
      if (ref.current) throw error;
      notifyFailure(/** @type {Failure} */ (error)); // The user closed the dialog without waiting.
    }
  }
  const label = cancel ?? (form.submit ? "Cancel" : "Close");
  const button = html`<button type="button" onClick=${dismiss}>${label}</button>`;
  return html`<dialog ref=${ref} aria-label=${title} onClose=${() => ref.current && onClose()}>
    <${Form} action=${run} buttons=${button} ...${form}
      ><h2 class=${form.danger ? "danger" : undefined}>${title}</h2>
      ${children}<//
    >
  </dialog>`;
}
