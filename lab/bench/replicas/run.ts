/** `nemcon bench --replicas`: what journals in PostgreSQL cost, how they grow, and how fast a standby takes over. */

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { PostgresBenchOptions } from "../postgres/run.ts";
import { withServers } from "../postgres/with-servers.ts";
import { Processes } from "../processes.ts";
import { within } from "../run.ts";
import type { ReplicaStage } from "./cluster.ts";
import { BenchDatabases } from "./databases.ts";
import { measureLog } from "./log.ts";
import { measureCoordinators, measureRate } from "./rates.ts";
import { checksOf, replicaFigures, type ReplicaResults, type ReplicasReport } from "./report.ts";
import { measureTakeover } from "./takeover.ts";

/** In the order in which they run. */
export const replicaParts: ReadonlyMap<string, string> = new Map([
  ["rate", "shared journals against local ones"],
  ["coordinators", "CPU a transaction with one, two and four coordinators"],
  ["takeover", "a standby takes over a journal with many keys"],
  ["log", "the log's size, also beside a branch in doubt"],
]);

export interface ReplicasBenchOptions extends PostgresBenchOptions {
  /** Which of `replicaParts` are measured. */
  readonly only: ReadonlySet<string>;
  /** The sizes of the parts `takeover` and `log`. */
  readonly keys: number;
  readonly transactions: number;
}

/** @throws the signal's reason; NemconError if PostgreSQL is not installed, or a process ends too early */
export async function benchReplicas(options: ReplicasBenchOptions): Promise<ReplicasReport> {
  const { rounds, seconds, warmUpSeconds, only, workload } = options;
  const { result, ...run } = await withServers(options, async (servers, parent): Promise<ReplicaResults> => {
    let step = 0;
    /** Each part has processes of its own, so that idle replicas of another one take no CPU from it. */
    const part = async <Result>(name: string, measure: (stage: ReplicaStage) => Promise<Result>) => {
      if (!only.has(name)) return null;
      const [number, directory] = [(step += 1), join(parent, name)];
      const databases = new BenchDatabases(servers.map(({ url }) => url));
      const progress = (what: string): void => options.progress(number, only.size, `${name}: ${what}`);
      mkdirSync(directory);
      try {
        return await within(options, new Processes(directory), (processes) => {
          const [load, rows] = [processes.worker("load", "replicas"), workload.records];
          return measure({ processes, load, databases, directory, rows, rounds, seconds, warmUpSeconds, progress });
        });
      } finally {
        await databases.close();
        rmSync(directory, { recursive: true, force: true });
      }
    };
    return {
      measurements: [
        ...((await part("rate", measureRate)) ?? []),
        ...((await part("coordinators", measureCoordinators)) ?? []),
      ],
      takeovers: (await part("takeover", (stage) => measureTakeover(stage, options.keys))) ?? [],
      // The last one, since its branch stays prepared.
      log: await part("log", (stage) => measureLog(stage, options.transactions)),
    };
  });
  const isValid = checksOf(result).every(({ violations }) => violations.length === 0);
  return {
    verdict: isValid ? "valid" : "invalid",
    ...run,
    rounds,
    seconds,
    figures: replicaFigures(result),
    ...result,
  };
}
