/** `nemcon bench --databases postgres`: transfers over two PostgreSQL servers, against what a service would do without it. */

import { mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { Processes, type StartedServer, type StartedWorker } from "../processes.ts";
import { within, type BenchOptions, type BenchReport } from "../run.ts";
import type { TransferRequest, TransferResult } from "./load.ts";
import { measureSidecar, sidecarFigures, type SidecarMeasurement } from "./sidecar.ts";
import {
  CONCURRENCIES,
  transferFigures,
  transferWays,
  type TransferFigure,
  type TransferMeasurement,
  type TransferWay,
} from "./ways.ts";
import { withServers } from "./with-servers.ts";

export interface PostgresReport extends Pick<
  BenchReport,
  "verdict" | "startedAt" | "elapsedSeconds" | "machine" | "rounds" | "seconds"
> {
  readonly figures: readonly TransferFigure[];
  readonly measurements: readonly TransferMeasurement[];
  readonly sidecar: readonly SidecarMeasurement[];
}

export interface PostgresBenchOptions extends Omit<BenchOptions, "profile" | "plant"> {
  /** A free port for each of the two servers. */
  readonly ports: readonly number[];
  /** Measures something else on the same databases, in turns with the rounds. */
  readonly afterRound?: (urls: readonly string[]) => Promise<void>;
}

const WARM_UP_PART = 0.25;
/** How many transactions compile the code of each way. */
const WARM = 10_000;
/** Fewer where each has several calls, or is slow for another reason. */
const WARM_SLOW = 2_500;
/** 2F + 1 with F = 1. */
const ACCEPTORS = ["acceptor-1", "acceptor-2", "acceptor-3"];

type Target = Pick<TransferRequest, "way" | "servers">;

/** @throws the signal's reason; NemconError if PostgreSQL is not installed, or a process ends too early */
export async function benchPostgres(options: PostgresBenchOptions): Promise<PostgresReport> {
  const { rounds, seconds, only } = options;
  const ways = (Object.keys(transferWays) as TransferWay[]).filter((way) => only.has(way));
  const { result, ...run } = await withServers(options, (servers, directory) =>
    within(options, new Processes(directory), async (processes) => {
      const urls = Object.fromEntries(servers.map(({ url }, at) => [`bank-${at + 1}`, url]));
      const load = processes.worker("load", "postgres");
      const services = await startServices(processes, urls, false);
      const needsEnlisted = ways.some((way) => transferWays[way].calls.startsWith("enlisted"));
      const enlisted = needsEnlisted ? await startServices(processes, urls, true) : {};
      const accounts = { urls, services, enlisted, rows: options.workload.records, seed: options.workload.seed };
      await load.call("create", accounts);
      const caller = only.has("enlisted-caller") ? processes.worker("enlisted-caller", "postgres") : null;
      await caller?.call("share", accounts);
      const loadOf = (way: TransferWay): StartedWorker => (way === "enlisted-caller" ? caller : null) ?? load;
      const targetOf = async (commit: (typeof transferWays)[TransferWay]["commit"]): Promise<Target> => {
        if (commit === "embedded") await load.call("embed", join(directory, commit));
        if (commit === "local" || commit === "raw" || commit === "embedded") return { way: commit, servers: [] };
        const started = await startCluster(processes, join(directory, commit), urls);
        const way = started[0]?.address ?? "";
        await load.call("reach", way);
        return { way, servers: started };
      };
      const commits = [...new Set(ways.map((way) => transferWays[way].commit))];
      const targets = new Map(await Promise.all(commits.map(async (each) => [each, await targetOf(each)] as const)));
      const more = only.has("sidecar") ? rounds : 0;
      let steps = 0;
      const progress: BenchOptions["progress"] = (step, all, what) =>
        options.progress(step, (steps = all) + more, what);
      const measurements = await allRounds({ ...options, progress }, loadOf, ways, targets, Object.values(urls));
      const onRound = (number: number): void =>
        progress(steps + number, steps, `round ${number} of ${rounds}: a sidecar`);
      const ofSidecar = { processes, load, directory: join(directory, "sidecar"), urls, rounds, seconds, onRound };
      return { measurements, sidecar: more === 0 ? [] : await measureSidecar(ofSidecar) };
    }),
  );
  const { measurements, sidecar } = result;
  return {
    verdict: [...measurements, ...sidecar].every(({ violations }) => violations.length === 0) ? "valid" : "invalid",
    ...run,
    rounds,
    seconds,
    figures: [...transferFigures(measurements), ...sidecarFigures(sidecar, seconds)],
    measurements,
    sidecar,
  };
}

/** @returns by participant: the address of its service */
async function startServices(
  processes: Processes,
  urls: Readonly<Record<string, string>>,
  isEnlisted: boolean,
): Promise<Record<string, string>> {
  const services: Record<string, string> = {};
  for (const [name, url] of Object.entries(urls)) {
    const worker = processes.worker(`${name}-${isEnlisted ? "enlisted" : "service"}`, "service");
    services[name] = await worker.call("serve", { url, isEnlisted });
  }
  return services;
}

/** @param directory its name is that of the cluster (ways.ts) @returns the coordinator, then the others */
async function startCluster(
  processes: Processes,
  directory: string,
  urls: Readonly<Record<string, string>>,
): Promise<StartedServer[]> {
  mkdirSync(directory);
  const cluster = basename(directory);
  const common = ["--cluster", cluster, "--listen", "127.0.0.1:0"];
  const start = (role: string, name: string, more: readonly string[]) =>
    processes.server(directory, name, [role, ...common, "--directory", join(directory, name), ...more]);
  const acceptors = await Promise.all(
    (cluster === "paxos" ? ACCEPTORS : []).map((name) => start("acceptor", name, [])),
  );
  const coordinator = await start("coordinator", "coordinator", [
    ...(cluster === "single" ? ["--convoy-after", "0"] : []),
    ...(cluster === "paxos"
      ? ["--acceptors", acceptors.map(({ name, address }) => `${name}@${address}`).join(",")]
      : []),
  ]);
  const started = [coordinator, ...acceptors];
  for (const [name, url] of Object.entries(urls))
    started.push(await start("participant", name, ["--coordinators", coordinator.address, "--database", url]));
  return started;
}

async function allRounds(
  { rounds, seconds, warmUpSeconds, progress, afterRound }: PostgresBenchOptions,
  loadOf: (way: TransferWay) => StartedWorker,
  ways: readonly TransferWay[],
  targets: ReadonlyMap<string, Target>,
  urls: readonly string[],
): Promise<TransferMeasurement[]> {
  const warmed = warmUpSeconds > 0 ? ways : [];
  const round = CONCURRENCIES.flatMap((concurrency) =>
    ways.filter((way) => transferWays[way].underWay.includes(concurrency)).map((way) => ({ way, concurrency })),
  );
  const steps = warmed.length + rounds * round.length;
  let step = 0;
  const run = (way: TransferWay, what: string, loop: Pick<TransferRequest, "concurrency" | "first">) => {
    const { title, commit, calls } = transferWays[way];
    progress((step += 1), steps, `${what}: ${title}, ${loop.concurrency}`);
    const times = { warmUpMs: seconds * 1_000 * WARM_UP_PART, measureMs: seconds * 1_000 };
    return loadOf(way).call<TransferResult>("run", { ...targets.get(commit), calls, ...times, ...loop });
  };
  for (const way of warmed) {
    const { commit, calls } = transferWays[way];
    const count = calls === "submit" && commit !== "paxos" ? WARM : WARM_SLOW;
    await run(way, "warm-up", { concurrency: 32, first: Math.ceil(count * Math.min(1, warmUpSeconds)) });
  }
  const measurements: TransferMeasurement[] = [];
  for (let number = 1; number <= rounds; number += 1) {
    for (const { way, concurrency } of round) {
      const result = await run(way, `round ${number} of ${rounds}`, { concurrency });
      const perSecond = (result.committed * 1_000) / result.windowMs;
      measurements.push({ ...result, way, concurrency, round: number, perSecond });
    }
    await afterRound?.(urls);
  }
  return measurements;
}
