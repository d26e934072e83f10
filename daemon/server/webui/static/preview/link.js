// Adds the previews that need script to the page of a linked file, in place of its text or of a message.
import { checkSize, NoPreview, read, svgURL } from "./content.js";
import { element, showDocument } from "./host.js";

const fallback = /** @type {HTMLElement} */ (document.querySelector("[data-preview]"));
const kind = /** @type {"svg" | "pdf" | "markdown"} */ (fallback.dataset.preview);
const status = element("p", { className: "card message", role: "status", textContent: "Loading…" });
const container = element("div", { className: "card preview-document", ariaBusy: "true" });

async function show() {
  checkSize(kind, Number(fallback.dataset.size));
  const content = await read("?download", kind);
  if (kind !== "svg") return showDocument(container, { kind, name: document.title, content });
  const image = element("img", { className: "preview drawing", src: await svgURL(content), alt: document.title });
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
