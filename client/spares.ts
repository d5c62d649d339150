/**
 * A spare is a transaction that a busy client has begun ahead, with its tickets, so that a later `transact` waits only for
 * its commit (docs/reference/tickets.md#speed). It is an ordinary open transaction, and needs no recovery rule of its own.
 *
 * Metrics do not count an unused spare as an abort, unless its client or a server fails, or the client is closed while
 * the request that begins the spare is in flight. The coordinator lists an open spare only after two seconds, while
 * participants show its branches at once.
 */

import { SPARE_MS } from "../runtime/values/index.ts";
import type { BeginRequest, Begun } from "../service/index.ts";
import type { Coordinators, KnownCoordinator } from "./connection/coordinators.ts";
import type { Connected } from "./connection/endpoint.ts";
import { Deadline, LONGEST_MS } from "./deadline.ts";
import type { Time } from "./time.ts";

export interface BegunAt {
  readonly answer: Begun;
  readonly from: KnownCoordinator;
  readonly isSpare?: true;
}

/** What the transactions that share their spares have in common. */
export type SpareShape = Required<Pick<BeginRequest, "protocol" | "timeoutMs" | "tickets">> &
  Pick<BeginRequest, "shared">;

interface Spare extends BegunAt {
  readonly over: Connected;
  readonly untilMs: number;
  /** Returns it at `untilMs`. */
  readonly timer: { cancel(): void };
}

interface Stock {
  /** The oldest comes first. */
  readonly ready: Spare[];
  /** When the latest transactions began. */
  begunMs: number[];
  /** No block is begun before this time: one is in flight, or has failed. */
  notBeforeMs: number;
}

/** A block has as many spares as transactions have begun in this time, in milliseconds. */
const RECENT_MS = SPARE_MS / 4;
const [SMALLEST_BLOCK, LARGEST_BLOCK] = [4, 32];
/** A program that computes each call's timeout has ever new shapes. */
const MOST_SHAPES = 64;

export class Spares {
  private readonly coordinators: Coordinators;
  private readonly time: Time;
  /** The one that was used last comes last. */
  private readonly stocks = new Map<string, Stock>();

  constructor(coordinators: Coordinators, time: Time) {
    this.coordinators = coordinators;
    this.time = time;
  }

  /** Returns a spare, or else what `begin` returns, and begins further spares if they will probably be used. */
  async takeOr(shape: SpareShape, begin: () => Promise<BegunAt>): Promise<BegunAt> {
    const stock = this.stockOf(shape);
    const begun = this.take(stock) ?? (await begin());
    // A participant is down, or the coordinator is busy.
    if (begun.answer.tickets?.[0] === undefined) return begun;
    const nowMs = this.time.nowMs();
    stock.begunMs = [...stock.begunMs.filter((atMs) => atMs > nowMs - RECENT_MS), nowMs].slice(-LARGEST_BLOCK);
    const block = stock.begunMs.length;
    if (block >= SMALLEST_BLOCK && stock.ready.length < block && nowMs >= stock.notBeforeMs)
      void this.fill(stock, shape, block);
    return begun;
  }

  /** Returns all spares to their coordinators. After a node's failure, services would work in them in vain. */
  discard(): void {
    for (const { ready } of this.stocks.values()) for (const spare of ready.splice(0)) giveBack(spare);
  }

  private stockOf({ protocol, timeoutMs, tickets, shared }: SpareShape): Stock {
    const name = JSON.stringify([protocol, timeoutMs, tickets, shared]);
    const stock = this.stocks.get(name) ?? { ready: [], begunMs: [], notBeforeMs: 0 };
    this.stocks.delete(name);
    const [oldest = ""] = this.stocks.set(name, stock).keys();
    if (this.stocks.size > MOST_SHAPES) this.stocks.delete(oldest);
    return stock;
  }

  private take({ ready }: Stock): Spare | null {
    for (let spare = ready.shift(); spare !== undefined; spare = ready.shift()) {
      const { answer, from, over, untilMs, timer } = spare;
      timer.cancel();
      // The time is checked here too, since a blocked event loop delays the timer.
      const isFresh = over.open.isReady && !from.endpoint.isDown && this.time.nowMs() < untilMs;
      if (isFresh && from.endpoint.spares.delete(answer.transaction)) return spare;
      giveBack(spare);
    }
    return null;
  }

  private async fill(stock: Stock, shape: SpareShape, length: number): Promise<void> {
    const untilMs = this.time.nowMs() + SPARE_MS;
    stock.notBeforeMs = Number.POSITIVE_INFINITY;
    const from = this.coordinators.next("begin");
    const begin = async (): Promise<boolean> => {
      const spare = await this.begin(from, shape, untilMs).catch(() => null);
      if (spare === null) return false;
      stock.ready.push(spare);
      return true;
    };
    const areBegun = await Promise.all(Array.from({ length }, begin));
    stock.notBeforeMs = areBegun.includes(false) ? this.time.nowMs() + SPARE_MS : 0;
  }

  /** Asks once, since nobody waits for the answer. @returns null: the coordinator has given no spare */
  private async begin(from: KnownCoordinator, shape: SpareShape, untilMs: number): Promise<Spare | null> {
    const { endpoint } = from;
    const over = await endpoint.connected();
    const openTimeoutMs = Math.min(shape.timeoutMs + SPARE_MS, LONGEST_MS);
    const request = { ...shape, openTimeoutMs, spare: true, initiator: "", since: 0, key: "", client: "" };
    const answer = await over.begin(new Deadline(openTimeoutMs, null, this.time), request);
    const [ticket] = answer.tickets ?? [];
    if (ticket === undefined) {
      if (answer.used === null) this.coordinators.giveUp(endpoint, answer.transaction);
      return null;
    }
    endpoint.open.add(answer.transaction);
    endpoint.spares.set(answer.transaction, ticket);
    const timer = this.time.after(Math.max(0, untilMs - this.time.nowMs()), () => giveBack(spare));
    const spare: Spare = { answer, from, isSpare: true, over, untilMs, timer };
    return spare;
  }
}

function giveBack({ answer, from, timer }: Spare): void {
  timer.cancel();
  void from.endpoint.returnSpare(answer.transaction);
}
