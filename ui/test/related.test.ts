// A related metric is shown only if its lines differ.
import { equal } from "node:assert/strict";
import test from "node:test";
import { areAlike } from "../src/pages/explore/why/alike";

test("a line is compared in the marked time, with the usual line or its own past", () => {
  const alike = (values: (number | null)[], usual?: (number | null)[]) => areAlike(values, usual, 100, 10, { start: 120, end: 140 });
  equal(alike([1, 3, 4, null, 8, 99]), false);
  equal(alike([5, 7, 4, null, 8, 99]), true);
  equal(alike([5, 7, 4, null, 8, 99], [0, 0, 12, 12, 12, 0]), false);
  equal(alike([1, 3, 4, null, 8, 99], [0, 0, 6, 6, 6, 0]), true);
  equal(alike([0, 0, 0, 0, 0]), true);
  equal(alike([null, null, 5]), false);
});
