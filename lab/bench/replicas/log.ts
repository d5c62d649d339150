/**
 * The part `log`: the size of the logs over many transactions. One bank has a branch in doubt and the other has none, so
 * one run compares them under the same load.
 */

import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../../client/index.ts";
import type { StartedServer } from "../processes/processes.ts";
import { untilCommitted } from "../ways/library.ts";
import { BANKS, checkTransfers, transfer } from "../databases/accounts.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { BankCluster, type BenchBank, type ReplicaStage } from "./banks.ts";
import { sizeOfLog, type LogSize } from "./log-size.ts";

export const watchedLogs = {
  free: "participant",
  "in-doubt": "participant with a branch in doubt",
  coordinator: "coordinator, on that one's server",
} as const;
export type WatchedLog = keyof typeof watchedLogs;

export interface LogSample {
  /** How many have committed before. */
  readonly transactions: number;
  readonly sizes: Readonly<Record<WatchedLog, LogSize>>;
}

export interface LogGrowth extends AnswerCheck {
  readonly seconds: number;
  readonly samples: readonly LogSample[];
}

const SAMPLES = 200;
const PREPARED = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()";
const [AGAIN_MS, GIVE_UP_MS] = [20, 60_000];

export async function measureLog(stage: ReplicaStage, transactions: number): Promise<LogGrowth> {
  const cluster = await BankCluster.start(stage, "log", { journals: "shared", coordinators: 1 }, ["lost"]);
  const [inDoubt, free] = cluster.banks as [BenchBank, BenchBank];
  const gid = await leaveInDoubt(stage, cluster, cluster.servers.coordinators.at(-1) as StartedServer);

  const samples: LogSample[] = [];
  const beganMs = performance.now();
  const told = await cluster.fill("with-result", transactions, SAMPLES, async (done) => {
    stage.progress(`${done.toLocaleString("en-US")} of ${transactions.toLocaleString("en-US")} transactions`);
    const sizes = {
      free: await sizeOfLog(cluster, free.database, free.process),
      "in-doubt": await sizeOfLog(cluster, inDoubt.database, inDoubt.process),
      coordinator: await sizeOfLog(cluster, cluster.store, cluster.coordinators[0] as StartedServer),
    };
    samples.push({ transactions: done, sizes });
  });
  const seconds = (performance.now() - beganMs) / 1_000;

  const { compared, violations } = await checkTransfers(told, () => cluster.moved());
  const isInDoubt = (await inDoubt.database.rows<{ gid: string }>(PREPARED)).some((each) => each.gid === gid);
  const ended = isInDoubt ? [] : [`the branch ${gid} has ended without its coordinator`];
  return { seconds, samples, compared, violations: [...violations, ...ended] };
}

/**
 * Lets the first bank vote on a transaction whose other participant is still at work, and then kills that one and the
 * coordinator. Nobody is left who knows the outcome.
 *
 * @returns the branch's name in PostgreSQL
 */
async function leaveInDoubt(stage: ReplicaStage, cluster: BankCluster, coordinator: StartedServer): Promise<string> {
  const [{ database }] = cluster.banks as [BenchBank];
  // On the first server, since the second one is to have no long transaction.
  const own = await stage.databases.create(0, "log-slow", []);
  const slow = await cluster.servers.startParticipant("slow", own.url, [coordinator]);
  const at = (participant: string, sql: string) => ({ participant, operations: [{ sql }] });
  await untilCommitted(connect(coordinator.address), [BANKS[0], "slow"]);
  const client = connect(coordinator.address);
  try {
    const branches = [...transfer(0).slice(0, 1), at("slow", `SELECT pg_sleep(${GIVE_UP_MS / 1_000})::text`)];
    // Its answer never comes.
    client.submit({ branches, timeoutMs: GIVE_UP_MS }).catch(() => undefined);
    for (const endMs = performance.now() + GIVE_UP_MS; performance.now() < endMs; await pause(AGAIN_MS)) {
      const [prepared] = await database.rows<{ gid: string }>(PREPARED);
      if (prepared === undefined) continue;
      await stage.processes.kill([coordinator.pid, slow.pid]);
      return prepared.gid;
    }
    throw new Error(`${BANKS[0]} has not prepared its branch within ${GIVE_UP_MS} ms`);
  } finally {
    client.close();
  }
}
