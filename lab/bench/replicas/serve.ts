/** The part `serve`: one of two processes of `nemcon serve` is killed while two enlisted services place orders over TLS. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { accountsSchema } from "../databases/accounts.ts";
import { runRounds } from "../harness/rounds.ts";
import type { AnswerCounts } from "../load/turns.ts";
import type { StartedServer, StartedWorker } from "../processes/processes.ts";
import type { AnswerCheck } from "../report/figures.ts";
import { closeBooks, ENTRIES } from "../shop/books.ts";
import type { OrderTally, ShopDemand } from "../shop/buyers.ts";
import type { ShopServicePlan } from "../shop/service.ts";
import { SHOP_SERVICES, situations, type ShopServiceName } from "../shop/situations.ts";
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

type Urls = Readonly<Record<ShopServiceName, string>>;

const CERTIFICATES = "certs";
const BUYERS = 8;
const ONE_ORDER: ShopDemand = { situation: { ...situations.random, inFlight: 1 }, durationMs: 0, timeoutMs: 30_000 };
const COMMITS_BEFORE_KILL = 200;
/** How long a buyer waits after an order that has not committed. */
const AGAIN_MS = 25;
const GIVE_UP_MS = 120_000;

export async function measureServe(stage: ReplicaStage): Promise<ServeTakeover[]> {
  const holders = ["--serve", SHOP_SERVICES.join(), "--hosts", "127.0.0.1", "--callers", "shop"];
  await stage.processes.command(["certificates", "--directory", join(stage.directory, CERTIFICATES), ...holders]);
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
  const { databases, processes, directory, workload } = stage;
  const cluster = `serve-${victim}-${round}`;
  const schema = [...accountsSchema(workload.records), ENTRIES];
  const store = await databases.create(0, `${cluster}-journals`, []);
  const books = await Promise.all([databases.create(0, cluster, schema), databases.create(1, cluster, schema)]);
  const urls = { orders: books[0].url, stock: books[1].url };
  const command = [
    "serve",
    `orders=${urls.orders}`,
    `stock=${urls.stock}`,
    "--journal",
    store.url,
    "--tls",
    join(directory, CERTIFICATES),
    "--cluster",
    cluster,
  ];
  const start = (name: string): Promise<StartedServer> =>
    processes.server(directory, name, [...command, "--listen", "127.0.0.1:0", "--directory", join(directory, name)]);
  const active = await start(`${cluster}-a`);
  const standby = await start(`${cluster}-b`);
  const [killed, survivor] = victim === "active" ? [active, standby] : [standby, active];
  const services = await startServices(stage, urls, `${killed.address},${survivor.address}`);
  const times = await buyAround(services.orders, () => processes.kill([killed.pid]));
  const violations = await closeBooks(books, times.answers);
  await processes.dismiss([survivor.pid, services.orders.pid, services.stock.pid]);
  await databases.close();
  return { round, victim, ...times, compared: times.answers.committed, violations };
}

async function startServices(
  { processes, workload, directory }: ReplicaStage,
  urls: Urls,
  coordinator: string,
): Promise<Record<ShopServiceName, StartedWorker>> {
  const tls = {
    NEMCON_TLS_AUTHORITY: join(directory, CERTIFICATES, "authority.pem"),
    NEMCON_TLS_CERTIFICATE: join(directory, CERTIFICATES, "shop.pem"),
    NEMCON_TLS_KEY: join(directory, CERTIFICATES, "shop.key"),
  };
  const workers = {
    orders: processes.worker("orders", "shop-service", tls),
    stock: processes.worker("stock", "shop-service", tls),
  };
  const origins = {
    orders: await workers.orders.call<string>("listen", null),
    stock: await workers.stock.call<string>("listen", null),
  };
  const common = { origins, coordinator, workload, lockTimeoutMs: 0, independentCalls: false };
  for (const name of SHOP_SERVICES)
    await workers[name].call("open", { ...common, name, url: urls[name] } satisfies ShopServicePlan);
  return workers;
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
