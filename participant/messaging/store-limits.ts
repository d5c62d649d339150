/** Limits for what a participant keeps by itself: messages that are parked or not taken yet, idempotency keys, and names. */

import type { Deliveries } from "./deliveries.ts";
import { NameLimit, type NameLimitOptions } from "./name-limit.ts";
import type { SqliteResource } from "../resources/sqlite/index.ts";
import {
  sizeOfMessage,
  storesKeys,
  type ResolvedWork,
  type TableChange,
  type UndecidedChanges,
} from "../tables/index.ts";

export interface StoreLimitsOptions extends NameLimitOptions {
  readonly tables: NameLimitOptions["tables"] &
    Pick<SqliteResource["tables"], "topics" | "keys" | "consumers" | "parkedBytes">;
  readonly deliveries: Pick<Deliveries, "status">;
  readonly messageBytes: number;
  readonly keyBytes: number;
}

/** Whoever takes messages may send others until there are so many times as many, or no consumer could go on. */
const FOR_CONSUMERS = 2;

const NOTHING: UndecidedChanges = { before: [], others: () => [] };

export class StoreLimits {
  private readonly options: StoreLimitsOptions;
  private readonly names: NameLimit;
  /** At least the bytes of all messages: only when that is too much, what was deleted meanwhile is looked at. */
  private mostBytes = Number.POSITIVE_INFINITY;
  private hasRefused = false;

  constructor(options: StoreLimitsOptions) {
    this.options = options;
    this.names = new NameLimit(options);
  }

  committed(changes: readonly TableChange[]): void {
    if (changes.some(({ table }) => table === "consumers")) this.names.countAgain();
  }

  /** Whether handled messages have to go before their time. They leave half of the space to new messages, or all. */
  get needsSpace(): boolean {
    const { tables, messageBytes } = this.options;
    return this.hasRefused || tables.topics.bytes + tables.parkedBytes() > messageBytes / 2;
  }

  noteNothingToDelete(): void {
    this.hasRefused = false;
  }

  /** Why these operations are refused, for people; null: they are not. */
  refusal({ heading, operations }: ResolvedWork, { before, others }: UndecidedChanges = NOTHING): string | null {
    const { tables, messageBytes, keyBytes } = this.options;
    if (storesKeys(heading) && tables.keys.bytes >= keyBytes)
      return `The idempotency keys take ${tables.keys.bytes} bytes, and keys.maxBytes allows ${keyBytes}. Raise it, or lower keys.keepMs.`;
    const tooManyNames = this.names.refusal(operations);
    if (tooManyNames !== null) return tooManyNames;
    let [addedBytes, most] = [0, messageBytes];
    for (const operation of operations)
      if (operation.kind === "message") addedBytes += sizeOfMessage(operation);
      else if (operation.kind === "take") most = messageBytes * FOR_CONSUMERS;
    if (addedBytes === 0) return null;
    if (this.mostBytes + addedBytes > most) {
      const undecided = [before, ...others()]
        .flat()
        .reduce((sum, each) => sum + (each.table === "messages" ? sizeOfMessage(each.message) : 0), 0);
      this.mostBytes = tables.topics.bytes + tables.parkedBytes() + undecided;
      if (before.some(({ table }) => table === "cursors")) most = messageBytes * FOR_CONSUMERS;
    }
    const isTooMuch = this.mostBytes + addedBytes > most;
    if (isTooMuch) this.hasRefused = true;
    else this.mostBytes += addedBytes;
    return !isTooMuch
      ? null
      : `The messages take ${this.mostBytes} bytes, and messages.maxBytes allows ${messageBytes}. ${this.slowest()}`;
  }

  /** Who is behind at the topic that takes most. */
  private slowest(): string {
    const { tables, deliveries } = this.options;
    const { topic = "", messages = 0, bytes = 0 } = tables.topics.largest(1)[0] ?? {};
    if (tables.parkedBytes() > bytes) return "Most are parked: retry or drop them (nemcon messages --parked).";
    if (this.mostBytes > 2 * (tables.topics.bytes + tables.parkedBytes()))
      return "Most are of this transaction, or of other transactions in flight: send less at once.";
    const consumers = tables
      .consumers(topic)
      .map(({ consumer }) => ({ consumer, behind: deliveries.status(topic, consumer, messages).behind }))
      .toSorted((a, b) => b.behind - a.behind);
    const [first] = consumers;
    if (first === undefined) return `Most are in the topic ${topic}, which has no consumer.`;
    if (first.behind === 0)
      return `Most are in the topic ${topic}, whose consumers have taken all but the delayed ones: wait, or raise the limit.`;
    return `Most are in the topic ${topic}, whose consumer ${first.consumer} is furthest behind, by ${first.behind} messages.`;
  }
}
