/** The client process of `nemcon bench --databases postgres`: it moves money from one server to the other in several ways. */

import pg, { type Pool, type PoolClient } from "pg";
import { connect } from "../../../client/index.ts";
import type { EmbeddedClient } from "../../../embedded/index.ts";
import { oneShot, SeededRandom, type OneShot } from "../../index.ts";
import { machineCpuMs, processCpuMs } from "../cpu.ts";
import { drive, type Driven, type Loop } from "../drive.ts";
import type { StartedServer } from "../processes.ts";
import { clientWay, untilCommitted, withKey } from "../ways/library.ts";
import type { Way } from "../ways/way.ts";
import { httpWay, interactiveWay, wayBy } from "./client-ways.ts";
import { enlistedCallerWay, serviceWay } from "./service-ways.ts";
import { CONNECTIONS } from "./service.ts";

export interface Accounts {
  /** By participant: the address of its database. */
  readonly urls: Readonly<Record<string, string>>;
  /** By participant: the address of the service that has its database. */
  readonly services: Readonly<Record<string, string>>;
  /** The same services with an enlisted pool, in processes of their own, so that the others bear none of its cost. */
  readonly enlisted: Readonly<Record<string, string>>;
  readonly rows: number;
  readonly seed: number;
}

export interface TransferRequest extends Loop {
  /** `local`: a commit on each server. `raw`: manual two-phase commit. `embedded`: all nodes in this process. Otherwise a coordinator's address. */
  readonly way: string;
  /** How the statements get there. `keyed`: a submit with a key. From `services` on, services run them. */
  readonly calls:
    | "submit"
    | "keyed"
    | "http"
    | "interactive"
    | "services"
    | "join-pg"
    | "services-keyed"
    | "enlisted"
    | "enlisted-caller";
  /** nemcon's processes, the coordinator first. */
  readonly servers: readonly StartedServer[];
}

export interface TransferResult extends Driven {
  readonly machineCpuMs: number;
  /** NaN: there is no such process. */
  readonly coordinatorCpuMs: number;
  /** Of nemcon's processes, for all the answers that were compared. */
  readonly forcedWrites: number;
  /** How many answers were compared with the databases, and the contradictions. */
  readonly compared: number;
  readonly violations: readonly string[];
}

const ADD = "UPDATE account SET balance = balance + $1 WHERE id = $2";

let accounts: Accounts & { readonly random: SeededRandom };
let embedded: EmbeddedClient;
const pools = new Map<string, Pool>();
const ways = new Map<string, Way>();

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
async function commitByHand({ number, branches }: OneShot): Promise<void> {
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

function wayOf({ way: name, calls }: TransferRequest): Way {
  if (calls === "services") return serviceWay(name, accounts.services, "/join");
  if (calls === "join-pg") return serviceWay(name, accounts.services, "/join-pg");
  if (calls === "enlisted") return serviceWay(name, accounts.enlisted, "/local");
  if (calls === "services-keyed") return serviceWay(name, accounts.services, "/join", true);
  if (calls === "enlisted-caller") return enlistedCallerWay(name, accounts.enlisted, poolOf("bank-1"));
  if (calls === "http") return httpWay(name);
  if (calls === "interactive") return interactiveWay(name);
  const commit = name === "local" ? commitLocally : name === "raw" ? commitByHand : null;
  if (commit !== null) return wayBy((job) => commit(job).then(() => "committed"));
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
  const { urls, rows, random } = accounts;
  const branches = Object.keys(urls).map((participant, at) => ({
    participant,
    operations: [{ sql: ADD, parameters: [at === 0 ? -1 : 1, random.between(1, rows)], expect: { rows: 1 } }],
  }));
  return oneShot("transfer", (transfers += 1), branches);
}

async function sums(): Promise<number[]> {
  const sumAt = async (participant: string): Promise<number> =>
    Number((await poolOf(participant).query<{ sum: string }>("SELECT sum(balance) FROM account")).rows[0]?.sum);
  return Promise.all(Object.keys(accounts.urls).map(sumAt));
}

export const methods = {
  create: async (given: Accounts): Promise<void> => {
    accounts = { ...given, random: new SeededRandom(given.seed) };
    for (const pool of Object.keys(given.urls).map(poolOf)) {
      // Room in each page, as for any table that is updated often.
      await pool.query("CREATE TABLE account (id int PRIMARY KEY, balance bigint NOT NULL) WITH (fillfactor = 80)");
      await pool.query("INSERT INTO account SELECT generate_series(1, $1::int), 0", [given.rows]);
      await pool.query("CREATE TABLE entry (transfer int PRIMARY KEY, account int NOT NULL, cents int NOT NULL)");
      await pool.query("VACUUM ANALYZE account");
    }
  },

  /** For a second client process, whose transfers need numbers of their own. */
  share: (given: Accounts): void => {
    accounts = { ...given, random: new SeededRandom(given.seed) };
    transfers = 2 ** 30;
  },

  /** Starts a coordinator and participants in this process. */
  embed: async (directory: string): Promise<void> => {
    const { embed } = await import("../../../embedded/index.ts");
    embedded = await embed({ directory, participants: accounts.urls, coordinator: { cluster: "embedded" } });
  },

  /** Waits until a coordinator reaches every database. */
  reach: async (address: string): Promise<void> => {
    const branches = Object.keys(accounts.urls).map((participant) => ({
      participant,
      operations: [{ sql: "SELECT 1" }],
    }));
    await untilCommitted(connect(address), branches);
  },

  run: async (request: TransferRequest): Promise<TransferResult> => {
    const name = `${request.way} ${request.calls}`;
    const way = ways.get(name) ?? wayOf(request);
    ways.set(name, way);
    const before = await sums();
    const writesBefore = await forcedWritesOf(request.servers);
    const edges: (readonly number[])[] = [];
    const used = (which: number): number => (edges[1]?.[which] ?? Number.NaN) - (edges[0]?.[which] ?? 0);
    const told = { committed: 0, aborted: 0, unknown: 0 };
    const driven = await drive(way, request, {
      next: nextTransfer,
      hear: (_, answer) => void (told[answer] += 1),
      edge: () => void edges.push([machineCpuMs(), processCpuMs(request.servers[0]?.pid ?? 0)]),
    });
    // Read at once: an answer comes only when its changes can be seen.
    const moved = (await sums()).map((sum, at) => Math.abs(sum - (before[at] ?? 0)));
    const isRight = told.unknown === 0 && moved.every((cents) => cents === told.committed);
    const violation = `${told.committed} transfers committed and ${told.unknown} are unknown, and the sums moved by ${moved.join(" and ")}`;
    return {
      ...driven,
      machineCpuMs: used(0),
      coordinatorCpuMs: used(1),
      forcedWrites: (await forcedWritesOf(request.servers)) - writesBefore,
      compared: told.committed + told.aborted,
      violations: isRight ? [] : [violation],
    };
  },
};
