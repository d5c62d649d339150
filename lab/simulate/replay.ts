/**
 * Runs a schedule once more so that people can look at it: as a diagram and as a trace, and shrunk if it breaks a rule.
 */

import { closeSync, openSync, writeSync } from "node:fs";
import { diagramOf, diagramText, mergeTraces, type TraceEvent, traceLine } from "../../protocols/trace/index.ts";
import { loadBugs } from "../load-bugs.ts";
import type { BrokenSchedule } from "./batch.ts";
import type { ScheduleViolation } from "./checks/judges.ts";
import { type RunOptions, runSchedule } from "./run.ts";
import { drawSchedule } from "./schedule/schedule.ts";
import type { FaultClass, WorkloadKind } from "./schedule/scheduled.ts";
import type { StorageKind } from "./setting.ts";
import { shrink } from "./shrink.ts";
import { describeSchedule } from "./schedule/story.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";

export interface ReplayOptions {
  readonly faults: FaultClass;
  /** null: the workload that the seed gives. */
  readonly workload: WorkloadKind | null;
  /** Default: local. */
  readonly storage?: StorageKind;
  /** The name of a planted bug; null: none. */
  readonly bug: string | null;
  /** The file for the trace; null: none is written. */
  readonly trace: string | null;
}

export interface Replayed {
  /** What was run, in lines of text. */
  readonly schedule: readonly string[];
  /** The run as a sequence diagram in text. */
  readonly diagram: string;
  readonly violations: readonly ScheduleViolation[];
  /** How many runs were needed to shrink the schedule. */
  readonly runs: number;
}

/** @param broken if it lists no violation, the schedule is run without being shrunk */
export async function replay(
  { protocol, seed, violations: [first] }: BrokenSchedule,
  { faults, workload, storage = "local", bug, trace: file }: ReplayOptions,
): Promise<Replayed> {
  const again = async (planted: RunOptions): Promise<Replayed> => {
    const drawn = drawSchedule(protocol, seed, { faults, storage, ...(workload === null ? {} : { workload }) });
    const shrunk = first === undefined ? null : await shrink(drawn, first.rule, planted);
    const schedule = shrunk?.schedule ?? drawn;
    const events: TraceEvent[] = [];
    const { violations } = await runSchedule(schedule, {
      ...planted,
      ...(first === undefined ? {} : { until: [first.rule] }),
      trace: (event) => events.push(event),
    });
    const trace = mergeTraces([events]);
    if (file !== null) writeTrace(file, trace);
    return {
      schedule: describeSchedule(schedule),
      diagram: diagramText(diagramOf(trace)),
      violations,
      runs: shrunk?.runs ?? 0,
    };
  };
  return bug === null ? again({}) : (await loadBugs()).withBug(bug, protocol, again);
}

/** @throws NemconError USAGE where the file can't be written */
export function writeTrace(file: string, events: readonly TraceEvent[]): void {
  try {
    const handle = openSync(file, "w");
    for (const event of events) writeSync(handle, traceLine(event));
    closeSync(handle);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new NemconError(
      "USAGE",
      `The trace can't be written to ${file}: ${why}. Name a file in a folder that is there.`,
    );
  }
}
