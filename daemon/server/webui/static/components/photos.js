// Thumbnails, and the viewer that steps through the images of a listing.
import { call, download, revision } from "../lib/api.js";
import { bytes, number } from "../lib/format.js";
import { loadPage } from "../lib/listing.js";
import { baseName, display, pathOf, versionAt } from "../lib/path.js";
import { folderURL } from "../lib/router.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Button, Dialog } from "./actions.js";
import { ErrorNotice, Icon } from "./basic.js";
import { LabeledPreview } from "./compare.js";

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
    const observer = new IntersectionObserver((changes) => setNear(changes.at(-1).isIntersecting), {
      rootMargin: "300px",
    });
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

// neighbor returns the place of the next (by = 1) or previous (by = -1) image, or null if there is none.
async function neighbor(request, { cursors, page, index }, by, signal) {
  for (;;) {
    index += by;
    if (index >= page.items.length) {
      if (!page.next) return null;
      cursors = [...cursors, page.next];
      page = await loadPage(request, cursors.at(-1), signal);
      index = -1;
    } else if (index < 0) {
      if (cursors.length === 0) return null;
      cursors = cursors.slice(0, -1);
      page = await loadPage(request, cursors.at(-1), signal);
      index = page.items.length;
    } else if (page.images[index] >= 0) {
      return { cursors, page, index };
    }
  }
}

/**
 * Viewer steps through the images of a browse request. start is the place of the first one to show:
 * {cursors, page, index}, with the cursors that led to its page, and its index there.
 */
export function Viewer({ folder, request, start }) {
  const rev = start.page.revision;
  const [place, setPlace] = useState(start);
  const [error, setError] = useState(null);
  const [controller] = useState(() => new AbortController());
  useEffect(() => () => controller.abort(), []);
  // Steps wait for each other, so that none is lost while a page loads.
  const destination = useRef(Promise.resolve(start));
  function step(by) {
    destination.current = destination.current.then(async (from) => {
      try {
        const to = (await neighbor({ ...request, rev: revision(rev) }, from, by, controller.signal)) ?? from;
        setPlace(to);
        setError(null);
        return to;
      } catch (failure) {
        setError(failure);
        return from;
      }
    });
  }
  useEffect(() => {
    function onKey(event) {
      const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (by && !event.altKey) step(by);
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
  const { cursors, page, index } = place;
  const entry = page.items[index];
  const path = pathOf(entry);
  const version = versionAt(folder, path, rev);
  // In an unsorted listing, the offsets of images count from the start of the page.
  const offset = page.images[index];
  const isFirst = offset === 0 && (!page.unsorted || cursors.length === 0);
  const isLast = offset === page.total_images - 1 && (!page.unsorted || !page.next);
  const buttons = html`<button type="button" aria-disabled=${isFirst} onClick=${() => step(-1)}>Previous</button>
    ${!page.unsorted && html`<span class="muted" role="status">${number(offset + 1)} of ${number(page.total_images)}</span>`}
    <button type="button" aria-disabled=${isLast} onClick=${() => step(1)}>Next</button>`;
  return html`<${Dialog} title="Photos">
    <div class="viewer">
      <${LabeledPreview}
        key=${path}
        folder=${folder}
        rev=${rev}
        path=${path}
        size=${entry.size}
        label="${display(baseName(path))} · ${bytes(entry.size)}"
      />
    </div>
    <${ErrorNotice} error=${error} />
    <div class="inline">
      <div class="inline push">${buttons}</div>
      <a class="button" href=${folderURL(folder, "versions", path, { rev: entry.revision })}>Versions</a>
      <${Button} icon="download" action=${() => download(version)}>Download<//>
    </div>
  <//>`;
}
