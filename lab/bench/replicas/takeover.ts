/** The part `takeover`: a participant with many idempotency keys is killed, and its standby goes on. */

import { setTimeout as pause } from "node:timers/promises";
import { connect, NemconError, type Client } from "../../../client/index.ts";
import { processCpuMs } from "../processes/usage.ts";
import { checkTransfers, transfer } from "../databases/accounts.ts";
import { runRounds } from "../harness/rounds.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { BankCluster, type BenchBank, type ReplicaStage } from "./banks.ts";
import { sizeOfLog, type LogSize } from "./log-size.ts";

export interface TakeoverTimes extends AnswerCheck {
  readonly round: number;
  /** In the successor's journal. */
  readonly keys: number;
  readonly size: LogSize;
  /** From the standby's start until it had read the log, in milliseconds. */
  readonly followingMs: number;
  /** From the kill until the log's last row was the standby's, and until that said "active". */
  readonly claimedMs: number;
  readonly activeMs: number;
  /** From the kill until a request with a new key had committed, and one with the oldest key had its first answer again. */
  readonly answeredMs: number;
  /** The standby's CPU time until then, which other load on the machine hardly changes. */
  readonly cpuMs: number;
}

const PIECES = 100;
/** How often the log is looked at, and a failed request is sent again, in milliseconds. */
const AGAIN_MS = 25;
const GIVE_UP_MS = 120_000;
const HEAD = "SELECT holder, state FROM nemcon.log ORDER BY cluster DESC, name DESC, sequence DESC LIMIT 1";

export async function measureTakeover(stage: ReplicaStage, keys: number): Promise<TakeoverTimes[]> {
  const { progress, processes } = stage;
  const cluster = await BankCluster.start(stage, "takeover", { journals: "shared", coordinators: 1 });
  const bank = cluster.banks[0] as BenchBank;
  const client = connect(cluster.coordinators.map(({ address }) => address));
  try {
    const { transaction: oldest } = await commit(client, "oldest");
    const told = await cluster.fill("key-only", keys - 1, PIECES, (done) =>
      progress(`${done.toLocaleString("en-US")} of ${keys.toLocaleString("en-US")} keys`),
    );
    const filled = told.reduce((sum, { committed }) => sum + committed, 0);
    const run = async (round: number): Promise<TakeoverTimes[]> => {
      const startedMs = performance.now();
      const standby = await cluster.servers.startParticipant(bank.name, bank.database.url);
      const followingMs = performance.now() - startedMs;
      const [head] = await bank.database.rows<{ holder: string }>(HEAD);

      const [cpuBeforeMs, killedMs] = [processCpuMs(standby.pid), performance.now()];
      const since = (): number => performance.now() - killedMs;
      await processes.kill([bank.process.pid]);
      bank.process = standby;
      const answers = Promise.all([commit(client, "oldest"), commit(client, `new-${round}`)]);
      const [seen, { again, fresh, answeredMs }] = await Promise.all([
        watchClaim(bank, head?.holder ?? "", since),
        answers.then(([first, second]) => ({ again: first.transaction, fresh: second, answeredMs: since() })),
      ]);

      const cpuMs = processCpuMs(standby.pid) - cpuBeforeMs;
      const stored = cluster.askCache(standby, bank.name, "SELECT count(*) FROM nemcon_keys");
      const counts = { committed: 1 + round, aborted: 0, unknown: 0, unconfirmed: fresh.detail === undefined ? 0 : 1 };
      const transfers = await checkTransfers([counts], () => cluster.moved());
      const promised = filled + 1 + round;
      const violations = [
        ...transfers.violations,
        ...(again === oldest ? [] : [`the oldest key was answered with ${again}, and first with ${oldest}`]),
        ...(stored === promised ? [] : [`${promised} keys have committed, and the successor has ${stored}`]),
      ];
      const size = await sizeOfLog(cluster, bank.database, standby);
      return [{ round, keys: stored, size, followingMs, ...seen, answeredMs, cpuMs, compared: promised, violations }];
    };
    return await runRounds(stage, [{ title: "a standby reads the log and takes over", run }]);
  } finally {
    client.close();
  }
}

/** Repeats a transfer with a key until it commits, as a caller would. */
async function commit(
  client: Client,
  key: string,
): Promise<{ readonly transaction: string; readonly detail?: string }> {
  for (const endMs = performance.now() + GIVE_UP_MS; ; await pause(AGAIN_MS)) {
    const outcome = await client.submit({ key, branches: transfer(0) }).catch((thrown: unknown) => {
      if (!NemconError.is(thrown) || !thrown.retryable) throw thrown;
      return { kind: "refused", reason: thrown.reason } as const;
    });
    if (outcome.kind === "committed") return outcome;
    if (performance.now() > endMs) throw new Error(`the request ${key} does not commit: ${JSON.stringify(outcome)}`);
  }
}

/** @param killed the holder that was killed @param since tells the time since then */
async function watchClaim(
  { database }: BenchBank,
  killed: string,
  since: () => number,
): Promise<Pick<TakeoverTimes, "claimedMs" | "activeMs">> {
  for (let claimedMs: number | null = null; since() < GIVE_UP_MS; await pause(AGAIN_MS)) {
    const [head] = await database.rows<{ holder: string; state: string }>(HEAD);
    if (head === undefined || head.holder === killed) continue;
    claimedMs ??= since();
    if (head.state === "active") return { claimedMs, activeMs: since() };
  }
  throw new Error(`the standby is not active after ${GIVE_UP_MS} ms`);
}
