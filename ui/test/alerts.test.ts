// Alerts by their subjects: the rows of the Overview, and the texts on the page of an alert.
import { deepEqual, equal } from "node:assert/strict";
import test from "node:test";
import { clock, DAY, when, withClockTimes } from "../src/core/clock";
import { labelsKey } from "../src/core/labels";
import { runbookLink } from "../src/core/runbook";
import type { Subject } from "../src/core/subjects";
import type { Findings } from "../src/core/why";
import { historyText, offsetText, rangeOfFacts, readingText, remarkOn, splitHeadline, subjectText, timeToAsk } from "../src/pages/explore/alert/texts";
import { fold, subjectsText } from "../src/pages/overview/fold";
import { incidentsOf, type Cause } from "../src/pages/overview/incidents";

const plain = (text: string) => text.replaceAll("\u202f", " ");
const pod = (name: string, workload: string | null = "search", namespace = "shop"): Subject => ({ kind: "pod", name, namespace, workload });
const node = (name: string): Subject => ({ kind: "node", name, namespace: null, workload: null });

/** Folds alerts that differ in one label, and that began in the reverse of their order. */
function rowsOf(...alerts: [name: string, subject: Subject | null, state?: string][]) {
  const active = alerts.map(([alertname, subject, state = "firing"], i) => ({ subject, level: "soon", alert: { labels: { alertname, i: String(i) }, state, activeAt: new Date(1e12 - i * 1000).toISOString() } }));
  return fold(active, new Map(active.map(({ alert, subject }) => [labelsKey(alert.labels), subject])));
}

const namesOf = (...alerts: Parameters<typeof rowsOf>) => rowsOf(...alerts).map((row) => subjectsText(row).join("|"));

test("equal alerts share a row, which stands for the oldest", () => {
  const rows = rowsOf(["Crash", pod("a")], ["Full", node("n")], ["Crash", pod("b")]);
  deepEqual(rows.map(({ alerts, oldest }) => [alerts.length, oldest.alert.labels.i]), [[2, "2"], [1, "1"]]);
  deepEqual(rows.map(subjectsText), [["2 pods of search", "in shop"], ["n", ""]]);
  deepEqual(namesOf(["Crash", pod("a", null)], ["Crash", pod("b", null)]), ["2 pods in shop|"]);
  deepEqual(namesOf(["Down", node("a")], ["Down", node("b")]), ["2 nodes|"]);
});

test("two containers of a pod are one pod", () => {
  deepEqual(namesOf(["Crash", pod("a")], ["Crash", pod("a")]), ["a|in shop (two alerts)"]);
  deepEqual(namesOf(["Crash", pod("a")], ["Crash", pod("a")], ["Crash", pod("b")]), ["2 pods of search|in shop"]);
});

test("alerts of another name, workload, namespace or state keep their rows", () => {
  const names = namesOf(["Crash", pod("a")], ["Slow", pod("b")], ["Crash", pod("c", "cart")], ["Crash", pod("d", "search", "test")], ["Crash", pod("e"), "pending"]);
  deepEqual(names, ["a|in shop", "b|in shop", "c|in shop", "d|in test", "e|in shop"]);
});

test("alerts without a subject keep their rows", () => {
  const rows = rowsOf(["Crash", null], ["Crash", null]);
  equal(rows.length, 2);
  equal(fold(rows.map(({ oldest }) => oldest), undefined).length, 2);
});

test("the alerts about a dead node or a failed rollout are one incident", () => {
  const workload = (name: string): Subject => ({ kind: "workload", name, namespace: "shop", workload: null });
  const all = { a: pod("a"), dead: node("n"), lacking: workload("search"), elsewhere: pod("b"), namesake: pod("a", "search", "test"), stuck: workload("cart"), c: pod("c", "cart"), alone: node("m"), none: null };
  const active = Object.keys(all).map((name) => ({ alert: { labels: { name } } }));
  const subjects = new Map(Object.entries(all).map(([name, subject]) => [labelsKey({ name }), subject]));
  const causes: Cause[] = [
    { kind: "node", name: "n", namespace: null, pods: ["shop/a"] },
    { kind: "node", name: "m", namespace: null, pods: [] },
    { kind: "workload", name: "cart", namespace: "shop", pods: [] },
  ];
  const names = (alerts: typeof active) => alerts.map(({ alert }) => alert.labels.name).join(" ");
  const [incidents, others] = incidentsOf(active, subjects, causes);
  deepEqual(incidents.map(({ cause, main, alerts }) => [cause.name, names([main]), names(alerts)]), [["n", "dead", "a dead lacking"], ["cart", "stuck", "stuck c"]]);
  equal(names(others), "elsewhere namesake alone none");
  deepEqual(incidentsOf(active, undefined, causes), [[], active]);
});

test("what follows from a missing ingester is one incident", () => {
  const alert = (alertname: string, more = {}) => ({ alert: { labels: { alertname, namespace: "m", ...more } } });
  const own = [alert("PleiadesQueriesIncomplete"), alert("PleiadesIngesterMissing", { member: "ingester-1" })];
  const others = [alert("PleiadesIngesterMissing", { member: "ingester-2" }), alert("PleiadesQueriesIncomplete", { namespace: "n" }), alert("PleiadesNoLeader")];
  const cause: Cause = { kind: "ingester", name: "ingester-1", namespace: "m", pods: [] };
  deepEqual(incidentsOf([...own, ...others], new Map(), [cause]), [[{ cause, main: own[1], alerts: own }], others]);
});

test("times in the sentences of the server are shown like all others", () => {
  const recent = Date.now() / 1000 - 600;
  equal(withClockTimes(`Killed since ${new Date(recent * 1000).toISOString()}. New at 2020-01-04T13:58:00Z.`), `Killed since ${clock(recent)}. New at 4 Jan 13:58.`);
  for (const text of ["app:2020-01-04", "2020-13-45T99:00:00Z"]) equal(withClockTimes(text), text);
});

test("a runbook is a link only with http or https", () => {
  for (const url of ["https://example.com/a#b", "HTTP://wiki/a"]) equal(runbookLink(url), url);
  equal(runbookLink("/runbooks/kubepodnotready"), "runbooks/kubepodnotready");
  for (const url of [null, undefined, "", "javascript:alert(1)//https://", " https://a", "data:text/html,a", "//example.com", "./status"]) equal(runbookLink(url), undefined);
});

test("a headline is split after its first sentence", () => {
  deepEqual(splitHeadline("a.b runs 2.41.0. It is new. It fails."), ["a.b runs 2.41.0.", "It is new. It fails."]);
  deepEqual(splitHeadline("n is not ready."), ["n is not ready.", ""]);
});

test("the subject and the history of an alert are words", () => {
  equal(subjectText(pod("a")), "pod a of search in shop");
  equal(subjectText({ ...pod("search"), kind: "workload" }), "workload search in shop");
  equal(subjectText(node("n")), "node n");
  equal(plain(historyText({ start: 0, end: null, firings: 1 }, 600)), `Active since ${when(0)}, for 10 min. It fired once in the last week.`);
  equal(plain(historyText({ start: 0, end: 300, firings: 3 }, 600)), "This episode has ended. It lasted from 1 Jan 00:00 to 1 Jan 00:05, for 5 min. The alert fired three times in the last week.");
  equal(historyText({ start: 0, end: null, firings: 0 }, 1).endsWith("It has not fired in the last week."), true);
  deepEqual([-180, -15, 0, 7200].map(offsetText).map(plain), ["3 min earlier", "together", "together", "2 h later"]);
});

test("a reading tells no result from zero, and from a part that was not evaluated", () => {
  const readings = [null, { series: 0, value: null }, { series: 1, value: 0 }, { series: 4, value: 2 }, { series: 100, value: 2 }, { series: 2, value: null }];
  deepEqual(readings.map((reading) => readingText(reading, "")), [["–", ""], ["no result", ""], ["0", ""], ["2", "largest of 4"], ["2", "largest of 100+"], ["2 series", ""]]);
});

test("only a search that has something to show gets more than a remark", () => {
  const verdicts = ["explained", "unexplained", "unchanged", "noData", "unsupported"] as const;
  const shown = (labels: Findings["labels"]) => verdicts.filter((verdict) => !remarkOn({ verdict, reason: null, labels }));
  deepEqual(shown([{ name: "zone", share: 0.1, newValues: 0, query: "" }]), ["explained", "unexplained"]);
  deepEqual(shown([]), ["explained"]);
});

test("links from the facts contain the time of the alert", () => {
  deepEqual(rangeOfFacts({ start: 10_000, before: 9700, at: 10_600 }), { start: 8200, end: 10_600 });
  deepEqual(rangeOfFacts({ start: 10_000, before: 6400, at: 10_000 }), { start: 6400, end: 10_000 });
  deepEqual([900, 1600, 3 * DAY].map((at) => timeToAsk(1000, at)), [1001, 1600, 1000 + DAY / 2]);
});
