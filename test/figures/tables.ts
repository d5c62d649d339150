/** The manual's tables of figures, each made from the JSON of one run. */

import { eventReporter } from "../../lab/bench/events/figures.ts";
import type { BenchReport } from "../../lab/bench/index.ts";
import type { PostgresResults } from "../../lab/bench/postgres/figures.ts";
import { transferWays } from "../../lab/bench/postgres/ways.ts";
import { productionReporter } from "../../lab/bench/production/figures.ts";
import type { ReplicaResults } from "../../lab/bench/replicas/figures.ts";
import { replicasOutline } from "../../lab/bench/replicas/tables.ts";
import type { ReportOutline } from "../../lab/bench/report/report.ts";
import { median, ranged, type PrintedTable } from "../../lab/bench/report/tables.ts";
import type { ShopResults } from "../../lab/bench/shop/figures.ts";
import { shopOutline } from "../../lab/bench/shop/tables.ts";
import { sqliteOutline } from "../../lab/bench/sqlite/tables.ts";
import { tpccReporter, type TpccResults } from "../../lab/bench/tpcc/figures.ts";
import { labelOf, spreadText, type ComparedResult, type DistanceRun } from "../../lab/compare/index.ts";

export const RUNS: Record<keyof Reports, string> = {
  production: "nemcon bench --shop --production",
  shop: "nemcon bench --shop",
  events: "nemcon bench --events --rows 10000 --rounds 3 --only inbox,keyed,inbox-batches,consume,keyed-production",
  outbox: "nemcon bench --events --rounds 3 --only outbox,subscribe",
  postgres: "test/jta/run.ts 3",
  sqlite: "nemcon bench --rounds 3",
  application: "nemcon bench --only sqlite-plain,sqlite-orm,sqlite-mixed,parts,proxy --rounds 3",
  tpcc: "nemcon bench --tpcc",
  pair: "nemcon bench --replicas --only serve,databases --rounds 3",
  replicas: "nemcon bench --replicas --only rate,coordinators,takeover --rounds 3 --keys 100000",
  log: "nemcon bench --replicas --only log --transactions 200000",
  faults:
    "nemcon compare --protocols 2pc,2pc-shared,3pc,paxos-commit --databases postgres --timeouts shipped --seconds 15 --rate 20 --repeat 3",
  regions: "nemcon compare --simulated",
};

type Run<Results = object> = BenchReport<Results> & { nemcon: string };
interface Rate {
  way: string;
  concurrency: number;
  perSecond: number;
  latencyMs: { p50: number };
}

export interface Reports {
  production: Run & Parameters<typeof productionReporter.outline>[0];
  shop: Run<ShopResults>;
  events: Run & Parameters<typeof eventReporter.outline>[0];
  outbox: Reports["events"];
  postgres: Run<PostgresResults> & { managers: Rate[] };
  sqlite: Run & Parameters<typeof sqliteOutline>[0];
  application: Run;
  tpcc: Run<TpccResults>;
  pair: Run<ReplicaResults>;
  replicas: Run<ReplicaResults>;
  log: Run<ReplicaResults>;
  faults: { results: ComparedResult[] };
  regions: { simulated: DistanceRun[] };
}

/** Replaces the text between `<!-- figures: NAME -->` and `<!-- end -->`. @param isPartial whether other blocks keep their text */
export function withBlocks(page: string, blocks: Record<string, string>, isPartial = false): string {
  return page.replaceAll(
    /(<!-- figures: (\S+) -->)[^]*?(<!-- end -->)/g,
    (whole, start: string, name: string, end: string) => {
      if (isPartial && !(name in blocks)) return whole;
      if (!(name in blocks)) throw new Error(`There are no figures named ${name}.`);
      return [start, blocks[name], end].join("\n\n");
    },
  );
}

/** @throws unless all runs are whole and valid, and of one release on one machine */
export function originOf(runs: readonly Pick<Run, "nemcon" | "machine" | "verdict" | "cutShort">[]): string {
  if (runs.some(({ verdict, cutShort }) => verdict !== "valid" || cutShort))
    throw new Error("A run is invalid, or was cut short. Delete its file.");
  const [origin, other] = new Set(
    runs.map(
      ({ nemcon, machine: { cores, cpu, node } }) =>
        `nemcon ${nemcon} under Node ${node}, on ${cores} cores of the ${cpu.replaceAll("(R)", "")}`,
    ),
  );
  if (other !== undefined) throw new Error(`The folder mixes runs of ${origin} and of ${other}. Use an empty folder.`);
  return origin!;
}

const markdown = ({ head, rows }: PrintedTable) =>
  [head, head.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");

/** The first table of a section of the benchmark's own report. */
function sectionOf({ sections }: ReportOutline, title = "Throughput and latency"): string {
  const { head, rows } = sections.find((each) => each.title === title)!.tables[0]!;
  const shown = (cells: readonly string[]) =>
    cells.filter((_, at) => !/^(p90 ms|max ms|cores|others)$/.test(head[at]!));
  return markdown({ head: shown(head), rows: rows.map(shown) });
}

function figuresOf({ figures }: Run, names = /./): string {
  const rows = figures
    .filter(({ name, spread }) => names.test(name) && spread !== null)
    .map(({ name, meaning, unit, rounds, invalid }) => {
      const [middle, range] = unit === "ratio" ? ranged(rounds, "", 2) : ranged(rounds, unit === "1/s" ? "" : unit);
      return [`\`${name}\``, meaning, invalid ?? (rounds.length > 1 ? `${middle} (${range})` : middle!)];
    });
  return markdown({ head: ["figure", "what", "median (min – max)"], rows });
}

const rateOf = (all: readonly Pick<Rate, "perSecond">[]) => ranged(all.map(({ perSecond }) => perSecond))[0]!;
const p50Of = (all: readonly Pick<Rate, "latencyMs">[]) => median(all, 1, ({ latencyMs }) => latencyMs.p50);
const cellOf = (all: readonly Rate[]) => (all.length === 0 ? "" : `${rateOf(all)} (${p50Of(all)})`);
const roundsOf = ({ measurements, managers }: Reports["postgres"], way: string, inFlight: number): Rate[] =>
  [...measurements, ...managers].filter((each) => each.way === way && each.concurrency === inFlight);

function waysTable(run: Reports["postgres"]): string {
  const rows = Object.entries(transferWays).map(([way, { title }]) => [
    title,
    `\`${way}\``,
    ...[1, 8, 32, 128].map((inFlight) => cellOf(roundsOf(run, way, inFlight))),
  ]);
  return markdown({ head: ["transactions/s (p50 in ms)", "way", "1 in flight", "8", "32", "128"], rows });
}

function managersTable(run: Reports["postgres"]): string {
  const managers = [...new Set(run.managers.map(({ way }) => way))];
  const cells = (way: string, inFlight: number) => {
    const [own, base] = [roundsOf(run, way, inFlight), roundsOf(run, "narayana", inFlight)];
    const [share] = ranged(
      own.map(({ perSecond }, round) => perSecond / base[round]!.perSecond),
      "",
      2,
    );
    return [managers.includes(way) ? cellOf(own) : "", share!];
  };
  const rows = [...managers, "embedded", "convoys", "keyed", "interactive", "paxos"].map((way) => [
    `\`${way}\``,
    ...cells(way, 1),
    ...cells(way, 32),
  ]);
  return markdown({
    head: ["transactions/s (p50 in ms)", "1 in flight", "of Narayana", "32 in flight", "of Narayana"],
    rows,
  });
}

function faultsTable({ results }: Reports["faults"]): string {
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
  return markdown({ head: ["median (min – max)", ...protocols], rows });
}

function regionsTable({ simulated }: Reports["regions"]): string {
  const rows = Array.from(
    Map.groupBy(simulated, ({ regions }) => regions),
    ([regions, all]) => [regions, ...all.map(({ commitMs }) => `${commitMs.p50.toFixed(0)} ms`)],
  );
  return markdown({ head: ["databases", ...new Set(simulated.map(({ protocol }) => protocol))], rows });
}

function headlineTable({ production, postgres, tpcc }: Reports): string {
  const orders = (situation: string, way: string) =>
    production.measurements.filter((each) => each.situation === situation && each.way === way);
  const rates = (situation: string) => [
    `${rateOf(orders(situation, "readme"))}/s`,
    `${rateOf(orders(situation, "fair"))}/s manually`,
  ];
  const transferRate = (way: string, inFlight: number) => `${rateOf(roundsOf(postgres, way, inFlight))}/s`;
  const transfers = (inFlight: number) => [
    transferRate("interactive", inFlight),
    `${transferRate("narayana", inFlight)} by Narayana`,
  ];
  const tpccRate = (part: string) => `${rateOf(tpcc.measurements.filter((each) => each.part === part))}/s`;
  const rows = [
    ["two services, 32 orders in flight", ...rates("random")],
    ["… all on one row, with a network", ...rates("hot")],
    [
      "… one order alone, with a network",
      `${p50Of(orders("latency", "readme"))} ms`,
      `${p50Of(orders("latency", "fair"))} ms manually`,
    ],
    ["two PostgreSQL servers, statement by statement, 1 in flight", ...transfers(1)],
    ["… 32 in flight", ...transfers(32)],
    ["… 32 in flight, each in one call, without convoys", transferRate("single", 32), ""],
    ["… 32 in flight, each in one call, with convoys", transferRate("convoys", 32), ""],
    [
      "derived from TPC-C, two SQLite files, as functions",
      tpccRate("functions"),
      `${tpccRate("plain")} by better-sqlite3, not atomic`,
    ],
    ["… statement by statement", tpccRate("statements"), `${tpccRate("postgres")} by nemcon on PostgreSQL`],
  ];
  return markdown({ head: ["two-phase commit", `nemcon ${production.nemcon}`, "for comparison"], rows });
}

/** The blocks that need only the run of the same name. */
export const SINGLE_BLOCKS = {
  production: ({ production }: Reports) => [
    sectionOf(productionReporter.outline(production)),
    figuresOf(production),
    `The network added ${production.addedRoundTripMs.toFixed(1)} ms to a round trip.`,
  ],
  tpcc: ({ tpcc }: Reports) => [sectionOf(tpccReporter.outline(tpcc)), figuresOf(tpcc)],
  outbox: ({ outbox }: Reports) => [figuresOf(outbox)],
  application: ({ application }: Reports) => [figuresOf(application, /^(sqlite|part|proxy)-/)],
};

/** Each block states its own origin, since the rest of its page may be of another release. */
export function singleBlocksOf(reports: Reports): Record<string, string> {
  const names = Object.keys(reports) as (keyof typeof SINGLE_BLOCKS)[];
  const textOf = (name: (typeof names)[number]) =>
    [...SINGLE_BLOCKS[name](reports), `These figures are of ${originOf([reports[name]])}.`].join("\n\n");
  return Object.fromEntries(names.map((name) => [name, textOf(name)]));
}

export function blocksOf(reports: Reports): Record<string, string> {
  const { faults, regions, ...runs } = reports;
  const { shop, events, postgres, sqlite, pair, replicas, log } = runs;
  const blocks = {
    origin: [`The figures are of ${originOf(Object.values(runs))}.`],
    headline: [headlineTable(reports)],
    production: SINGLE_BLOCKS.production(reports),
    shop: [figuresOf(shop)],
    shopRows: [sectionOf(shopOutline(shop))],
    events: [figuresOf(events)],
    eventsRows: [sectionOf(eventReporter.outline(events), "What an event costs")],
    postgres: [figuresOf(postgres)],
    postgresRows: [waysTable(postgres)],
    managers: [managersTable(postgres)],
    pair: [figuresOf(pair), sectionOf(replicasOutline(pair), "Many databases")],
    replicas: [figuresOf(replicas, /^(rate|cpu)/)],
    replicasRows: [sectionOf(replicasOutline(replicas))],
    takeover: [sectionOf(replicasOutline(replicas), "Takeover")],
    log: [sectionOf(replicasOutline(log), "The log's size")],
    sqlite: [sectionOf(sqliteOutline(sqlite))],
    application: SINGLE_BLOCKS.application(reports),
    outbox: SINGLE_BLOCKS.outbox(reports),
    tpcc: SINGLE_BLOCKS.tpcc(reports),
    console: [figuresOf(sqlite, /^console/)],
    faults: [faultsTable(faults)],
    regions: [regionsTable(regions)],
  };
  return Object.fromEntries(Object.entries(blocks).map(([name, parts]) => [name, parts.join("\n\n")]));
}
