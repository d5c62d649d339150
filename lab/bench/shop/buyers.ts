/** Places orders inside the calling service, so that neither an arrival nor a refusal costs an HTTP request. */

import { SeededRandom } from "../../index.ts";
import { arrivalTimes, sendAt } from "../load/arrivals.ts";
import type { AnswerCounts } from "../load/turns.ts";
import type { OrderPart, ShopApplication, ShopOrder } from "./order.ts";
import type { ShopCaller, ShopServiceName, ShopSituation } from "./situations.ts";

export interface ShopDemand {
  readonly situation: ShopSituation;
  /** How long new orders begin. */
  readonly durationMs: number;
  readonly timeoutMs: number;
  /** Orders that wait for no answer. Default: each of the situation's buyers orders once, and again after each answer. */
  readonly arrivalsPerSecond?: number;
}

export interface OrderTally extends AnswerCounts {
  /** The rate is `counted` commits in `windowMs`. */
  counted: number;
  windowMs: number;
  reruns: number;
  /** Of the counted commits. */
  readonly latenciesMs: number[];
  /** How many orders did not commit, by reason. */
  readonly reasons: Record<string, number>;
}

/** Each caller numbers its orders in a range of its own. */
const FIRST_NUMBER = { orders: 0, stock: 2 ** 29, gateway: 2 ** 30 } as const;

export class ShopBuyers {
  private readonly caller: ShopCaller;
  private readonly place: ShopApplication["place"];
  private readonly rows: number;
  private readonly random: SeededRandom;
  private lastNumber: number;

  constructor(caller: ShopCaller, place: ShopApplication["place"], rows: number, seed: number) {
    this.caller = caller;
    this.place = place;
    this.rows = rows;
    this.lastNumber = FIRST_NUMBER[caller];
    this.random = new SeededRandom(seed + this.lastNumber);
  }

  /** Resolves when every order is answered. */
  async run({ situation, durationMs, timeoutMs, arrivalsPerSecond }: ShopDemand): Promise<OrderTally> {
    const tally: OrderTally = {
      committed: 0,
      aborted: 0,
      unknown: 0,
      counted: 0,
      windowMs: 0,
      reruns: 0,
      latenciesMs: [],
      reasons: {},
    };
    const startMs = performance.now();
    const endMs = startMs + durationMs;
    // Under arrivals only timely commits of the second half count: a queue that still grows hides a collapse.
    const counts = (dueMs: number, nowMs: number): boolean =>
      arrivalsPerSecond === undefined ||
      (nowMs > endMs - durationMs / 2 && nowMs <= endMs && nowMs - dueMs <= timeoutMs);

    const order = async (dueMs: number): Promise<void> => {
      let runs = 0;
      const { kind, reason = kind } = await this.place({
        parts: this.nextParts(situation),
        timeoutMs,
        onRun: () => (runs += 1),
      });
      const nowMs = performance.now();
      tally[kind] += 1;
      tally.reruns += Math.max(0, runs - 1);
      if (kind !== "committed") tally.reasons[reason] = (tally.reasons[reason] ?? 0) + 1;
      else if (counts(dueMs, nowMs)) {
        tally.counted += 1;
        tally.latenciesMs.push(nowMs - dueMs);
      }
    };

    if (arrivalsPerSecond !== undefined) {
      await sendAt(arrivalTimes(arrivalsPerSecond, durationMs, this.random), order);
      return { ...tally, windowMs: durationMs / 2 };
    }
    // The time runs until the last answer, so that an order in a deadlock can't drop out of the measurement.
    const buyer = async (): Promise<void> => {
      do await order(performance.now());
      while (performance.now() < endMs);
    };
    await Promise.all(Array.from({ length: situation.inFlight }, buyer));
    return { ...tally, windowMs: performance.now() - startMs };
  }

  private nextParts({ rows = {}, calleeDelayMs = 0, calls = 1 }: ShopSituation): ShopOrder["parts"] {
    this.lastNumber += 1;
    const part = (service: ShopServiceName, cents: number, delayMs: number): OrderPart => {
      const account = this.random.between(1, rows[service] ?? this.rows);
      return { service, number: this.lastNumber, account, cents, delayMs };
    };
    const [first, second] = this.caller === "stock" ? (["stock", "orders"] as const) : (["orders", "stock"] as const);
    const own = part(first, -1, 0);
    const called = part(second, 1, calleeDelayMs);
    const further = Array.from({ length: calls - 1 }, (_, at) => ({
      ...called,
      account: 1 + ((called.account + at) % this.rows),
    }));
    return [own, called, ...further];
  }
}
