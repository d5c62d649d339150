/** The client process of the benchmark over SQLite: it sends transactions, and compares every answer with the databases. */

import Database from "better-sqlite3";
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type { Outcome } from "../../../client/index.ts";
import { ParticipantStub } from "../../../runtime/grpc/index.ts";
import { ownMachine, securityOf } from "../../../runtime/net/index.ts";
import type { Bank, KeyValue, OneShot } from "../../index.ts";
import { keptWay, loadMethods, TurnSums, type TurnTaker, type TurnTotals } from "../load/turns.ts";
import type { AnswerCheck } from "../report/figures.ts";
import type { WorkloadOptions } from "../report/report.ts";
import { fanOutWay } from "../ways/fan-out.ts";
import { floodWay, libraryWay, withKey, withMessage } from "../ways/library.ts";
import { stubsWay } from "../ways/stubs.ts";
import { unaryWay } from "../ways/unary.ts";
import { watchedWay } from "../ways/watched.ts";
import type { Way, WayAnswer } from "../ways/way.ts";
import { FLOODED, type Measurement, type Plant, type Subject } from "./measurement.ts";
import type { Target } from "./targets.ts";
import { keyValue } from "./workload.ts";

/** Measurements that take turns need different targets, since each compares its databases before and after. */
export interface LoadRequest {
  readonly subject: Subject;
  readonly round: number;
  readonly target: Target;
  readonly workload: WorkloadOptions;
  readonly plant: Plant | null;
}

const LOOK_EVERY_MS = 20;
/** How long the planted bug `slow-baseline` delays each call, in milliseconds. */
const SLOW_MS = 20;

const workloads = new Map<string, KeyValue>();

function wayTo(coordinator: string, { subject, plant, target }: LoadRequest): Way {
  switch (subject.way) {
    case "library":
      return libraryWay(coordinator, target.client);
    case "flood":
      return floodWay(coordinator, target.client, FLOODED);
    case "keyed":
      return libraryWay(coordinator, target.client, withKey);
    case "messages":
      return libraryWay(coordinator, target.client, withMessage);
    case "watched":
      return watchedWay(coordinator, libraryWay(coordinator, target.client));
    case "stubs":
      return stubsWay(coordinator);
    case "unary":
      return unaryWay(coordinator, plant === "slow-baseline" ? SLOW_MS : 0);
    case "fan-out":
      return fanOutWay(new Map(target.servers.map(({ name, address }) => [name, address])));
    default:
      return subject.way satisfies never;
  }
}

const committed: Outcome = { kind: "committed", transaction: "", results: {}, heuristic: false };
const unknown: Outcome = { kind: "unknown", transaction: null, detail: "", howToAsk: "" };
const refused = { kind: "refused", reason: "" } as const;

function outcomeOf(told: WayAnswer): Outcome | typeof refused {
  return told === "committed" ? committed : told === "aborted" ? refused : unknown;
}

/** Reading a database blocks this process for seconds. It must answer pings in between, or servers end its connections. */
const answerPings = (): Promise<void> => pause(LOOK_EVERY_MS);

export const methods = loadMethods(async (request: LoadRequest): Promise<TurnTaker<Measurement>> => {
  const { subject, target } = request;
  const address = target.servers[0]?.address ?? "";
  const workload =
    workloads.get(`${subject.keys} ${address}`) ?? keyValue(target.banks, subject.keys, request.workload);
  workloads.set(`${subject.keys} ${address}`, workload);
  const judge = workload.begin(target.banks);
  await answerPings();
  const sums = new TurnSums(target.servers);
  const next = (): OneShot => {
    const job = workload.next();
    assert(job.branches !== null);
    return job;
  };
  return {
    takeTurn: async (loop) => {
      const way = keptWay(`${subject.way} ${address}`, () => wayTo(address, request));
      await sums.add(way, loop, next, (job, told) => judge.hear(job.answered(outcomeOf(told))));
      if (subject.way !== "fan-out") await settled(address, target);
    },
    finish: async () => {
      if (request.plant === "lost-write") loseAWrite(target.banks[0]);
      const { compared, violations } = judge.verdict();
      await answerPings();
      return measurementOf(request, { ...sums.totals(), compared, violations });
    },
  };
});

function measurementOf({ round, subject }: LoadRequest, loaded: TurnTotals & AnswerCheck): Measurement {
  const { windowMs, cpuMs, machineCpuMs, ...result } = loaded;
  const allMs = Object.values(cpuMs).reduce((sum, ms) => sum + ms, 0);
  const micros = (ms: number): number => (ms * 1_000) / result.committed;
  const processes = Object.fromEntries(Object.entries(cpuMs).map(([name, ms]) => [name, micros(ms)]));
  const isKnown = Number.isFinite(allMs) && result.committed > 0;
  return {
    ...subject,
    ...result,
    round,
    seconds: windowMs / 1_000,
    perSecond: result.committed / (windowMs / 1_000),
    cpuMicros: isKnown ? { total: micros(allMs), processes } : null,
    cores: isKnown ? { used: allMs / windowMs, others: Math.max(0, machineCpuMs - allMs) / windowMs } : null,
  };
}

/** Plants the bug `lost-write`: undoes what the last transaction wrote at one participant. */
function loseAWrite(bank: Bank | undefined): void {
  assert(bank !== undefined);
  const database = new Database(bank.file, { timeout: 1_000 });
  try {
    const last = "SELECT key FROM kv ORDER BY CAST(value AS INTEGER) DESC LIMIT 1";
    database.exec(`UPDATE kv SET value = '0' WHERE key = (${last})`);
  } finally {
    database.close();
  }
}

/**
 * Waits until the participants have applied every decision: a client gets its answer earlier, when the decision is
 * durable.
 */
async function settled(address: string, { banks, client: { tls } }: Target): Promise<void> {
  const client = new ParticipantStub(
    address,
    tls === undefined ? ownMachine : securityOf({ tls, plaintext: "refused" }),
  );
  try {
    for (const { name } of banks) while ((await openBranches(client, name)) > 0) await pause(LOOK_EVERY_MS);
  } finally {
    client.close();
  }
}

function openBranches(client: InstanceType<typeof ParticipantStub>, participant: string): Promise<number> {
  return new Promise((resolve, reject) => {
    client.ListBranches({ participant }, (error, answer) => {
      if (answer === undefined) reject(error ?? new Error("no answer"));
      else resolve(answer.branches.length);
    });
  });
}
