import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeText, fromEditable, toEditable } from "../static/lib/text.js";

test("decodeText keeps a byte order mark, and refuses what saving would damage", () => {
  assert.equal(decodeText(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61).buffer), "\uFEFFa");
  assert.throws(() => decodeText(Uint8Array.of(0x4d, 0xfc).buffer), /not UTF-8/); // Latin-1
  assert.throws(() => decodeText(Uint8Array.of(0x61, 0).buffer), /not UTF-8/); // UTF-16
});

test("a file that is not edited stays as it is", () => {
  for (const original of ["", "a", "a\n", "a\r\nb", "\uFEFFa\r\n", "a\rb\r", "a\r\na\n\n\r\na\r"]) {
    const editable = toEditable(original);
    assert.doesNotMatch(editable, /[\r\uFEFF]/);
    assert.equal(fromEditable(editable, original), original);
  }
});

test("a new line ends like the line above, and the others keep their endings", () => {
  assert.equal(fromEditable("a\nnew\nb\nlast\n", "a\r\nb\n"), "a\r\nnew\r\nb\nlast\n");
  assert.equal(fromEditable("first\na\n", "\uFEFFa\r\n"), "\uFEFFfirst\r\na\r\n");
  assert.equal(fromEditable("a\nb", ""), "a\nb");
});
