/** The cases `tpcc-…`: transactions of many statements on SQLite, beside the plain driver and PostgreSQL. */

import { databaseNeeds } from "../databases/servers.ts";
import { inBothSizes, loadOf, type BenchCase, type Way } from "../harness/case.ts";
import { WAREHOUSES } from "./scale.ts";
import { startTpcc } from "./set-up.ts";
import type { TpccWay } from "./ways.ts";

/** @param warmUpRate the commits of the warm-up, for each second of a measurement */
function wayOf(name: TpccWay, size: number, title: string, warmUpRate: number): Way {
  return {
    name,
    title,
    needs: name === "postgres" ? databaseNeeds.postgres : [],
    warmUp: { inFlight: WAREHOUSES, commits: (seconds) => warmUpRate * seconds },
    start: (stage) => startTpcc(stage, name, size),
  };
}

/** Here the data grows with the size, so each size has ways of its own. */
function casesOf(size: number): BenchCase[] {
  const byStatement = {
    subject: wayOf("statements", size, "on SQLite", 125),
    baseline: wayOf("postgres", size, "on PostgreSQL", 125),
    turnMs: 2_000,
  };
  const usual: BenchCase[] = [
    {
      name: "tpcc-statements",
      title: "statement by statement, 8 terminals",
      load: loadOf(8),
      ...byStatement,
      target: 1.1,
    },
    {
      name: "tpcc-crowded",
      title: "statement by statement, 32 terminals",
      load: loadOf(32),
      ...byStatement,
      target: 1.4,
      reruns: { name: "tpcc-reruns", target: 0.3 },
    },
    {
      name: "tpcc-functions",
      title: "8 terminals",
      load: loadOf(8),
      subject: wayOf("functions", size, "functions as operations on SQLite", 375),
      baseline: wayOf("plain", size, "plain better-sqlite3, forced and not atomic", 375),
      turnMs: 2_000,
      target: 0.27,
      needsDisk: true,
    },
  ];
  return usual.flatMap((each) => inBothSizes(each, "ten times the items")).filter(({ load }) => load.size === size);
}

export const tpccCases = [...casesOf(1), ...casesOf(10)];
