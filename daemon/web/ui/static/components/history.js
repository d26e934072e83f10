// Navigation through a folder's paths and times.
import { call } from "../lib/api.js";
import { inputTime } from "../lib/format.js";
import { display } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { titleOf } from "../lib/session.js";
import { html } from "../lib/view.js";

/** @import { Query } from "../lib/router.js" */

const LOG_PAGE_SIZE = 30;

/**
 * loadLog returns a page of commits or versions for usePages.
 * @template {"commit" | "version"} Kind
 * @param {Kind} kind
 * @param {Api.RequestOf<"log">} request @param {number | undefined} before @param {AbortSignal} signal
 */
export async function loadLog(kind, request, before, signal) {
  const log = await call("log", { ...request, before, limit: LOG_PAGE_SIZE + 1 }, signal);
  const items = log.items.map((entry) => entry[kind]).filter((item) => item != null);
  const [following] = items.splice(LOG_PAGE_SIZE);
  const hasMore = following || log.more; // Very long paths cut a page short.
  return { items, next: hasMore ? items.at(-1)?.revision : undefined };
}

/**
 * Breadcrumbs links to the directories above path. urlOf returns the address of one.
 * @param {{folder: string, path: string, query?: Query, urlOf?: (dir: string) => string}} props
 */
export function Breadcrumbs({ folder, path, query, urlOf = (dir) => folderURL(folder, "files", dir, query) }) {
  const names = path ? path.split("/") : [];
  /** @param {string} label @param {number} depth */
  const crumb = (label, depth) =>
    depth === names.length
      ? html`<li aria-current="page">${label}</li>`
      : html`<li><a href=${urlOf(names.slice(0, depth).join("/"))}>${label}</a></li>`;
  return html`<nav class="breadcrumbs grow" aria-label="Path">
    <ol>
      ${[titleOf(folder), ...names.map(display)].map(crumb)}
    </ol>
  </nav>`;
}

/**
 * TimePicker calls onValue with the end of the chosen minute, or with null if it is cleared.
 * @param {{label: string, value?: string, onValue: (time: string | null) => void}} props
 */
export function TimePicker({ label, value = "", onValue }) {
  /** @param {EventOn<HTMLInputElement>} event */
  function onChange({ target: input }) {
    if (input.validity.valid) onValue(input.value ? new Date(`${input.value}:59.999`).toISOString() : null);
  }
  /**
   * Setting the value while the user types would reset the input's partly filled fields.
   * @param {HTMLInputElement | null} input
   */
  function show(input) {
    if (input && input !== document.activeElement) input.value = Date.parse(value) ? inputTime(value) : "";
  }
  return html`<label class="inline muted"
    >${label}<input
      type="datetime-local"
      min="2000-01-01T00:00"
      max="2200-01-01T00:00"
      ref=${show}
      onChange=${onChange}
  /></label>`;
}
