// Adds the previews that need script to the page of a linked file, in place of its text or of a message.
import { heicImage } from "../photos/heic.js";
import { checkSize, NoPreview, read, svgURL } from "./content.js";
import { element, showDocument } from "./host.js";

const fallback = /** @type {HTMLElement} */ (document.querySelector("[data-preview]"));
const kind = /** @type {"image" | "svg" | "pdf" | "markdown"} */ (fallback.dataset.preview);
const status = element("p", { className: "card message", role: "status", textContent: "Loading…" });
const container = element("div", { className: "card preview-document", ariaBusy: "true" });

async function show() {
  checkSize(kind, Number(fallback.dataset.size));
  // Of the images, only HEIC needs script.
  if (kind === "image") return showImage(await heicImage("?download"), "preview");
  const content = await read("?download", kind);
  if (kind !== "svg") return showDocument(container, { kind, name: document.title, content });
  return showImage(await svgURL(content), "preview drawing");
}

/** @param {string} src @param {string} className */
async function showImage(src, className) {
  const image = element("img", { className, src, alt: document.title });
  await image.decode().catch(() => Promise.reject(new NoPreview("This image cannot be shown")));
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
