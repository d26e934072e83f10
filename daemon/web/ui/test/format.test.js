import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ago,
  bytes,
  byWhom,
  capitalize,
  count,
  inputTime,
  isLater,
  rate,
  revisionName,
  spellsName,
} from "../static/lib/format.js";

test("count groups digits and knows the singular", () => {
  assert.equal(count(0, "file"), "0 files");
  assert.equal(count(1, "file"), "1 file");
  assert.equal(count(12345, "file"), "12,345 files");
});

test("capitalize leaves file names alone", () => {
  assert.equal(capitalize("the disk is full"), "The disk is full");
  assert.equal(capitalize("warning: the disk is full"), "Warning: the disk is full");
  for (const text of ["notes.txt was deleted", "docs/plan is open", "iPhone is offline", ""]) {
    assert.equal(capitalize(text), text);
  }
});

test("bytes uses decimal units, with a fraction only below ten", () => {
  assert.equal(bytes(0), "0 B");
  assert.equal(bytes(999), "999 B");
  assert.equal(bytes(1000), "1 kB");
  assert.equal(bytes(1_540_000), "1.54 MB");
  assert.equal(bytes(999_500), "1 MB");
  assert.equal(bytes(15.5e9), "15.5 GB");
  assert.equal(bytes(25e9), "25 GB");
  assert.equal(bytes(3e15), "3 PB");
  assert.equal(rate(2500), "2.5 kB/s");
});

test("ago rounds down to the largest unit", () => {
  /** @param {number} minutes */
  const before = (minutes) => ago(new Date(Date.now() - minutes * 60_000).toISOString());
  assert.equal(before(-60), "just now"); // Another machine's clock may be ahead.
  assert.equal(before(1), "1 minute ago");
  assert.equal(before(90), "1 hour ago");
  assert.equal(before(23 * 60), "23 hours ago");
  assert.equal(before(71 * 60), "2 days ago");
});

test("inputTime is local time, in winter and in summer", () => {
  process.env.TZ = "Europe/Berlin";
  assert.equal(inputTime("2026-01-15T23:30:00Z"), "2026-01-16T00:30");
  assert.equal(inputTime("2026-07-15T23:30:00Z"), "2026-07-16T01:30");
});

test("revisionName hides the numbers of queued saves", () => {
  assert.equal(revisionName(7), "revision 7");
  assert.equal(revisionName(2 ** 52), "a queued save");
});

test("isLater knows no order among the saves that were queued in one second", () => {
  const second = 2 ** 52 + 1_800_000_000 * 1_000_000;
  assert.equal(isLater(8, 7), true);
  assert.equal(isLater(7, 7), false);
  assert.equal(isLater(second, 7), true);
  assert.equal(isLater(7, second), false);
  assert.equal(isLater(second + 999_999, second), false);
  assert.equal(isLater(second + 1_000_000, second + 999_999), true);
});

test("a machine's name can be typed as it was written", () => {
  assert.ok(spellsName(" Home NAS ", "home-nas"));
  assert.ok(spellsName("Zoë’s großer PC", "zoes-grosser-pc"));
  for (const typed of ["", "home", "home nas 2", "home nas 王"]) assert.ok(!spellsName(typed, "home-nas"), typed);
  assert.ok(!spellsName("", ""));
  assert.ok(spellsName("家里的服务器", "家里的服务器"));
});

test("a change's machine is named as it was written", () => {
  assert.equal(byWhom({ node: "home-nas", node_title: "Home NAS" }), "on Home NAS");
  assert.equal(byWhom({ node: "laptop" }), "on laptop");
  assert.equal(byWhom({ node: "sam.phone", by: "Sam (phone)" }), "by Sam (phone)");
});
