// Checks of the Query page.
import assert from "node:assert/strict";
import { eventually } from "./cluster.mjs";
import { queryPath } from "./session.mjs";

export const queries = {
  async "errors and warnings have a place, and mistakes a fix"({ page, open, sees, click }) {
    await open(queryPath("rate(go_goroutines)"));
    await sees("Expected type range vector");
    assert.equal(await page.locator(".mark-now").innerText(), "go_goroutines");
    await click("Add [5m]");
    await sees("might not be a counter");
    assert.match(await page.locator(".mark-soon").first().innerText(), /^go_goroutines/);
    await open(queryPath('up{job="chekout-api"}'));
    await click("Use checkout-api");
    await sees("6 series");
  },

  async "tables have exact values, also of range vectors"({ open, sees }) {
    await open(`${queryPath("vector(1234567.891)", "vector(1/0)", 'up{job="tax"}[20s]')}&g0.tab=table&g1.tab=table`);
    for (const text of ["1234567.891", "+Inf", /^1 \d\d:\d\d:\d\d\.\d{3}$/]) await sees(text);
  },

  async "the explanation says what was read of the archive"({ page, open, sees }) {
    await page.route("**/api/v1/query*", async (route) => {
      const json = await (await route.fetch()).json();
      if (json.data?.explanation) json.data.explanation.archive = { packs: 12, downloadedBytes: 3 * 2 ** 20 };
      await route.fulfill({ json });
    });
    await open(queryPath("up"));
    await sees(/12 packs of the archive, 3.*MiB downloaded/);
  },

  async "native histograms are a heat map"({ page, open }) {
    await open(`${queryPath("sum(http_request_duration_seconds)")}&range=10s`);
    await page.getByRole("img", { name: /Distribution of/ }).hover({ position: { x: 850, y: 120 } });
    assert.match(await page.locator(".tooltip").innerText(), /ms – .*ms/);
  },

  async "tooltips follow across panels, and the legend isolates a series"({ page, open, click }) {
    await open(queryPath('sum by (job) (up{namespace="checkout"})', "sum(go_goroutines)"));
    const charts = page.locator(".u-over");
    await charts.nth(1).waitFor();
    await click("promo");
    await eventually(async () => {
      await charts.first().hover();
      assert.deepEqual(await page.locator(".tooltip .name").allTextContents(), ["promo ", "value"]);
    });
  },

  async "an expression is formatted and remembered"({ page, open, sees, click }) {
    await open(queryPath("sum(up)by(job)"));
    await page.locator(".cm-content").waitFor();
    await click("Format");
    await sees("sum by (job) (up)");
    await click("Run");
    await open("/query");
    await click("History");
    await click("sum by (job) (up)");
    await page.getByRole("img", { name: /Graph of/ }).waitFor();
  },

  async "a running query is cancelled"({ page, open, sees, click }) {
    await page.route("**/query_range", () => {});
    await open(queryPath("up"));
    await Promise.all([page.waitForEvent("requestfailed"), click("Cancel")]);
    await sees("The query was stopped");
    await page.unroute("**/query_range");
    await click("Run");
    await page.getByRole("img", { name: /Graph of/ }).waitFor();
  },

  async "dragging zooms, and a shared URL shows the same"({ page, open, click }) {
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await open(queryPath("sum(go_goroutines)"));
    await page.waitForLoadState("networkidle");
    const legend = () => page.locator(".legend td b").innerText();
    const [chart, whole] = [page.locator(".u-over"), await legend()];
    await chart.dragTo(chart, { sourcePosition: { x: 20, y: 50 }, targetPosition: { x: 120, y: 50 }, steps: 4 });
    await page.waitForURL(/range=\dm.*end=\d+/);
    await eventually(async () => assert.notEqual(await legend(), whole));
    const zoomed = await legend();
    await click("Share");
    const shared = await page.evaluate(() => navigator.clipboard.readText());
    await chart.dblclick();
    await page.waitForURL(/range=1h/);
    await page.goto(shared);
    assert.equal(await legend(), zoomed);
  },

  async "a graph of 1,000 series stays responsive"({ page, open, sees, test }) {
    await open(`${queryPath('rate(http_client_requests_total{version="2.41.0"}[5m])')}&end=${Math.floor(Date.now() / 1000)}`);
    await sees(/1\s000 series/);
    await page.waitForLoadState("networkidle");
    const { frames, nStrokes, nTooltips } = await page.locator(".u-over").evaluate(async (chart) => {
      const { x, y, width } = chart.getBoundingClientRect();
      const [frames, tooltips] = [[], new Set()];
      let nStrokes = 0;
      CanvasRenderingContext2D.prototype.stroke = () => nStrokes++;
      chart.dispatchEvent(new MouseEvent("mouseenter"));
      for (let last = await new Promise(requestAnimationFrame); frames.length < 100; ) {
        chart.dispatchEvent(new MouseEvent("mousemove", { clientX: x + width * (0.3 + frames.length / 150), clientY: y + 100 }));
        const now = await new Promise(requestAnimationFrame);
        frames.push(now - last);
        last = now;
        tooltips.add(document.querySelector(".tooltip")?.textContent);
      }
      return { frames: frames.sort((a, b) => a - b), nStrokes, nTooltips: tooltips.size };
    });
    test.diagnostic(`frames while the pointer moves: p50 ${frames[50].toFixed(1)} ms, p95 ${frames[95].toFixed(1)} ms`);
    // Times depend on the machine; the work per frame does not.
    assert.deepEqual({ nStrokes, nTooltips }, { nStrokes: 0, nTooltips: 100 });
    assert.ok((await page.locator("main *").count()) < 1000);
  },
};
