// Renders a PDF inside the sandboxed frame. The viewer of pdf.js draws only the pages near the screen. It is given
// no engine for a document's own scripts.

/** @typedef {import("./frame.js").Host} Host */
/** @typedef {typeof import("pdfjs-dist")} Library */
/** @typedef {typeof import("pdfjs-dist/web/pdf_viewer.mjs")} Components */
/** @typedef {InstanceType<Components["PDFViewer"]>} Viewer */

/** FIT is the width of the frame, but at most 125%. */
const FIT = "auto";
const ZOOM_STEP = 1.5;
/** During a gesture, pages are only stretched. They are drawn again after a pause of this many milliseconds. */
const DRAWING_DELAY = 300;

const LAYOUT = `
  <nav aria-label="Pages and zoom">
    <label>Page <input id="page" type="number" min="1" value="1"></label><span id="count"></span>
    <button id="out" aria-label="Zoom out">−</button>
    <button id="fit">Fit</button>
    <button id="in" aria-label="Zoom in">+</button>
  </nav>
  <div id="pages" role="main" tabindex="0"><div class="pdfViewer"></div></div>`;

/** @param {string} id */
const byID = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * @param {Host} host
 * @param {ArrayBuffer} content
 */
export async function render(host, content) {
  /** @type {[Library, Worker, void]} */
  const [library, worker] = await Promise.all([
    host.import("third_party/pdf.js"),
    startWorker(host),
    host.addStyle("third_party/pdf.viewer.css"),
  ]);
  library.GlobalWorkerOptions.workerPort = worker;
  // Fonts, character maps and image decoders are loaded only if the document needs them.
  class BinaryDataFactory {
    /** @param {{filename: string}} request */
    async fetch({ filename }) {
      return new Uint8Array(await host.read(`third_party/pdf/${filename}`));
    }
  }
  const pdf = await library.getDocument({ data: content, BinaryDataFactory }).promise;

  /** @type {Components} */
  const { EventBus, PDFLinkService, PDFViewer } = await host.import("third_party/pdf.viewer.js");
  document.body.innerHTML = LAYOUT;
  const eventBus = new EventBus();
  const linkService = new PDFLinkService({ eventBus });
  const viewer = new PDFViewer({
    container: /** @type {HTMLDivElement} */ (byID("pages")),
    eventBus,
    linkService,
    removePageBorders: true,
    // Forms are shown but cannot be filled in, because nothing would save them.
    annotationMode: library.AnnotationMode.ENABLE,
    annotationEditorMode: library.AnnotationEditorType.DISABLE,
  });
  linkService.setViewer(viewer);
  linkService.setDocument(pdf);
  eventBus.on("pagesinit", () => {
    connectPageNumber(viewer);
    connectZoom(viewer, library);
  });
  viewer.setDocument(pdf);
  await viewer.firstPagePromise;
}

/**
 * Chromium starts no module as a worker for a page without an origin, but lets a classic worker import one.
 * @param {Host} host
 */
async function startWorker(host) {
  const code = await host.read("third_party/pdf.worker.js");
  const loader = `onmessage = ({ data }) => {
    onmessage = null;
    import(URL.createObjectURL(new Blob([data], { type: "text/javascript" }))).catch(reportError);
  };`;
  const worker = new Worker(URL.createObjectURL(new Blob([loader], { type: "text/javascript" })));
  await new Promise((resolve, reject) => {
    worker.addEventListener("message", resolve, { once: true });
    worker.addEventListener("error", reject, { once: true });
    worker.postMessage(code, [code]);
  });
  return worker;
}

/** @param {Viewer} viewer */
function connectPageNumber(viewer) {
  const input = /** @type {HTMLInputElement} */ (byID("page"));
  const update = () => (input.valueAsNumber = viewer.currentPageNumber);
  byID("count").textContent = `of ${viewer.pagesCount}`;
  input.max = `${viewer.pagesCount}`;
  input.onchange = () => {
    if (input.value && input.validity.valid) viewer.currentPageNumber = input.valueAsNumber;
    update();
  };
  viewer.eventBus.on("pagechanging", update);
}

/**
 * @param {Viewer} viewer
 * @param {Library} library
 */
function connectZoom(viewer, { TouchManager }) {
  const { container } = viewer;
  const fit = () => (viewer.currentScaleValue = FIT);
  fit();
  new ResizeObserver(() => {
    if (viewer.currentScaleValue === FIT) fit();
    viewer.update();
  }).observe(document.documentElement);
  byID("fit").onclick = fit;
  byID("in").onclick = () => viewer.updateScale({ scaleFactor: ZOOM_STEP });
  byID("out").onclick = () => viewer.updateScale({ scaleFactor: 1 / ZOOM_STEP });

  // The viewer rounds the scale, so the small steps of a slow pinch must add up until they count.
  let scaleFactor = 1;
  /** @type {(origin: number[], before: number, after: number) => void} */
  const onPinching = (origin, before, after) => {
    const previous = viewer.currentScale;
    scaleFactor *= after / before;
    viewer.updateScale({ scaleFactor, origin, drawingDelay: DRAWING_DELAY });
    scaleFactor *= previous / viewer.currentScale;
  };
  const onPinchEnd = () => (scaleFactor = 1);
  const gestures = { container, onPinching, onPinchEnd, signal: new AbortController().signal };
  new TouchManager(/** @type {any} */ (gestures)); // Its declaration allows only null as a callback.
}
