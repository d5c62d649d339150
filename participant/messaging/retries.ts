/** Which parked messages a worker gets again. Those of one key come in their order, and none passes one that stays parked. */

import type { StoredMessage } from "../../runtime/base/values/index.ts";
import type { KeyOf, StoredTables, ValuesOf } from "../tables/index.ts";

interface RetryTables extends Pick<StoredTables, "get" | "parkedKeys"> {
  toTryAgain(topic: string, consumer: string): readonly (readonly [position: number, key: string])[];
}

type Place = Pick<StoredMessage, "key" | "position">;

/** Knows the first message of each key, so that a read does not look at the messages that wait behind those. */
export class Retries {
  private readonly tables: RetryTables;
  private readonly consumer: KeyOf<"consumers">;
  /** By position: the key of each message that is to be tried again. */
  private readonly again: Map<number, string>;
  /** Those of them that may be the first of their key. */
  private readonly firsts: Set<number>;
  /** By position: the key of each first message behind which others of them wait. */
  private readonly holding = new Map<number, string>();

  constructor(tables: RetryTables, consumer: KeyOf<"consumers">) {
    this.tables = tables;
    this.consumer = consumer;
    this.again = new Map(tables.toTryAgain(consumer.topic, consumer.consumer));
    this.firsts = new Set(this.again.keys());
  }

  /** A row has changed. @param values null: it is gone */
  noteChange(position: number, values: ValuesOf<"parked"> | null): void {
    if (values?.again === 1) {
      this.again.set(position, values.key);
      this.firsts.add(position);
    } else {
      this.again.delete(position);
      this.firsts.delete(position);
    }
    const key = this.holding.get(position);
    if (values !== null || key === undefined) return;
    this.holding.delete(position);
    // The tables have all changes of the turn already.
    const next = this.tables.parkedKeys(this.consumer).after(key, 0);
    if (next === null) return;
    this.holding.set(next, key);
    if (this.again.has(next)) this.firsts.add(next);
  }

  /**
   * Gives the first message of each key, then the second, and so on.
   *
   * @param isPassed whether its lane's cursor has passed a message. One that was parked ahead waits for that
   */
  *due(isPassed: (message: Place) => boolean): Generator<StoredMessage> {
    const { tables, consumer, again, firsts } = this;
    if (again.size === 0) return;
    const keys = tables.parkedKeys(consumer);
    const queue: number[] = [];
    const offered = function* (position: number): Generator<StoredMessage> {
      const row = tables.get("parked", { ...consumer, position });
      if (row === null || !isPassed({ key: row.key, position })) return;
      const { key, body, transaction, atMs } = row;
      yield { position, key, body, transaction, atMs };
      const next = keys.after(key, position);
      if (next !== null && again.has(next)) queue.push(next);
    };
    for (const position of firsts) {
      const first = keys.after(again.get(position) ?? "", 0) ?? position;
      if (first === position) yield* offered(position);
      else {
        firsts.delete(position);
        this.holding.set(first, again.get(position) ?? "");
      }
    }
    for (const position of queue) yield* offered(position);
  }
}
