import assert from "node:assert/strict";
import { test } from "node:test";
import { Arrangements, MAX_DIRECTORIES } from "../static/lib/arrangements.js";

/** @param {string} text */
const storageWith = (text) => ({
  getItem: () => text,
  setItem: (/** @type {string} */ _, /** @type {string} */ value) => (text = value),
});

test("the directory whose choice is oldest is forgotten", () => {
  const arrangements = new Arrangements(storageWith("[]"), "key");
  for (let i = 0; i < MAX_DIRECTORIES; i++) arrangements.set(`docs/${i}`, { view: "grid" });
  arrangements.set("docs/0", { sort: "-taken" });
  arrangements.set("docs/new", { view: "list" });
  const got = ["docs/0", "docs/1", "docs/2", "docs/new"].map((directory) => arrangements.get(directory));
  assert.deepEqual(got, [{ sort: "-taken" }, {}, { view: "grid" }, { view: "list" }]);
});

test("a damaged item counts as empty", () => {
  for (const text of ["{", "7", "[1]"]) assert.deepEqual(new Arrangements(storageWith(text), "key").get("docs/"), {});
});
