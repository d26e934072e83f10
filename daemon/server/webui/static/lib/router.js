// Routes are in the URL's fragment: #/PAGE, or #/folders/NAME/TAB/PATH?QUERY.
import { Store } from "./hooks.js";

function parse() {
  const [address, query] = location.hash.split("?");
  const [, page = "", folder = "", tab = "", ...path] = address.split("/");
  return { address, page, folder, tab, path: path.join("/"), query: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

/** folderURL returns the address of a folder's tab. It omits query parameters that have no value. */
export function folderURL(folder, tab = "timeline", path = "", query = {}) {
  const params = new URLSearchParams(Object.entries(query).filter(([, value]) => value != null)).toString();
  return `#/folders/${encodeURIComponent(folder)}/${tab}${path && `/${path}`}${params && `?${params}`}`;
}

export function navigate(url) {
  location.hash = url;
}
