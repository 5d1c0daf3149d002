// A result such as that of `up == 0` is visible, and is not called healthy.
import { deepEqual, equal } from "node:assert/strict";
import test from "node:test";
import { valueRange } from "../src/chart/scale";
import { commonText } from "../src/core/labels";

test("a line of zeros lies inside its chart", () => {
  const plain = { log: false, unit: "", stacked: false } as const;
  for (const input of [plain, { ...plain, stacked: true }, { ...plain, limit: { value: 0, text: "" } }]) deepEqual(valueRange(0, 0, input), [-0.1, 1]);
  deepEqual(valueRange(null, null, plain), [0, 1]);
  deepEqual(valueRange(0, 100, plain), [0, 106]);
});

test("a shared metric name is called a name", () => {
  equal(commonText({ __name__: "up" }), "These series share the metric name up.");
  equal(commonText({ __name__: "up", job: "a" }), 'These series share the metric name up and the label {job="a"}.');
  equal(commonText({}), "");
});
