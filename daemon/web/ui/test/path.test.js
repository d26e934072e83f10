import assert from "node:assert/strict";
import { test } from "node:test";
import { baseName, decode, display, isInside, join, parentOf, pathOf, target, versionAt } from "../static/lib/path.js";

test("a name reaches the API unchanged", () => {
  for (const path of ["a/b.txt", "Müller/100%25 #1?.txt", "写真/😀", "a+b&c=d"]) {
    const encoded = pathOf({ path });
    assert.doesNotMatch(encoded, /[ #?]/);
    assert.equal(decode(encoded), path);
    assert.equal(target("docs", encoded).rel.b64, Buffer.from(path).toString("base64"));
  }
});

test("a name that is not UTF-8 keeps its bytes", () => {
  const everyByte = Buffer.from(Array.from({ length: 255 }, (_, i) => i + 1)).toString("base64");
  const encoded = pathOf({ from: "not exact", from_b64: everyByte }, "from");
  assert.doesNotMatch(encoded, /[ #?]/);
  assert.equal(target("docs", encoded).rel.b64, everyByte);
});

test("display reveals the characters that could disguise a name", () => {
  assert.equal(display(pathOf({ path: "bill\u202Efdp.exe" })), "bill\\u{202e}fdp.exe");
  assert.equal(display("a%0Ab"), "a\\u{0a}b");
  assert.equal(display("M%C3%BCller"), "Müller");
});

test("paths split and join at slashes", () => {
  for (const path of ["a", "a/b", "a/b/c%20d"]) {
    assert.equal(join(parentOf(path), baseName(path)), path);
  }
  assert.equal(parentOf("a/b/c"), "a/b");
  assert.equal(isInside("a/b/c", "a"), true);
  assert.equal(isInside("ab/c", "a"), false);
  assert.equal(isInside("a", "a"), false);
});

test("versionAt means the head only without a number", () => {
  assert.equal(versionAt("docs", "a").rev.kind, "head");
  assert.equal(versionAt("docs", "a", null).rev.kind, "head");
  assert.deepEqual(versionAt("docs", "a", 0).rev, { kind: "number", number: 0, text: "0" });
  assert.deepEqual(versionAt("docs", "a", "12").rev, { kind: "number", number: 12, text: "12" });
});
