/** A figure has a value in each round, mostly the ratio of two measurements, and its median is compared with a goal. */

import { spreadOf, type Spread } from "../../index.ts";

export interface AnswerCheck {
  /** How many answers were compared with the databases, including those before and after the measured time. */
  readonly compared: number;
  /** The contradictions, as sentences. */
  readonly violations: readonly string[];
}

export interface NamedCheck extends AnswerCheck {
  readonly name: string;
}

export interface Goal {
  readonly direction: "at least" | "at most";
  /** null: the figure only informs. */
  readonly target: number | null;
  /** The next target once `target` is reached; null: there is none. */
  readonly later: number | null;
}

export interface Figure extends Goal {
  readonly name: string;
  readonly unit: "ratio" | "µs" | "ms" | "writes" | "MiB" | "connections" | "1/s";
  /** A sentence that says what is divided by what. */
  readonly meaning: string;
  /** The value in each round in which it could be computed. */
  readonly rounds: readonly number[];
  readonly spread: Spread | null;
  /** Whether the median reaches the target, if there is one; null where there is no valid figure. */
  readonly reached: boolean | null;
  /** Why the figure means nothing; null: it is valid. */
  readonly invalid: string | null;
}

/** A figure before it is compared with its goal. */
export interface FigureDraft extends Pick<Figure, "name" | "meaning" | "rounds"> {
  /** Default: ratio. */
  readonly unit?: Figure["unit"];
  readonly goal: Goal;
  /** Returns why the figure means nothing, or null. */
  readonly unsound?: (median: number, isReached: boolean) => string | null;
}

export const atLeast = (target: number | null, later: number | null = null): Goal => ({
  direction: "at least",
  target,
  later,
});
export const atMost = (target: number | null, later: number | null = null): Goal => ({
  direction: "at most",
  target,
  later,
});

/** One answer that contradicts the databases makes every figure invalid. */
export function judged(drafts: readonly FigureDraft[], checks: readonly NamedCheck[]): Figure[] {
  const wrong = checks.find(({ violations }) => violations.length > 0);
  return drafts.map(({ name, unit = "ratio", meaning, goal, rounds: values, unsound }) => {
    const rounds = values.filter(Number.isFinite);
    const spread = spreadOf(rounds);
    const median = spread?.median ?? Number.NaN;
    const { direction, target } = goal;
    const isReached = target === null || (direction === "at least" ? median >= target : median <= target);
    const doubt = spread === null ? "not all that it rests on was measured" : (unsound?.(median, isReached) ?? null);
    const invalid = wrong === undefined ? doubt : `answers contradict the databases in “${wrong.name}”`;
    return { name, unit, meaning, ...goal, rounds, spread, reached: invalid === null ? isReached : null, invalid };
  });
}

/** Values by the number of their round. */
export type RoundValues = ReadonlyMap<number, number>;

/** Takes a value of each measurement that has the wanted fields. */
export function byRound<Row extends { readonly round: number }>(
  rows: readonly Row[],
  wanted: Partial<NoInfer<Row>>,
  of: (row: Row) => number | undefined,
): RoundValues {
  const matching = rows.filter((row) =>
    Object.entries(wanted).every(([key, value]) => Reflect.get(row, key) === value),
  );
  return new Map(matching.map((row) => [row.round, of(row) ?? Number.NaN]));
}

/** Divides within each round that has both values. */
export function ratios(dividends: RoundValues, divisors: RoundValues): number[] {
  return [...dividends].flatMap(([round, value]) => {
    const divisor = divisors.get(round);
    return divisor === undefined ? [] : value / divisor;
  });
}
