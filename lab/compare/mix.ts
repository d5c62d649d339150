/** The strikes that a fault consists of: one, or for `mix` several that the seed chooses. */

import { SeededRandom } from "../index.ts";
import type { ComparedFaultName, SingleFault } from "./faults.ts";
import type { CompareOptions } from "./plan.ts";

export interface PlannedStrike {
  readonly fault: SingleFault;
  readonly outageMs: number;
}

const MIXED: readonly SingleFault[] = [
  "coordinator-loss",
  "partition",
  "one-way-partition",
  "pause",
  "participant-crash",
  "acceptor-loss",
  "acceptor-majority-loss",
  "machine-loss",
];
const STRIKES = 4;

/** Every protocol and every repetition meets the same strikes, so that their figures can be compared. */
export function strikesOf(
  fault: ComparedFaultName,
  { seed, outageMs, databases }: Pick<CompareOptions, "seed" | "outageMs" | "databases">,
): PlannedStrike[] {
  if (fault === "none") return [];
  if (fault !== "mix") return [{ fault, outageMs }];
  const random = new SeededRandom(seed);
  const left: SingleFault[] = databases === "postgres" ? [...MIXED, "database-crash"] : [...MIXED];
  return Array.from({ length: STRIKES })
    .flatMap(() => left.splice(random.between(0, left.length - 1), 1))
    .map((drawn) => ({ fault: drawn, outageMs: (outageMs * random.between(5, 10)) / 10 }));
}
