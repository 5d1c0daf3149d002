// Checks of what the pages make of unusual values, and of the advice that they give about them.
import assert from "node:assert/strict";
import { serve, withCluster } from "./cluster.mjs";
import { queryPath, runChecks } from "./session.mjs";

/** Sends one gauge by OTLP. `samples` are pairs of an age in seconds and a value. */
async function push(cluster, job, name, samples, labels = {}) {
  const attributes = Object.entries(labels).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const dataPoints = samples.map(([age, asDouble]) => ({ attributes, asDouble, timeUnixNano: `${Date.now() - age * 1000}000000` }));
  const resource = { attributes: [{ key: "service.name", value: { stringValue: job } }] };
  const body = JSON.stringify({ resourceMetrics: [{ resource, scopeMetrics: [{ metrics: [{ name, gauge: { dataPoints } }] }] }] });
  const response = await fetch(`${cluster.url}/api/v1/otlp/v1/metrics`, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  assert.ok(response.ok, await response.text());
}

/** Returns samples of 70 that are 30 seconds apart. */
const steady = (fromAge, toAge) => Array.from({ length: (fromAge - toAge) / 30 + 1 }, (_, i) => [fromAge - i * 30, 70]);
const named = (name, value) => `label_replace(vector(${value}), "name", "${name}", "", "")`;
const textsOf = async (locator) => (await locator.allInnerTexts()).map((text) => text.trim().replace(/\s+/g, " "));

const checks = {
  async "NaN and infinities are values in legends, tooltips and tables"({ page, open, sees, click }) {
    await open(queryPath([named("a", 2.5), named("b", "NaN"), named("c", "+Inf"), named("d", 4)].join(" or ")));
    await sees("Two series have NaN or infinite values, which are not drawn.");
    assert.deepEqual(await textsOf(page.locator(".legend td b")), ["4", "2.5", "NaN", "+Inf"]);
    await page.locator(".u-over").hover();
    await page.locator(".tooltip").waitFor();
    assert.deepEqual(await textsOf(page.locator(".tooltip b")), ["+Inf", "4", "2.5", "NaN"]);
    await click("Table");
    await click("Value");
    await page.locator("th[aria-sort=descending]").waitFor();
    assert.deepEqual(await textsOf(page.locator(".exact")), ["+Inf", "4", "2.5", "NaN"]);
  },

  async "a stack of more series than are drawn has their sum"({ page, open, sees }) {
    await open(`${queryPath("many")}&g0.stacked=1&range=1m`);
    await sees(/the other 1\s000 are one sum/);
    const { width } = await page.locator(".u-over").boundingBox();
    await page.locator(".u-over").hover({ position: { x: width - 1, y: 50 } });
    await page.locator(".tooltip").getByText(/^2\s999$/).waitFor();
  },

  async "Explore names the metrics that are gone first"({ page, open, sees, cluster }) {
    await push(cluster, "batch", "stopped", steady(3000, 1500));
    await push(cluster, "batch", "vanished", steady(2700, 2400));
    await push(cluster, "batch", "alive", steady(3000, 0));
    await open("/explore?job=batch&range=30m");
    await sees(/2 of 3 metrics of batch differ .* stopped and vanished are gone\./);
    assert.deepEqual(await textsOf(page.locator(".card p")), ["stopped gone", "vanished gone", "alive same"]);
  },

  async "a rollback is a change with its time, and a start from zero is none"({ page, open, sees, cluster }) {
    const sets = { "api-old": (age) => (age > 900 ? 0 : 3), "api-new": (age) => (age > 900 ? 3 : 0), "idle-only": (age) => (age > 900 ? 0 : 3) };
    const began = Date.now();
    const created = began / 1000 - 200_000;
    for (const [replicaset, replicas] of Object.entries(sets)) {
      const send = (name, value, more) => push(cluster, "state", name, steady(2400, 0).map(([age]) => [age, value(age)]), { namespace: "shop", replicaset, ...more });
      await send("kube_replicaset_spec_replicas", replicas);
      await send("kube_replicaset_created", () => created);
      await send("kube_replicaset_owner", () => 1, { owner_kind: "Deployment", owner_name: replicaset.split("-")[0] });
    }
    const ended = Date.now();
    await open("/");
    await sees("api returned to an earlier revision");
    const rollbacks = await textsOf(page.locator(".changes li", { hasText: "returned to" }));
    assert.equal(rollbacks.length, 1);
    // The first sample with replicas is 900 s older than its push, and the page looks every 10 s.
    const times = await page.evaluate((ends) => ends.map((at) => new Date(at - 900_000).toTimeString().slice(0, 5)), [began, ended + 10_000]);
    assert.ok(times.some((time) => rollbacks[0].startsWith(`by ${time}`)), `${rollbacks[0]} is not ${times}`);
  },

  async "a window that is too short is made longer"({ page, open, sees, click, cluster }) {
    await push(cluster, "slow", "rare_total", steady(600, 0));
    await open(queryPath("rate(rare_total[10s])"));
    await sees("The window [10s] is too short.");
    await click("Use [5m]");
    await page.getByRole("img", { name: "Graph of rate(rare_total[5m])" }).waitFor();
  },

  async "a corrected name leaves the right ones alone"({ page, open, click }) {
    await open(queryPath("level * on(job) leve"));
    await click("Use level");
    await page.getByRole("img", { name: "Graph of level * on(job) level" }).waitFor();
  },

  async "a pasted scrape URL finds its target"({ open, sees, cluster }) {
    await open(`/targets?${new URLSearchParams({ missing: `${cluster.url}/metrics` })}`);
    await sees(`${new URL(cluster.url).host} is scraped.`);
  },

  async "a range that is shorter than a fixed step has a graph"({ page, open }) {
    await open(`${queryPath("vector(1)")}&g0.step=3600&range=1m&end=1767268900`);
    await page.getByRole("img", { name: /Graph of/ }).waitFor();
    assert.equal(await page.locator(".step select").inputValue(), "0");
  },

  async "removing a panel keeps the text of the next one"({ page, open, click }) {
    await open(queryPath("vector(1)", ""));
    await page.locator(".cm-content").nth(1).pressSequentially("42");
    await click("Remove Query A");
    await page.getByRole("region", { name: "Query", exact: true }).waitFor();
    assert.deepEqual(await textsOf(page.locator(".cm-content")), ["42"]);
  },

  async "a shared link keeps the selected series"({ page, open, click }) {
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await open(queryPath(`${named("first", 1)} or ${named("second", 2)}`));
    await click("second");
    await click("Share");
    await page.goto(await page.evaluate(() => navigator.clipboard.readText()));
    await page.getByRole("button", { name: "second", pressed: true }).waitFor();
    assert.deepEqual(await textsOf(page.locator(".legend .off .name")), ["first"]);
  },

  async "a backtest has its exact threshold"({ page, open }) {
    await open(`/alerts?${new URLSearchParams({ days: 1, rule: JSON.stringify({ alert: "Low", expr: "up < 0.9995" }) })}`);
    assert.equal(await page.getByRole("slider", { name: "Threshold" }).getAttribute("aria-valuetext"), "0.9995");
  },

  async "a tapped metric shows its savings on a phone"({ page, open, sees, click }) {
    await page.setViewportSize({ width: 390, height: 844 });
    await open("/cardinality");
    await sees("Who would notice");
    await click("many");
    await page.waitForFunction(() => document.querySelector(".save").getBoundingClientRect().top < innerHeight / 2);
  },
};

export const values = (parent) =>
  withCluster(async (cluster) => {
    const many = Array.from({ length: 2000 }, (_, i) => `many{i="${i}"} ${i === 0 ? 1000 : 1}\n`).join("");
    const port = await serve((_, response) => response.setHeader("Content-Type", "text/plain; version=0.0.4").end(`level 1\n${many}`));
    await cluster.startOneProcess({ wide: `127.0.0.1:${port}` }, ["--web.enable-otlp-receiver"], { storage: { tsdb: { out_of_order_time_window: "2h" } } });
    await runChecks(parent, cluster, checks);
  });
