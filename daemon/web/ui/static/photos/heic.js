// Turns HEIC photos into images that any browser shows. The decoder is loaded on first use. Like the renderers of
// documents, it runs in a sandboxed frame that gets only bytes, and whose answers are not trusted.
import { dataURL, MAX_BYTES, NoPreview, read } from "../preview/content.js";
import { element, readAsset, sandboxed } from "../preview/host.js";

/** @import { Job } from "../preview/heic-frame.js" */

/** A decoder is removed after this many milliseconds on one photo, or without any. That frees its memory. */
const PATIENCE = 60_000;
const IDLE = 15_000;

/** @type {{frame: HTMLIFrameElement, port: MessagePort} | null} */
let decoder = null;
/** @type {Promise<unknown>} */
let queue = Promise.resolve();
let timer = 0;

/** @param {string} name */
export const isHEIC = (name) => /\.hei[cf]$/i.test(name);

/**
 * heicImage returns a source for an img element.
 * @param {string} url
 * @param {AbortSignal} [signal]
 */
export async function heicImage(url, signal) {
  const content = await read(url, "image", signal);
  const src = await dataURL(content, "image/heic");
  try {
    await element("img", { src }).decode(); // Safari needs no help.
    return src;
  } catch {
    return convert({ content, isWhole: content.byteLength < MAX_BYTES.image, small: false }, signal);
  }
}

/**
 * heicThumbnail is like heicImage. An iPhone puts a thumbnail near the start of a photo, so it tries that part first.
 * @param {string} url
 * @param {AbortSignal} [signal]
 */
export async function heicThumbnail(url, signal) {
  /** @param {"header" | "image"} part */
  async function from(part) {
    const content = await read(url, part, signal);
    return convert({ content, isWhole: content.byteLength < MAX_BYTES[part], small: true }, signal);
  }
  return from("header").catch(() => from("image"));
}

/**
 * convert runs one job at a time.
 * @param {Job} job
 * @param {AbortSignal} [signal]
 */
async function convert(job, signal) {
  const result = queue.then(() => (signal?.aborted ? null : run(job)));
  queue = result.catch(() => {});
  const jpeg = await result;
  if (!(jpeg instanceof Blob)) throw new NoPreview("This image cannot be shown");
  return dataURL(jpeg, "image/jpeg");
}

/** @param {Job} job */
async function run(job) {
  clearTimeout(timer);
  decoder ??= await startDecoder();
  const { port } = decoder;
  /** @type {MessageEvent<unknown> | undefined} */
  const answer = await new Promise((resolve) => {
    timer = window.setTimeout(resolve, PATIENCE);
    port.onmessage = resolve;
    port.postMessage(job, [job.content]);
  });
  clearTimeout(timer);
  if (answer) timer = window.setTimeout(stopDecoder, IDLE);
  else stopDecoder();
  return answer?.data;
}

async function startDecoder() {
  const names = ["preview/heic-frame.js", "third_party/libheif.js", "third_party/libheif.wasm"];
  const [code, script, wasmBinary] = await Promise.all(names.map(readAsset));
  if (!code || !script || !wasmBinary) throw new Error("The preview could not be loaded");
  const frame = element("iframe", { hidden: true });
  document.body.append(sandboxed(frame));
  await new Promise((resolve) => (frame.onload = resolve));
  const { port1, port2 } = new MessageChannel();
  frame.contentWindow?.postMessage({ code, content: { script, wasmBinary } }, "*", [port2]);
  return { frame, port: port1 };
}

function stopDecoder() {
  decoder?.frame.remove();
  decoder = null;
}
