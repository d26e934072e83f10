// The slider at the right edge of the Photos page, which stands for its whole length.
import { monthName, yearOf } from "../lib/photolayout.js";
import { html, useState } from "../lib/view.js";

/** @import { Layout } from "../lib/photolayout.js" */

/** Labels of years are at least this share of the track apart, so that they do not overlap. */
const LABEL_DISTANCE = 0.045;

/** @type {Record<string, number>} how many months with photos each key moves down the page */
const keySteps = { ArrowDown: 1, ArrowLeft: 1, ArrowUp: -1, ArrowRight: -1, Home: -Infinity, End: Infinity };

/** @param {number} share */
const clamp = (share) => Math.max(0, Math.min(1, share));

/** @param {number} share */
const at = (share) => ({ top: `${clamp(share) * 100}%` });

/**
 * yearLabels marks where the newest photos of each year are.
 * @param {Layout} layout @param {number} end
 */
function yearLabels({ months }, end) {
  /** @type {{year: number, share: number}[]} */
  const labels = [];
  months.forEach(({ month, top }, position) => {
    const startsYear = position === 0 || yearOf(months[position - 1].month) !== yearOf(month);
    const share = clamp(top / end);
    const hasRoom = share - (labels.at(-1)?.share ?? -1) >= LABEL_DISTANCE;
    if (startsYear && hasRoom) labels.push({ year: yearOf(month), share });
  });
  return labels;
}

/**
 * monthAfterKey returns the position in months to which a key leads, if it leads anywhere.
 * @param {Layout} layout @param {number} current @param {string} key
 */
function monthAfterKey({ months }, current, key) {
  const years = months.map(({ month }) => yearOf(month));
  if (key === "PageDown") return Math.min(years.lastIndexOf(years[current]) + 1, months.length - 1);
  if (key === "PageUp") return years.indexOf(years[Math.max(0, current - 1)]);
  if (Object.hasOwn(keySteps, key)) return Math.max(0, Math.min(current + keySteps[key], months.length - 1));
  return undefined;
}

/**
 * @param {object} props
 * @param {Layout} props.layout
 * @param {number} props.top the part of the grid that has scrolled out of sight, in pixels
 * @param {number} props.end the most that top can be
 * @param {(top: number) => void} props.onMove
 */
export function Scrubber({ layout, top, end, onMove }) {
  // While the handle is dragged, this is how far below its middle it is held.
  const [grip, setGrip] = useState(/** @type {number | null} */ (null));
  const current = layout.monthAt(top + 1); // Browsers round the position to which they scroll.
  const name = monthName(layout.months[current].month);

  /** @param {EventOn<HTMLElement, PointerEvent>} event @param {number} offset */
  function follow({ currentTarget, clientY }, offset) {
    const track = currentTarget.getBoundingClientRect();
    onMove(clamp((clientY - offset - track.top) / track.height) * end);
  }
  /** @param {EventOn<HTMLElement, PointerEvent>} event */
  function onPointerDown(event) {
    if (event.button !== 0) return;
    const handle = event.target.closest(".handle")?.getBoundingClientRect();
    const offset = handle ? event.clientY - handle.top - handle.height / 2 : 0;
    event.currentTarget.setPointerCapture(event.pointerId);
    setGrip(offset);
    if (!handle) follow(event, offset);
  }
  /** @param {KeyboardEvent} event */
  function onKeyDown(event) {
    const next = monthAfterKey(layout, current, event.key);
    if (next === undefined || event.altKey) return;
    event.preventDefault();
    onMove(event.key === "End" ? end : layout.months[next].top);
  }
  return html`<div
    class="scrubber ${grip === null ? "" : "dragged"}"
    role="slider"
    tabindex="0"
    aria-label="Month"
    aria-orientation="vertical"
    aria-valuemin="0"
    aria-valuemax=${layout.months.length - 1}
    aria-valuenow=${layout.months.length - 1 - current}
    aria-valuetext=${name}
    onPointerDown=${onPointerDown}
    onPointerMove=${(/** @type {EventOn<HTMLElement, PointerEvent>} */ event) => grip !== null && follow(event, grip)}
    onLostPointerCapture=${() => setGrip(null)}
    onKeyDown=${onKeyDown}
  >
    ${yearLabels(layout, end).map(({ year, share }) => html`<span class="year" style=${at(share)}>${year}</span>`)}
    <span class="handle" style=${at(top / end)}><span class="month">${name}</span></span>
  </div>`;
}
