/** What is known before a comparison starts: whether this machine can run it, and how long it takes. */

import { existsSync } from "node:fs";
import { usage } from "../../runtime/base/errors/index.ts";
import { SmallDisk } from "../cluster/index.ts";
import { SHARED_2PC } from "./contenders.ts";
import type { ComparedFaultName } from "./faults.ts";
import { CALM_MS, WARM_UP_MS } from "./measure.ts";
import { strikesOf } from "./mix.ts";
import { clusterDirectory, clusterPlansOf, contestantsOf, leavesCold, type CompareOptions } from "./plan.ts";
import { requirePostgres } from "./postgres/server.ts";

const START_MS = { sqlite: 6_000, postgres: 12_000 } as const;
/** Aiming, restarting servers, and waiting for the last answers. */
const AROUND_STRIKE_MS = 3_000;

export function mayMount(): boolean {
  const disk = SmallDisk.mount(1);
  disk?.unmount();
  return disk !== null;
}

/** @throws NemconError USAGE, DATABASE_UNUSABLE */
export async function checkRunnable(options: CompareOptions): Promise<void> {
  const plans = clusterPlansOf(options);
  if (options.databases === "postgres")
    await requirePostgres(options.isEnlisted ? "--enlisted" : "--databases postgres");
  if (plans.some(({ journal }) => journal === "shared")) await requirePostgres(SHARED_2PC);
  if (plans.some(({ faults }) => faults.includes("full-disk")) && !mayMount())
    throw usage("The fault full-disk needs the right to mount a small disk: run it as root on Linux, or leave it out.");
  // A workload checks its name and its file when it is made.
  contestantsOf(options, ["2pc"]);
  for (const [number, { journal }] of plans.entries()) {
    const directory = clusterDirectory(options, number);
    if (directory !== null && existsSync(directory) && (options.databases === "postgres" || journal === "shared"))
      throw usage(
        `${directory} has the journals of an earlier comparison, which do not fit a new PostgreSQL. Choose another --directory.`,
      );
  }
}

/** How long the load runs under a fault. */
export function loadMs(fault: ComparedFaultName, options: CompareOptions): number {
  if (fault === "none") return options.outageMs + 2 * CALM_MS;
  return strikesOf(fault, options).reduce((sum, { outageMs }) => sum + outageMs + AROUND_STRIKE_MS + CALM_MS, CALM_MS);
}

export function comparisonMs(options: CompareOptions): number {
  let totalMs = 0;
  for (const { faults, journal } of clusterPlansOf(options)) {
    totalMs += START_MS[options.databases] + WARM_UP_MS;
    for (const fault of faults)
      totalMs += options.repeat * (loadMs(fault, options) + (leavesCold(fault, journal) ? WARM_UP_MS : 0));
  }
  return totalMs;
}
