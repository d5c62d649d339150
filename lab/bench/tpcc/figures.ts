/** What `nemcon bench --tpcc` has measured, its figures and its table. */

import {
  atLeast,
  atMost,
  byRound,
  judged,
  ratios,
  type AnswerCheck,
  type Figure,
  type FigureDraft,
  type NamedCheck,
  type RoundValues,
} from "../report/figures.ts";
import { isInMemory } from "../report/machine.ts";
import type { Reporter, ReportOutline, RunFacts } from "../report/report.ts";
import { abortedColumn, rateTable } from "../report/tables.ts";
import type { TpccTotals } from "./load.ts";
import { WAY_TITLES, type TpccPart } from "./parts.ts";
import { FULL_ITEMS, SITES } from "./scale.ts";

export interface TpccMeasurement extends TpccPart, Omit<TpccTotals, "told">, AnswerCheck {
  readonly round: number;
  readonly perSecond: number;
}

export interface TpccResults {
  /** `customers` are those of one district. */
  readonly scale: Readonly<Record<"warehouses" | "participants" | "items" | "customers", number>>;
  readonly measurements: readonly TpccMeasurement[];
}

export const tpccReporter: Reporter<TpccResults> = { checks, figures, outline };

function checks({ measurements }: TpccResults): NamedCheck[] {
  return measurements.map((each) => ({ ...each, name: each.part }));
}

function rerunsOf({ reruns, compared }: TpccMeasurement): number {
  return reruns / compared;
}

function figures(results: TpccResults, { machine }: RunFacts): Figure[] {
  const rate = (part: string): RoundValues => byRound(results.measurements, { part }, ({ perSecond }) => perSecond);
  const byStatement = "transactions/s of nemcon on SQLite / on PostgreSQL, statement by statement";
  const drafts: FigureDraft[] = [
    {
      name: "tpcc-statements",
      meaning: `${byStatement}, 8 terminals`,
      goal: atLeast(1.1),
      rounds: ratios(rate("statements"), rate("postgres")),
    },
    {
      name: "tpcc-crowded",
      meaning: `${byStatement}, 32 terminals`,
      goal: atLeast(1.4),
      rounds: ratios(rate("crowded"), rate("postgres-crowded")),
    },
    {
      name: "tpcc-functions",
      meaning: `transactions/s of functions as operations at 8 terminals / of ${WAY_TITLES.plain}`,
      goal: atLeast(0.25),
      rounds: ratios(rate("functions"), rate("plain")),
      unsound: () => (isInMemory(machine) ? "the data lay in memory, where a forced write costs nothing" : null),
    },
    {
      name: "tpcc-reruns",
      meaning: "reruns of a transaction on SQLite, statement by statement, 32 terminals",
      goal: atMost(0.3),
      rounds: [...byRound(results.measurements, { part: "crowded" }, rerunsOf).values()],
    },
  ];
  return judged(drafts, checks(results));
}

function cpuMsOf({ cpuMs, committed }: TpccMeasurement, processes: readonly string[]): number {
  return processes.reduce((sum, name) => sum + (cpuMs[name] ?? Number.NaN), 0) / committed;
}

function outline({ scale, measurements }: TpccResults): ReportOutline {
  const { warehouses, participants, items, customers } = scale;
  const table = rateTable(
    measurements,
    { way: ({ way }) => WAY_TITLES[way], terminals: ({ terminals }) => terminals },
    [
      abortedColumn,
      ["reruns", 2, rerunsOf],
      ["ms of CPU: client", 1, (each) => cpuMsOf(each, ["client"])],
      ["coordinator", 1, (each) => cpuMsOf(each, ["coordinator"])],
      ["participants", 1, (each) => cpuMsOf(each, SITES)],
    ],
  );
  const size = `${warehouses} warehouses on ${participants} participants, with ${items.toLocaleString("en-US")} items and ${customers} customers a district`;
  const notes = [
    `Derived from TPC-C, at ${(100 * items) / FULL_ITEMS} % of its rows: ${size}.`,
    "The CPU time of PostgreSQL's own processes is not shown.",
  ];
  return {
    title: "A benchmark derived from TPC-C",
    about:
      "Terminals run TPC-C's five transactions without pauses. The rates can't be compared with published TPC-C results.",
    data: `There are ${size}`,
    sections: [{ title: "Throughput and latency", tables: [table], notes }],
  };
}
