// The files that a user has picked or dropped, with their places in the directories that they came in.
import { useEffect, useRef, useState } from "./view.js";

/**
 * @typedef {object} Chosen
 * @property {File} file
 * @property {string} name A relative path. That of an empty directory ends in a slash.
 * @property {boolean} [isUnreadable] The file then is empty. Its upload fails, so that the user sees its name.
 */

// File managers and NAS systems leave these in directories without showing them, and folders ignore them.
// Windows and macOS spell their names in any letter case.
const DESKTOP_LITTER = /\/(\.DS_Store|\._[^/]*|\.localized|Icon\r|Thumbs\.db|desktop\.ini)$|\/\$RECYCLE\.BIN\//i;
const NAS_LITTER = /\/(@eaDir|\.@__thumb)\//;

/** @param {Chosen[]} chosen */
export const withoutLitter = (chosen) =>
  chosen.filter(({ name }) => !DESKTOP_LITTER.test(name) && !NAS_LITTER.test(name));

/** @param {string} name */
export const encodePath = (name) => name.split("/").map(encodeURIComponent).join("/");

/**
 * takePicked empties a file input, so that the same files can be picked again.
 * @param {HTMLInputElement} input
 */
export function takePicked(input) {
  const chosen = [...(input.files ?? [])].map((file) => ({ file, name: file.webkitRelativePath || file.name }));
  input.value = "";
  return withoutLitter(chosen);
}

/**
 * @param {FileSystemEntry} entry
 * @returns {AsyncGenerator<Chosen>}
 */
async function* walk(entry) {
  const name = entry.fullPath.slice(1);
  try {
    yield* read(entry, name);
  } catch {
    yield { name, file: new File([], entry.name), isUnreadable: true };
  }
}

/**
 * @param {FileSystemEntry} entry
 * @param {string} name
 * @returns {AsyncGenerator<Chosen>}
 */
async function* read(entry, name) {
  if (entry.isFile) {
    const fileEntry = /** @type {FileSystemFileEntry} */ (entry);
    yield { name, file: await new Promise((resolve, reject) => fileEntry.file(resolve, reject)) };
    return;
  }
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  /** @returns {Promise<FileSystemEntry[]>} */
  const nextBatch = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  let batch = await nextBatch();
  if (batch.length === 0) yield { name: `${name}/`, file: new File([], entry.name) };
  while (batch.length > 0) {
    for (const child of batch) yield* walk(child);
    batch = await nextBatch();
  }
}

/** @param {DataTransfer} transfer */
async function readDropped(transfer) {
  // The items are gone once the event has been handled.
  const items = [...transfer.items].map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  const chosen = [];
  for (const { entry, file } of items) {
    if (entry?.isDirectory) for await (const found of walk(entry)) chosen.push(found);
    else if (file) chosen.push({ file, name: file.name });
  }
  return withoutLitter(chosen);
}

/**
 * useDrop makes the whole window accept files and directories, and returns whether some are over it.
 * @param {(chosen: Chosen[]) => void} onDrop
 */
export function useDrop(onDrop) {
  const [isOver, setOver] = useState(false);
  const latest = useRef(onDrop);
  latest.current = onDrop;
  useEffect(() => {
    const listening = new AbortController();
    const isFree = () => !document.querySelector("dialog[open]");
    /**
     * @param {"dragover" | "dragleave" | "drop"} type
     * @param {(transfer: DataTransfer, event: DragEvent) => void} handle
     */
    function on(type, handle) {
      /** @param {DragEvent} event */
      function listener(event) {
        if (!event.dataTransfer?.types.includes("Files")) return;
        event.preventDefault(); // Otherwise the browser would leave the page to show the file.
        handle(event.dataTransfer, event);
      }
      addEventListener(type, listener, { signal: listening.signal });
    }
    on("dragover", (transfer) => {
      transfer.dropEffect = isFree() ? "copy" : "none";
      setOver(isFree());
    });
    on("dragleave", (_, event) => event.relatedTarget || setOver(false));
    on("drop", (transfer) => {
      setOver(false);
      if (!isFree()) return;
      readDropped(transfer).then(latest.current);
    });
    return () => listening.abort();
  }, []);
  return isOver;
}
