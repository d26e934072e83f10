import assert from "node:assert/strict";
import { test } from "node:test";
import { arranged, undone, whoSees } from "../static/lib/outcome.js";

test("a selection is announced by what became of it", () => {
  const moved = { verb: "moved", place: "trip" };
  const one = [{ path: "old/a%20b.txt" }];
  const four = [...one, ...one, ...one, ...one];
  assert.deepEqual(arranged(moved, one, [{ done: 1, vanished: 0 }]), {
    text: "Moved a b.txt to trip",
    isComplete: true,
  });
  assert.deepEqual(arranged({ verb: "deleted" }, one, [{ done: 0, vanished: 1 }]), {
    text: "Nothing was deleted. 1 item was already gone",
    isComplete: false,
  });
  const keptBoth = [{ done: 1, vanished: 0, renamed: ["a b (2).txt"] }];
  assert.equal(arranged(moved, one, keptBoth).text, "Moved a b.txt to trip as a b (2).txt");
  assert.equal(
    arranged(moved, four, [...keptBoth, { done: 3, vanished: 0 }]).text,
    "Moved 4 items to trip. 1 item got the new name a b (2).txt",
  );
  const results = [
    { done: 1, vanished: 0, taken: ["plan.md"] },
    { done: 2, vanished: 0, stayed: 2 },
  ];
  assert.equal(
    arranged(moved, four, results).text,
    "Moved 3 items to trip. Skipped plan.md, whose name is taken. " +
      "2 items were changed meanwhile, and also stayed in the old place",
  );
});

test("an undo says what it has left alone, and who may have a copy", () => {
  const notice = "Alex may already have a copy.";
  assert.deepEqual(undone([{ result: { changes: 1, skipped: 0, notice }, items: [] }]), {
    text: "The change was undone. Alex may already have a copy",
    isComplete: true,
    hasNotice: true,
  });
  assert.equal(undone([{ result: { changes: 0, skipped: 0 }, items: [] }]).text, "The change had already been undone");
  assert.equal(
    undone([{ result: { changes: 1, skipped: 2 }, items: [{ path: "a/b.txt", why: "changed" }] }]).text,
    "Only part of the change was undone. Left b.txt alone, because it has changed since. 2 items were left alone in all",
  );
  assert.equal(
    undone([{ result: { changes: 0, skipped: 1 }, items: [] }]).text,
    "Nothing was undone. Left 1 item alone, because of later changes",
  );
});

test("a place is called private only if nothing else covers it", () => {
  const nobody = { others: false, link: false, login: false };
  const own = { title: "Sam", owner: "you" };
  assert.equal(whoSees(nobody, own), "Only you and whoever runs the server can see them.");
  assert.equal(whoSees(nobody, { title: "Taxes" }), "Only you can see them.");
  assert.equal(
    whoSees({ ...nobody, others: true }, { title: "Family" }),
    "Everyone with access to the folder “Family” can see them.",
  );
  assert.equal(
    whoSees({ ...nobody, link: true }, own),
    "You and whoever runs the server can see them. So can anyone who has a link for this place.",
  );
});
