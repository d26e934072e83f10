// Opens the photos and videos of a linked directory in the viewer. Without script, each leads to a page of its own.
import { element } from "../preview/host.js";
import { Viewer } from "./viewer.js";

/** @import { Album, Photo } from "./viewer.js" */

/** @param {Document} page */
const tilesOf = (page) => [...(page.querySelector(".photos")?.querySelectorAll("a") ?? [])];

/**
 * @param {HTMLAnchorElement} tile
 * @returns {Photo}
 */
const photoOf = (tile) => ({
  name: tile.textContent,
  size: Number(tile.dataset.size),
  async taken(signal) {
    const response = await fetch(`${tile.href}?taken`, { signal });
    return response.ok ? response.text() : undefined;
  },
  page: tile.href,
  url: async () => `${tile.href}?view`,
  thumbnail: async () => tile.querySelector("img")?.src ?? "",
  preview: async () => `${tile.href}?preview`,
  download: async () => element("a", { href: `${tile.href}?download`, download: "" }).click(),
});

/**
 * fetchPage has the browser parse the page, because Trusted Types let no script do that.
 * @param {string} url
 * @returns {Promise<Document>}
 */
function fetchPage(url) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("GET", url);
    request.responseType = "document";
    request.onloadend = () => {
      if (request.status === 200) resolve(request.response);
      else reject(new Error("The next photos could not be loaded"));
    };
    request.send();
  });
}

/**
 * LinkAlbum has the photos of this page and of those that follow.
 * @implements {Album}
 */
class LinkAlbum {
  #photos = tilesOf(document).map(photoOf);
  #lastPage = document;

  get #next() {
    return this.#lastPage.querySelector("a[rel=next]")?.getAttribute("href");
  }

  get isCounted() {
    return !this.#next;
  }

  get count() {
    return this.#photos.length + (this.#next ? 1 : 0);
  }

  /** @param {number} index */
  async at(index) {
    while (index >= this.#photos.length && this.#next) {
      this.#lastPage = await fetchPage(this.#next);
      this.#photos.push(...tilesOf(this.#lastPage).map(photoOf));
    }
    return this.#photos[index];
  }
}

const album = new LinkAlbum();
for (const [index, tile] of tilesOf(document).entries()) {
  tile.ariaHasPopup = "dialog";
  tile.onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    new Viewer(album, index);
  };
}
