import assert from "node:assert/strict";
import { test } from "node:test";

process.env.TZ = "Pacific/Honolulu"; // Midnight in UTC is on the day before here.
const { dayName, dayOf, daysOf, layOut, monthName } = await import("../static/lib/photolayout.js");

/** @param {number[]} counts of consecutive days, back from the end of 2025 */
function library(counts) {
  const days = counts.map((_, age) => dayOf(new Date(Date.UTC(2025, 11, 31 - age)).toISOString()));
  return daysOf({ days, counts });
}

const libraries = {
  "one photo": library([1]),
  "twenty years": library(Array.from({ length: 7300 }, (_, age) => 1 + ((age * 7) % 27))),
  "one huge day": library([2, 50_000, 1, 1]),
  "a million photos": library([1_000_000]),
};

for (const [name, days] of Object.entries(libraries)) {
  for (const width of [375, 1280]) {
    test(`each screen of ${name} has its tiles, apart and few, at a width of ${width}`, () => {
      const layout = layOut(days, width);
      const count = days.reduce((sum, day) => sum + day.count, 0);
      assert.ok(layout.height < 10_000_000);
      for (const share of [0, 0.013, 0.5, 0.77, 1]) {
        const index = Math.floor(share * (count - 1));
        const { top } = layout.tileAt(index);
        const blocks = layout.between(top - 400, top + 400);
        const indexes = blocks.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, i) => from + i));
        assert.ok(indexes.includes(index));
        assert.ok(indexes.length < 300);
        const tiles = indexes.map((index) => layout.tileAt(index));
        for (const tile of tiles) {
          assert.ok(tile.left + layout.tileSize < width + 0.01);
          assert.ok(tile.top + layout.tileSize <= layout.height);
          const distances = tiles.map(({ left, top }) =>
            Math.max(Math.abs(left - tile.left), Math.abs(top - tile.top)),
          );
          assert.equal(distances.filter((distance) => distance < layout.tileSize).length, 1);
        }
      }
    });
  }
}

test("monthAt finds the month of every part of the grid", () => {
  const layout = layOut(libraries["twenty years"], 1280);
  assert.equal(layout.monthAt(-50), 0);
  assert.equal(layout.monthAt(layout.months[7].top), 7);
  assert.equal(layout.monthAt(layout.months[7].top - 1), 6);
  assert.equal(layout.monthAt(layout.height), layout.months.length - 1);
});

test("the browser's time zone does not shift a date", () => {
  const newYear = new Date(2020, 0, 1, 12);
  assert.equal(dayOf("2020-01-01T00:00:01"), 20200101);
  assert.equal(monthName(202001), newYear.toLocaleDateString(undefined, { month: "long", year: "numeric" }));
  assert.ok(dayName(20200101).includes("2020"));
});
