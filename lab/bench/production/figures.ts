/** What `nemcon bench --shop --production` has measured, its figures and its table. */

import { atLeast, atMost, byRound, judged, ratios, type Figure, type NamedCheck } from "../report/figures.ts";
import type { Reporter, ReportOutline } from "../report/report.ts";
import { abortedColumn, rateTable } from "../report/tables.ts";
import type { ShopTotals } from "../shop/measurement.ts";
import { productionSituations, type ProductionSituationName } from "./situations.ts";

interface ProductionMeasurement extends ShopTotals {
  readonly situation: ProductionSituationName;
  readonly round: number;
}

export interface ProductionResults {
  /** What the network has added to a round trip, measured before the first order. */
  readonly addedRoundTripMs: number;
  /** Both processes of `nemcon serve` count as `coordinator`, and the journal database among the `databases`. */
  readonly measurements: readonly ProductionMeasurement[];
}

const RATE = { words: "commits a second", of: ({ perSecond }: ShopTotals): number => perSecond };
const LATENCY = { words: "p50", of: ({ latencyMs }: ShopTotals): number => latencyMs.p50 };
const FIGURES = [
  { situation: "random", ...RATE, goal: atLeast(0.5) },
  { situation: "hot", ...RATE, goal: atLeast(0.62) },
  { situation: "latency", ...LATENCY, goal: atMost(1.3) },
] as const;

export const productionReporter: Reporter<ProductionResults> = { checks, figures, outline };

function checks({ measurements }: ProductionResults): NamedCheck[] {
  return measurements.map((each) => ({ ...each, name: `${each.situation}, ${each.way}` }));
}

function figures(results: ProductionResults): Figure[] {
  const { measurements } = results;
  const drafts = FIGURES.map(({ situation, words, of, goal }) => ({
    name: `production-${situation}`,
    meaning: `${words} of the README's code / of the fair limit, on ${productionSituations[situation].title}`,
    goal,
    rounds: ratios(
      byRound(measurements, { situation, way: "readme" }, of),
      byRound(measurements, { situation, way: "fair" }, of),
    ),
  }));
  return judged(
    drafts.filter(({ rounds }) => rounds.length > 0),
    checks(results),
  );
}

function outline({ measurements, addedRoundTripMs }: ProductionResults): ReportOutline {
  const rates = rateTable(measurements, { situation: ({ situation, way }) => `${situation}, ${way}` }, [
    abortedColumn,
    ["ms of CPU: services", 1, ({ cpuMsPerCommit }) => cpuMsPerCommit.services],
    ["nemcon", 1, ({ cpuMsPerCommit }) => cpuMsPerCommit.coordinator],
    ["databases", 1, ({ cpuMsPerCommit }) => cpuMsPerCommit.databases],
  ]);
  return {
    title: "Benchmarks of a shop in production",
    about:
      "Two processes of nemcon serve use TLS, and keep their journals in PostgreSQL. The fair limit is manual two-phase commit that forces its decision to that server.",
    sections: [
      {
        title: "Throughput and latency",
        tables: [rates],
        notes: [`The network added ${addedRoundTripMs.toFixed(2)} ms to a round trip.`],
      },
    ],
  };
}
