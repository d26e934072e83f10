// Pages of a directory, as the browse operation returns them.
import { call } from "./api.js";
import { usePages, useStore } from "./hooks.js";
import { revision } from "./path.js";
import { refreshes } from "./session.js";
import { useRef } from "./view.js";

/** @typedef {Api.RequestOf<"browse">} Request */
/** @typedef {{position: Pick<Request, "offset">, mostlyPhotos: boolean}} Cursor */
/** @typedef {Api.BrowseResponse & {mostlyPhotos: boolean, next?: Cursor}} Page */
/** @typedef {ReturnType<typeof useListing>} Listing */

export const PAGE_SIZE = 100;

/**
 * loadPage returns the page of a browse request at a cursor, or the first one. It adds next, which
 * is the following page's cursor, and mostlyPhotos, which the first page decides for all.
 * @param {Request} request @param {Cursor | undefined} cursor @param {AbortSignal} [signal]
 * @returns {Promise<Page>}
 */
export async function loadPage(request, cursor, signal) {
  const page = await call("browse", { ...request, ...cursor?.position, limit: PAGE_SIZE }, signal);
  const mostlyPhotos = cursor?.mostlyPhotos ?? (page.total_images >= 4 && page.total_images > page.total / 2);
  if (!page.more) return { ...page, mostlyPhotos };
  const position = { offset: (cursor?.position.offset ?? 0) + page.items.length };
  return { ...page, mostlyPhotos, next: { position, mostlyPhotos } };
}

/**
 * useListing is usePages for a browse request. If version is set, the listing follows the head,
 * unless it is costly. Then it is frozen at its revision until reload is called, or the user changes a file.
 * @param {Request} request @param {unknown} [version]
 */
export function useListing(request, version) {
  const id = JSON.stringify([request, useStore(refreshes)]);
  const frozen = useRef(/** @type {{id: string, rev: Request["rev"]} | null} */ (null));
  /** @param {Cursor | undefined} cursor @param {AbortSignal} signal */
  async function load(cursor, signal) {
    if (frozen.current?.id !== id) frozen.current = null;
    const page = await loadPage({ ...request, rev: frozen.current?.rev ?? request.rev }, cursor, signal);
    if (version && page.costly) frozen.current = { id, rev: revision(page.revision) };
    return page;
  }
  const pages = usePages(load, request, version);
  function reload() {
    frozen.current = null;
    pages.reload();
  }
  return { ...pages, reload, frozen: frozen.current?.id === id };
}
