/** The part `serve`: one of two processes of `nemcon serve` is killed while two enlisted services place orders over TLS. */

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { accountsSchema } from "../databases/accounts.ts";
import { runRounds } from "../harness/rounds.ts";
import { startServePair } from "../harness/serve-pair.ts";
import type { AnswerCounts } from "../load/turns.ts";
import type { StartedWorker } from "../processes/processes.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { closeBooks, ENTRIES } from "../shop/books.ts";
import type { OrderTally, ShopDemand } from "../shop/buyers.ts";
import { startServices } from "../shop/deployment.ts";
import { situations } from "../shop/situations.ts";
import type { ReplicaStage } from "./banks.ts";

/** Both processes have a coordinator. The active one also holds both participants. */
export const VICTIMS = ["active", "standby"] as const;

export interface ServeTakeover extends AnswerCheck {
  readonly round: number;
  readonly victim: (typeof VICTIMS)[number];
  /** From the kill until the first commit of an order that began after it, and until every buyer had such a commit. */
  readonly resumedMs: number;
  readonly allResumedMs: number;
  readonly answers: AnswerCounts;
}

const BUYERS = 8;
const ONE_ORDER: ShopDemand = { situation: { ...situations.random, inFlight: 1 }, durationMs: 0, timeoutMs: 30_000 };
const COMMITS_BEFORE_KILL = 200;
/** How long a buyer waits after an order that has not committed. */
const AGAIN_MS = 25;
const GIVE_UP_MS = 120_000;

export function measureServe(stage: ReplicaStage): Promise<ServeTakeover[]> {
  const steps = VICTIMS.map((victim) => ({
    title: `the ${victim} process is killed`,
    run: async (round: number) => [await measureKill(stage, victim, round)],
  }));
  return runRounds(stage, steps);
}

async function measureKill(
  stage: ReplicaStage,
  victim: ServeTakeover["victim"],
  round: number,
): Promise<ServeTakeover> {
  const { databases, processes, workload } = stage;
  const cluster = `serve-${victim}-${round}`;
  const schema = [...accountsSchema(workload.records), ENTRIES];
  const store = await databases.create(0, `${cluster}-journals`, []);
  const books = await Promise.all([databases.create(0, cluster, schema), databases.create(1, cluster, schema)]);
  const urls = { orders: books[0].url, stock: books[1].url };
  const pair = await startServePair(stage, { name: cluster, journal: store.url, databases: urls });
  const { active, standby, address: coordinator, clientEnvironment: environment } = pair;
  const [killed, survivor] = victim === "active" ? [active, standby] : [standby, active];
  const { services } = await startServices(stage, { way: "enlisted", urls, coordinator, environment });
  const orders = services.get("orders") ?? assert.fail("no order service");
  const times = await buyAround(orders, () => processes.kill([killed.pid]));
  const violations = await closeBooks(books, times.answers);
  await processes.dismiss([survivor, ...services.values()].map(({ pid }) => pid));
  await databases.close();
  return { round, victim, ...times, compared: times.answers.committed, violations };
}

/** Each buyer orders until an order that began after the kill has committed. */
async function buyAround(
  service: StartedWorker,
  kill: () => Promise<void>,
): Promise<Pick<ServeTakeover, "resumedMs" | "allResumedMs" | "answers">> {
  const answers = { committed: 0, aborted: 0, unknown: 0 };
  const endMs = performance.now() + GIVE_UP_MS;
  let killedMs = Number.POSITIVE_INFINITY;
  const buyer = async (): Promise<number> => {
    for (;;) {
      const beganMs = performance.now();
      const tally = await service.call<OrderTally>("buy", ONE_ORDER);
      for (const kind of ["committed", "aborted", "unknown"] as const) answers[kind] += tally[kind];
      assert.ok(performance.now() < endMs, `orders do not commit: ${JSON.stringify(tally.reasons)}`);
      if (tally.committed === 0) await pause(AGAIN_MS);
      else if (beganMs > killedMs) return performance.now() - killedMs;
      else if (answers.committed === COMMITS_BEFORE_KILL) {
        killedMs = performance.now();
        await kill();
      }
    }
  };
  const timesMs = await Promise.all(Array.from({ length: BUYERS }, buyer));
  return { resumedMs: Math.min(...timesMs), allResumedMs: Math.max(...timesMs), answers };
}
