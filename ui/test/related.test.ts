// The figures of related metrics are those of their lines.
import { deepEqual } from "node:assert/strict";
import test from "node:test";
import { figuresOf } from "../src/pages/explore/why/figures";

test("a card has the mean of its line in the marked time, beside the usual line or its own past", () => {
  const figures = (values: (number | null)[], usual?: (number | null)[]) => {
    const { last, ratio } = figuresOf(values, usual, 100, 10, { start: 120, end: 140 });
    return [last, ratio];
  };
  deepEqual(figures([1, 3, 4, null, 8, 99]), [6, 3]);
  deepEqual(figures([1, 3, 4, null, 8, 99], [0, 0, 12, 12, 12, 0]), [6, 0.5]);
  deepEqual(figures([0, 0, 0, 0, 0]), [0, 1]);
  deepEqual(figures([null, null, 5]), [5, undefined]);
  deepEqual(figures([1, 1]), [undefined, undefined]);
});
