// Makes the elements that show one photo or video in the viewer. Aborting a signal ends their downloads.
import { Icon } from "../components/basic.js";
import { html, render } from "../lib/view.js";
import { cannotShow, canTryOriginal, mayMove, NoPreview } from "../preview/content.js";
import { element } from "../preview/host.js";

/** @import { Photo } from "./viewer.js" */

/**
 * loadPhoto returns the preview, which arrives sooner than the original. It returns the original if that may move, or
 * if there is no preview.
 * @param {Photo} photo
 * @param {AbortSignal} signal
 */
export async function loadPhoto(photo, signal) {
  const prefersOriginal = mayMove(photo.name) && canTryOriginal(photo);
  if (!prefersOriginal) {
    try {
      return { image: await loadImage(photo, await photo.preview(signal), signal), isOriginal: false };
    } catch (error) {
      signal.throwIfAborted();
      const hasNoPreview = error instanceof NoPreview || /** @type {Failure} */ (error).status === 422;
      if (!hasNoPreview && !canTryOriginal(photo)) throw error;
    }
  }
  return { image: await loadOriginal(photo, signal), isOriginal: true };
}

/**
 * loadOriginal fails with NoPreview if the browser cannot show the photo's own bytes.
 * @param {Photo} photo
 * @param {AbortSignal} signal
 */
export async function loadOriginal(photo, signal) {
  if (!canTryOriginal(photo)) throw cannotShow(photo);
  return loadImage(photo, await photo.url(signal), signal);
}

/**
 * @param {Photo} photo
 * @param {string} src
 * @param {AbortSignal} signal
 * @returns {Promise<HTMLImageElement>}
 */
function loadImage(photo, src, signal) {
  signal.throwIfAborted();
  const image = element("img", { className: "pswp__img", alt: photo.name, src });
  signal.addEventListener("abort", () => image.removeAttribute("src"));
  return new Promise((resolve, reject) => {
    image.onload = () => resolve(image);
    image.onerror = () => reject(cannotShow(photo));
  });
}

/**
 * loadPlayer returns a video's picture, which a tap turns into the browser's player. It loads none of the video before.
 * @param {Photo} video
 * @param {AbortSignal} signal
 * @param {(error: Error) => void} onFailure is called if the video cannot be played
 */
export async function loadPlayer(video, signal, onFailure) {
  // Safari plays only in direct answer to a tap, so the address must be known by then.
  const src = await video.url(signal);
  signal.throwIfAborted();
  const player = element("video", { preload: "none", playsInline: true, ariaLabel: video.name, src });
  signal.addEventListener("abort", () => {
    player.removeAttribute("src");
    player.load();
  });
  showPoster(player, video, signal);

  const unplayable = () => onFailure(new NoPreview("This browser cannot play the video"));
  player.onerror = () => {
    if (player.error?.code === MediaError.MEDIA_ERR_NETWORK) onFailure(new Error("Playing was interrupted"));
    else unplayable();
  };
  // A browser that lacks only the codec for the pictures reports no error, and plays the sound.
  player.onloadeddata = () => {
    if (player.videoWidth === 0) unplayable();
  };

  const start = element("button", { className: "viewer-play", ariaLabel: "Play" });
  render(html`<${Icon} name="play" />`, start);
  start.onclick = () => {
    player.controls = true;
    player.play().catch(() => {}); // The error event reports what matters.
    player.focus();
    start.remove();
  };
  const view = element("div", { className: "pswp__content viewer-video" });
  view.append(player, start);
  return view;
}

/**
 * @param {HTMLVideoElement} player
 * @param {Photo} video
 * @param {AbortSignal} signal
 */
async function showPoster(player, video, signal) {
  try {
    player.poster = await video.thumbnail(signal);
    const preview = await loadImage(video, await video.preview(signal), signal);
    player.poster = preview.src;
  } catch {
    // The video may play although the server has no picture of it.
  }
}
