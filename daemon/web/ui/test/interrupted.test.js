import assert from "node:assert/strict";
import { test } from "node:test";
import { sampleOf, uploadOf } from "../static/lib/interrupted.js";

/** @param {string} name */
const unfinished = (name) => ({ name, size: 4, modified: 7, metadata: { path: name } });
/** @param {string} name */
const chosen = (name, text = "text", lastModified = 7) => ({ name, file: new File([text], name, { lastModified }) });

test("a file continues the one upload that has its name, size and date", () => {
  const uploads = ["trip/film (2).mp4", "a/index.html", "b/index.html"].map(unfinished);
  assert.equal(uploadOf(chosen("film.mp4"), uploads), uploads[0]);
  assert.equal(uploadOf(chosen("b/index.html"), uploads), uploads[2]);
  for (const other of [
    chosen("index.html"),
    chosen("m.mp4"),
    chosen("film.mp4", "longer"),
    chosen("film.mp4", "text", 8),
  ])
    assert.equal(uploadOf(other, uploads), undefined);
});

test("a sample tells apart files of one size", async () => {
  const sample = (/** @type {string} */ end) => sampleOf(new Blob([new Uint8Array(1 << 20), end]));
  assert.equal(await sample("a"), await sample("a"));
  assert.notEqual(await sample("a"), await sample("b"));
});
