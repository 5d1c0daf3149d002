// Writes the UI to dist/. querier/build.rs runs this in a copy of the sources, and embeds the result.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { bundle } from "./bundle.mjs";

const dist = (path) => new URL(`../dist/${path}`, import.meta.url);
const { page, assets } = await bundle();

rmSync(dist(""), { recursive: true, force: true });
mkdirSync(dist("assets"), { recursive: true });
for (const [name, content] of assets) writeFileSync(dist(`assets/${name}.gz`), gzipSync(content, { level: 9 }));
writeFileSync(dist("index.html"), page);
