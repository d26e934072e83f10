// Previews and comparisons of file content. Text is shown as text, and images only through <img>,
// in which scripts do not run.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { html, useState } from "../lib/view.js";
import { Empty, Loaded } from "./basic.js";

const MAX_PREVIEW_BYTES = 32 << 20;

export const isImage = (path) => /\.(png|jpe?g|gif|webp|avif|bmp|svg)$/i.test(path);

async function imageURL(version, path, signal) {
  const { url } = await call("link", version, signal);
  if (!/\.svg$/i.test(path)) return url;
  // The daemon never serves content as SVG. A data URL has no origin, even in a tab of its own.
  const response = await fetch(url, { signal });
  return `data:image/svg+xml,${encodeURIComponent(await response.text())}`;
}

export function ImagePreview({ version, path, size, label }) {
  const source = useLoad(
    async (signal) => (size > MAX_PREVIEW_BYTES ? null : imageURL(version, path, signal)),
    version,
  );
  const [broken, setBroken] = useState(null);
  const image = (url) =>
    url === null || url === broken
      ? html`<${Empty} icon="file" title="No preview">Download this version to open it.<//>`
      : html`<img src=${url} alt=${label} onError=${() => setBroken(url)} />`;
  return html`<figure>
    <${Loaded} from=${source}>${image}<//>
    <figcaption>${label}</figcaption>
  </figure>`;
}

/** TextDiff compares two versions, in two columns if split is set. Without before, it shows after. */
export function TextDiff({ before, after, split }) {
  const diff = useLoad((signal) => call("compare", { old: before, new: after }, signal), [before, after]);
  function table({ kind, lines, more }) {
    if (kind !== "text") {
      const title = kind === "binary" ? "This file is not text" : "This file is too large to show";
      return html`<${Empty} icon="file" title=${title}>Download it to open it.<//>`;
    }
    if (!lines?.length)
      return html`<${Empty} icon="file" title=${before ? "The content is the same" : "This file is empty"} />`;
    const rows = split ? pairLines(lines).map(splitRow) : lines.map(before ? unifiedRow : plainRow);
    return html`<div class="diff" tabindex="0" role="group" aria-label="File content">${rows}</div>
      ${more && html`<p class="padded muted">Only the first part is shown. Download the file to see the rest.</p>`}`;
  }
  return html`<${Loaded} from=${diff}>${table}<//>`;
}

const lineNumber = (n) => html`<span class="line-number">${n || ""}</span>`;
const plainRow = (line) => html`<div class="line">${lineNumber(line.new)}<span class="text">${line.text}</span></div>`;
const unifiedRow = (line) => diffLine(line, line.old, line.new);
const splitRow = ([left, right]) =>
  html`<div class="halves">${diffLine(left, left?.old)}${diffLine(right, right?.new)}</div>`;

function diffLine(line = { op: "absent" }, ...numbers) {
  const sign = { insert: "+", delete: "−", gap: "⋯" }[line.op];
  return html`<div class="line ${line.op}">
    ${numbers.map(lineNumber)}<span class="sign">${sign}</span><span class="text">${line.text}</span>
  </div>`;
}

// pairLines aligns each run of deleted lines with the inserted lines that replace it.
function pairLines(lines) {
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
