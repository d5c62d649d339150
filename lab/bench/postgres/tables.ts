/** The tables of `nemcon bench --databases postgres`. */

import type { ReportOutline } from "../report/report.ts";
import { abortedColumn, rateTable } from "../report/tables.ts";
import type { PostgresResults } from "./figures.ts";
import { transferWays } from "./ways.ts";

export function postgresOutline({ measurements, snapshot }: PostgresResults): ReportOutline {
  const rates = rateTable(
    measurements,
    { way: ({ way }) => transferWays[way].title, "in flight": ({ concurrency }) => concurrency },
    [abortedColumn, ["µs of CPU", 0, ({ machineCpuMs, committed }) => (1_000 * machineCpuMs) / committed]],
  );
  const notes = snapshot.length === 0 ? [] : ["A snapshot was open in each database during all rounds."];
  return {
    title: "Benchmarks with PostgreSQL",
    about:
      "Each transaction updates a random row on each of two PostgreSQL servers, which force their writes. With services it is one HTTP call to each, which runs three statements.",
    sections: [{ title: "Throughput and latency", tables: [rates], notes }],
  };
}
