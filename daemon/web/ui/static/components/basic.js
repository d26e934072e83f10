// Small presentational components that every page uses.
import icons from "../third_party/lucide.js";
import { actionNames, capitalize } from "../lib/format.js";
import { display, pathOf } from "../lib/path.js";
import { admin } from "../lib/session.js";
import { h, html, useEffect, useId } from "../lib/view.js";

/** @param {{name: string}} props */
export function Icon({ name }) {
  return html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    ${icons[name].map(([tag, attributes]) => h(tag, attributes))}
  </svg>`;
}

/** @param {{tone?: string, label: Children}} props */
export const Badge = ({ tone = "neutral", label }) => html`<span class="badge ${tone}">${label}</span>`;

/** Provisional marks a conflict copy that queued saves would create. */
export const Provisional = () => html`<${Badge} tone="warn" label="Provisional, not on disk" />`;

/** @param {{action: string, edited?: boolean, names?: Record<string, string>}} props */
export function ActionBadge({ action, edited, names = actionNames }) {
  const tone = { create: "good", modify: "info", delete: "bad" }[action];
  return html`<${Badge} tone=${tone} label=${edited ? "Renamed and edited" : names[action]} />`;
}

/** @param {string} text is given a capital letter, a full stop and a space. */
export const asSentence = (text) => `${capitalize(text).replace(/\.$/, "")}. `.replace(/…\. $/, "… ");

/**
 * Sentence shows a message from the daemon, if there is one.
 * @param {{text?: string}} props
 */
export const Sentence = ({ text }) => (text ? asSentence(text) : null);

/**
 * Actions shows what the daemon suggests. Only the administrator can do any of it.
 * @param {{actions?: Api.Action[] | null, next?: () => void}} props
 */
export const Actions = ({ actions, next }) =>
  admin.value && actions ? html`<${admin.value.Suggestions} actions=${actions} next=${next} />` : null;

/** @param {{title: string, badge?: Children, subtitle?: Children, children?: Children}} props */
export function PageHeader({ title, badge, subtitle, children }) {
  useEffect(() => {
    document.title = `${title} · Lockstep`;
  }, [title]);
  return html`<header class="page-header">
    <div class="grow">
      <div class="inline">
        <h1>${title}</h1>
        ${badge}
      </div>
      <p class="muted">${subtitle}</p>
    </div>
    <div class="inline">${children}</div>
  </header>`;
}

/** @param {{title?: Children, actions?: Children, children?: Children}} props */
export function Card({ title, actions, children }) {
  return html`<section class="card">
    ${
      title &&
      html`<header>
        <h2 class="grow">${title}</h2>
        <div class="inline">${actions}</div>
      </header>`
    }
    ${children}
  </section>`;
}

/** @param {{icon: string, title: string, children?: Children}} props */
export function Empty({ icon, title, children }) {
  return html`<div class="empty"><${Icon} name=${icon} /><strong>${title}</strong>${children}</div>`;
}

/** @param {{tone?: string, role?: string, actions?: Children, children?: Children}} props */
export function Notice({ tone = "info", role, actions, children }) {
  return html`<div class="notice ${tone}" role=${role}>
    <${Icon} name=${tone === "info" ? "info" : "triangle-exclamation-point"} />
    <div class="grow">${children}</div>
    ${actions && html`<div class="inline">${actions}</div>`}
  </div>`;
}

/**
 * Explained is the banner of a problem or a warning. title precedes its message, and buttons go beside it.
 * @param {Pick<Failure, "message" | "hint" | "actions" | "paths"> &
 *   {tone?: string, title?: string, buttons?: Children, next?: () => void}} props
 */
export function Explained({ tone = "warn", title, message, hint, actions, paths, buttons, next }) {
  return html`<${Notice} tone=${tone} actions=${buttons}>
    <strong>${title}<${Sentence} text=${message} /></strong>
    ${hint && html`<p><${Sentence} text=${hint} /></p>`}
    <${PathReasons} paths=${paths} />
    <${Actions} actions=${actions} next=${next} />
  <//>`;
}

/**
 * Warning shows a warning from the daemon, if there is one.
 * @param {{text?: string, actions?: Api.Action[] | null}} props
 */
export function Warning({ text, actions }) {
  if (!text) return null;
  return html`<${Notice} tone="warn" role="alert"><${Sentence} text=${text} /><${Actions} actions=${actions} /><//>`;
}

/** @param {{error?: Failure, retry?: () => void}} props */
export function ErrorNotice({ error, retry }) {
  if (!error) return null;
  const tryAgain = retry && html`<button type="button" onClick=${retry}>Try again</button>`;
  return html`<${Notice} tone="bad" role="alert" actions=${tryAgain}>
    <${Sentence} text=${error.message} /><${Sentence} text=${error.hint} />
    <${PathReasons} paths=${error.paths} />
    <${Actions} actions=${error.actions} />
  <//>`;
}

/**
 * PathReasons lists the first few of some blocked paths.
 * @param {{paths?: Api.BlockedPath[] | null}} props
 */
export function PathReasons({ paths }) {
  if (!paths?.length) return null;
  return html`<ul class="path-reasons">
    ${paths.slice(0, 10).map((p) => html`<li><code>${display(pathOf(p))}</code> <${Sentence} text=${p.reason} /></li>`)}
    ${paths.length > 10 && html`<li>Only the first 10 are shown.</li>`}
  </ul>`;
}

export const Loading = () => html`<div class="empty loading" role="status"><span class="spinner" />Loading…</div>`;

/**
 * Loaded shows the state of a useLoad result. Its child is a function of the data.
 * @template T
 * @param {{from: import("../lib/hooks.js").Load<T>, children: (data: T) => Children}} props
 */
export function Loaded({ from, children }) {
  if (from.error) return html`<${ErrorNotice} error=${from.error} retry=${from.reload} />`;
  return from.data === undefined ? html`<${Loading} />` : children(from.data);
}

/**
 * Pager moves through a usePages result. Its buttons keep the focus while a page loads.
 * @param {{pages: import("../lib/hooks.js").Pages<unknown>, total?: number}} props
 */
export function Pager({ pages, total = 0 }) {
  if (!pages.previous && !pages.next) return null;
  return html`<div class="pager">
    <button aria-disabled=${!pages.previous} onClick=${pages.previous}>Previous</button>
    <span class="muted">Page ${pages.number}${total > 0 && ` of ${total}`}</span>
    <button aria-disabled=${!pages.next} onClick=${pages.next}>Next</button>
  </div>`;
}

/**
 * Field is a labeled input, or a select if options maps values to labels. Children go beside it.
 * @param {{label: string, help?: Children, options?: Record<string, string>, onValue: (value: string) => void,
 *   tag?: string, inputRef?: import("preact").Ref<HTMLElement>, children?: Children} & Attributes} props
 */
export function Field({ label, help, options, onValue, tag = "input", inputRef, children, ...props }) {
  const id = useId();
  const control = h(
    options ? "select" : tag,
    {
      id,
      ref: inputRef,
      "aria-describedby": help && `${id}-help`,
      autocomplete: "off",
      autocapitalize: "off",
      spellcheck: false,
      onInput: (/** @type {EventOn<HTMLInputElement>} */ event) => onValue(event.target.value),
      ...props,
    },
    options && Object.entries(options).map(([value, text]) => html`<option value=${value}>${text}</option>`),
  );
  return html`<div class="field">
    <label for=${id}>${label}</label>
    <div class="control">${control}${children}</div>
    ${help && html`<small id="${id}-help">${help}</small>`}
  </div>`;
}

/**
 * Checkbox is labeled by its children.
 * @param {{value?: boolean, onValue: (checked: boolean) => void, children?: Children} & Attributes} props
 */
export function Checkbox({ value, onValue, children, ...props }) {
  /** @param {EventOn<HTMLInputElement>} event */
  const onChange = (event) => onValue(event.target.checked);
  return html`<label class="check">
    <input type="checkbox" checked=${Boolean(value)} onChange=${onChange} ...${props} />${children}
  </label>`;
}
