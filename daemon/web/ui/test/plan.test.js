import assert from "node:assert/strict";
import { test } from "node:test";
import { movedBy, sizeOf } from "../static/lib/plan.js";

test("sizeOf counts files, and folders only if there are no files", () => {
  assert.equal(sizeOf({ files: 5000, directories: 16 }), "5,000 files");
  assert.equal(sizeOf({ files: 0, directories: 1 }), "1 folder");
});

test("the undo of a move says if the originals are back already", () => {
  const tally = { files: 24, directories: 0 };
  const move = { from: "Sam", to: "family", back: true };
  assert.equal(
    movedBy({ tally, counts: { create: 24, delete: 24 } }, move),
    "This moves 24 files from Sam back to family.",
  );
  assert.equal(
    movedBy({ tally, counts: { delete: 24 } }, move),
    "24 files are already back in family. This removes the second copies from Sam.",
  );
});
