// The names of those who send queries.
import { deepEqual } from "node:assert/strict";
import test from "node:test";
import { readerName } from "../src/core/readers";

test("a browser is not called Mozilla", () => {
  deepEqual(["agent:Mozilla", "agent:curl"].map(readerName), ["web browser", "client curl"]);
});
