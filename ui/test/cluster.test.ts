// What the Cluster page says about copies.
import { equal } from "node:assert/strict";
import test from "node:test";
import { N_SHARDS } from "../src/core/cluster";
import { oneProcessCopies, shortageOf } from "../src/pages/cluster/copies";

test("an archive is recommended only if there is none", () => {
  const advice = (url: string, readOnly: boolean) => oneProcessCopies({ url, readOnly }).split(". ")[1];
  equal(advice("", false), "An archive, backups or a cluster give a second one.");
  equal(advice("s3://a", false), "It uploads a second one to the archive.");
  equal(advice("s3://a", true), "Its archive is read-only, and gets no second one.");
  equal(oneProcessCopies(undefined), "One process keeps one copy of each sample on its disk.");
});

test("shards with one copy are named before those with too few", () => {
  equal(shortageOf(N_SHARDS / 4, N_SHARDS, 3), "Every shard is available, but 25\u202f% of them have only one copy.");
  equal(shortageOf(0, N_SHARDS / 2, 3), "Every shard is available, but 50\u202f% of them have fewer than 3 copies.");
});
