/** What `nemcon bench --shop` has measured, and the figures that are computed from it. */

import {
  atLeast,
  atMost,
  byRound,
  judged,
  ratios,
  type Figure,
  type FigureDraft,
  type Goal,
  type NamedCheck,
  type RoundValues,
} from "../report/figures.ts";
import type { ShopMeasurement } from "./measurement.ts";
import { LIGHT_LOAD } from "./overload.ts";
import { situations, type ShopSituationName, type ShopWay } from "./situations.ts";

export interface ShopResults {
  readonly overloadSeconds: number;
  readonly measurements: readonly ShopMeasurement[];
}

type Rows = ShopResults["measurements"];

export function shopChecks({ measurements }: ShopResults): NamedCheck[] {
  return measurements.map((each) => ({ ...each, name: `${each.situation}, ${each.way}` }));
}

/** @returns the figures whose situations were measured */
export function shopFigures(results: ShopResults): Figure[] {
  const { measurements: rows } = results;
  const drafts = [
    goodput(rows, "overload"),
    plainLatency(rows),
    committedShare(rows, "mutual"),
    ofManual(rows, "transfers", 1.3),
    ofManual(rows, "hot", 0.35),
    ofManual(rows, "random", 0.5),
    ofManual(rows, "slow", 0.77),
    draft(
      "flow",
      "commits a second with a shared session / with independent calls",
      atLeast(0.6),
      rateRatios(rows, "flow", "independent"),
    ),
    committedShare(rows, "burst"),
    goodput(rows, "gateway"),
  ];
  return judged(
    drafts.filter(({ rounds }) => rounds.length > 0),
    shopChecks(results),
  );
}

/** In each round: the rate of the enlisted services divided by that of another way. */
export function rateRatios(rows: Rows, situation: ShopSituationName, baseline: ShopWay): number[] {
  const rates = (way: ShopWay): RoundValues => byRound(rows, { situation, way }, ({ perSecond }) => perSecond);
  return ratios(rates("enlisted"), rates(baseline));
}

function draft(situation: ShopSituationName, words: string, goal: Goal, rounds: Iterable<number>): FigureDraft {
  return {
    name: `shop-${situation}`,
    meaning: `${words}, with ${situations[situation].title}`,
    goal,
    rounds: [...rounds],
  };
}

function ofManual(rows: Rows, situation: ShopSituationName, target: number): FigureDraft {
  const words = "commits a second of enlisted services / of manual two-phase commit";
  return draft(situation, words, atLeast(target), rateRatios(rows, situation, "manual"));
}

/** One value for all rounds, since a median would hide the failures of a single round. */
function committedShare(rows: Rows, situation: ShopSituationName): FigureDraft {
  const own = rows.filter((row) => row.situation === situation && row.way === "enlisted");
  const commits = own.reduce((sum, { committed }) => sum + committed, 0);
  const orders = own.reduce((sum, { aborted, unknown }) => sum + aborted + unknown, commits);
  return draft(
    situation,
    "the share of all rounds' orders that commit",
    atLeast(1),
    orders === 0 ? [] : [commits / orders],
  );
}

function goodput(rows: Rows, situation: ShopSituationName): FigureDraft {
  const shares = worstOverload(
    rows,
    situation,
    Math.min,
    (row) => row.perSecond / (row.capacityPerSecond ?? Number.NaN),
  );
  return draft(situation, "the lowest goodput / the capacity", atLeast(0.9), shares.values());
}

function plainLatency(rows: Rows): FigureDraft {
  const p99 = ({ plainP99Ms = Number.NaN }: ShopMeasurement): number => plainP99Ms;
  return {
    name: "shop-plain",
    meaning: "the highest p99 of plain requests under overload / their p99 at half the capacity",
    goal: atMost(5),
    rounds: ratios(
      worstOverload(rows, "overload", Math.max, p99),
      byRound(rows, { situation: "overload", load: LIGHT_LOAD }, p99),
    ),
  };
}

/** In each round: the worst value of the loads above the capacity. */
function worstOverload(
  rows: Rows,
  situation: ShopSituationName,
  worst: (...values: number[]) => number,
  of: (row: ShopMeasurement) => number,
): RoundValues {
  const overloaded = rows.filter((row) => row.situation === situation && (row.load ?? 0) > 1);
  const rounds = Map.groupBy(overloaded, ({ round }) => round);
  return new Map(Array.from(rounds, ([round, all]) => [round, worst(...all.map(of))]));
}
