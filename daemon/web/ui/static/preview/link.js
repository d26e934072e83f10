// Adds the previews that need script to the page of a linked file, in place of its text or of a message.
import { cannotShow, checkSize, read, svgURL } from "./content.js";
import { element, showDocument } from "./host.js";

const fallback = /** @type {HTMLElement} */ (document.querySelector("[data-preview]"));
const kind = /** @type {"image" | "svg" | "pdf" | "markdown"} */ (fallback.dataset.preview);
const size = Number(fallback.dataset.size);
const status = element("p", { className: "card message", role: "status", textContent: "Loading…" });
const container = element("div", { className: "card preview-document", ariaBusy: "true" });

async function show() {
  checkSize(kind, size);
  // Of the images, only HEIC without a preview needs script, to say so if the browser cannot show it.
  if (kind === "image") return showImage("?view", "preview");
  const content = await read("?download", kind);
  if (kind !== "svg") return showDocument(container, { kind, name: document.title, content });
  return showImage(await svgURL(content), "preview drawing");
}

/** @param {string} src @param {string} className */
async function showImage(src, className) {
  const image = element("img", { className, src, alt: document.title });
  await image.decode().catch(() => Promise.reject(cannotShow({ name: document.title, size })));
  container.replaceWith(image);
}

fallback.replaceWith(status, container);
try {
  await show();
  status.remove();
  container.ariaBusy = "false";
} catch (error) {
  status.textContent = `${/** @type {Error} */ (error).message}. Download it to open it.`;
  container.remove();
  if (fallback.querySelector("pre")) status.after(fallback);
}
