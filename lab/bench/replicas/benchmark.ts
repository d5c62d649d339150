/** `nemcon bench --replicas`: what journals in PostgreSQL cost, how they grow, and how fast a standby takes over. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import type { BenchDatabases } from "../databases/connections.ts";
import { withServers } from "../databases/with-servers.ts";
import type { Benchmark } from "../harness/run.ts";
import { withStage, type BenchRun } from "../harness/stage.ts";
import type { ReplicaStage } from "./banks.ts";
import { replicaChecks, replicaFigures, type ReplicaResults } from "./figures.ts";
import { measureLog } from "./log.ts";
import { measureManyDatabases } from "./many-databases.ts";
import { measureCoordinators, measureRate } from "./rates.ts";
import { measureServe } from "./serve.ts";
import { replicasOutline } from "./tables.ts";
import { measureTakeover } from "./takeover.ts";

/** In the order in which they run. */
const parts: ReadonlyMap<string, string> = new Map([
  ["rate", "shared journals against local ones"],
  ["coordinators", "CPU a transaction with one, two and four coordinators"],
  ["takeover", "a standby takes over a journal with many keys"],
  ["serve", "one of two processes of nemcon serve is killed beside enlisted services"],
  ["databases", "two processes of nemcon serve with twenty databases, at rest and with full journals"],
  ["log", "the log's size, also beside a branch in doubt"],
]);

/** The sizes of the parts `takeover` and `log`. */
export interface ReplicasBenchOptions {
  readonly keys: number;
  readonly transactions: number;
}

export function replicasBenchmark(options: ReplicasBenchOptions): Benchmark<ReplicaResults> {
  return {
    parts,
    profiledPart: () => "rate",
    measure: (run) => withServers(run, (databases) => measure(run, databases, options)),
    checks: replicaChecks,
    figures: replicaFigures,
    outline: replicasOutline,
  };
}

async function measure(
  run: BenchRun,
  databases: BenchDatabases,
  options: ReplicasBenchOptions,
): Promise<ReplicaResults> {
  /** Each part has processes of its own, so that idle replicas of another one take no CPU from it. */
  const part = async <Result>(name: string, work: (stage: ReplicaStage) => Promise<Result>) => {
    if (!run.only.has(name)) return null;
    const directory = join(run.directory, name);
    const progress = (what: string): void => run.progress(`${name}: ${what}`);
    const result = await run.earlyEnd.attempt(() =>
      withStage({ ...run, directory, progress }, "replicas", (stage) => work({ ...stage, databases })),
    );
    await databases.close();
    rmSync(directory, { recursive: true, force: true });
    return result;
  };
  return {
    measurements: [
      ...((await part("rate", measureRate)) ?? []),
      ...((await part("coordinators", measureCoordinators)) ?? []),
    ],
    takeovers: (await part("takeover", (stage) => measureTakeover(stage, options.keys))) ?? [],
    serveTakeovers: (await part("serve", measureServe)) ?? [],
    manyDatabases: await part("databases", measureManyDatabases),
    // The last one, since its branch stays prepared.
    log: await part("log", (stage) => measureLog(stage, options.transactions)),
  };
}
