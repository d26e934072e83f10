// Routes are in the URL's fragment: #/PAGE, #/folders/NAME/TAB/PATH?QUERY, or
// #/checkpoints/NAME/FOLDER/PATH?QUERY.
import { Store } from "./hooks.js";

function parse() {
  const [address, query] = location.hash.split("?");
  const [, page = "", first = "", second = "", ...path] = address.split("/");
  const place =
    page === "checkpoints" ? { checkpoint: first, checkpointFolder: second } : { folder: first, tab: second };
  return { address, page, ...place, path: path.join("/"), query: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

/** folderURL returns the address of a folder's tab. It omits query parameters that have no value. */
export function folderURL(folder, tab = "files", path = "", query = {}) {
  const params = new URLSearchParams(Object.entries(query).filter(([, value]) => value != null)).toString();
  return `#/folders/${encodeURIComponent(folder)}/${tab}${path && `/${path}`}${params && `?${params}`}`;
}

/** checkpointURL returns the address of a directory in a checkpoint. Without rev, it shows the newest revision. */
export function checkpointURL(checkpoint, folder, path = "", rev = null) {
  const address = `#/checkpoints/${encodeURIComponent(checkpoint)}/${encodeURIComponent(folder)}`;
  return `${address}${path && `/${path}`}${rev ? `?rev=${rev}` : ""}`;
}

export function navigate(url) {
  location.hash = url;
}
