// The words and selectors of the Cardinality page.
import { equal } from "node:assert/strict";
import test from "node:test";
import { readerName } from "../src/core/readers";
import { dayOfRead, recordedTime, selectorOf } from "../src/pages/cardinality/usage";

test("a selector matches exactly the chosen metrics", () => {
  equal(selectorOf(["http.requests"]), '{__name__="http.requests"}');
  equal(selectorOf(["http.requests", 'a|"b']), String.raw`{__name__=~"http\\.requests|a\\|\"b"}`);
});

test("the last read is on the day before the midnight that ends its period", () => {
  const at = (time: string) => Date.parse(`2026-03-${time}Z`) / 1000;
  const now = at("10T23:30");
  equal(dayOfRead(at("11T00:00"), now), "today");
  equal(dayOfRead(at("10T00:00"), now), "yesterday");
  equal(dayOfRead(at("09T00:00"), now), "8 Mar");
});

test("reads are counted over the time that is recorded", () => {
  const of = (days: number) => recordedTime({ isOn: true, days, gaps: [] }).replaceAll("\u202f", " ");
  equal([0, 0.25, 3, 29.96].map(of).join(), "so far,in 6 h,in three days,in 30 days");
});

test("readers have their kind in words", () => {
  equal(["dashboard:a:b", "grafana-rule:x", "user:agent:a", "other"].map(readerName).join(), "dashboard a:b,Grafana rule x,user:agent:a,others");
});
