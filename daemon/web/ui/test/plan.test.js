import assert from "node:assert/strict";
import { test } from "node:test";
import { changedBy } from "../static/lib/plan.js";

const file = { action: "create", kind: "file" };
const directory = { action: "create", kind: "directory" };

test("changedBy counts files apart from folders, and leaves out what is skipped", () => {
  const items = [directory, file, file, { action: "delete", kind: "file" }, { action: "skip", kind: "file" }];
  const plan = { result: { changes: 4, counts: { create: 3, delete: 1 } }, items };
  assert.equal(changedBy(plan), "3 files and 1 folder");
  assert.equal(changedBy(plan, "create"), "2 files and 1 folder");
  assert.equal(changedBy(plan, "delete"), "1 file");
  assert.equal(changedBy({ result: { changes: 1 }, items: [directory] }), "1 folder");
});

test("changedBy does not guess the kind of what is not listed", () => {
  assert.equal(changedBy({ result: { changes: 5000 }, items: [directory, file] }), "5,000 items");
});
