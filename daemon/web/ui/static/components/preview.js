// Shows one version of a file. Its content never runs in this origin: text becomes text nodes, images and media go
// to elements that run no script, and documents go to a sandboxed frame.
import { call } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { baseName, display, versionAt } from "../lib/path.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import {
  cannotShow,
  canTryOriginal,
  checkSize,
  decodeText,
  isHEIC,
  kindOf,
  MAX_BYTES,
  mayMove,
  NoPreview,
  read,
  svgURL,
} from "../preview/content.js";
import { showDocument } from "../preview/host.js";
import { Empty, ErrorNotice, Loading } from "./basic.js";
import { loadPicture } from "./photos.js";

/** Up to this many bytes, a photo arrives about as soon as its preview would. */
const MAX_QUICK_ORIGINAL = 1 << 20;

/**
 * @typedef {object} FileVersion
 * @property {string} folder
 * @property {string} path percent-encoded
 * @property {number | string} [rev] The default is the current version.
 * @property {number} [size] When it changes, the file is loaded again.
 */

/** @typedef {{name: string, onFailure: (error: Error) => void}} ViewProps */

/** @param {FileVersion} props */
export function Preview({ folder, path, rev, size }) {
  const [attempt, setAttempt] = useState(0);
  const file = { folder, path, rev, size };
  return html`<${Attempt}
    key=${JSON.stringify([file, attempt])}
    file=${file}
    retry=${() => setAttempt(attempt + 1)}
  />`;
}

/** @param {{file: FileVersion, retry: () => void}} props */
function Attempt({ file, retry }) {
  const [failure, onFailure] = useState(/** @type {Error | null} */ (null));
  const view = useLoad((signal) => loadView(file, { name: display(baseName(file.path)), onFailure }, signal));
  const error = failure ?? view.error;
  if (!error) return view.data ?? html`<${Loading} />`;
  if (error instanceof NoPreview)
    return html`<${Empty} icon="file" title="No preview">${error.message}. Download it to open it.<//>`;
  return html`<${ErrorNotice} error=${error} retry=${retry} />`;
}

/**
 * @param {FileVersion} file
 * @param {ViewProps} props
 * @param {AbortSignal} signal
 */
async function loadView(file, props, signal) {
  const version = versionAt(file.folder, file.path, file.rev);
  const link = () => call("link", version, signal);
  const { url, size } = await link();
  if (size === 0) return html`<${Empty} icon="file" title="This file is empty" />`;

  const kind = kindOf(file.path);
  if (kind === "video" || kind === "audio")
    return html`<${Player} kind=${kind} url=${url} renew=${link} ...${props} />`;
  const isLongMarkdown = kind === "markdown" && size > MAX_BYTES.markdown;
  if (kind === "text" || isLongMarkdown) return textView(await read(url, "text", signal), size);

  if (kind === "image" || kind === "raw") {
    const source = await choosePicture({ name: props.name, size, url, version }, signal);
    return html`<${Picture} url=${source} size=${size} ...${props} />`;
  }

  checkSize(kind, size);
  const content = await read(url, kind, signal);
  if (kind === "svg") return html`<${Picture} url=${await svgURL(content)} size=${size} ...${props} />`;
  return html`<${Sandboxed} kind=${kind} content=${content} ...${props} />`;
}

/**
 * choosePicture returns the source of a photo's preview, or the url of the original if that is better or the only one.
 * The pages of links have the same rules, in daemon/web/link/photos.go.
 * @param {{name: string, size: number, url: string, version: ReturnType<typeof versionAt>}} photo
 * @param {AbortSignal} signal
 */
async function choosePicture(photo, signal) {
  const isQuick = photo.size <= MAX_QUICK_ORIGINAL && !isHEIC(photo.name);
  const prefersOriginal = isQuick || mayMove(photo.name);
  if (prefersOriginal && canTryOriginal(photo)) return photo.url;
  try {
    return await loadPicture(photo.version, "preview", signal);
  } catch (error) {
    if (canTryOriginal(photo)) return photo.url;
    const isRefused = /** @type {Failure} */ (error).status === 422;
    throw isRefused ? cannotShow(photo) : error;
  }
}

/**
 * @param {ArrayBuffer} start
 * @param {number} size of the whole file
 */
function textView(start, size) {
  const isCut = start.byteLength < size;
  const text = decodeText(start, isCut);
  if (text === null) throw new NoPreview("This kind of file needs another program");
  return html`<pre class="preview-text">${text}</pre>
    ${isCut && html`<p class="padded muted">Only the first part is shown. Download the file to see the rest.</p>`}`;
}

/** @param {ViewProps & {url: string, size: number}} props */
function Picture({ url, size, name, onFailure }) {
  const onError = () => onFailure(cannotShow({ name, size }));
  return html`<figure><img src=${url} alt=${name} onError=${onError} /></figure>`;
}

/** @param {ViewProps & {kind: "video" | "audio", url: string, renew: () => Promise<{url: string}>}} props */
function Player({ kind, url, renew, name, onFailure }) {
  const failedAt = useRef(-1);
  const isPlaying = useRef(false);

  // A signed URL can expire during a pause, and a player does not say why it has failed. So go on with a new URL,
  // unless that has already been tried at this position.
  /** @param {{currentTarget: HTMLMediaElement}} event */
  async function onError({ currentTarget: player }) {
    const position = player.currentTime;
    const isUnplayable = player.error?.code !== MediaError.MEDIA_ERR_NETWORK;
    if (position === failedAt.current) {
      onFailure(
        isUnplayable ? new NoPreview("This browser cannot play the file") : new Error("playing was interrupted"),
      );
      return;
    }
    failedAt.current = position;
    player.autoplay = isPlaying.current;
    try {
      player.src = (await renew()).url;
      player.currentTime = position;
    } catch (error) {
      onFailure(/** @type {Error} */ (error));
    }
  }
  return html`<${kind}
    class="preview-player"
    src=${url}
    aria-label=${name}
    controls
    playsinline
    preload="metadata"
    onPlay=${() => (isPlaying.current = true)}
    onPause=${() => (isPlaying.current = false)}
    onError=${onError}
  />`;
}

/** @param {ViewProps & {kind: "pdf" | "markdown", content: ArrayBuffer}} props */
function Sandboxed({ kind, content, name, onFailure }) {
  const container = useRef(/** @type {HTMLElement | null} */ (null));
  const [isShown, setShown] = useState(false);
  useEffect(() => {
    if (container.current)
      showDocument(container.current, { kind, name, content }).then(() => setShown(true), onFailure);
  }, []);
  return html`${!isShown && html`<${Loading} />`}
    <div class="preview-document" aria-busy=${!isShown} ref=${container} />`;
}
