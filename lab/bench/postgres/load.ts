/** The client process of `nemcon bench --databases postgres`: it moves money from one server to the other in several ways. */

import pg, { type Pool, type PoolClient } from "pg";
import { connect } from "../../../client/index.ts";
import type { EmbeddedClient } from "../../../embedded/index.ts";
import { oneShot, SeededRandom, type OneShot } from "../../index.ts";
import { ADD, BANKS, checkTransfers, transfer } from "../databases/accounts.ts";
import { keptWay, loadMethods, TurnSums, type TurnTaker } from "../load/turns.ts";
import type { StartedServer } from "../processes/processes.ts";
import { clientWay, withKey } from "../ways/library.ts";
import type { Way } from "../ways/way.ts";
import { httpWay, interactiveWay, wayBy } from "./client-ways.ts";
import { enlistedCallerWay, serviceWay } from "./service-ways.ts";
import { CONNECTIONS } from "./service.ts";
import { transferWays, type TransferMeasurement, type TransferWay } from "./ways.ts";

export interface Accounts {
  /** By participant: the address of its database. */
  readonly urls: Readonly<Record<string, string>>;
  readonly rows: number;
  readonly seed: number;
  /** Services store the number of each transfer, so each client process counts from another one. */
  readonly firstNumber: number;
}

export interface TransferRequest {
  readonly way: TransferWay;
  readonly round: number;
  /** A coordinator's address; without one, `commit` of the way's plan. */
  readonly target: string;
  /** nemcon's processes. */
  readonly servers: readonly StartedServer[];
  /** By participant: the address of the service that has its database. */
  readonly services: Readonly<Record<string, string>>;
}

let accounts: Accounts & { readonly random: SeededRandom };
let embedded: EmbeddedClient;
const pools = new Map<string, Pool>();

function poolOf(participant: string): Pool {
  const pool =
    pools.get(participant) ??
    new pg.Pool({ connectionString: accounts.urls[participant], max: CONNECTIONS, idleTimeoutMillis: 0 });
  pools.set(participant, pool);
  return pool;
}

/** The branch's statement, with a plan that the session keeps. */
function add(to: Pool | PoolClient, { operations: [operation] }: OneShot["branches"][number]): Promise<unknown> {
  return to.query({ name: "add", text: ADD, values: Object.values(operation?.parameters ?? []) });
}

/** Both servers at the same time, each with a commit of its own: a crash can lose one half. */
async function commitLocally({ branches }: OneShot): Promise<void> {
  await Promise.all(branches.map((branch) => add(poolOf(branch.participant), branch)));
}

/** As transaction managers do it: one server after the other, a round trip for each statement. No decision is stored. */
async function commitManually({ number, branches }: OneShot): Promise<void> {
  for (const branch of branches) {
    const session = await poolOf(branch.participant).connect();
    try {
      await session.query("BEGIN");
      await add(session, branch);
      await session.query(`PREPARE TRANSACTION 'bench-${number}'`);
    } finally {
      session.release();
    }
  }
  for (const { participant } of branches) await poolOf(participant).query(`COMMIT PREPARED 'bench-${number}'`);
}

function wayOf({ way, target: name, services }: TransferRequest): Way {
  const { calls } = transferWays[way];
  if (calls === "services") return serviceWay(name, services, "/join");
  if (calls === "enlisted") return serviceWay(name, services, "/local");
  if (calls === "services-keyed") return serviceWay(name, services, "/join", true);
  if (calls === "enlisted-caller") return enlistedCallerWay(name, services, poolOf(BANKS[0]));
  if (calls === "http") return httpWay(name);
  if (calls === "interactive") return interactiveWay(name);
  const commit = name === "local" ? commitLocally : name === "raw" ? commitManually : null;
  if (commit !== null) return wayBy((job) => commit(job).then(() => ({ kind: "committed" })));
  return clientWay(name === "embedded" ? embedded : connect(name), calls === "keyed" ? withKey : undefined);
}

async function forcedWritesOf(servers: readonly StartedServer[]): Promise<number> {
  const pages = await Promise.all(
    servers.map(async ({ address }) => (await fetch(`http://${address}/metrics`)).text()),
  );
  const counts = pages.join("\n").matchAll(/^nemcon_forced_write_duration_seconds_count\S* (\d+)$/gm);
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}

let transfers = 0;

/** One cent from a random account of the first server to a random one of the second. */
function nextTransfer(): OneShot {
  const { rows, random } = accounts;
  const branches = transfer(random.between(1, rows), ADD, random.between(1, rows));
  return oneShot("transfer", (transfers += 1), branches);
}

async function sums(): Promise<number[]> {
  const sumAt = async (participant: string): Promise<number> =>
    Number((await poolOf(participant).query<{ sum: string }>("SELECT sum(balance) FROM account")).rows[0]?.sum);
  return Promise.all(Object.keys(accounts.urls).map(sumAt));
}

/** Ways share the tables and the clusters, so balances and forced writes are read around each turn. */
function begin(request: TransferRequest): TurnTaker<TransferMeasurement> {
  const { way, round, target, servers } = request;
  const sender = keptWay(`${way} ${target}`, () => wayOf(request));
  const turns = new TurnSums(servers);
  const counts = { concurrency: 0, forcedWrites: 0, compared: 0 };
  const violations: string[] = [];
  return {
    takeTurn: async (loop) => {
      const [before, writesBefore] = await Promise.all([sums(), forcedWritesOf(servers)]);
      const answers = await turns.add(sender, loop, nextTransfer);
      const moved = async (): Promise<number[]> => (await sums()).map((sum, at) => Math.abs(sum - (before[at] ?? 0)));
      const check = await checkTransfers([answers], moved);
      counts.concurrency = loop.concurrency;
      counts.forcedWrites += (await forcedWritesOf(servers)) - writesBefore;
      counts.compared += check.compared;
      violations.push(...check.violations);
    },
    finish: () => {
      const totals = turns.totals();
      const perSecond = (totals.committed * 1_000) / totals.windowMs;
      const coordinatorCpuMs = totals.cpuMs["coordinator"] ?? Number.NaN;
      return { way, round, perSecond, ...counts, ...totals, coordinatorCpuMs, violations };
    },
  };
}

export const methods = {
  ...loadMethods(begin),

  open: (given: Accounts): void => {
    accounts = { ...given, random: new SeededRandom(given.seed) };
    transfers = given.firstNumber;
  },

  /** Starts a coordinator and participants in this process. */
  embed: async (directory: string): Promise<void> => {
    const { embed } = await import("../../../embedded/index.ts");
    embedded = await embed({ directory, participants: accounts.urls, coordinator: { cluster: "embedded" } });
  },
};
