/**
 * Decides whether each message is lost, delayed or copied. The choice depends only on the message's number between two
 * nodes, so that it stays the same whatever else changes in the schedule.
 */

import type { NodeId } from "../../../protocols/index.ts";
import { hashOf } from "../world/digest.ts";
import type { Fault } from "../world/faults.ts";
import { randomFor, type SeededRandom } from "../../random.ts";
import type { Schedule } from "./scheduled.ts";

type MessageFault = Fault & { kind: "message" };

/** The longest delay of any message, in milliseconds. */
const LATEST_MS = 20_000;
/**
 * The longest delay as a share of the time for which outcomes are kept: a vote that came after its transaction was
 * forgotten would be answered by the presumption.
 */
const LATEST_SHARE = 0.4;

export class DeliveryPlan {
  /** The messages that were lost, delayed or copied at random. */
  readonly drawn: MessageFault[] = [];
  /** From now on every message arrives once and in time. */
  over = false;
  private readonly schedule: Schedule;
  private readonly given: ReadonlyMap<string, readonly number[]> | null;
  /** By sender and receiver. */
  private readonly pairs = new Map<string, { readonly hash: number; count: number }>();

  constructor(schedule: Schedule) {
    this.schedule = schedule;
    const { messages } = schedule;
    this.given =
      messages && new Map(messages.map(({ from, to, number, delaysMs }) => [`${from} ${to} ${number}`, delaysMs]));
  }

  /** @returns one delay in milliseconds for each copy that arrives; empty: the message is lost */
  of(from: NodeId, to: NodeId): readonly number[] {
    const { seed, setup } = this.schedule;
    const key = `${from} ${to}`;
    let pair = this.pairs.get(key);
    if (pair === undefined) this.pairs.set(key, (pair = { hash: hashOf(`${seed} ${key}`), count: 0 }));
    pair.count += 1;
    const { min, max } = setup.latencyMs;
    const random = randomFor(pair.hash + pair.count);
    const ordinary = [random.between(min, max)];
    if (this.over) return ordinary;
    if (this.given !== null) return this.given.get(`${key} ${pair.count}`) ?? ordinary;
    const delaysMs = this.delayed(ordinary, random);
    if (delaysMs !== ordinary) this.drawn.push({ kind: "message", from, to, number: pair.count, delaysMs });
    return delaysMs;
  }

  private delayed(ordinary: number[], random: SeededRandom): readonly number[] {
    const { network, setup } = this.schedule;
    const { lossRate, copyRate, slowRate, slowMs } = network;
    const latestMs = Math.min(LATEST_MS, setup.keepMs * LATEST_SHARE);
    if (random.chance(lossRate)) return [];
    const isCopied = random.chance(copyRate);
    const isSlow = random.chance(slowRate);
    if (!isCopied && !isSlow) return ordinary;
    const delays = isCopied ? [...ordinary, random.between(1, random.chance(0.5) ? 30 : 3_000)] : ordinary;
    // A Pareto distribution: most messages are a little late, and a few very much.
    const tail = (): number => (isSlow ? slowMs * ((1 - random.next()) ** (-1 / 1.5) - 1) : 0);
    return delays.map((delayMs) => Math.min(latestMs, delayMs + tail()));
  }
}
