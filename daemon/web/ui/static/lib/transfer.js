// Sends one file by the tus protocol, however often the connection is lost.
import { sampleOf } from "./interrupted.js";

// A file is sent in pieces, one in each request, of the first of these sizes that gets through. Some proxies refuse
// requests of 100 MB, nginx by default those over 1 MB, and many pass on nothing of one that is cut short.
const PIECE_BYTES = [32 << 20, 8 << 20, 1_000_000, 250_000];
// A connection that dies with a change of network reports no error. It only stops.
const STALL_MS = 45_000;
const RETRY_MS = [0, 1000, 2000, 5000, 10_000];

/** @type {Record<number, string>} */
const FINAL_STATUSES = {
  401: "You are no longer signed in.",
  403: "The server does not allow this upload.",
  404: "The server does not take uploads at this address.",
  405: "A proxy in front of the server does not allow uploads.",
  410: "This link is paused or has ended. Reload the page to see which.",
  413: "A proxy in front of the server does not allow uploads of this size.",
};

/**
 * @typedef {object} Server
 * @property {string} endpoint Relative to the page, with a final slash.
 * @property {Record<string, string>} headers
 *
 * @typedef {{path: string, folder?: string, in?: string, replace?: string}} Metadata The path is percent-encoded.
 *
 * @typedef {import("./chosen.js").Chosen & {metadata: Metadata, directories?: Directories}} Parcel
 *
 * @typedef {object} Directories Knows the directories that the files of one upload are in.
 * @property {(metadata: Metadata) => Metadata} nameByID Lets the path start at the deepest one that is known.
 * @property {(metadata: Metadata) => void} learn Is called once the directories on the path exist.
 *
 * @typedef {{id: string, sample: number}} Started The server's name for an upload, and sampleOf its file.
 *
 * @typedef {{offset: number, bytes: number}} Piece
 *
 * @typedef {object} Failure
 * @property {number} status 0 if there was no response.
 * @property {string} [message] The daemon's explanation.
 * @property {Piece} [piece] What the request was sending, if it had a part of the file.
 *
 * @typedef {typeof import("tus-js-client")} Tus
 */

let failedLoads = 0;
// All uploads of this page share the size. A new page starts with the largest, in case the limit has been raised.
let pieceBytes = PIECE_BYTES[0];

/**
 * shrinkPieces makes all further pieces smaller than one that did not get through. It returns false if it cannot.
 * @param {Piece} refused
 */
function shrinkPieces(refused) {
  const smaller = PIECE_BYTES.find((bytes) => bytes < refused.bytes);
  if (!smaller) return false;
  pieceBytes = Math.min(pieceBytes, smaller);
  return true;
}

/** @returns {Promise<Tus | undefined>} */
async function loadLibrary() {
  try {
    // A browser remembers that a module has failed to load, so each attempt needs another URL.
    await import(`../third_party/tus.js?${failedLoads}`);
  } catch {
    failedLoads++;
  }
  return globalThis.tus;
}

/**
 * @param {Error | import("tus-js-client").DetailedError} error
 * @returns {Failure}
 */
function failureOf(error) {
  const response = "originalResponse" in error ? error.originalResponse : null;
  const status = response?.getStatus() ?? 0;
  try {
    const { message, hint } = JSON.parse(response?.getBody() ?? "");
    return { status, message: [message, hint].filter(Boolean).join("; ") };
  } catch {
    return { status, message: FINAL_STATUSES[status] };
  }
}

/** @param {Failure} failure */
const isTemporary = ({ status, message }) => !message || [429, 502, 503, 504].includes(status);

/**
 * pause ends early if the network comes back.
 * @param {number} milliseconds
 * @param {AbortSignal} signal
 */
async function pause(milliseconds, signal) {
  const listening = new AbortController();
  await new Promise((resolve) => {
    setTimeout(resolve, milliseconds);
    addEventListener("online", resolve, { signal: listening.signal });
    signal.addEventListener("abort", resolve, { signal: listening.signal });
  });
  listening.abort();
}

/**
 * readSample throws if the file has become unreadable. To a request, that looks like a lost connection.
 * @param {File} file
 */
const readSample = (file) =>
  sampleOf(file).catch((cause) => {
    throw new Error("The file was changed or removed after you chose it.", { cause });
  });

/** @param {Server} server @param {Started} started @param {string} method */
const ask = ({ endpoint, headers }, { id }, method) =>
  fetch(endpoint + id, { method, headers: { ...headers, "Tus-Resumable": "1.0.0" } }).catch(() => null);

/**
 * discard frees what the server has received of an upload. If that fails, it expires.
 * @param {Server} server @param {Started} [started]
 */
export const discard = (server, started) => started && ask(server, started, "DELETE");

/**
 * offsetOf returns how many bytes of an upload the server has. That is all of them only if the file is saved.
 * @param {Server} server @param {Started} started
 */
export const offsetOf = async (server, started) =>
  Number((await ask(server, started, "HEAD"))?.headers.get("Upload-Offset") ?? 0);

export class Transfer {
  #server;
  #parcel;
  /** The server takes announcements with the same key and metadata for the same upload. */
  #key = crypto.getRandomValues(new Uint32Array(4)).join("-");
  /** @type {Metadata | undefined} */
  #metadata;
  #sample = 0;
  #failures = 0;
  /** The server has refused the file's name, so sending it again is of no use. */
  isHopeless = false;
  /** @type {number | null} The offset of the last piece that got no response. */
  #unansweredOffset = null;

  /** @param {Server} server @param {Parcel} parcel @param {Started} [started] is from an earlier page. */
  constructor(server, parcel, started) {
    this.#server = server;
    this.#parcel = parcel;
    this.started = started;
  }

  /**
   * send resolves once the file is saved. If it throws, calling it again continues the upload.
   * @param {(sent: number) => void} onProgress
   * @param {(reason?: string) => void} onWaiting
   * @param {AbortSignal} signal
   */
  async send(onProgress, onWaiting, signal) {
    const { file, metadata, directories, isUnreadable } = this.#parcel;
    if (isUnreadable) throw new Error("This cannot be read on this device.");
    this.#sample = await readSample(file);
    if (this.started && this.started.sample !== this.#sample) {
      await discard(this.#server, this.started); // What has arrived is from another file.
      this.started = undefined;
    }
    this.#metadata ??= directories?.nameByID(metadata) ?? metadata;
    for (;;) {
      const tus = await loadLibrary();
      signal.throwIfAborted();
      const failure = tus ? await this.#attempt(tus, onProgress, signal) : { status: 0 };
      if (!failure) return;
      signal.throwIfAborted();
      const tooLarge = this.#pieceTooLarge(failure);
      if (tooLarge && shrinkPieces(tooLarge)) continue;
      this.isHopeless = failure.status === 400 && !this.started && !isTemporary(failure);
      const hasExpired = failure.status === 404 && this.started;
      if (hasExpired) this.started = undefined;
      else if (!isTemporary(failure)) throw new Error(failure.message);
      else onWaiting(failure.message);
      await readSample(file);
      await pause(RETRY_MS[Math.min(this.#failures++, RETRY_MS.length - 1)], signal);
    }
  }

  /**
   * pieceTooLarge returns the piece of a failure if a proxy seems to refuse it for its size.
   *
   * A proxy may close the connection before the browser has read its 413, which looks like a lost connection. But
   * each attempt begins by asking the server for the offset. So if a piece is lost twice at the same offset, the
   * server can be reached and yet gets nothing of it.
   * @param {Failure} failure
   */
  #pieceTooLarge({ status, piece }) {
    if (status === 413) return piece;
    if (status !== 0 || !piece) return undefined;
    const isLostAgain = piece.offset === this.#unansweredOffset;
    this.#unansweredOffset = piece.offset;
    return isLostAgain ? piece : undefined;
  }

  /**
   * @param {Tus} tus
   * @param {(sent: number) => void} onProgress
   * @param {AbortSignal} signal
   * @returns {Promise<Failure | null>}
   */
  #attempt(tus, onProgress, signal) {
    const { file, metadata, directories } = this.#parcel;
    const endpoint = new URL(this.#server.endpoint, location.href).href;
    const chunkSize = pieceBytes;
    /** @type {Piece | undefined} */
    let piece;
    return new Promise((resolve) => {
      const interrupt = () => end({ status: 0 });
      let watchdog = setTimeout(interrupt, STALL_MS);
      /** @param {Failure | null} failure */
      function end(failure) {
        upload.abort();
        clearTimeout(watchdog);
        signal.removeEventListener("abort", interrupt);
        resolve(failure && { ...failure, piece });
      }
      const upload = new tus.Upload(file, {
        // Given both, the library would start over whenever a proxy reports that the daemon is away.
        ...(this.started ? { uploadUrl: endpoint + this.started.id } : { endpoint }),
        headers: this.#server.headers,
        metadata: { ...this.#metadata, modified: String(file.lastModified), key: this.#key },
        chunkSize,
        retryDelays: null,
        storeFingerprintForResuming: false,
        onUploadUrlAvailable: () => {
          this.started = { id: String(upload.url).slice(endpoint.length), sample: this.#sample };
          directories?.learn(metadata);
        },
        onBeforeRequest: (request) => {
          if (request.getMethod() !== "PATCH") return;
          const offset = Number(request.getHeader("Upload-Offset"));
          piece = { offset, bytes: Math.min(chunkSize, file.size - offset) };
        },
        onProgress: (sent) => {
          clearTimeout(watchdog);
          watchdog = setTimeout(interrupt, STALL_MS);
          onProgress(sent);
        },
        onChunkComplete: () => (this.#failures = 0),
        onSuccess: () => end(null),
        onError: (error) => end(failureOf(error)),
      });
      signal.addEventListener("abort", interrupt);
      upload.start();
    });
  }
}
