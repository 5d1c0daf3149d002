// The compressed size of what a browser loads before it shows a page.
import { ok } from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import test from "node:test";

const size = (names: string[]) => names.reduce((sum, name) => sum + readFileSync(`dist/assets/${name}`).length, readFileSync("dist/index.html").length);

test("pages are small", () => {
  const all = readdirSync("dist/assets").filter((name) => !name.startsWith("licenses-"));
  const html = readFileSync("dist/index.html").toString();
  const page = size(all.filter((name) => html.includes(name.replace(".gz", ""))));
  ok(page < 90_000, `a page has ${page} bytes`);
  // The editor, Explore and the backtest are on different pages.
  const without = (parts: RegExp) => size(all.filter((name) => !parts.test(name)));
  ok(without(/^(code|Query|Explore)-/) < 90_000, `a page with the backtest has ${without(/^(code|Query|Explore)-/)} bytes`);
  ok(without(/^(code|Query|Backtest)-/) < 90_000, `Explore has ${without(/^(code|Query|Backtest)-/)} bytes`);
  ok(without(/^(Backtest|Explore)-/) < 250_000, `a page with the editor has ${without(/^(Backtest|Explore)-/)} bytes`);
});
