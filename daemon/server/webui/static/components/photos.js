// Thumbnails, and the viewer that steps through the images of a listing.
import { call, download, revision } from "../lib/api.js";
import { bytes, number } from "../lib/format.js";
import { useLoad } from "../lib/hooks.js";
import { baseName, display, pathOf, versionAt } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Button, Dialog } from "./actions.js";
import { Icon, Loaded } from "./basic.js";
import { ImagePreview } from "./compare.js";

// A browser opens only six connections to a host. Thumbnails take turns on two, so that the rest
// of the page never waits for them.
const lanes = [Promise.resolve(), Promise.resolve()];

function loadThumbnail(version, signal) {
  const result = lanes.shift().then(() => call("thumbnail", version, signal));
  lanes.push(result.catch(() => {}));
  return result;
}

/** Thumbnail loads a preview while it is near the screen. Until then, or if there is none, it is an icon. */
export function Thumbnail({ version }) {
  const box = useRef();
  const [near, setNear] = useState(false);
  const [jpeg, setJPEG] = useState(null);
  useEffect(() => {
    const observer = new IntersectionObserver((changes) => setNear(changes.at(-1).isIntersecting), { rootMargin: "300px" });
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (!near || jpeg) return;
    const controller = new AbortController();
    loadThumbnail(version, controller.signal).then(
      (result) => setJPEG(result.jpeg),
      () => {}, // The icon stays, and the viewer explains or shows the original.
    );
    return () => controller.abort();
  }, [near]);
  return html`<span class="picture" ref=${box}>
    ${jpeg ? html`<img src="data:image/jpeg;base64,${jpeg}" alt="" />` : html`<${Icon} name="file" />`}
  </span>`;
}

/** Viewer shows the images of a browse request at the revision rev, starting with the one at the offset start. */
export function Viewer({ folder, request, rev, start, total }) {
  const [offset, setOffset] = useState(start);
  const page = useLoad(
    (signal) => call("browse", { ...request, rev: revision(rev), images_only: true, offset, limit: 1 }, signal),
    offset,
  );
  const step = (by) => setOffset((n) => Math.max(0, Math.min(total - 1, n + by)));
  useEffect(() => {
    function onKey(event) {
      const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (by && !event.altKey) step(by);
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const entry = page.data?.items[0];
  const path = entry && pathOf(entry);
  const version = entry && versionAt(folder, path, rev);
  const image = () =>
    entry &&
    html`<${ImagePreview} version=${version} path=${path} size=${entry.size} label="${display(baseName(path))} · ${bytes(entry.size)}" />`;
  const buttons = html`<button type="button" aria-disabled=${offset === 0} onClick=${() => step(-1)}>Previous</button>
    <span class="muted" role="status">${number(offset + 1)} of ${number(total)}</span>
    <button type="button" aria-disabled=${offset === total - 1} onClick=${() => step(1)}>Next</button>`;
  return html`<${Dialog} title="Photos">
    <div class="viewer"><${Loaded} from=${page}>${image}<//></div>
    <div class="inline">
      <div class="inline push">${buttons}</div>
      <a class="button" href=${folderURL(folder, "versions", path, { rev: entry?.revision })}>Versions</a>
      <${Button} icon="download" disabled=${!entry} action=${() => download(version)}>Download<//>
    </div>
  <//>`;
}
