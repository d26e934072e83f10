import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLitter } from "../static/lib/chosen.js";

test("the litter of Windows and macOS is left out in any letter case", () => {
  const names = ["d/Desktop.ini", "d/thumbs.db", "d/.ds_store", "d/$Recycle.Bin/old", "d/@eaDir/a", "d/photo.jpg"];
  const chosen = names.map((name) => ({ name, file: new File([], name) }));
  assert.deepEqual(
    withoutLitter(chosen).map(({ name }) => name),
    ["d/photo.jpg"],
  );
});
