// Thumbnails, and the viewer for the images of a listing.
import { call, download } from "../lib/api.js";
import { useLoad } from "../lib/hooks.js";
import { loadPage } from "../lib/listing.js";
import { baseName, display, pathOf, revision, versionAt } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { folderNamed } from "../lib/session.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { heicThumbnail, isHEIC } from "../photos/heic.js";
import { closeDialog, notify } from "./actions.js";
import { Icon } from "./basic.js";

/** @import { Cursor, Page, Request } from "../lib/listing.js" */
/** @import { Album, Photo } from "../photos/viewer.js" */
/** @typedef {ReturnType<typeof versionAt>} Version */

/**
 * A browser opens only six connections to a host. Thumbnails take turns on two, so that the rest of the page never
 * waits for them.
 * @type {Promise<unknown>[]}
 */
const lanes = [Promise.resolve(), Promise.resolve()];

/**
 * loadThumbnail returns a source for an img element.
 * @param {Version} version
 * @param {AbortSignal} signal
 */
function loadThumbnail(version, signal) {
  const result = Promise.resolve(lanes.shift()).then(async () => {
    if (isHEIC(atob(version.target.rel.b64))) {
      const { url } = await call("link", version, signal);
      return heicThumbnail(url, signal);
    }
    const { jpeg } = await call("thumbnail", version, signal);
    return `data:image/jpeg;base64,${jpeg}`;
  });
  lanes.push(result.catch(() => {}));
  return result;
}

/**
 * Thumbnail loads a preview while it is near the screen. Until then, or if there is none, it is an icon.
 * @param {{version: Version}} props
 */
export function Thumbnail({ version }) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const [near, setNear] = useState(false);
  const [source, setSource] = useState("");
  useEffect(() => {
    const observer = new IntersectionObserver((changes) => setNear(changes[changes.length - 1].isIntersecting), {
      rootMargin: "300px",
    });
    if (box.current) observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (!near || source) return;
    const controller = new AbortController();
    // After a failure the icon stays, and the viewer explains or shows the original.
    loadThumbnail(version, controller.signal).then(setSource, () => {});
    return () => controller.abort();
  }, [near]);
  return html`<span class="picture" ref=${box}>
    ${source ? html`<img src=${source} alt="" />` : html`<${Icon} name="image" />`}
  </span>`;
}

/**
 * photoOf describes a photo or a video to the viewer.
 * @param {object} file
 * @param {string} file.folder
 * @param {string} file.path percent-encoded
 * @param {number} file.size
 * @param {number | null} [file.rev] The default is the current version.
 * @param {string} [file.taken] what the camera's clock showed, like "2026-05-01T14:03:00"
 * @returns {Photo}
 */
export function photoOf({ folder, path, size, rev, taken }) {
  const version = versionAt(folder, path, rev);
  return {
    name: display(baseName(path)),
    size,
    taken: async () => taken,
    page: folderURL(folder, "view", path, { rev }),
    url: async (signal) => (await call("link", version, signal)).url,
    thumbnail: (signal) => loadThumbnail(version, signal),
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
 * ListingAlbum has the images of a browse request. It loads further pages as they are reached, in both directions.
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
 * Viewer shows the images of a listing on the whole screen. Open it with openDialog.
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
