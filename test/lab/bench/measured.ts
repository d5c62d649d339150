/** Measurements and cases without processes. */

import { loadOf, type BenchCase, type RunningWay, type Way } from "../../../lab/bench/harness/case.ts";
import type { BenchMeasurement } from "../../../lab/bench/harness/measure.ts";
import { sumOf } from "../../../lab/bench/harness/tally.ts";

export function measurementOf(fields: Partial<BenchMeasurement>): BenchMeasurement {
  const latencyMs = { p50: 1, p90: 1, p99: 1, max: 1 };
  const values = { perSecond: 1, latencyMs, cpuMsPerCommit: {}, compared: 10, violations: [] };
  return { case: "a", situation: "", way: "subject", round: 1, ...sumOf([]), ...values, ...fields };
}

/** By default each of its turns has one commit in 10 ms. */
export function wayOf(name: string, running: Partial<RunningWay> = {}, fields: Partial<Way> = {}): Way {
  const turn = async () => ({ ...sumOf([]), committed: 1, windowMs: 10, latenciesMs: [10] });
  const start = async () => ({ processes: [], turn, check: async () => [], ...running });
  return { name, title: name, needs: [], start, ...fields };
}

export function caseOf(name: string, fields: Partial<BenchCase> = {}): BenchCase {
  return { name, title: name, load: loadOf(1), subject: wayOf("subject"), baseline: wayOf("baseline"), ...fields };
}
