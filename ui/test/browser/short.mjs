// The browser test of `make test-all`.
import test from "node:test";
import { startShop, withCluster } from "../shop/cluster.mjs";
import { backtests } from "./backtests.mjs";
import { essentials } from "./essentials.mjs";
import { oneProcess } from "./oneProcess.mjs";
import { runChecks } from "./session.mjs";
import { teams } from "./teams.mjs";

test("a small shop", (parent) =>
  withCluster(async (cluster) => {
    await startShop(cluster, { isSmall: true });
    await runChecks(parent, cluster, { ...essentials, ...backtests });
  }));

test("pleiades all", oneProcess);

test("teams", (parent) => teams(parent, { isShort: true }));
