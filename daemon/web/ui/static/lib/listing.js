// Pages of a directory, as the browse operation returns them.
import { call } from "./api.js";
import { usePages, useStore } from "./hooks.js";
import { pathOf, revision, targetOf } from "./path.js";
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
 * locate returns an item with its ID, and the path that it has now. It throws if the item is gone.
 * @param {string} folder @param {import("./path.js").Item} item @param {AbortSignal} [signal]
 */
export async function locate(folder, item, signal) {
  const page = await call("browse", { target: targetOf(folder, item), limit: 1 }, signal);
  const self = page.items.find((entry) => pathOf(entry) === pathOf(page)); // A file lists itself.
  return { id: page.directory ?? self?.id, path: pathOf(page), file: self };
}

/**
 * isGone reports whether a request has failed because what it names does not exist now.
 * @param {Failure} [error]
 */
export const isGone = (error) => error?.cause?.code === "drive_not_found";

/**
 * useListing is usePages for a browse request. If version is set, the listing follows the head,
 * unless it is costly. Then it is frozen at its revision until reload is called, or the user changes a file.
 * A listing of the head stays with its directory when that is renamed.
 * @param {Request} request @param {unknown} [version]
 */
export function useListing(request, version) {
  const id = JSON.stringify([request, useStore(refreshes)]);
  const frozen = useRef(/** @type {{id: string, rev: Request["rev"]} | null} */ (null));
  const place = JSON.stringify([request.target, request.rev]);
  const seen = useRef({ place: "", directory: "" });
  /** @param {Cursor | undefined} cursor @param {AbortSignal} signal */
  async function load(cursor, signal) {
    if (frozen.current?.id !== id) frozen.current = null;
    const entry = seen.current.place === place && seen.current.directory;
    const target = entry ? { folder: request.target?.folder, entry } : request.target;
    const page = await loadPage({ ...request, target, rev: frozen.current?.rev ?? request.rev }, cursor, signal);
    const isHead = (request.rev?.kind ?? "head") === "head";
    seen.current = { place, directory: (isHead && page.directory) || "" };
    if (version && page.costly) frozen.current = { id, rev: revision(page.revision) };
    return page;
  }
  const pages = usePages(load, request, version);
  function reload() {
    frozen.current = null;
    pages.reload();
  }
  const followed = seen.current.place === place ? seen.current.directory : "";
  const directory = pages.data?.directory ?? (followed || undefined);
  const wasDeleted = followed !== "" && isGone(pages.error);
  return { ...pages, reload, directory, wasDeleted, frozen: frozen.current?.id === id };
}
