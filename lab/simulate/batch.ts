/**
 * Runs many schedules of one kind, one after another, and adds up the results. Each thread of the simulator does this.
 */

import type { Protocols } from "./capabilities.ts";
import { joinHashes } from "./world/digest.ts";
import { faultNames, namesOf, type FaultName } from "./world/faults.ts";
import type { ScheduleViolation } from "./checks/judges.ts";
import { runSchedule, type RunOptions } from "./run.ts";
import { drawSchedule } from "./schedule/schedule.ts";
import type { FaultClass, WorkloadKind } from "./schedule/scheduled.ts";
import type { StorageKind } from "./setting.ts";

export interface Batch {
  readonly protocol: Protocols;
  /** The first seed. */
  readonly seed: number;
  readonly schedules: number;
  /** Absent: the faults under which the protocol is guaranteed to work. */
  readonly faults?: FaultClass;
  /** Absent: `operations`; in mixed runs, either one. */
  readonly workload?: WorkloadKind;
  /** Absent: local. */
  readonly storage?: StorageKind;
}

export interface BrokenSchedule {
  readonly protocol: Protocols;
  readonly seed: number;
  readonly violations: readonly ScheduleViolation[];
}

export interface Tally {
  readonly schedules: number;
  /** How many events there were: messages sent, delivered and lost, steps, writes, answers, crashes and starts. */
  readonly events: number;
  readonly faults: Readonly<Record<FaultName, number>>;
  readonly broken: readonly BrokenSchedule[];
  /** A hash of every event of every run, in the order of the seeds. */
  readonly hash: string;
}

/** @param options applied to each run */
export async function runBatch(batch: Batch, options: RunOptions = {}): Promise<Tally> {
  const { protocol, seed: first, schedules } = batch;
  const faults = noFaults();
  const broken: BrokenSchedule[] = [];
  const hashes: string[] = [];
  let events = 0;
  for (let seed = first; seed < first + schedules; seed += 1) {
    const outcome = await runSchedule(drawSchedule(protocol, seed, batch), options);
    events += outcome.events;
    hashes.push(outcome.hash);
    for (const fault of outcome.faults) for (const name of namesOf(fault)) faults[name] += 1;
    if (outcome.violations.length > 0) broken.push({ protocol, seed, violations: outcome.violations });
  }
  return { schedules, events, faults, broken, hash: joinHashes(hashes) };
}

/** @param tallies in the order of their seeds */
export function addTallies(tallies: readonly Tally[]): Tally {
  const faults = noFaults();
  for (const tally of tallies) for (const name of faultNames) faults[name] += tally.faults[name];
  return {
    schedules: tallies.reduce((sum, each) => sum + each.schedules, 0),
    events: tallies.reduce((sum, each) => sum + each.events, 0),
    faults,
    broken: tallies.flatMap(({ broken }) => broken),
    hash: joinHashes(tallies.map(({ hash }) => hash)),
  };
}

function noFaults(): Record<FaultName, number> {
  return Object.fromEntries(faultNames.map((name) => [name, 0])) as Record<FaultName, number>;
}
