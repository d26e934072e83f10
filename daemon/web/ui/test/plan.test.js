import assert from "node:assert/strict";
import { test } from "node:test";
import { sizeOf } from "../static/lib/plan.js";

test("sizeOf counts files, and folders only if there are no files", () => {
  assert.equal(sizeOf({ files: 5000, directories: 16 }), "5,000 files");
  assert.equal(sizeOf({ files: 0, directories: 1 }), "1 folder");
});
