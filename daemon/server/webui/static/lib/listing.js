// Pages of a directory, as the browse operation returns them.
import { call, revision } from "./api.js";
import { usePages } from "./hooks.js";
import { pathOf, target } from "./path.js";
import { useRef } from "./view.js";

export const PAGE_SIZE = 100;

/**
 * loadPage returns the page of a browse request at a cursor, or the first one. It adds next, which
 * is the following page's cursor, and mostlyPhotos, which the first page decides for all.
 */
export async function loadPage(request, cursor, signal) {
  const page = await call("browse", { ...request, ...cursor?.position, limit: PAGE_SIZE }, signal);
  const mostlyPhotos = cursor?.mostlyPhotos ?? (page.total_images >= 4 && page.total_images > page.total / 2);
  if (!page.more) return { ...page, mostlyPhotos };
  const position = page.unsorted
    ? { after: target(request.target.folder, pathOf(page.items.at(-1))).rel }
    : { offset: (cursor?.position.offset ?? 0) + PAGE_SIZE };
  return { ...page, mostlyPhotos, next: { position, mostlyPhotos } };
}

/**
 * useListing is usePages for a browse request. If version is set, the listing follows the head,
 * unless it is costly. Then it is frozen at its revision until reload is called.
 */
export function useListing(request, version) {
  const id = JSON.stringify(request);
  const frozen = useRef(null);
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
