// Runs checks in Chromium. CHROMIUM is the path of the browser.
import assert from "node:assert/strict";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { PATIENCE } from "./cluster.mjs";

export const queryPath = (...expressions) => `/query?${new URLSearchParams(expressions.map((text, i) => [`g${i}.expr`, text]))}`;

export async function withBrowser(use) {
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-gpu"] });
  try {
    await use(browser);
  } finally {
    await browser.close();
  }
}

/** Opens a new tab. `problems` collects its exceptions and violations of the Content-Security-Policy. */
export async function openSession(browser, url, httpCredentials) {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: "light", reducedMotion: "reduce", httpCredentials });
  page.setDefaultTimeout(PATIENCE);
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("console", (message) => /Content.Security.Policy/.test(message.text()) && problems.push(message.text()));
  return {
    page,
    problems,
    open: (path) => page.goto(url + path),
    sees: (text) => page.locator("main").getByText(text).filter({ visible: true }).first().waitFor(),
    click: (name) => page.getByRole("button", { name }).first().click(),
    async assertAccessible() {
      await page.waitForLoadState("networkidle");
      await page.evaluate(axe.source);
      // Results are dimmed while they are refreshed.
      const { violations } = await page.evaluate(() => globalThis.axe.run({ exclude: [".old"] }, { resultTypes: ["violations"] }));
      assert.deepEqual(violations.map(({ id, nodes }) => `${page.url()} ${id} ${nodes[0].html}`), []);
    },
  };
}

/** Runs each of `checks` as a subtest of `parent`, in a tab of its own. ONLY selects checks by a regular expression. */
export async function runChecks(parent, cluster, checks) {
  await withBrowser(async (browser) => {
    for (const [name, check] of Object.entries(checks).filter(([name]) => name.match(process.env.ONLY))) {
      await parent.test(name, async (test) => {
        const session = await openSession(browser, cluster.url, check.httpCredentials);
        try {
          await check({ ...session, cluster, test });
          assert.deepEqual(session.problems, []);
        } catch (error) {
          test.diagnostic(JSON.stringify([session.page.url(), await session.page.innerText("body"), ...session.problems]));
          throw error;
        } finally {
          await session.page.unrouteAll({ behavior: "ignoreErrors" });
          await session.page.close();
        }
      });
    }
  });
}
