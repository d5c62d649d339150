/** A case is a feature, an interface and a size: one load on two ways, of which one is the baseline. */

import type { TimedProcess } from "../processes/usage.ts";
import type { Stage } from "./stage.ts";
import type { TurnTally } from "./tally.ts";

export interface CaseLoad {
  readonly inFlight: number;
  /** 1 is the usual size, and 10 is ten times that. */
  readonly size: number;
  /** Whether all transactions change one row. */
  readonly isHot: boolean;
  /** So many transactions arrive at random moments, whatever is in flight. Default: each answer begins the next one. */
  readonly perSecond?: number;
}

export interface TurnDemand extends CaseLoad {
  /** How long new transactions begin. */
  readonly durationMs: number;
}

/** The processes and databases of a way, while they run. */
export interface RunningWay {
  readonly processes: readonly TimedProcess[];
  readonly turn: (demand: TurnDemand) => Promise<TurnTally>;
  /** Compares the data with the answers since the last check. @returns the contradictions, as sentences */
  readonly check: (told: TurnTally, load: CaseLoad) => Promise<string[]>;
}

/** @returns what to install; null: nothing is missing */
export type Need = () => string | null;

export interface Way {
  readonly name: string;
  readonly title: string;
  readonly needs: readonly Need[];
  /** The commits that compile its code, for a measurement of so many seconds. Default: it has no warm-up. */
  readonly warmUp?: { readonly inFlight: number; readonly commits: (seconds: number) => number };
  readonly start: (stage: Stage) => Promise<RunningWay>;
}

export interface BenchCase {
  /** Cases whose names begin with the same word share their servers and their rounds. */
  readonly name: string;
  /** The load, in words. */
  readonly title: string;
  readonly load: CaseLoad;
  readonly subject: Way;
  readonly baseline: Way;
  /** Default: the rate. */
  readonly compares?: "rate" | "p50" | "p99";
  /** The ratio that it should reach. Default: it has none. */
  readonly target?: number;
  /** A further figure: the subject's reruns of a transaction, and the most that there should be. */
  readonly reruns?: { readonly name: string; readonly target: number };
  /** Whether the ratio means nothing on a file system in memory. */
  readonly needsDisk?: boolean;
  /** Default: `TURN_MS`. */
  readonly turnMs?: number;
}

/** A turn must be several times as long as a transaction that waits behind 31 others. */
export const TURN_MS = 1_500;

export const familyOf = ({ name }: BenchCase): string => name.replace(/-.*/, "");

export function loadOf(inFlight: number, isHot = false): CaseLoad {
  return { inFlight, size: 1, isHot };
}

/** Measurements of less than two seconds get a shorter warm-up. */
export function warmUpOf(inFlight: number, commits: number): NonNullable<Way["warmUp"]> {
  return { inFlight, commits: (seconds) => commits * Math.min(1, seconds / 2) };
}

/** The case at its usual size, and at ten times that. Targets hold only for the usual size. @param grown what grows */
export function inBothSizes(usual: BenchCase, grown: string): BenchCase[] {
  const { name, title, load, target: _target, reruns: _reruns, ...rest } = usual;
  return [usual, { ...rest, name: `${name}-x10`, title: `${title}, ${grown}`, load: { ...load, size: 10 } }];
}
