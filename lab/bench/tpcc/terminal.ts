/** A terminal belongs to one warehouse, and draws its transactions from a shuffled deck with TPC-C's mix. */

import { randomFor, type SeededRandom } from "../../index.ts";
import { DISTRICTS, upTo, WAREHOUSES, type TpccScale } from "./scale.ts";
import type { TpccVisit } from "./transactions.ts";

const DECK = [
  ...upTo(10).flatMap(() => ["new-order", "payment"] as const),
  ...(["order-status", "delivery", "stock-level"] as const),
];

export class TpccTerminal {
  private readonly scale: TpccScale;
  private readonly random: SeededRandom;
  private readonly w: number;
  /** The district whose stock level it watches. */
  private readonly watched: number;
  private cards: typeof DECK = [];

  /** @param number from 1 */
  constructor(number: number, scale: TpccScale, seed: number) {
    this.scale = scale;
    this.random = randomFor(1_000 * seed + number);
    this.w = (number % WAREHOUSES) + 1;
    this.watched = Math.ceil(number / WAREHOUSES);
  }

  next(): TpccVisit[] {
    const { random, w } = this;
    if (this.cards.length === 0) this.cards = random.some(DECK, DECK.length);
    const kind = this.cards.pop();
    const d = random.between(1, DISTRICTS);
    if (kind === "new-order") return this.newOrder(d);
    if (kind === "payment") return this.payment(d);
    if (kind === "order-status") return [{ kind, w, d, who: this.who() }];
    if (kind === "delivery") return [{ kind, w, d, carrier: random.between(1, 10) }];
    return [{ kind: "stock-level", w, d: this.watched, threshold: random.between(10, 20) }];
  }

  private newOrder(d: number): TpccVisit[] {
    const { random, scale, w } = this;
    const lines = upTo(random.between(5, 15)).map(() => ({
      item: scale.drawItem(random),
      supplier: this.warehouse(0.01),
      quantity: random.between(1, 10),
    }));
    if (random.chance(0.01)) lines[0] = { item: scale.items + 1, supplier: w, quantity: 1 };
    // Locking the stock in one order avoids deadlocks. It also puts the invalid item last, as TPC-C asks.
    lines.sort((a, b) => a.item - b.item);
    const remote = lines.filter(({ supplier }) => supplier !== w);
    return [
      ...remote.map((line): TpccVisit => ({ kind: "remote-line", w: line.supplier, d, line })),
      { kind: "new-order", w, d, c: scale.drawCustomer(random), lines },
    ];
  }

  private payment(d: number): TpccVisit[] {
    const { random, w } = this;
    const at = this.warehouse(0.15);
    const customer = { w: at, d: at === w ? d : random.between(1, DISTRICTS), who: this.who() };
    const home = { kind: "payment", w, d, customer, amount: random.between(100, 500_000) } as const;
    return at === w ? [home] : [{ ...home, kind: "remote-payment", w: at }, home];
  }

  private warehouse(remoteShare: number): number {
    const { random, w } = this;
    return random.chance(remoteShare) ? random.pick(upTo(WAREHOUSES).filter((other) => other !== w)) : w;
  }

  private who(): number | string {
    const { random, scale } = this;
    return random.chance(0.6) ? scale.drawName(random) : scale.drawCustomer(random);
  }
}
