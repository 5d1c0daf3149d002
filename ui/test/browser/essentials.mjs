// Checks of the demo that need little CPU time.
import assert from "node:assert/strict";
import { eventually } from "./cluster.mjs";

export const essentials = {
  async "the Overview leads to the firing alert, the missing target and the growing metric"({ page, open, sees }) {
    const lookInto = (name) => page.locator(".alert", { hasText: name }).getByRole("link").last().click();
    await open("/");
    await sees("The shop and its data are made up.");
    await sees("after checkout-api started a rollout");
    await lookInto("HighErrorRate");
    await sees("checkout-api differs by version. 2.41.0 has appeared");
    await page.goBack();
    await page.locator(".alert", { hasText: "HighErrorRate" }).getByRole("link", { name: "checkout-api" }).click();
    await sees("metrics of checkout-api differ from yesterday");
    await page.goBack();
    await lookInto("TargetMissing");
    await sees("wants indexer");
    await page.goBack();
    await page.getByRole("link", { name: /checkout-api added .* series/ }).click();
    await page.getByRole("row", { name: /http_client_requests_total .*\+99\d/ }).waitFor();
  },

  async "the keyboard opens every page"({ page, open, sees }) {
    await open("/licenses");
    await sees("uplot");
    const pages = { o: "alerts need you", e: "HTTP requests, failed", t: "Connection refused", a: "HighErrorRate", c: "Label bytes", u: "Most expensive", m: "Every shard", s: "/api/v2/alerts", q: "Targets of each job" };
    for (const [key, text] of Object.entries(pages)) {
      await page.keyboard.type(`g${key}`);
      await sees(text);
    }
  },

  async "assets are compressed and cached"({ cluster }) {
    const page = await fetch(cluster.url);
    assert.match(page.headers.get("Content-Security-Policy"), /default-src 'none'/);
    const [script] = /assets\/main-\w{8}\.js/.exec(await page.text());
    const [gzip, plain] = await Promise.all(["gzip", "identity"].map((coding) => fetch(`${cluster.url}/${script}`, { headers: { "Accept-Encoding": coding } })));
    assert.deepEqual([gzip, plain].map(({ headers }) => headers.get("Content-Encoding")), ["gzip", null]);
    assert.match(gzip.headers.get("Cache-Control"), /immutable/);
    assert.equal(await gzip.text(), await plain.text());
  },

  async "an expression is completed, run and explained"({ page, open, sees, assertAccessible }) {
    await open("/query?range=2m");
    const editor = page.locator(".cm-content");
    await editor.pressSequentially("rate(cache_hi");
    await page.getByRole("option", { name: /cache_hits_total/ }).click();
    await eventually(async () => assert.equal(await editor.innerText(), "rate(cache_hits_total[5m])"));
    await page.keyboard.press("Control+Enter");
    await sees(/ingesters? answered/);
    await page.getByRole("img", { name: /Graph of/ }).waitFor();
    await assertAccessible();
  },

  async "Escape closes the completions, and then leaves the editor"({ page, open }) {
    await open("/query");
    const option = page.getByRole("option", { name: /cache_hits_total/ });
    await page.locator(".cm-content").pressSequentially("cache_hi");
    await option.waitFor();
    await page.keyboard.press("Escape");
    await option.waitFor({ state: "hidden" });
    assert.equal(await page.locator(".cm-content:focus").count(), 1);
    await page.keyboard.press("Escape");
    await page.keyboard.type("gt");
    await page.waitForURL(/targets/);
  },

  async "Explore draws charts while a query is pending"({ page, open, sees }) {
    let release;
    const released = new Promise((resolve) => (release = resolve));
    await page.route("**/query_range", async (route) => {
      if (route.request().postData().includes("go_goroutines")) await released;
      await route.continue();
    });
    await open("/explore?job=checkout-api&range=2m");
    await sees("Comparing the metrics of checkout-api. 1 to go.");
    await page.locator(".metrics:not(.old) .card", { hasText: "process_open_fds" }).waitFor();
    release();
    await sees("go_goroutines");
    assert.doesNotMatch(await page.locator("h1").innerText(), /Comparing/);
  },

  async "a cluster gets advice for a cluster"({ page, open, sees, cluster }) {
    const { data } = await (await fetch(`${cluster.url}/api/v1/status/cluster`)).json();
    const [ingester, ruler] = ["ingester-0", "ruler-0"].map((name) => data.members.find(({ id }) => id === name));
    const members = [{ ...ingester, lackingShards: 0 }, { ...ruler, shadow: true, aside: [{ work: "notifications", reason: "timeout", message: "ruler-0 cannot reach <Alertmanager>" }] }];
    await page.route("**/status/cluster", (route) => route.fulfill({ json: { status: "success", data: { ...data, replicationFactor: 1, members } } }));
    await open("/cluster");
    await sees("start ruler-0 without --shadow");
    await sees("ruler-0 cannot reach <Alertmanager>");
    await sees("For two, add an ingester and run pleiades scale --replication-factor 2.");
    members.push({ ...members[0], id: "ingester-1" });
    await page.reload();
    await sees("For two, run pleiades scale");
  },

  async "the largest targets of each ingester are listed"({ page, open }) {
    const ingesters = { "ingester-0": [{ labels: { job: "state", instance: "a:1", pod: "<b>" }, series: 731 }] };
    await page.route("**/status/largest_targets?*", (route) => route.fulfill({ json: { status: "success", data: { ingesters } } }));
    await open("/cluster");
    await page.getByRole("row", { name: "ingester-0 state <b> 731" }).waitFor();
    await page.getByRole("row", { name: "ingester-1 no answer" }).waitFor();
  },

  async "the senders of HA pairs are listed"({ page, open }) {
    const replicas = [{ name: "a", elected: true, silentSeconds: 2, lagSeconds: 5 }, { name: "<b>", elected: false, silentSeconds: 600 }];
    await page.route("**/status/senders", (route) => route.fulfill({ json: { status: "success", data: { pairs: [{ name: "east", elected: "a", lagSeconds: 5, replicas }] } } }));
    await open("/cluster");
    await page.getByRole("row", { name: /east a elected, .* behind <b> standby, silent for / }).waitFor();
  },

  async "the archive is shown with its trouble, if there is one"({ page, open, sees, assertAccessible }) {
    const time = { from: "2024-03-01T00:00:00Z", until: "2024-03-02T00:00:00Z" };
    const removals = [{ ...time, selector: '{job="<b>"}', keep: "90d", bytes: 2 ** 30, notBefore: "2025-06-02T10:00:00Z" }];
    const contents = { from: time.from, until: "2025-06-01T05:00:00Z", lagSeconds: 18_000, packs: 480, bytes: 2 ** 40, samples: 8e11, absentPacks: ["packs/lost"], holes: [{ ...time, share: 0.25 }], removals };
    let data = { url: "", readOnly: false, pendingDays: 0, errors: [] };
    await page.route("**/status/archive", (route) => route.fulfill({ json: { status: "success", data } }));
    const panel = page.getByRole("region", { name: "Archive" });
    await open("/cluster");
    await sees("Epochs");
    await page.waitForLoadState("networkidle");
    assert.equal(await panel.count(), 0);
    data = { ...data, url: "s3://metrics/prod", readOnly: true };
    await page.reload();
    for (const text of ["s3://metrics/prod", "read-only", "no packs yet"]) await sees(text);
    data = { ...data, readOnly: false, contents, pendingDays: 2, errors: [{ ingester: "ingester-1", error: "access denied" }] };
    await page.reload();
    const rows = [/2024-03-01 00:00 to 2025-06-01 05:00 5\sh behind/, /TiB in 480 packs/, /Error ingester-1: access denied/, /Absent packs\/lost/, /Pending two days/i, /Hole .* 25\s%/, /Removal {job="<b>"} .*90d.* not before 2025-06-02 10:00/];
    for (const name of rows) await panel.getByRole("row", { name }).waitFor();
    await assertAccessible();
  },

  async "missing targets are explained"({ page, open, click }) {
    await open("/targets");
    const panel = page.getByRole("complementary", { name: "Why missing?" });
    const explains = async (name, ...texts) => {
      await panel.getByRole("textbox").fill(name);
      await page.keyboard.press("Enter");
      for (const text of texts) await panel.getByText(text).first().waitFor();
    };
    await explains("search-indexer", "Three running pods in search", "PodMonitor search/indexer comes closest", "pod label app", "wants indexer");
    await explains("export", "One pending pod in reports", "The pod has no IP address");
    await explains("mainframe-bridge", "reports it in legacy", "Discovery does not watch it");
    await explains("nonsense", "No discovery has found nonsense");
    await explains("payments-worker", "Assigned to ingester-", /nothing listens on port \d+\./);
    await click("All relabeling steps");
    await panel.getByText("version=5.3.0", { exact: true }).waitFor();
  },

  async "a search for a target that is not scraped leads to the reason"({ page, open, sees }) {
    const find = page.getByRole("combobox", { name: "Find" });
    await open("/");
    await find.fill("search-indexer");
    await page.getByRole("option", { name: "search-indexer job" }).click();
    await page.getByRole("link", { name: "Why missing?" }).click();
    await sees("wants indexer");
    await find.fill("nonsense");
    await page.getByRole("option", { name: /Why missing\?/ }).click();
    await sees("No discovery has found nonsense");
  },

  async "alerts have their receivers and silences"({ page, open, sees, click }) {
    await open("/alerts");
    await page.getByRole("row", { name: /Firing HighErrorRate.* shop-oncall/ }).waitFor();
    await page.getByRole("row", { name: /Silenced KubeNodeNotReady.* platform: node is replaced/ }).waitFor();
    await click("Silences 1");
    await sees("node=node-10");
  },

  async "a metric has its series, bytes and rules"({ page, open, sees }) {
    await open("/cardinality?search=kube_node_status");
    await page.getByRole("row", { name: /kube_node_status_condition [12]0 .*KiB 3$/ }).waitFor();
    await sees("--usage.record");
  },
};
