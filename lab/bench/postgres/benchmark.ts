/** `nemcon bench --databases postgres`: transfers over two PostgreSQL servers, against what a service would do without it. */

import { join } from "node:path";
import { accountsSchema, BANKS } from "../databases/accounts.ts";
import type { BenchDatabases } from "../databases/connections.ts";
import { withServers } from "../databases/with-servers.ts";
import { BenchCluster } from "../harness/cluster.ts";
import { beginIn, inTurns, runCount, runRounds, type RoundStep, type TurnPlan } from "../harness/rounds.ts";
import type { Benchmark } from "../harness/run.ts";
import { withStage, type Stage } from "../harness/stage.ts";
import { comparedGroups, postgresChecks, postgresFigures, type PostgresResults } from "./figures.ts";
import type { Accounts, TransferRequest } from "./load.ts";
import { measureSidecar } from "./sidecar.ts";
import { snapshotHolder, type SnapshotAge } from "./snapshot.ts";
import { postgresOutline } from "./tables.ts";
import {
  CONCURRENCIES,
  postgresParts,
  servicesOf,
  transferWays,
  type BenchServiceKind,
  type TransferMeasurement,
  type TransferWay,
} from "./ways.ts";

export interface PostgresBenchOptions {
  /** Whether a snapshot stays open in each database, from the first round on. */
  readonly openSnapshot?: boolean;
  /** Measures something else on the same databases, in turns with the rounds. */
  readonly afterRound?: (urls: readonly string[]) => Promise<void>;
}

/** How many transactions compile the code of each way. */
const WARM = 10_000;
/** Fewer where each has several calls, or is slow for another reason. */
const WARM_SLOW = 2_500;
/** How many transactions are in flight during the warm-up and the profile. */
const LOADED = 32;
/** Each turn also costs two scans of the accounts, which shorter turns would add to the length of a run. */
const TURN_MS = 500;
/** For ways whose latency is a tenth of a second or more: a turn must be several times as long as a transaction. */
const LONG_TURN_MS = 1_000;
const ENTRIES = "CREATE TABLE entry (transfer int PRIMARY KEY, account int NOT NULL, cents int NOT NULL)";

type Urls = Accounts["urls"];

export function postgresBenchmark(options: PostgresBenchOptions = {}): Benchmark<PostgresResults> {
  return {
    parts: postgresParts,
    profiledPart: (only) =>
      (only.has("tickets") ? null : [...only].findLast((part) => part in transferWays)) ?? "tickets",
    measure: (run) =>
      withServers(run, (databases) => withStage(run, "postgres", (stage) => measure(stage, databases, options))),
    checks: postgresChecks,
    figures: postgresFigures,
    outline: postgresOutline,
  };
}

async function measure(
  stage: Stage,
  databases: BenchDatabases,
  options: PostgresBenchOptions,
): Promise<PostgresResults> {
  const { only, seconds, warmUpSeconds, workload } = stage;
  const schema = [...accountsSchema(workload.records), ENTRIES];
  const banks = await Promise.all(databases.servers.map((url) => databases.open(url, schema)));
  const urls = Object.fromEntries(BANKS.map((name, at) => [name, banks[at]?.url ?? ""]));
  const ways = (Object.keys(transferWays) as TransferWay[]).filter((way) => only.has(way));
  const begin = await setUp(stage, ways, urls);

  const warmUp = ways.map((way): RoundStep<unknown> => {
    const { title, commit, calls } = transferWays[way];
    const count = (calls === "submit" && commit !== "paxos" ? WARM : WARM_SLOW) * Math.min(1, warmUpSeconds);
    return { title, run: async (round) => [await runCount(await begin(way, round), LOADED, count)] };
  });
  const steps = (stage.profiles === null ? CONCURRENCIES : [LOADED]).flatMap((concurrency) =>
    comparedGroups(ways, concurrency).map((group): RoundStep<TransferMeasurement> => ({
      title: `${group.join(", ")}; ${concurrency} in flight`,
      run: (round) => inTurns(group, (way) => begin(way, round), planOf(group, concurrency, round, seconds)),
    })),
  );
  const { openSnapshot = false, afterRound } = options;
  const snapshot: SnapshotAge[] = [];
  if (openSnapshot) {
    const hold = snapshotHolder(databases, banks);
    steps.unshift(sideStep("the snapshot", async (round) => snapshot.push(await hold(round))));
  }
  if (afterRound !== undefined) steps.push(sideStep("other systems", () => afterRound(databases.servers)));

  const measurements = await runRounds(stage, steps, warmUp);
  measurements.sort(
    (a, b) => a.round - b.round || a.concurrency - b.concurrency || ways.indexOf(a.way) - ways.indexOf(b.way),
  );
  const measuring = () => Promise.race([measureSidecar(stage, urls), stage.interrupted]);
  const sidecar = only.has("sidecar") ? await stage.earlyEnd.attempt(measuring) : null;
  return { measurements, sidecar: sidecar ?? [], snapshot };
}

/** A step that adds no measurement. */
function sideStep(title: string, act: (round: number) => Promise<unknown>): RoundStep<never> {
  return { title, run: (round) => act(round).then(() => []) };
}

function planOf(group: readonly TransferWay[], concurrency: number, round: number, seconds: number): TurnPlan {
  const isSlow = concurrency > (group.some((way) => servicesOf(way) !== undefined) ? 1 : LOADED);
  const turnMs = isSlow ? LONG_TURN_MS : TURN_MS;
  // Every turn also warms up until as many transactions are answered as are in flight.
  const firstMs = (seconds * 1_000) / (group.length === 1 ? 4 : 10);
  return { round, seconds, concurrency, turnMs, warmUpMs: (measureMs) => [firstMs, measureMs / 20] };
}

/** Starts only the processes that these ways need. @returns what begins a measurement of one of them */
async function setUp(stage: Stage, ways: readonly TransferWay[], urls: Urls) {
  const { load, processes, workload } = stage;
  const accounts: Accounts = { urls, rows: workload.records, seed: workload.seed, firstNumber: 0 };
  await load.call("open", accounts);
  // `enlist` patches the `fetch` of its process, which must not slow the other ways.
  const caller = ways.includes("enlisted-caller") && ways.length > 1 ? processes.worker("caller", "postgres") : load;
  if (caller !== load) await caller.call("open", { ...accounts, firstNumber: 2 ** 30 });
  const services = new Map<BenchServiceKind | undefined, Urls>();
  for (const kind of new Set(ways.flatMap((way) => servicesOf(way) ?? [])))
    services.set(kind, await startServices(stage, urls, kind));
  const commits = [...new Set(ways.map((way) => transferWays[way].commit))];
  const clusters = await Promise.all(commits.map((commit) => startCluster(stage, commit, urls)));
  return (way: TransferWay, round: number) => {
    const { commit } = transferWays[way];
    const { address: target, servers } = clusters[commits.indexOf(commit)] ?? { address: commit, servers: [] };
    const request: TransferRequest = { way, round, target, servers, services: services.get(servicesOf(way)) ?? {} };
    return beginIn<TransferMeasurement>(way === "enlisted-caller" ? caller : load, request);
  };
}

/** @returns by participant: the address of its service */
async function startServices({ processes }: Stage, urls: Urls, kind: BenchServiceKind): Promise<Urls> {
  const services: Record<string, string> = {};
  for (const [name, url] of Object.entries(urls)) {
    const worker = processes.worker(`${name}-${kind}`, "service");
    services[name] = await worker.call("serve", { url, isEnlisted: kind === "enlisted" });
  }
  return services;
}

/** @param name `commit` of a way's plan @returns null if it needs no server processes */
async function startCluster(stage: Stage, name: string, databases: Urls): Promise<BenchCluster | null> {
  if (name === "embedded") await stage.load.call("embed", join(stage.directory, name));
  if (name === "local" || name === "raw" || name === "embedded") return null;
  const flags = (role: string) => (name !== "single" && role === "coordinator" ? ["--convoy-after", "4"] : []);
  const cluster = await BenchCluster.start(stage, { name, databases, flags, hasAcceptors: name === "paxos" });
  await cluster.reach();
  return cluster;
}
