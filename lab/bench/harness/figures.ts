/** A figure has a value in each round, mostly the ratio of a case's two ways, and its median is compared with a target. */

import { spreadOf, type Spread } from "../../index.ts";
import type { BenchCase } from "./case.ts";
import type { BenchMeasurement } from "./measure.ts";

export interface Figure {
  readonly name: string;
  readonly unit: "ratio";
  /** Says what is divided by what. */
  readonly meaning: string;
  readonly direction: "at least" | "at most";
  /** null: the figure only informs. */
  readonly target: number | null;
  /** No figure has a second target. The field stays for the scripts that read it. */
  readonly later: null;
  /** The value in each round in which it could be computed. */
  readonly rounds: readonly number[];
  readonly spread: Spread | null;
  /** Whether the median reaches the target, if there is one; null: the figure is invalid. */
  readonly reached: boolean | null;
  /** Why the figure means nothing; null: it is valid. */
  readonly invalid: string | null;
}

/** One answer that contradicts the databases makes every figure invalid. A case without measurements has none. */
export function figuresOf(
  cases: readonly BenchCase[],
  all: readonly BenchMeasurement[],
  isInMemory: boolean,
): Figure[] {
  const wrong = all.find(({ violations }) => violations.length > 0);
  return cases.flatMap(({ name, title, subject, baseline, compares = "rate", target = null, reruns, needsDisk }) => {
    const rowsOf = (way: string): BenchMeasurement[] => all.filter((row) => row.case === name && row.way === way);
    const [own, others] = [rowsOf(subject.name), rowsOf(baseline.name)];
    if (own.length === 0) return [];
    let doubt = needsDisk === true && isInMemory ? "the data lay in memory, where a forced write costs nothing" : null;
    if (wrong !== undefined) doubt = `answers contradict the databases in “${wrong.case}, ${wrong.way}”`;

    const isRate = compares === "rate";
    const valueOf = (row?: BenchMeasurement): number =>
      (isRate ? row?.perSecond : row?.latencyMs[compares]) ?? Number.NaN;
    const meaning = `${isRate ? "commits a second" : compares} of ${subject.title} / of ${baseline.title}, ${title}`;
    const ratios = own.map((row) => valueOf(row) / valueOf(others.find(({ round }) => round === row.round)));
    const ratio = judged({ name, meaning, direction: isRate ? "at least" : "at most", target }, ratios, doubt);
    if (reruns === undefined) return [ratio];
    const goal = { ...reruns, meaning: `reruns of a transaction of ${subject.title}, ${title}` };
    const shares = own.map((row) => row.reruns / row.compared);
    return [ratio, judged({ ...goal, direction: "at most" }, shares, doubt)];
  });
}

function judged(
  { name, meaning, direction, target }: Pick<Figure, "name" | "meaning" | "direction" | "target">,
  values: readonly number[],
  doubt: string | null,
): Figure {
  const rounds = values.filter(Number.isFinite);
  const spread = spreadOf(rounds);
  const median = spread?.median ?? Number.NaN;
  const isReached = target === null || (direction === "at least" ? median >= target : median <= target);
  const invalid = doubt ?? (spread === null ? "a way has committed nothing" : null);
  const reached = invalid === null ? isReached : null;
  return { name, unit: "ratio", meaning, direction, target, later: null, rounds, spread, reached, invalid };
}

/** Half the rate is as bad as twice the time, and a figure without a value is worse than any. */
export function worstFirst(figures: readonly Figure[]): Figure[] {
  const costOf = ({ spread, direction }: Figure): number =>
    spread === null ? Infinity : direction === "at least" ? 1 / spread.median : spread.median;
  return figures.toSorted((a, b) => costOf(b) - costOf(a));
}
