// Thumbnails, and the viewer for the photos and videos of a listing.
import { call, download } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { loadPage } from "../lib/listing.js";
import { baseName, display, pathOf, revision, versionAt } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { folderNamed } from "../lib/session.js";
import { Turns } from "../lib/turns.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { kindOf } from "../preview/content.js";
import { closeDialog, notify } from "./actions.js";
import { Icon } from "./basic.js";

/** @import { Cursor, Page, Request } from "../lib/listing.js" */
/** @import { Album, Photo } from "../photos/viewer.js" */
/** @typedef {ReturnType<typeof versionAt>} Version */

/**
 * A browser opens six connections to a host, and the public site runs six of a device's calls at a time. Thumbnails
 * leave two of them, so that the rest of the page never waits.
 */
const thumbnailTurns = new Turns(4);

/** After a temporary failure, a thumbnail waits this many milliseconds. The wait doubles up to the longest. */
const FIRST_WAIT = 1000;
const LONGEST_WAIT = 60_000;

/**
 * loadPicture returns a source for an img element.
 * @param {Version} version of a photo or a video
 * @param {"thumbnail" | "preview"} size A preview fills a screen.
 * @param {AbortSignal} signal
 */
export async function loadPicture(version, size, signal) {
  const { jpeg } = await call("thumbnail", { ...version, large: size === "preview" }, signal);
  return `data:image/jpeg;base64,${jpeg}`;
}

/**
 * loadThumbnail is loadPicture for a thumbnail, which waits for its turn.
 * @param {Version} version
 * @param {AbortSignal} signal
 */
function loadThumbnail(version, signal) {
  return thumbnailTurns.run(() => loadPicture(version, "thumbnail", signal), signal);
}

/**
 * isTemporary reports whether a request may succeed later. A failure without a status never reached the server.
 * @param {Failure} failure
 */
const isTemporary = ({ status }) => !status || status === 408 || status === 429 || status >= 500;

/**
 * Thumbnail loads a picture of a photo or a video while it is near the screen. Until then, or if there is none, it is
 * an icon. It keeps its first picture, so give it a key that changes with the content.
 * @param {{version: Version}} props
 */
export function Thumbnail({ version }) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const [near, setNear] = useState(false);
  const [source, setSource] = useState("");
  const [failures, setFailures] = useState(0);
  const isRefused = useRef(false);
  useEffect(() => {
    const observer = new IntersectionObserver((changes) => setNear(changes[changes.length - 1].isIntersecting), {
      rootMargin: "300px",
    });
    if (box.current) observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (!near || source || isRefused.current) return;
    const controller = new AbortController();
    const { signal } = controller;
    let retry = 0;
    /** @param {Failure} failure */
    function onFailure(failure) {
      if (signal.aborted) return;
      isRefused.current = !isTemporary(failure);
      if (isRefused.current) return; // The icon stays, and the viewer explains or shows the original.
      const wait = Math.min(FIRST_WAIT * 2 ** failures, LONGEST_WAIT);
      retry = window.setTimeout(() => setFailures(failures + 1), wait);
    }
    loadThumbnail(version, signal).then(setSource, onFailure);
    return () => {
      controller.abort();
      clearTimeout(retry);
    };
  }, [near, failures]);
  const isVideo = kindOf(atob(version.target.rel.b64)) === "video";
  return html`<span class="picture" ref=${box}>
    ${source ? html`<img src=${source} alt="" onLoad=${markPanorama} />` : html`<${Icon} name=${isVideo ? "film" : "image"} />`}
    ${source && isVideo && html`<span class="playable"><${Icon} name="play" /></span>`}
  </span>`;
}

// A picture that is this many times as long as it is wide has too few pixels to fill a square.
const PANORAMA_RATIO = 2.4;

/**
 * markPanorama makes a tile show all of a long picture, instead of a blurred part.
 * @param {{currentTarget: HTMLImageElement}} event
 */
function markPanorama({ currentTarget: image }) {
  const sides = [image.naturalWidth, image.naturalHeight];
  image.classList.toggle("panorama", Math.max(...sides) > PANORAMA_RATIO * Math.min(...sides));
}

/**
 * photoOf describes a photo or a video to the viewer.
 * @param {object} file
 * @param {string} file.folder
 * @param {string} file.path percent-encoded
 * @param {number} file.size
 * @param {number | null} [file.rev] The default is the current version.
 * @param {string} [file.taken] what the camera's clock showed, like "2026-05-01T14:03:00". Without it, the server is asked.
 * @returns {Photo}
 */
export function photoOf({ folder, path, size, rev, taken }) {
  const version = versionAt(folder, path, rev);
  return {
    name: display(baseName(path)),
    size,
    taken: async (signal) => taken ?? (await call("taken", version, signal)).taken,
    page: folderURL(folder, "view", path, { rev }),
    url: async (signal) => (await call("link", version, signal)).url,
    thumbnail: (signal) => loadThumbnail(version, signal),
    preview: (signal) => loadPicture(version, "preview", signal),
    download: () => download(version),
  };
}

/**
 * @typedef {object} ViewerProps
 * @property {string} folder
 * @property {Request} request
 * @property {{cursors: Cursor[], page: Page, index: number}} start the first image to show: the cursors that led to
 *   its page, that page, and its index there
 */

/** @param {Page} page */
const imagesOf = (page) => page.items.filter((_, index) => page.images[index] >= 0);

/**
 * ListingAlbum has the photos and videos of a browse request. It loads further pages as they are reached, in both directions.
 * @implements {Album}
 */
class ListingAlbum {
  #folder;
  #request;
  #rev;
  /** The cursors that led to the first page that is loaded. */
  #cursors;
  #last;
  #entries;
  /** The index in the album of the first of the entries. */
  #first;

  /** @param {ViewerProps} props */
  constructor({ folder, request, start: { cursors, page, index } }) {
    this.#folder = folder;
    this.#request = request;
    // Staying at one revision keeps new photos from shifting the pages. A login knows no revisions.
    this.#rev = folderNamed(folder)?.history ? page.revision : null;
    this.#cursors = cursors;
    this.#last = page;
    this.#entries = imagesOf(page);
    this.#first = page.images.find((offset) => offset >= 0) ?? 0;
    this.start = page.images[index];
    this.count = page.total_images;
    this.isCounted = true;
  }

  get #end() {
    return this.#first + this.#entries.length;
  }

  /** @param {number} index */
  async at(index) {
    const request = { ...this.#request, rev: revision(this.#rev) };
    while (index >= this.#end && this.#last.next) {
      this.#last = await loadPage(request, this.#last.next);
      this.#entries.push(...imagesOf(this.#last));
    }
    while (index < this.#first && this.#cursors.length > 0) {
      const earlier = imagesOf(await loadPage(request, this.#cursors.at(-2)));
      this.#cursors = this.#cursors.slice(0, -1);
      this.#entries.unshift(...earlier);
      this.#first -= earlier.length;
    }
    const entry = this.#entries[index - this.#first];
    return entry && this.#photoOf(entry);
  }

  /**
   * @param {Api.ListEntry} entry
   * @returns {Photo}
   */
  #photoOf(entry) {
    const isPast = this.#request.rev?.kind !== "head";
    const path = pathOf(entry);
    const photo = photoOf({ folder: this.#folder, path, size: entry.size, rev: this.#rev });
    return isPast ? photo : { ...photo, page: folderURL(this.#folder, "view", path) };
  }
}

/**
 * Viewer shows the photos and videos of a listing on the whole screen. Open it with openDialog.
 * @param {ViewerProps} props
 */
export function Viewer(props) {
  const { data: code, error } = useLoad(() => import("../photos/viewer.js"));
  useEffect(() => {
    if (error) notify("The viewer could not be loaded. Reload the page", { failed: true });
    if (!code) return;
    const album = new ListingAlbum(props);
    return new code.Viewer(album, album.start, closeDialog).remove;
  }, [code, error]);
  return null;
}
