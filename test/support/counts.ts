/**
 * How much the tests run. There are three tiers, and each contains the one before: `quick` for `npm test`, `ci` with
 * CI=true, and `soak` for `npm run soak`. TIER names one directly. tools/tiers.ts says which files a tier has.
 */

import { tierOf, type Tier } from "../../tools/tiers.ts";

const tier = tierOf(process.env);

/** True in the soak, too. A test whose service is missing fails then, instead of being skipped. */
export const inCi = tier !== "quick";
/** Chooses counts and combinations, and never whether a test runs. */
export const inSoak = tier === "soak";

/** Where random tests begin. The soak draws a new one for each run. */
export const firstSeed = Number(process.env["SEED"] ?? 1);

/** A count, or a list of cases, for each tier. */
export function byTier<const T>(values: Readonly<Record<Tier, T>>): T {
  return values[tier];
}

/** In the soak all of them, otherwise the first of each so many. */
export function sampled<T>(all: readonly T[], each = all.length): T[] {
  return all.filter((_, at) => inSoak || at % each === 0);
}

/** The cases of a matrix. The soak has every combination, and the other tiers the fewest that have each value once. */
export function covering<const A, const B>(rows: readonly A[], columns: readonly B[]): [A, B][] {
  const length = Math.max(rows.length, columns.length);
  return inSoak
    ? rows.flatMap((row) => columns.map((column): [A, B] => [row, column]))
    : Array.from({ length }, (_, at) => [rows[at % rows.length]!, columns[at % columns.length]!]);
}

/** The columns that `covering` gives to one row. */
export function coveredWith<const A, const B>(row: A, rows: readonly A[], columns: readonly B[]): B[] {
  return covering(rows, columns).flatMap(([each, column]) => (each === row ? [column] : []));
}

/**
 * Deals the tests of a block out to the rows that run the same code, such as two drivers. Each call of the result says
 * whether the next test is this row's: in the soak always, and otherwise in turn.
 */
export function inTurns<const A>(row: A, rows: readonly A[]): () => boolean {
  let count = 0;
  return () => inSoak || rows[count++ % rows.length] === row;
}
