// Shows a PDF or Markdown in a sandboxed frame, in the app and on link pages. The frame gets bytes, and never a URL
// or a secret. A document may have taken it over, so nothing that it says is trusted. See docs/design/security.md.
import { decodeText, NoPreview } from "./content.js";

/** ASSET matches the static files that the frame may ask for. No part of such a name starts with a dot. */
const ASSET = /^(preview|third_party)(\/\w[\w.-]*)+$/;
const LINK_PROTOCOLS = ["https:", "http:", "mailto:"];
/** A text that is higher than this many pixels scrolls within the frame. */
const MAX_HEIGHT = 30_000;

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 */
export const element = (tag, properties) => Object.assign(document.createElement(tag), properties);

/** @param {HTMLIFrameElement} frame */
function sandboxed(frame) {
  frame.setAttribute("sandbox", "allow-scripts");
  frame.src = new URL("frame.html", import.meta.url).href;
  return frame;
}

/**
 * showDocument fills container, and resolves when the document is shown. Removing the container frees everything.
 * @param {HTMLElement} container
 * @param {{kind: "pdf" | "markdown", name: string, content: ArrayBuffer}} file
 * @returns {Promise<void>}
 */
export async function showDocument(container, { kind, name, content }) {
  if (kind === "markdown") content = toUTF8(content);
  const code = await readAsset("preview/frame.js");
  if (!code) throw explain("AssetError");

  const frame = element("iframe", { title: `Preview of ${name}`, className: `preview-${kind}` });
  const offer = element("div", { className: "preview-offer", role: "status" });
  await new Promise((resolve) => {
    frame.onload = resolve;
    container.replaceChildren(sandboxed(frame), offer);
  });

  const { port1, port2 } = new MessageChannel();
  // The frame has no origin that could be named here.
  frame.contentWindow?.postMessage({ code, kind, content }, "*", [port2, content]);
  return new Promise((resolve, reject) => {
    /** @param {MessageEvent<Record<keyof import("./frame.js").Message, unknown> | null>} event */
    port1.onmessage = async ({ data, ports: [reply] }) => {
      const { asset, shown, failure, height, link } = data ?? {};
      if (shown) resolve();
      if (failure) reject(explain(failure));
      if (typeof height === "number") frame.style.height = `${Math.min(height, MAX_HEIGHT)}px`;
      if (typeof link === "string") offerLink(offer, link);
      if (typeof asset === "string") reply?.postMessage(await readAsset(asset));
    };
  });
}

/** @param {ArrayBuffer} content */
function toUTF8(content) {
  const text = decodeText(content);
  if (text === null) throw new NoPreview("This file is damaged, or is not Markdown");
  return new TextEncoder().encode(text).buffer;
}

/**
 * readAsset returns null if it may not or cannot load the file.
 * @param {string} name
 */
async function readAsset(name) {
  if (!ASSET.test(name)) return null;
  try {
    const response = await fetch(new URL(`../${name}`, import.meta.url));
    return response.ok ? await response.arrayBuffer() : null;
  } catch {
    return null;
  }
}

/**
 * explain uses our own words, so that a document cannot put any on the page.
 * @param {unknown} failure the name of an error in the frame
 */
function explain(failure) {
  switch (failure) {
    case "AssetError":
      return new Error("The preview could not be loaded");
    case "PasswordException":
      return new NoPreview("This PDF is protected by a password");
    case "InvalidPDFException":
    case "UnknownErrorException":
      return new NoPreview("This file is damaged, or is not a PDF");
    default:
      return new NoPreview("This browser cannot show the file");
  }
}

/**
 * offerLink shows where a link leads, and lets the user follow it. If the frame could open one by itself, it could
 * send the document away in the address.
 * @param {HTMLElement} offer
 * @param {string} address
 */
function offerLink(offer, address) {
  let url;
  try {
    url = new URL(address);
  } catch {
    return; // It leads to a place in the document.
  }
  if (!LINK_PROTOCOLS.includes(url.protocol) || url.origin === location.origin) return;
  const onclick = () => setTimeout(() => offer.replaceChildren());
  const textContent = url.protocol === "mailto:" ? `Write to ${url.pathname.slice(0, 80)}` : `Open ${url.host}`;
  offer.replaceChildren(
    element("a", { href: url.href, target: "_blank", rel: "noopener noreferrer", textContent, onclick }),
    element("button", { type: "button", className: "button plain", textContent: "Cancel", onclick }),
  );
}
