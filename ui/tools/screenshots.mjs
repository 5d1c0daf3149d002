// Takes screenshots of every view of the demo into screenshots/.
import { fileURLToPath } from "node:url";
import { openSession, withBrowser } from "../test/browser/session.mjs";
import { inEachAppearance, VIEWS } from "../test/browser/views.mjs";
import { startDemo, withCluster } from "../test/browser/cluster.mjs";

await withCluster(async (cluster) => {
  await startDemo(cluster);
  await withBrowser(async (browser) => {
    const session = await openSession(browser, cluster.url);
    for (const [name, view] of Object.entries(VIEWS)) {
      await inEachAppearance(session, view, async (appearance) => {
        if (name === "alerts" && appearance === "light") {
          await session.click("HighErrorRate");
          await session.page.locator(".u-over").waitFor();
        }
        await session.page.mouse.move(0, 0);
        if (name === "query") await session.page.locator(".u-over").first().hover();
        await session.page.screenshot({ path: fileURLToPath(new URL(`../screenshots/${name}-${appearance}.png`, import.meta.url)) });
      });
    }
  });
});
