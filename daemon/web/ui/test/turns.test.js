import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Turns } from "../static/lib/turns.js";

test("tasks take turns, and one that is aborted while it waits never runs", async () => {
  const turns = new Turns(2);
  /** @type {Map<string, (error: Error) => void>} what ends each task that has started */
  const started = new Map();
  /** @param {string} name */
  function add(name) {
    const controller = new AbortController();
    turns.run(() => new Promise((_, fail) => started.set(name, fail)), controller.signal).catch(() => {});
    return controller;
  }
  /** @param {string} name */
  async function finish(name) {
    started.get(name)?.(new Error("failed"));
    await setImmediate();
    return [...started.keys()].join("");
  }
  const [a, , c] = [..."abcde"].map(add);
  c.abort();
  a.abort(); // A task that runs keeps its turn until it ends.
  assert.equal(await finish("none"), "ab");
  assert.equal(await finish("a"), "abd");
  assert.equal(await finish("b"), "abde");
  await finish("d");
  await finish("e");
  [..."fgh"].forEach(add);
  assert.equal(await finish("none"), "abdefg");
});
