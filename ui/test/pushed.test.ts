// Series that no target exposes count like the others.
import { deepEqual, equal } from "node:assert/strict";
import test from "node:test";
import { unscrapedSelector } from "../src/core/counts";
import { findingOf, growthOf } from "../src/pages/cardinality/series";
import { withPushed } from "../src/pages/explore/workloads";

const counts = (jobs: Record<string, number>) => new Map(Object.entries(jobs));

test("series without a target are those of all other jobs", () => {
  equal(unscrapedSelector([]), '{__name__=~".+"}');
  equal(unscrapedSelector(["a.b", "c"]), '{__name__=~".+", job!="a.b", job!="c"}');
});

test("the job that changed most is named, and no growth is claimed without counts", () => {
  const finding = (today: Record<string, number>, yesterday: Record<string, number>) =>
    findingOf(1000, growthOf(counts(today), counts(yesterday)), { name: "m", series: 500, bytes: 1 }, 0).replaceAll("\u202f", " ");
  equal(finding({ node: 500, pushed: 500 }, { node: 500, pushed: 10 }), "The job pushed added 490 since yesterday.");
  equal(finding({ node: 500, "": 500 }, { node: 500 }), "Metrics without a job added 500 since yesterday.");
  equal(finding({ node: 1000 }, { node: 900, old: 300 }), "The job old lost 300 since yesterday.");
  equal(finding({ node: 0 }, { node: 0 }), "m has 50 % of them.");
  equal(finding({ node: 1000 }, {}), "m has 50 % of them.");
  equal(finding({}, { node: 1000 }), "m has 50 % of them.");
  equal(findingOf(0, undefined, undefined, 0), "");
});

test("Explore lists pushed jobs after scraped ones", () => {
  const node = { labels: { job: "node" }, name: "node", namespace: "", nTargets: 2, nDown: 0 };
  deepEqual(withPushed([node], ["batch", "node"]), [node, { labels: { job: "batch" }, name: "batch", namespace: "", nTargets: 0, nDown: 0 }]);
  deepEqual(withPushed([], []), []);
});
