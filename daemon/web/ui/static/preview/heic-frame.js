// Runs in the sandboxed frame of previews, and decodes HEIC photos for photos/heic.js.

/**
 * A Job is answered with a JPEG Blob, or with null.
 * @typedef {object} Job
 * @property {ArrayBuffer} content
 * @property {boolean} isWhole whether content is all of the file. If not, only an embedded thumbnail is of use.
 * @property {boolean} small whether a thumbnail is wanted
 */

/**
 * start hands the port to a worker, because on phones a frame can share its thread with the page.
 * @param {MessagePort} port
 * @param {string} _kind
 * @param {{script: ArrayBuffer, wasmBinary: ArrayBuffer}} library
 */
export function start(port, _kind, { script, wasmBinary }) {
  const main = `\nonmessage = ({ data, ports }) => (${serve})(libheif(data), ports[0]);`;
  const worker = new Worker(URL.createObjectURL(new Blob([script, main], { type: "text/javascript" })));
  worker.postMessage({ wasmBinary }, [port]);
}

/**
 * serve is copied into the worker as text, so it can use nothing else in this module.
 * @param {any} heif libheif-js, which declares no types for its classes
 * @param {MessagePort} port
 */
function serve(heif, port) {
  const decoder = new heif.HeifDecoder();
  const idAddress = heif._malloc(4);

  /** @param {any} image */
  function embeddedThumbnail(image) {
    // The library wraps no function for this, so it is called as in C.
    const found = heif._heif_image_handle_get_list_of_thumbnail_IDs(image.handle.$$.ptr, idAddress, 1);
    if (found === 0) return null;
    return new heif.HeifImage(heif.heif_js_context_get_image_handle(decoder.decoder, heif.HEAPU32[idAddress / 4]));
  }

  /**
   * @param {any} image
   * @param {number} maxSide in pixels
   */
  async function toJPEG(image, maxSide) {
    const [width, height] = [image.get_width(), image.get_height()];
    if (width * height > 64e6) return null;
    const pixels = await new Promise((resolve) => image.display(new ImageData(width, height), resolve));
    const scale = Math.min(1, maxSide / Math.max(width, height));
    const canvas = new OffscreenCanvas(Math.ceil(width * scale), Math.ceil(height * scale));
    const size = { resizeWidth: canvas.width, resizeHeight: canvas.height };
    const bitmap = await createImageBitmap(pixels, { ...size, resizeQuality: "medium" });
    canvas.getContext("2d")?.drawImage(bitmap, 0, 0);
    bitmap.close();
    return canvas.convertToBlob({ type: "image/jpeg", quality: 0.9 });
  }

  /** @param {Job} job */
  async function run({ content, isWhole, small }) {
    /** @type {any[]} */
    const images = decoder.decode(new Uint8Array(content));
    const primary = images.find((image) => image.is_primary());
    const thumbnail = small ? embeddedThumbnail(primary) : null;
    try {
      if (!thumbnail && !isWhole) return null;
      return await toJPEG(thumbnail ?? primary, small ? 320 : 4096);
    } finally {
      for (const image of [...images, thumbnail]) image?.free();
    }
  }

  port.onmessage = async ({ data }) => port.postMessage(await run(data).catch(() => null));
}
