// The full-screen viewer, in the app and on link pages. PhotoSwipe moves and zooms the slides. It would build them and
// its buttons from strings of HTML, which Trusted Types forbid, so it gets finished elements and has no buttons.
import { Icon } from "../components/basic.js";
import { bytes, cameraTime, capitalize, number } from "../lib/format.js";
import { html, render } from "../lib/view.js";
import { kindOf, NoPreview } from "../preview/content.js";
import { element } from "../preview/host.js";
import PhotoSwipe from "../third_party/photoswipe.js";
import { loadOriginal, loadPhoto, loadPlayer } from "./media.js";

/**
 * @typedef {object} Photo It may also be a video.
 * @property {string} name
 * @property {number} size
 * @property {(signal: AbortSignal) => Promise<string | undefined>} taken like "2026-05-01T14:03:00"
 * @property {string} page the address of the file's own page
 * @property {(signal: AbortSignal) => Promise<string>} url the address of the original
 * @property {(signal: AbortSignal) => Promise<string>} thumbnail a source to show while the preview loads
 * @property {(signal: AbortSignal) => Promise<string>} preview a source that fills a screen
 * @property {() => Promise<void>} download
 */

/**
 * @typedef {object} Album
 * @property {number} count Unless isCounted, it is one more than the photos found so far.
 * @property {boolean} isCounted
 * @property {(index: number) => Promise<Photo | undefined>} at It may load a page, and so change the count. It is
 *   not called again until it has finished.
 */

/**
 * @typedef {object} Slide
 * @property {Photo} [photo]
 * @property {string} [taken]
 * @property {HTMLElement} view
 * @property {number} [width] of the first image that was loaded, in pixels. Only a slide with one can be zoomed.
 * @property {number} [height]
 * @property {boolean} [isSettled] whether it shows a photo, a video or a failure
 * @property {boolean} [needsOriginal] whether it shows a preview, and the original has not been asked for
 * @property {AbortController} loading
 */

/** The browser's controls take about this many pixels at the bottom of a video. */
const PLAYER_CONTROLS_HEIGHT = 72;

const NO_CONTROLS = { close: false, zoom: false, counter: false, preloader: false, arrowPrev: false, arrowNext: false };

await Promise.all(["../third_party/photoswipe.css", "viewer.css"].map(addStyle));

/** @param {string} name */
function addStyle(name) {
  const href = new URL(name, import.meta.url).href;
  return new Promise((onload, onerror) => {
    document.head.append(element("link", { rel: "stylesheet", href, onload, onerror }));
  });
}

/** @param {string} textContent */
const message = (textContent) => element("div", { className: "pswp__content viewer-message", textContent });

/** Viewer has an entry in the browser's history while it is open, so that Back closes it. */
export class Viewer {
  #dialog = element("dialog", { className: "viewer", ariaLabel: "Photos" });
  #controls = element("div", { className: "viewer-controls" });
  /** @type {Map<number, Slide>} the current slide and its neighbors */
  #slides = new Map();
  /** @type {Promise<unknown>} */
  #lookups = Promise.resolve();
  #isLeaving = false;
  #album;
  #swiper;
  #onClose;

  /**
   * @param {Album} album
   * @param {number} index of the first photo to show
   * @param {() => void} [onClose]
   */
  constructor(album, index, onClose) {
    this.#album = album;
    this.#onClose = onClose;
    document.body.append(this.#dialog);
    this.#swiper = this.#newSwiper(index);
    this.#swiper.init();
    this.#swiper.element?.removeAttribute("role"); // It is inside a real dialog.
    this.#swiper.element?.append(this.#controls);
    this.#dialog.showModal();
    this.#dialog.onclose = this.#goBack;
    history.pushState(history.state, "");
    addEventListener("popstate", this.remove);
  }

  /** remove closes the viewer, and leaves the history alone. */
  remove = () => {
    if (!this.#dialog.isConnected) return;
    this.#isLeaving = true;
    removeEventListener("popstate", this.remove);
    for (const slide of this.#slides.values()) slide.loading.abort();
    this.#swiper.destroy();
    this.#dialog.close(); // This returns the focus.
    this.#dialog.remove();
    this.#onClose?.();
  };

  #goBack = () => {
    if (!this.#isLeaving) history.back();
    this.#isLeaving = true;
  };

  /** @param {number} index */
  #newSwiper(index) {
    const swiper = new PhotoSwipe({
      ...NO_CONTROLS,
      index,
      appendToEl: this.#dialog,
      loop: false,
      preload: [1, 1],
      bgOpacity: 1,
      showHideAnimationType: "none",
      wheelToZoom: true,
      // The defaults stop at the size of the preview, but the original has more detail.
      secondaryZoomLevel: (levels) => 3 * levels.fit,
      maxZoomLevel: 4,
      clickToCloseNonZoomable: false,
      // The dialog does these.
      escKey: false,
      trapFocus: false,
      returnFocus: false,
    });
    swiper.addFilter("numItems", () => this.#album.count);
    swiper.addFilter("itemData", (_, at) => ({ ...this.#slides.get(at) }));
    swiper.addFilter("isContentZoomable", (_, content) => content.width > 0);
    swiper.on("contentLoad", (event) => {
      event.preventDefault();
      event.content.element = event.content.data.view ?? message("");
    });
    // PhotoSwipe is in the middle of moving its slides when it says this.
    swiper.on("change", () => queueMicrotask(() => this.#update()));
    swiper.on("zoomPanUpdate", ({ slide }) => {
      if (slide.currZoomLevel > slide.zoomLevels.initial) this.#sharpen(slide.content);
    });
    swiper.on("pointerDown", (event) => {
      if (isOnPlayerControls(event.originalEvent)) event.preventDefault(); // Seeking must not move the slide.
    });
    swiper.on("close", this.#goBack);
    return swiper;
  }

  /** update loads the slides around the current one, and drops the others. */
  #update() {
    if (this.#isLeaving) return;
    const current = this.#swiper.currIndex;
    const wanted = [current, current + 1, current - 1].filter((index) => index >= 0 && index < this.#album.count);
    for (const [index, slide] of this.#slides) {
      if (index !== current) slide.view.querySelector("video")?.pause();
      if (wanted.includes(index)) continue;
      slide.loading.abort();
      this.#slides.delete(index);
    }
    for (const index of wanted) {
      // On a slow connection, the neighbors would delay the photo that the user is waiting for.
      const isDue = index === current || this.#slides.get(current)?.isSettled;
      if (isDue && !this.#slides.has(index)) this.#load(index);
    }
    // The last pages of an album may turn out to have no photos.
    if (current >= this.#album.count) this.#swiper.goTo(this.#album.count - 1);
    this.#showControls();
  }

  /** @param {number} index */
  async #load(index) {
    const waiting = message("Loading…");
    /** @type {Slide} */
    const slide = { view: waiting, loading: new AbortController() };
    const { signal } = slide.loading;
    /** @param {Partial<Slide>} changes */
    const show = (changes) => {
      Object.assign(slide, changes);
      if (!signal.aborted && !this.#isLeaving) this.#swiper.refreshSlideContent(index);
    };
    /** @param {unknown} error */
    const fail = (error) => show({ view: message(explain(error)), isSettled: true });
    this.#slides.set(index, slide);
    try {
      const lookup = this.#lookups.then(() => this.#album.at(index));
      this.#lookups = lookup.catch(() => {});
      const photo = await lookup;
      show({ photo });
      if (!photo) throw new Error("This photo is gone");
      this.#loadDate(slide, photo);
      if (kindOf(photo.name) === "video") {
        show({ view: await loadPlayer(photo, signal, fail), isSettled: true });
        return;
      }
      photo.thumbnail(signal).then(
        (src) => waiting.append(element("img", { src, alt: "" })),
        () => {}, // The photo itself may still load.
      );
      const { image, isOriginal } = await loadPhoto(photo, signal);
      const size = { width: image.naturalWidth, height: image.naturalHeight };
      show({ view: image, ...size, needsOriginal: !isOriginal, isSettled: true });
    } catch (error) {
      fail(error);
    }
  }

  /** @param {Slide} slide @param {Photo} photo */
  async #loadDate(slide, photo) {
    slide.taken = await photo.taken(slide.loading.signal).catch(() => undefined); // The photo matters more.
    if (!this.#isLeaving) this.#showControls();
  }

  /**
   * sharpen puts the original in the place of a preview. Refreshing the slide would reset its zoom.
   * @param {{index: number, element?: HTMLElement}} content PhotoSwipe's record of what a slide shows
   */
  async #sharpen(content) {
    const slide = this.#slides.get(content.index);
    if (!slide?.photo || !slide.needsOriginal) return;
    slide.needsOriginal = false;
    try {
      const original = await loadOriginal(slide.photo, slide.loading.signal);
      await original.decode(); // Otherwise the screen would be black meanwhile.
      original.style.cssText = slide.view.style.cssText;
      slide.view.replaceWith(original);
      slide.view = original;
      content.element = original;
    } catch {
      // The preview stays.
    }
  }

  #showControls(problem = "") {
    const swiper = this.#swiper;
    const index = swiper.currIndex;
    const { photo, taken } = this.#slides.get(index) ?? {};
    const { count, isCounted } = this.#album;
    const position = isCounted && html`<span class="viewer-position">${number(index + 1)} of ${number(count)}</span>`;
    const download = () => photo?.download().catch((error) => this.#showControls(explain(error)));
    const showDetails = () => {
      this.remove();
      if (photo) location.replace(photo.page);
    };
    render(
      html`<div class="viewer-bar">
          <${Control} label="Close" icon="x" action=${this.#goBack} />
          <div role="status">
            <strong>${photo && `${photo.name} · ${bytes(photo.size)}`}</strong>
            ${taken && html`<span class="viewer-date">${cameraTime(taken)}</span>`} ${position} ${problem}
          </div>
          <${Control} label="Details" icon="info" action=${photo && showDetails} />
          <${Control} label="Download" icon="download" action=${photo && download} />
        </div>
        <${Control} label="Previous" icon="chevron-left" action=${index > 0 && (() => swiper.prev())} />
        <${Control} label="Next" icon="chevron-right" action=${index < count - 1 && (() => swiper.next())} />`,
      this.#controls,
    );
  }
}

/** @param {{label: string, icon: string, action?: false | (() => void)}} props */
function Control({ label, icon, action }) {
  return html`<button aria-label=${label} title=${label} aria-disabled=${!action} onClick=${action || null}>
    <${Icon} name=${icon} />
  </button>`;
}

/** @param {unknown} error */
function explain(error) {
  const advice = error instanceof NoPreview ? " Download it to open it." : "";
  return `${capitalize(/** @type {Error} */ (error).message)}.${advice}`;
}

/** @param {PointerEvent} event */
function isOnPlayerControls({ target, clientY }) {
  if (!(target instanceof HTMLVideoElement)) return false;
  return clientY > target.getBoundingClientRect().bottom - PLAYER_CONTROLS_HEIGHT;
}
