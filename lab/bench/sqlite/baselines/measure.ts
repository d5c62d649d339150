/** The parts `storage` and `limits`: what the disk and the network of this machine allow without nemcon. */

import { join } from "node:path";
import type { Bank } from "../../../index.ts";
import type { Stage } from "../../harness/stage.ts";
import type { StartedWorker } from "../../processes/processes.ts";
import { UNARY, type MachineLimits, type StorageMeasurement } from "../measurement.ts";
import { copyBanks } from "../targets.ts";
import { lastRow, rowsAfter } from "./journal-rows.ts";
import type { Replay, ReplayTimes } from "./storage.ts";

/** How long one limit is measured, as a share of the time for a measurement of transactions. */
const LIMIT_PART = 0.125;
const FRAME_MESSAGES = [1, 8, 32, 128];
const COMMIT_BYTES = 256;
/** How many times longer a limit is measured that a figure depends on. */
const FIGURE_TIMES = 4;

/** The processes that only write, by the name of the nemcon process whose writes they repeat. */
type Writers = ReadonlyMap<string, StartedWorker>;

export async function startWriters({ processes, directory }: Stage, template: readonly Bank[]): Promise<Writers> {
  const home = join(directory, "storage");
  const files = [...copyBanks(template, home), { name: "coordinator", file: join(home, "coordinator.db") }];
  const started = files.map(async ({ name, file }) => {
    const worker = processes.worker(`storage-${name}`, "storage");
    await worker.call("open", { file });
    return [name, worker] as const;
  });
  return new Map(await Promise.all(started));
}

/** Notes where the journals end. @returns what repeats the writes since then, given how many transactions made them */
export function recordWrites({ workload }: Stage, writers: Writers, journals: readonly Bank[]) {
  const before = journals.map((journal) => ({ ...journal, sequence: lastRow(journal.file) }));
  return async (round: number, transactions: number): Promise<StorageMeasurement> => {
    const rows = new Map(before.map(({ name, file, sequence }) => [name, rowsAfter(file, sequence)]));
    const results = await Promise.all(
      Array.from(writers, async ([name, worker]) => {
        const updates = name === "coordinator" ? 0 : transactions;
        const { records, valueBytes } = workload;
        const replay: Replay = { rowBytes: rows.get(name) ?? [], updates, valueBytes, records };
        return [name, await worker.call<ReplayTimes>("replay", replay)] as const;
      }),
    );
    const longestMs = Math.max(...results.map(([, { elapsedMs }]) => elapsedMs));
    return {
      round,
      transactions,
      perSecond: transactions / (longestMs / 1_000),
      cpuMicros: Object.fromEntries(results.map(([name, { cpuMs }]) => [name, (cpuMs * 1_000) / transactions])),
      forcedWrites: Object.fromEntries(Array.from(rows, ([name, { length }]) => [name, length])),
    };
  };
}

/** @returns what measures the limits in a round */
export async function startLimits({ processes, directory }: Stage, writers: Writers) {
  const address = await processes.worker("echo", "echo").call<string>("serve", null);
  const limits = processes.worker("limits", "limits");
  const three = [...writers].flatMap(([name, worker]) => (name === "coordinator" ? [] : worker));
  const [first] = three as [StartedWorker];
  return async (round: number, seconds: number): Promise<MachineLimits> => {
    const forMs = seconds * 1_000 * LIMIT_PART;
    const commit = { rowBytes: COMMIT_BYTES, forMs };
    const longer = { forMs: forMs * FIGURE_TIMES };
    const unaryPerSecond = await limits.call<number>("unary", { address, concurrency: UNARY, ...longer });
    const streamPerSecond: Record<string, number> = {};
    for (const frameMessages of FRAME_MESSAGES)
      streamPerSecond[frameMessages] = await limits.call<number>("stream", { address, frameMessages, forMs });
    const spinNs = await limits.call<number>("spin", { forMs });
    const codecNs = await limits.call<number>("codec", { forMs });
    const disk = await limits.call<Pick<MachineLimits, "appendMs" | "overwriteMs">>("disk", { directory, forMs });
    const growingCommitMs = await limits.call<number>("growingCommit", { file: `${directory}/growing.db`, forMs });
    const commitMs = await first.call<number>("commits", commit);
    const ofThree = await Promise.all(three.map((worker) => worker.call<number>("commits", { ...commit, ...longer })));
    const commitOfThreeMs = ofThree.reduce((sum, ms) => sum + ms, 0) / ofThree.length;
    return {
      round,
      spinNs,
      ...disk,
      growingCommitMs,
      commitMs,
      commitOfThreeMs,
      unaryPerSecond,
      streamPerSecond,
      codecNs,
    };
  };
}
