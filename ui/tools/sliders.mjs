// Opens the backtest at a URL, moves both sliders through all positions, and prints the times from a key to the frame after it.
import { openSession, withBrowser } from "../test/browser/session.mjs";

await withBrowser(async (browser) => {
  const { page, open } = await openSession(browser, process.argv[2]);
  const opened = performance.now();
  await open("");
  await page.locator(".comparison").waitFor();
  console.log(`the page has all positions after ${((performance.now() - opened) / 1000).toFixed(1)} s`);
  /** @type {number[]} */
  const times = [];
  for (const slider of await page.getByRole("slider", { name: /Threshold|For/ }).all()) {
    await slider.press("Home");
    for (let left = Number(await slider.getAttribute("max")); left > 0; left--) {
      const begun = performance.now();
      await page.keyboard.press("ArrowRight");
      await page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))));
      times.push(Math.round(performance.now() - begun));
    }
  }
  times.sort((a, b) => a - b);
  console.log(`${times.length} moves of a slider: median ${times[times.length >> 1]} ms, slowest ${times.at(-1)} ms`);
});
