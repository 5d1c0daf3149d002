// The ways from an alert, a graph or a growth in the demo to the labels that explain it.
import assert from "node:assert/strict";
import { eventually } from "./cluster.mjs";
import { queryPath } from "./session.mjs";

const CAUSE = "checkout-api differs by version.";

async function drag(page, from, to) {
  // A graph has no box while it is drawn again.
  let box;
  await eventually(async () => {
    box = await page.locator(".u-over").first().boundingBox();
    assert.ok(box);
  });
  const { x, y, width } = box;
  await page.mouse.move(x + from * width, y + 80);
  await page.mouse.down();
  await page.mouse.move(x + to * width, y + 80, { steps: 4 });
  await page.mouse.up();
}

export const explanations = {
  async "the link in a notification shows the cause and what else has changed"({ page, open, sees, click, cluster, assertAccessible }) {
    const { data } = await (await fetch(`${cluster.url}/api/v1/alertmanagers`)).json();
    let link;
    await eventually(async () => {
      const alerts = await (await fetch(data.activeAlertmanagers[0].url)).json();
      link = new URL(alerts.find(({ labels }) => labels.alertname === "HighErrorRate").generatorURL);
    });
    await open(link.pathname + link.search);
    await sees(CAUSE);
    await sees("HighErrorRate by version");
    assert.match(await page.locator(".card").first().innerText(), /db_pool_wait_seconds/);
    await assertAccessible();
    await click(/^route/);
    await sees("/pay");
  },

  async "a range that is marked in a graph is explained"({ page, open, sees }) {
    await open(`${queryPath('histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket{namespace="checkout"}[5m])))')}&range=2h`);
    await drag(page, 0.6, 0.95);
    await page.getByRole("link", { name: "Why this change?" }).click();
    await sees(CAUSE);
    await drag(page, 0.05, 0.2);
    await sees(/Nothing changed\.|No label explains this\./);
  },

  async "an alert that cannot be taken apart keeps its graph"({ page, open, sees }) {
    await open("/explore?alert=NodeNotReady");
    await sees("This expression cannot be taken apart.");
    await page.getByRole("img", { name: /Graph of max by .*node="node-10"/ }).waitFor();
  },

  async "a metric that has grown is dropped only in the job that explains it"({ page, open, sees, click }) {
    await open("/cardinality?metric=http_client_requests_total");
    await sees(/The job checkout-api explains the growth: its label path has 1\s?000 new values/);
    await sees("regex: 'http_client_requests_total;checkout\\-api'");
    assert.doesNotMatch(await page.getByRole("region", { name: "Savings" }).innerText(), /podMonitor\/catalog/);
    await click("In all jobs");
    await sees("regex: 'http_client_requests_total'");
  },
};
