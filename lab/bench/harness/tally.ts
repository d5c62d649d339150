/** How the transactions of a turn begin, and the count of their answers. */

import { setTimeout as pause } from "node:timers/promises";
import { NemconError, type Outcome } from "../../../node/client/index.ts";
import { randomFor } from "../../index.ts";

export interface BenchAnswer {
  readonly kind: "committed" | "aborted" | "unknown";
  readonly reason?: string;
  /** How often the work ran. Default: once. */
  readonly runs?: number;
}

export interface TurnTally extends Record<BenchAnswer["kind"], number> {
  reruns: number;
  /** The measured time, and the latency of each commit in it. */
  windowMs: number;
  latenciesMs: number[];
  /** How many transactions did not commit, by reason. */
  readonly reasons: Record<string, number>;
}

export function sumOf(tallies: readonly TurnTally[]): TurnTally {
  const latenciesMs = tallies.flatMap((each) => each.latenciesMs);
  const sum: TurnTally = { committed: 0, aborted: 0, unknown: 0, reruns: 0, windowMs: 0, latenciesMs, reasons: {} };
  for (const tally of tallies) {
    for (const field of ["committed", "aborted", "unknown", "reruns", "windowMs"] as const) sum[field] += tally[field];
    for (const [reason, count] of Object.entries(tally.reasons))
      sum.reasons[reason] = (sum.reasons[reason] ?? 0) + count;
  }
  return sum;
}

function countAnswer(tally: TurnTally, { kind, reason = kind, runs = 1 }: BenchAnswer): void {
  tally[kind] += 1;
  tally.reruns += Math.max(0, runs - 1);
  if (kind !== "committed") tally.reasons[reason] = (tally.reasons[reason] ?? 0) + 1;
}

/**
 * A closed loop, in which each answer begins the next transaction. Resolves when every transaction is answered.
 *
 * @param window `whole` runs from the start to the last answer, so that a transaction in a deadlock can't drop out.
 * `steady` leaves out the first answer of each place and those after the time, for transactions so long that a turn has few.
 */
export async function drive(
  { inFlight, durationMs }: Readonly<Record<"inFlight" | "durationMs", number>>,
  transact: () => Promise<BenchAnswer>,
  window: "whole" | "steady" = "whole",
): Promise<TurnTally> {
  const tally = sumOf([]);
  const unmeasured = window === "steady" ? inFlight : 0;
  let [answers, beganMs, isOver] = [0, performance.now(), false];
  const repeat = async (): Promise<void> => {
    do {
      const sentMs = performance.now();
      const answer = await transact();
      const nowMs = performance.now();
      countAnswer(tally, answer);
      answers += 1;
      if (answers <= unmeasured) beganMs = nowMs;
      else if (window === "whole" || !isOver) {
        if (answer.kind === "committed") tally.latenciesMs.push(nowMs - sentMs);
        tally.windowMs = nowMs - beganMs;
        isOver = tally.windowMs >= durationMs && answers >= 2 * unmeasured;
      }
    } while (!isOver);
  };
  await Promise.all(Array.from({ length: inFlight }, repeat));
  return tally;
}

/**
 * Transactions arrive independently of each other, and at the same moments in each turn. A latency counts from that
 * moment, so that a late start hides nothing.
 */
export async function driveAtRate(
  { perSecond, durationMs }: Readonly<Record<"perSecond" | "durationMs", number>>,
  transact: () => Promise<BenchAnswer>,
): Promise<TurnTally> {
  const [tally, random, beganMs] = [sumOf([]), randomFor(1), performance.now()];
  const arrive = async (dueMs: number): Promise<void> => {
    const answer = await transact();
    countAnswer(tally, answer);
    if (answer.kind === "committed") tally.latenciesMs.push(performance.now() - dueMs);
  };
  const arrivals: Promise<void>[] = [];
  for (let atMs = 0; atMs <= durationMs; atMs -= (1_000 * Math.log(1 - random.next())) / perSecond) {
    const earlyMs = beganMs + atMs - performance.now();
    if (earlyMs > 0) await pause(earlyMs);
    arrivals.push(arrive(beganMs + atMs));
  }
  await Promise.all(arrivals);
  tally.windowMs = performance.now() - beganMs;
  return tally;
}

/** A call of the client library that throws has committed nothing. */
export async function answerOf(call: Promise<Outcome>): Promise<BenchAnswer & { readonly told?: Outcome }> {
  try {
    const told = await call;
    if (told.kind === "aborted") return { kind: "aborted", reason: told.reason, told };
    return { kind: told.kind === "committed" ? "committed" : "unknown", told };
  } catch (thrown) {
    return { kind: "aborted", reason: thrown instanceof NemconError ? thrown.reason : "handler failed" };
  }
}
