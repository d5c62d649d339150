/**
 * What distance costs: the shipped code in virtual time, over regions between which messages take their time. Each region has
 * a database, and as many of the three acceptors as there is place for.
 */

import { z } from "zod";
import { percentile, simulatedTimes } from "../index.ts";
import { yamlContentOf } from "../../runtime/host/config/index.ts";
import type { ProtocolName, Times } from "../../protocols/index.ts";
import { VirtualCluster } from "../testing/cluster.ts";
import type { SimulatedCluster } from "../testing/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { timeoutsText, type Circumstances } from "./situation.ts";
import { silenceMs, type ComparedTimeouts } from "./timeouts.ts";
import { countTotals, type TotalCosts } from "./totals.ts";

export interface Regions {
  readonly title: string;
  readonly names: readonly string[];
  /** How long a message takes from one region to another, in milliseconds. */
  readonly oneWayMs: readonly (readonly number[])[];
}

/** Typical times between data centres of large providers. */
const usual: readonly Regions[] = [
  {
    title: "one city",
    names: ["zone a", "zone b", "zone c"],
    oneWayMs: [
      [0, 1, 1],
      [1, 0, 1],
      [1, 1, 0],
    ],
  },
  {
    title: "one continent",
    names: ["Frankfurt", "Dublin", "Stockholm"],
    oneWayMs: [
      [0, 12, 11],
      [12, 0, 18],
      [11, 18, 0],
    ],
  },
  {
    title: "the world",
    names: ["Frankfurt", "Virginia", "Tokyo"],
    oneWayMs: [
      [0, 45, 112],
      [45, 0, 75],
      [112, 75, 0],
    ],
  },
];

export interface DistanceRun {
  readonly protocol: ProtocolName;
  readonly regions: string;
  readonly participants: number;
  /** How long a client in the first region waits for a commit, half of the time and at most. */
  readonly commitMs: { readonly p50: number; readonly max: number };
  /**
   * How long databases elsewhere wait for the decision when the coordinator's region is lost; null: as long as the region is
   * lost.
   */
  readonly regionLossMs: number | null;
}

const file = z.strictObject({
  regions: z.array(z.string().min(1)).min(2),
  oneWayMs: z.array(z.array(z.number().min(0))),
});

/** @throws NemconError USAGE */
export function readRegions(name: string): Regions {
  let parsed: unknown;
  try {
    parsed = yamlContentOf(name);
  } catch (thrown) {
    throw usage(`${name} can't be read: ${thrown instanceof Error ? thrown.message : String(thrown)}`);
  }
  const { data } = file.safeParse(parsed);
  const isWhole = data?.oneWayMs.length === data?.regions.length;
  if (data !== undefined && data.regions.length > MOST_REGIONS)
    throw usage(`${name} has ${data.regions.length} regions, and at most ${MOST_REGIONS} can be simulated.`);
  if (data === undefined || !isWhole || data.oneWayMs.some((row) => row.length !== data.regions.length))
    throw usage(
      `${name} needs the names of two regions or more, and a row of one-way times in milliseconds for each, such as: {"regions": ["here", "there"], "oneWayMs": [[0, 40], [40, 0]]}.`,
    );
  const farthestMs = Math.max(...data.oneWayMs.map((row) => Math.max(...row)));
  if (farthestMs > MOST_ONE_WAY_MS)
    throw usage(
      `${name} has regions that are ${farthestMs} ms apart, and at most ${MOST_ONE_WAY_MS} ms can be simulated: beyond, the servers' timeouts would be measured.`,
    );
  return { title: name, names: data.regions, oneWayMs: data.oneWayMs };
}

const MOST_REGIONS = 300;
/** Between any two places on Earth it is less. */
const MOST_ONE_WAY_MS = 500;
/** How many transactions are measured. Over many regions there are fewer, since it takes long to simulate one. */
const TRANSACTIONS = { most: 20, least: 5, branches: 1_500 };
/** How long a transaction may take, in virtual milliseconds. */
const LONGEST_MS = 60_000;
/** How long a region is lost at least. A protocol that can go on without it does so much sooner. */
const LOST_MS = 20_000;
/** Time for the nodes to link, and between transactions. */
const CALM_MS = 3_000;

const LINK_MS = 100;

interface Timing {
  readonly times: Times;
  /** How long it takes until the links to a lost region count as broken. */
  readonly noticeMs: number;
}

/** Simulated nodes share one set of timeouts, so each is taken from the role that waits for it after a loss. */
function timingOf(timeouts: ComparedTimeouts): Timing {
  if (timeouts.source === "short") return { times: simulatedTimes, noticeMs: 0 };
  const { acknowledgementMs } = timeouts.coordinator.times;
  const { voteMs, decisionMs, retryCapMs, idleMs } = timeouts.participant.times;
  const { flushMs } = timeouts.acceptor.times;
  return {
    times: { voteMs, acknowledgementMs, decisionMs, retryCapMs, idleMs, flushMs },
    noticeMs: silenceMs(timeouts),
  };
}

export function simulatedSituation(timeouts: ComparedTimeouts): Circumstances {
  const { voteMs, decisionMs } = simulatedTimes;
  const short = `shorter than shipped: ${decisionMs} ms until a participant asks for the decision (under 3pc up to ${voteMs} ms more), and a lost region is noticed at once`;
  return [
    ["Databases", "one of SQLite in each region, in virtual time"],
    ["Timeouts", timeouts.source === "short" ? short : timeoutsText(timeouts)],
    ["Load", "one transaction at a time, which changes a row in every region"],
  ];
}

/**
 * @param regions null: a city, a continent and the world
 * @param onStep gets what is simulated next, for people
 */
export async function compareDistances(
  protocols: readonly ProtocolName[],
  regions: Regions | null,
  timeouts: ComparedTimeouts,
  onStep: (text: string) => void,
): Promise<readonly DistanceRun[]> {
  const timing = timingOf(timeouts);
  const runs: DistanceRun[] = [];
  for (const place of regions === null ? usual : [regions]) {
    const participants = place.names.length;
    // One cluster serves all protocols: the nodes of a large one take longer to link than to commit.
    const commits = await inCluster(place, 1, timing, onStep, async (cluster) => {
      const found: DistanceRun["commitMs"][] = [];
      for (const protocol of protocols) {
        onStep(`commits of ${protocol} over ${participants} regions`);
        found.push(await commitsOn(cluster, protocol, participants));
      }
      return found;
    });
    // Another coordinator is in another region.
    await inCluster(place, 2, timing, onStep, async (cluster) => {
      for (const [index, protocol] of protocols.entries()) {
        onStep(`the loss of a region under ${protocol}`);
        const regionLossMs = await loseRegion(cluster, place, protocol, timing);
        const commitMs = commits[index];
        if (commitMs !== undefined) runs.push({ protocol, regions: place.title, participants, commitMs, regionLossMs });
      }
    });
  }
  return runs;
}

/** More participants take long to link, and follow the same formulas. */
const MOST_COUNTED = 16;

/** Counts the costs of the protocols that ran, with a participant for each region. */
export function countRegionTotals(runs: readonly DistanceRun[]): Promise<TotalCosts[]> {
  const protocols = [...new Set(runs.map(({ protocol }) => protocol))];
  return countTotals(protocols, Math.min(MOST_COUNTED, ...runs.map(({ participants }) => participants)), [ACCEPTORS]);
}

const SCHEMA = "CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER); INSERT INTO t VALUES (1, 0)";
const ACCEPTORS = 3;

async function inCluster<T>(
  place: Regions,
  coordinators: number,
  { times }: Timing,
  onStep: (text: string) => void,
  use: (cluster: SimulatedCluster) => Promise<T>,
): Promise<T> {
  onStep(`the start of servers in ${place.names.length} regions`);
  const options = {
    participants: Object.fromEntries(place.names.map((_, index) => [`bank-${index + 1}`, SCHEMA])),
    coordinators,
    acceptors: ACCEPTORS,
    limits: { participants: place.names.length },
  };
  const cluster = new VirtualCluster(options, times);
  try {
    await cluster.run(LINK_MS);
    cluster.messages(({ from, to }) => delayed(place, from, to));
    await cluster.run(CALM_MS);
    return await use(cluster);
  } finally {
    cluster.close();
  }
}

function delayed(place: Regions, from: string, to: string): { readonly lateMs: number } {
  return { lateMs: place.oneWayMs[regionOf(from, place)]?.[regionOf(to, place)] ?? 0 };
}

/** Servers of one kind are in one region after the other: the first coordinator, database and acceptor in the first one. */
function regionOf(node: string, { names }: Regions): number {
  return (Number(node.slice(node.lastIndexOf("-") + 1)) - 1) % names.length;
}

function submit(cluster: SimulatedCluster, protocol: ProtocolName, participants: number) {
  const operations = [{ sql: "UPDATE t SET n = n + 1" }];
  const branches = Array.from({ length: participants }, (_, index) => ({
    participant: `bank-${index + 1}`,
    operations,
  }));
  return cluster.client.submit({ branches, protocol, timeoutMs: LONGEST_MS });
}

async function commitsOn(
  cluster: SimulatedCluster,
  protocol: ProtocolName,
  participants: number,
): Promise<DistanceRun["commitMs"]> {
  const { most, least, branches } = TRANSACTIONS;
  const transactions = Math.max(least, Math.min(most, Math.floor(branches / participants)));
  const took: number[] = [];
  for (let number = 0; number < transactions; number += 1) {
    const beganMs = cluster.nowMs;
    await cluster.until(submit(cluster, protocol, participants), LONGEST_MS);
    took.push(cluster.nowMs - beganMs);
    await cluster.settled();
  }
  const sorted = took.toSorted((a, b) => a - b);
  return { p50: Math.round(percentile(sorted, 0.5)), max: Math.round(percentile(sorted, 1)) };
}

/**
 * Loses the region of a transaction's coordinator while the decision is on its way to the databases elsewhere. The
 * region is back when this returns.
 */
async function loseRegion(
  cluster: SimulatedCluster,
  place: Regions,
  protocol: ProtocolName,
  { times, noticeMs }: Timing,
): Promise<number | null> {
  const servers = [...cluster.writes.keys()];
  let coordinator: string | null = null;
  let lost: number | null = null;
  const decided = Promise.withResolvers<void>();
  const isLost = (node: string): boolean => regionOf(node, place) === lost;
  cluster.messages(({ from, to, kind }) => {
    if (kind !== "" && from.startsWith("coordinator-")) coordinator ??= from;
    // Under paxos-commit-fast the acceptors tell the databases, with a message of phase 2b.
    const isDecision = kind === "decision" || (kind === "phase-2b" && to.startsWith("bank-"));
    if (isDecision && coordinator !== null && regionOf(coordinator, place) !== regionOf(to, place)) {
      lost ??= regionOf(coordinator, place);
      decided.resolve();
    }
    if (lost !== null && isLost(from) !== isLost(to)) return "is lost";
    return delayed(place, from, to);
  });
  const valueAt = (bank: string) => Number(cluster.query(bank, "SELECT n FROM t").rows[0]?.[0]);
  const before = new Map(place.names.map((_, index) => [`bank-${index + 1}`, valueAt(`bank-${index + 1}`)]));
  submit(cluster, protocol, place.names.length).catch(() => undefined);
  await cluster.until(decided.promise, LONGEST_MS);
  const partition = (): void => cluster.partition(...servers.filter(isLost));
  const outageMs = Math.max(LOST_MS, 2 * (noticeMs + times.voteMs + times.decisionMs));
  let isNoticed = false;
  const lostMs = cluster.nowMs;
  const waiting = new Map([...before].filter(([bank]) => !isLost(bank)));
  while (waiting.size > 0 && cluster.nowMs - lostMs <= outageMs) {
    if (!isNoticed && cluster.nowMs - lostMs >= noticeMs) {
      partition();
      isNoticed = true;
    }
    await cluster.run(10);
    for (const [bank, value] of waiting) {
      if (valueAt(bank) === value) break;
      waiting.delete(bank);
    }
  }
  const tookMs = cluster.nowMs - lostMs;
  // Links that have lost messages must break, as real connections do.
  if (!isNoticed) partition();
  cluster.heal();
  await cluster.run(CALM_MS);
  await cluster.settled();
  return waiting.size > 0 ? null : Math.round(tookMs);
}
