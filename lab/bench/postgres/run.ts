/** `nemcon bench --databases postgres`: transfers over two PostgreSQL servers, against what a service would do without it. */

import { mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { spreadOf } from "../../index.ts";
import { Processes, type StartedWorker } from "../processes.ts";
import type { Figure } from "../report/figures.ts";
import { within, type BenchOptions, type BenchReport } from "../run.ts";
import type { TransferRequest, TransferResult } from "./load.ts";
import { withServers } from "./with-servers.ts";

export const transferWays = {
  local: "two local commits, not atomic",
  raw: "manual two-phase commit, no log",
  single: "nemcon, convoys off",
  convoys: "nemcon",
  "services-local": "two services, not atomic",
  "services-raw": "two services, manual two-phase commit, no log",
  tickets: "two services, nemcon's tickets",
} as const;
export type TransferWay = keyof typeof transferWays;

export interface TransferMeasurement extends TransferResult {
  readonly way: TransferWay;
  readonly concurrency: number;
  readonly round: number;
  readonly perSecond: number;
}

export interface PostgresReport extends Pick<
  BenchReport,
  "verdict" | "startedAt" | "elapsedSeconds" | "machine" | "rounds" | "seconds"
> {
  readonly figures: readonly (Omit<Figure, "name"> & { readonly name: string })[];
  readonly measurements: readonly TransferMeasurement[];
}

export interface PostgresBenchOptions extends Omit<BenchOptions, "only" | "profile" | "plant"> {
  /** A free port for each of the two servers. */
  readonly ports: readonly number[];
}

const CONCURRENCIES = [1, 8, 32, 128];
const WARM_UP_PART = 0.25;
/** How many transactions compile the code of each way. */
const WARM = 10_000;
/** Fewer for services, since each has several calls and statements. */
const WARM_SERVICES = 2_500;

type Target = Pick<TransferRequest, "way" | "byServices">;

/** @throws the signal's reason; NemconError if PostgreSQL is not installed, or a process ends too early */
export async function benchPostgres(options: PostgresBenchOptions): Promise<PostgresReport> {
  const { rounds, seconds } = options;
  const { result: measurements, ...run } = await withServers(options, (servers, directory) =>
    within(options, new Processes(directory), async (processes) => {
      const urls = Object.fromEntries(servers.map(({ url }, at) => [`bank-${at + 1}`, url]));
      const load = processes.worker("load", "postgres");
      const services: Record<string, string> = {};
      for (const [name, url] of Object.entries(urls))
        services[name] = await processes.worker(`${name}-service`, "service").call("serve", url);
      await load.call("create", { urls, services, rows: options.workload.records, seed: options.workload.seed });
      const [single, convoys] = await Promise.all([
        startCluster(processes, join(directory, "single"), urls, ["--convoy-after", "0"]),
        startCluster(processes, join(directory, "convoys"), urls, []),
      ]);
      for (const address of [single, convoys]) await load.call("reach", address);
      return allRounds(options, load, {
        local: { way: "local", byServices: false },
        raw: { way: "raw", byServices: false },
        single: { way: single, byServices: false },
        convoys: { way: convoys, byServices: false },
        "services-local": { way: "local", byServices: true },
        "services-raw": { way: "raw", byServices: true },
        tickets: { way: convoys, byServices: true },
      });
    }),
  );
  return {
    verdict: measurements.every(({ violations }) => violations.length === 0) ? "valid" : "invalid",
    ...run,
    rounds,
    seconds,
    figures: [
      figure(measurements, "raw", 32, 1.5),
      figure(measurements, "raw", 128, 1.5),
      figure(measurements, "local", 128, 1),
    ],
    measurements,
  };
}

/** @returns the coordinator's address */
async function startCluster(
  processes: Processes,
  directory: string,
  urls: Readonly<Record<string, string>>,
  flags: readonly string[],
): Promise<string> {
  mkdirSync(directory);
  const common = ["--cluster", basename(directory), "--listen", "127.0.0.1:0"];
  const start = (role: string, name: string, more: readonly string[]) =>
    processes.server(directory, name, [role, ...common, "--directory", join(directory, name), ...more]);
  const { address } = await start("coordinator", "coordinator", flags);
  for (const [name, url] of Object.entries(urls))
    await start("participant", name, ["--coordinators", address, "--database", url]);
  return address;
}

async function allRounds(
  { rounds, seconds, warmUpSeconds, progress }: PostgresBenchOptions,
  load: StartedWorker,
  targets: Readonly<Record<TransferWay, Target>>,
): Promise<TransferMeasurement[]> {
  const ways = Object.keys(transferWays) as TransferWay[];
  const warmed = warmUpSeconds > 0 ? ways : [];
  const steps = warmed.length + rounds * CONCURRENCIES.length * ways.length;
  let step = 0;
  const run = (way: TransferWay, what: string, loop: Pick<TransferRequest, "concurrency" | "first">) => {
    progress((step += 1), steps, `${what}: ${transferWays[way]}, ${loop.concurrency}`);
    const times = { warmUpMs: seconds * 1_000 * WARM_UP_PART, measureMs: seconds * 1_000 };
    return load.call<TransferResult>("run", { ...targets[way], ...times, ...loop } satisfies TransferRequest);
  };
  for (const way of warmed) {
    const count = targets[way].byServices ? WARM_SERVICES : WARM;
    await run(way, "warm-up", { concurrency: 32, first: Math.ceil(count * Math.min(1, warmUpSeconds)) });
  }
  const measurements: TransferMeasurement[] = [];
  for (let round = 1; round <= rounds; round += 1)
    for (const concurrency of CONCURRENCIES)
      for (const way of ways) {
        const result = await run(way, `round ${round} of ${rounds}`, { concurrency });
        measurements.push({
          ...result,
          way,
          concurrency,
          round,
          perSecond: (result.committed * 1_000) / result.windowMs,
        });
      }
  return measurements;
}

/** nemcon's rate divided by that of another way in the same round. */
function figure(
  measurements: readonly TransferMeasurement[],
  other: TransferWay,
  underWay: number,
  target: number,
): PostgresReport["figures"][number] {
  const rates = (wanted: TransferWay): number[] =>
    measurements
      .filter(({ way, concurrency }) => way === wanted && concurrency === underWay)
      .map(({ perSecond }) => perSecond);
  const rounds = rates("convoys").map((rate, at) => rate / (rates(other)[at] ?? Number.NaN));
  const spread = spreadOf(rounds);
  return {
    name: `${other}-${underWay}`,
    unit: "ratio",
    meaning: `transactions a second of nemcon / of ${transferWays[other]}, ${underWay} at a time`,
    direction: "at least",
    target,
    later: null,
    rounds,
    spread,
    reached: spread === null ? null : spread.median >= target,
    invalid: null,
  };
}
