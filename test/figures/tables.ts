/** The manual's tables of figures, each made from the JSON of one run. */

import { tmpdir } from "node:os";
import { thisMachine, type MachineFacts } from "../../lab/bench/harness/machine.ts";
import { markdownOf, measurementTable, ranged } from "../../lab/bench/harness/tables.ts";
import { allCases, type BenchReport } from "../../lab/bench/index.ts";
import { labelOf, spreadText, type ComparedResult, type DistanceRun } from "../../lab/compare/index.ts";
import { version } from "../../runtime/host/process/index.ts";

export type BenchRun = Pick<BenchReport, "machine" | "verdict" | "cutShort" | "figures" | "measurements"> & {
  nemcon: string;
};

/** By case: the words of its row, and those for its baseline. A case that was skipped has no row. */
export const HEADLINE: Readonly<Record<string, readonly [what: string, baseline: string]>> = {
  "production-random": ["two Node services in production, 32 orders in flight", "manually"],
  "production-hot": ["… all on one row, with a network", "manually"],
  "production-latency": ["… one order alone, with a network", "manually"],
  "spring-seata": ["two Spring services, 16 orders in flight", "by Seata XA"],
  "spring-seata-hot": ["… all on one row", "by Seata XA"],
  "spring-seata-alone": ["… one order alone", "by Seata XA"],
  "go-code": ["two Go services, 16 orders in flight", "not atomic"],
  "go-dtm": ["… the same", "by dtm's XA"],
  "postgres-submit-grpc": ["two PostgreSQL servers, each order in one call, 16 in flight", "not atomic"],
  "tpcc-functions": ["derived from TPC-C, two SQLite files, as functions", "by better-sqlite3, not atomic"],
  "tpcc-statements": ["… statement by statement", "by nemcon on PostgreSQL"],
};

/** Each run's command, and the blocks that its JSON fills. */
export const RUNS: Readonly<Record<string, { command: string; blocks: (report: never) => Record<string, string> }>> = {
  bench: { command: `bench --only ${Object.keys(HEADLINE).join()}`, blocks: benchBlocks },
  faults: {
    command:
      "compare --protocols 2pc,2pc-shared,3pc,paxos-commit --databases postgres --timeouts shipped --seconds 15 --rate 20 --repeat 3",
    blocks: (report) => ({ faults: `${faultsTable(report)}\n\n${originOf(version(), thisMachine(tmpdir()))}` }),
  },
  regions: { command: "compare --simulated", blocks: (report) => ({ regions: regionsTable(report) }) },
};

/** Replaces the text between `<!-- figures: NAME -->` and `<!-- end -->`. Blocks of other names keep theirs. */
export function withBlocks(page: string, blocks: Record<string, string>): string {
  return page.replaceAll(
    /(<!-- figures: (\S+) -->)[^]*?(<!-- end -->)/g,
    (whole, start: string, name: string, end: string) =>
      name in blocks ? [start, blocks[name], end].join("\n\n") : whole,
  );
}

function originOf(nemcon: string, { cores, cpu, node }: MachineFacts): string {
  return `These figures are of nemcon ${nemcon} under Node ${node}, on ${cores} cores of the ${cpu.replaceAll("(R)", "")}.`;
}

/** @throws unless the run is whole and valid */
export function benchBlocks(run: BenchRun): Record<"headline" | "measurements", string> {
  const { figures, measurements } = run;
  if (run.verdict !== "valid" || run.cutShort !== null || figures.some(({ invalid }) => invalid !== null))
    throw new Error("The run is invalid, or was cut short. Delete its file.");
  const rows = Object.entries(HEADLINE).flatMap(([name, [what, words]]) => {
    const figure = figures.find((each) => each.name === name);
    if (figure === undefined) return [];
    const { subject, baseline, compares } = allCases.find((each) => each.name === name)!;
    const cellOf = (way: string): string => {
      const own = measurements.filter((row) => row.case === name && row.way === way);
      const values = own.map(({ perSecond, latencyMs }) => (compares === "p50" ? latencyMs.p50 : perSecond));
      return compares === "p50" ? `${ranged(values, 1)[0]} ms` : `${ranged(values, 0)[0]}/s`;
    };
    const [median, range] = ranged(figure.rounds, 2);
    return [[what, cellOf(subject.name), `${cellOf(baseline.name)} ${words}`, `${median} (${range})`]];
  });
  const head = ["two-phase commit", "nemcon", "for comparison", "ratio (min – max)"];
  return {
    headline: `${markdownOf({ head, rows })}\n\n${originOf(run.nemcon, run.machine)}`,
    measurements: markdownOf(measurementTable(measurements)),
  };
}

function faultsTable({ results }: { results: ComparedResult[] }): string {
  const protocols = [...new Set(results.map(labelOf))];
  const row = (
    title: string,
    fault: string,
    figure: "latencyP50Ms" | "lockedMs" | "lockedAtStruckMs" | "lockedAtOthersMs",
  ) => [
    title,
    ...protocols.map((label) =>
      spreadText(results.find((each) => each.fault === fault && labelOf(each) === label)![figure]!),
    ),
  ];
  const rows = [
    row("p50 without a fault", "none", "latencyP50Ms"),
    row("longest lock when the coordinator is lost", "coordinator-loss", "lockedMs"),
    row("… in a partition, at the participant that is cut off", "partition", "lockedAtStruckMs"),
    row("… in a partition, at the others", "partition", "lockedAtOthersMs"),
  ];
  return markdownOf({ head: ["median (min – max)", ...protocols], rows });
}

function regionsTable({ simulated }: { simulated: DistanceRun[] }): string {
  const rows = Array.from(
    Map.groupBy(simulated, ({ regions }) => regions),
    ([regions, all]) => [regions, ...all.map(({ commitMs }) => `${commitMs.p50.toFixed(0)} ms`)],
  );
  return markdownOf({ head: ["databases", ...new Set(simulated.map(({ protocol }) => protocol))], rows });
}
