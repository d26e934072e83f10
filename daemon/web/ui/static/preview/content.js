// Reads files for previews, in the app and on link pages.

/** @typedef {"image" | "raw" | "svg" | "video" | "audio" | "pdf" | "markdown" | "text"} Kind */

/**
 * The names of photos and videos are also in internal/thumbnail/types.go. No browser shows a camera's raw file.
 * @type {[Kind, RegExp][]}
 */
const KINDS = [
  ["image", /\.(png|jpe?g|gif|webp|avif|bmp|hei[cf]|hif)$/i],
  ["raw", /\.(dng|cr[23]|nef|nrw|arw|raf|orf|rw2|pef|srw)$/i],
  ["svg", /\.svg$/i],
  ["video", /\.(mp4|m4v|mov|3gp|webm|mkv|avi|m2ts|ogv)$/i],
  ["audio", /\.(mp3|m4a|aac|flac|wav|ogg|oga|opus)$/i],
  ["pdf", /\.pdf$/i],
  ["markdown", /\.(md|markdown)$/i],
];

/** MAX_BYTES limits what a phone must hold in memory. Players stream, and a longer text is cut. */
export const MAX_BYTES = {
  image: 32 << 20,
  svg: 8 << 20,
  pdf: 64 << 20,
  markdown: 1 << 20,
  text: 256 << 10,
};

/** NoPreview says why a file cannot be shown, when trying again would not help. */
export class NoPreview extends Error {}

/**
 * kindOf judges by the name. Any other file may be text.
 * @param {string} name
 */
export const kindOf = (name) => KINDS.find(([, pattern]) => pattern.test(name))?.[0] ?? "text";

/**
 * isMedia reports whether a file is a photo or a video, of which the server may have pictures.
 * @param {string} name
 */
export const isMedia = (name) => ["image", "raw", "video"].includes(kindOf(name));

/**
 * mayMove reports whether a photo may be an animation, of which a preview has only one frame.
 * @param {string} name
 */
export const mayMove = (name) => /\.gif$/i.test(name);

/**
 * isHEIC reports whether a photo has the format of iPhones, which only Safari shows.
 * @param {string} name
 */
export const isHEIC = (name) => /\.(hei[cf]|hif)$/i.test(name);

/**
 * canTryOriginal reports whether a browser should be asked to show a photo's own bytes.
 * @param {{name: string, size: number}} photo
 */
export const canTryOriginal = ({ name, size }) => kindOf(name) === "image" && size <= MAX_BYTES.image;

/**
 * cannotShow says why a photo that has no preview cannot be shown as it is either.
 * @param {{name: string, size: number}} photo
 */
export function cannotShow({ name, size }) {
  if (kindOf(name) === "raw" || isHEIC(name))
    return new NoPreview("This browser cannot show this kind of photo, and the server has no preview of it");
  return new NoPreview(size > MAX_BYTES.image ? "This file is too large to show" : "This image cannot be shown");
}

/**
 * @param {keyof MAX_BYTES} kind
 * @param {number} size
 */
export function checkSize(kind, size) {
  if (size > MAX_BYTES[kind]) throw new NoPreview("This file is too large to show");
}

/**
 * read returns a file that is not empty, up to the limit for its kind.
 * @param {string} url
 * @param {keyof MAX_BYTES} kind
 * @param {AbortSignal} [signal]
 */
export async function read(url, kind, signal) {
  try {
    const response = await fetch(url, { signal, headers: { Range: `bytes=0-${MAX_BYTES[kind] - 1}` } });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return await response.arrayBuffer();
  } catch (cause) {
    throw new Error("The file could not be loaded", { cause });
  }
}

/**
 * decodeText returns null for what is not text. Besides UTF-8, it reads what programs on Windows write.
 * @param {ArrayBuffer} content
 * @param {boolean} [isCut] whether the content may end within a character
 */
export function decodeText(content, isCut = false) {
  const start = new Uint8Array(content.slice(0, 2)).join();
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[start] ?? "utf-8";
  let text;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(content, { stream: isCut });
  } catch {
    text = new TextDecoder("windows-1252").decode(content);
  }
  return /[\0-\x06]/.test(text) ? null : text;
}

/**
 * svgURL returns a URL for an <img>, in which no script runs and nothing is loaded. It must not be a blob URL,
 * which has our origin when the user opens the image in a tab of its own.
 * @param {ArrayBuffer} content
 * @returns {Promise<string>}
 */
export function svgURL(content) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(`${reader.result}`);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(new Blob([content], { type: "image/svg+xml" }));
  });
}
