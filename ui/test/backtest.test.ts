// The texts and positions of the backtest.
import { deepEqual, ok } from "node:assert/strict";
import test from "node:test";
import { alertOn, ruleText } from "../src/core/ruleText";
import { thresholdsAround } from "../src/pages/alerts/backtest/outcome";

test("a rule stays text in YAML", () => {
  const text = ruleText({ name: "A: b", query: '{a="#"} > 1', labels: { page: "true", team: "shop" }, annotations: { summary: "{{ $value }}\nis high" } });
  deepEqual(text.split("\n"), ['- alert: "A: b"', '  expr: "{a=\\"#\\"} > 1"', "  labels:", '    page: "true"', "    team: shop", "  annotations:", '    summary: "{{ $value }}\\nis high"', ""]);
});

test("an expression gets a threshold unless it has one", () => {
  deepEqual(['a{b!=">"}', "a < 3", "a or b"].map((text) => alertOn(text).split("\n")[1]), ['  expr: a{b!=">"} > 0', "  expr: a < 3", '  expr: "(a or b\\n) > 0"']);
});

test("thresholds are round, and reach far beyond the known values", () => {
  const all = thresholdsAround([0.2, 1.4], 1);
  deepEqual(all.slice(0, 4), [0, 0.05, 0.1, 0.15]);
  ok(all.length < 98 && Math.max(...all) > 500);
  ok(Math.min(...thresholdsAround([0.99, 1], -1)) < 0);
});
