/** The memory of a sidecar over PostgreSQL: after its start, and after submits by HTTP. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { spreadOf } from "../../index.ts";
import { processMiB } from "../cpu.ts";
import type { Processes, StartedWorker } from "../processes.ts";
import type { BenchOptions } from "../run.ts";
import type { TransferResult } from "./load.ts";
import type { TransferFigure } from "./ways.ts";

export interface SidecarMeasurement extends Pick<TransferResult, "compared" | "violations"> {
  readonly idleMiB: number;
  readonly loadedMiB: number;
}

export interface SidecarRun extends Pick<BenchOptions, "rounds" | "seconds"> {
  readonly processes: Processes;
  readonly load: StartedWorker;
  readonly directory: string;
  /** By participant. The first one is the sidecar. */
  readonly urls: Readonly<Record<string, string>>;
  readonly onRound: (number: number) => void;
}

/** For each second of a round: how many submits pass through the sidecar, and how long it is idle before, in milliseconds. */
const [SUBMITS, IDLE_MS] = [1_500, 2_500];

/** Each round has a process of its own. */
export async function measureSidecar(run: SidecarRun): Promise<SidecarMeasurement[]> {
  const { processes, load, directory, rounds, seconds } = run;
  const [own, ...others] = Object.entries(run.urls);
  if (own === undefined) return [];
  mkdirSync(directory);
  const common = (name: string) => [
    "--cluster",
    "sidecar",
    "--listen",
    "127.0.0.1:0",
    "--directory",
    join(directory, name),
  ];
  const coordinator = await processes.server(directory, "coordinator", ["coordinator", ...common("coordinator")]);
  const argsOf = ([name, url]: readonly [string, string]) => [
    ...common(name),
    "--coordinators",
    coordinator.address,
    "--database",
    url,
  ];
  for (const other of others) await processes.server(directory, other[0], ["participant", ...argsOf(other)]);
  const measurements: SidecarMeasurement[] = [];
  for (let number = 1; number <= rounds; number += 1) {
    run.onRound(number);
    const { pid, address } = await processes.sidecar("sidecar", ["--node", own[0], ...argsOf(own)]);
    await setTimeout(IDLE_MS * seconds);
    const idleMiB = processMiB(pid);
    await load.call("reach", coordinator.address);
    const loop = { concurrency: 32, first: Math.ceil(SUBMITS * seconds), warmUpMs: 0, measureMs: 0 };
    const { compared, violations } = await load.call<TransferResult>("run", {
      way: address,
      calls: "http",
      servers: [],
      ...loop,
    });
    measurements.push({ idleMiB, loadedMiB: processMiB(pid), compared, violations });
    await processes.dismiss([pid]);
  }
  return measurements;
}

export function sidecarFigures(measurements: readonly SidecarMeasurement[], seconds: number): TransferFigure[] {
  const figure = (name: string, when: string, target: number, rounds: readonly number[]): TransferFigure => {
    const spread = spreadOf(rounds);
    return {
      name,
      unit: "MiB",
      meaning: `resident memory of a sidecar ${when}`,
      direction: "at most",
      target,
      later: null,
      rounds,
      spread,
      reached: spread === null ? null : spread.median <= target,
      invalid: null,
    };
  };
  if (measurements.length === 0) return [];
  const submits = Math.ceil(SUBMITS * seconds).toLocaleString("en-US");
  return [
    figure(
      "sidecar-mib",
      "that has had no request",
      100,
      measurements.map(({ idleMiB }) => idleMiB),
    ),
    figure(
      "sidecar-mib-loaded",
      `after ${submits} submits, 32 at a time`,
      150,
      measurements.map(({ loadedMiB }) => loadedMiB),
    ),
  ];
}
