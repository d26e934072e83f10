// Comparisons of two versions: line by line for text, and side by side for everything else.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { html } from "../lib/view.js";
import { kindOf } from "../preview/content.js";
import { Empty, Loaded } from "./basic.js";
import { Preview } from "./preview.js";

/** @typedef {Omit<Api.DiffLine, "op"> & {op: string}} Line */

/**
 * isComparedAsText judges by the name. Versions of other files are shown side by side, each in a LabeledPreview.
 * @param {string} path
 */
export const isComparedAsText = (path) => ["text", "markdown"].includes(kindOf(path));

/** @param {import("./preview.js").FileVersion & {label: string}} props */
export function LabeledPreview({ label, ...file }) {
  return html`<figure class="preview-version">
    <${Preview} ...${file} />
    <figcaption>${label}</figcaption>
  </figure>`;
}

/**
 * TextDiff compares two versions, in two columns if split is set. An absent version is empty.
 * @param {{before?: Api.FileVersion, after?: Api.FileVersion, split?: boolean}} props
 */
export function TextDiff({ before, after, split }) {
  const diff = useLoad((signal) => call("compare", { old: before, new: after }, signal), [before, after]);
  /** @param {Api.Comparison} comparison */
  function table({ kind, lines, more }) {
    if (kind !== "text") {
      const title =
        kind === "binary" ? "These versions cannot be compared here" : "These versions are too large to compare";
      return html`<${Empty} icon="file" title=${title}>Download them to see what differs.<//>`;
    }
    if (!lines?.length)
      return html`<${Empty} icon="file" title=${before ? "The content is the same" : "This file is empty"} />`;
    const rows = split ? pairLines(lines).map(splitRow) : lines.map(unifiedRow);
    return html`<div class="diff" tabindex="0" role="group" aria-label="File content">${rows}</div>
      ${more && html`<p class="padded muted">Only the first part is shown. Download the file to see the rest.</p>`}`;
  }
  return html`<${Loaded} from=${diff}>${table}<//>`;
}

/** @param {number} [n] */
const lineNumber = (n) => html`<span class="line-number">${n || ""}</span>`;
/** @param {Line} line */
const unifiedRow = (line) => diffLine(line, line.old, line.new);
/** @param {(Line | undefined)[]} row */
const splitRow = ([left, right]) =>
  html`<div class="halves">${diffLine(left, left?.old)}${diffLine(right, right?.new)}</div>`;

/**
 * @param {Line} line
 * @param {(number | undefined)[]} numbers
 */
function diffLine(line = { op: "absent", text: "" }, ...numbers) {
  const sign = { insert: "+", delete: "−", gap: "⋯" }[line.op];
  return html`<div class="line ${line.op}">
    ${numbers.map(lineNumber)}<span class="sign">${sign}</span><span class="text">${line.text}</span>
  </div>`;
}

/**
 * pairLines aligns each run of deleted lines with the inserted lines that replace it.
 * @param {Line[]} lines
 */
function pairLines(lines) {
  /** @type {Line[][]} */
  const rows = [];
  let left = 0;
  let right = 0;
  for (const line of lines) {
    if (line.op === "delete") (rows[left++] ??= [])[0] = line;
    else if (line.op === "insert") (rows[right++] ??= [])[1] = line;
    else left = right = rows.push([line, line]);
  }
  return rows;
}
