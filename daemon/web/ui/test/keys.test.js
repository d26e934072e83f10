import assert from "node:assert/strict";
import { test } from "node:test";
import { Keys } from "../static/lib/keys.js";

/**
 * keyOf sends a request that ends with an HTTP status, or without an answer, and returns the key that it had.
 * @param {Keys} keys @param {string} request @param {number} [status]
 */
async function keyOf(keys, request, status, time = 0) {
  let used = "";
  /** @param {string} key */
  async function send(key) {
    used = key;
    if (status !== 200) throw { status };
  }
  await keys.use(request, send, () => time).catch(() => {});
  return used;
}

test("a request keeps its key until it is answered", async () => {
  const keys = new Keys();
  const first = await keyOf(keys, "delete a");
  assert.notEqual(await keyOf(keys, "delete b"), first);
  assert.equal(await keyOf(keys, "delete a", 504), first);
  assert.equal(await keyOf(keys, "delete a", 200), first);
  assert.notEqual(await keyOf(keys, "delete a", 200), first);
});

test("a refused request gets a new key", async () => {
  const keys = new Keys();
  assert.notEqual(await keyOf(keys, "delete a", 422), await keyOf(keys, "delete a"));
});

test("the same request is a new action after another change, or much later", async () => {
  const keys = new Keys();
  const first = await keyOf(keys, "delete a");
  await keyOf(keys, "recover a", 200);
  const second = await keyOf(keys, "delete a");
  assert.notEqual(second, first);
  assert.notEqual(await keyOf(keys, "delete a", 200, 3600_000), second);
});
