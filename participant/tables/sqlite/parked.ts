/**
 * What is asked of `nemcon_parked` for each batch, and has no index there: the keys that parked messages hold, their bytes,
 * and the first one that a restore has parked. Each is read from the table once, and then follows its changes.
 */

import type Database from "better-sqlite3";
import { keyText, MESSAGE_BYTES, sizeOfMessage, type KeyOf, type ParkedKeys, type ValuesOf } from "../index.ts";
import { RESTORED_REASON } from "./waiting.ts";

export class SqliteParked {
  private readonly database: Database.Database;
  private readonly byConsumer = new Map<string, HeldKeys>();
  private readonly restored = new Map<string, number | null>();
  private knownBytes: number | null = null;

  constructor(database: Database.Database) {
    this.database = database;
  }

  keysOf({ topic, consumer }: KeyOf<"consumers">): ParkedKeys {
    // Only registered consumers are asked for, and the limit of names bounds those.
    return this.byConsumer.getOrInsertComputed(keyText({ topic, consumer }), () => {
      const sql =
        "SELECT key, position FROM main.nemcon_parked WHERE topic = ? AND consumer = ? AND key <> '' ORDER BY 2";
      const rows = this.database.prepare<[string, string], [string, number]>(sql).raw().iterate(topic, consumer);
      const keys = new HeldKeys();
      for (const [key, position] of rows) keys.add(key, position);
      return keys;
    });
  }

  get bytes(): number {
    const sql = `SELECT total(octet_length(key) + octet_length(body) + ${MESSAGE_BYTES}) FROM main.nemcon_parked`;
    return (this.knownBytes ??= this.database.prepare<[], number>(sql).pluck().get() ?? 0);
  }

  /** The first position that a restore has parked, and no operator has dealt with; null: there is none. */
  firstRestored(topic: string): number | null {
    return this.restored.getOrInsertComputed(topic, () => {
      const sql = `SELECT min((SELECT position FROM main.nemcon_parked WHERE topic = c.topic AND consumer = c.consumer
        AND reason = ? ORDER BY position LIMIT 1)) FROM main.nemcon_consumers c WHERE topic = ?`;
      return this.database.prepare<[string, string], number | null>(sql).pluck().get(RESTORED_REASON, topic) ?? null;
    });
  }

  /** Each of the two is null where there is no such row. */
  noteChange(row: KeyOf<"parked">, before: ValuesOf<"parked"> | null, after: ValuesOf<"parked"> | null): void {
    const { topic, consumer, position } = row;
    if (this.knownBytes !== null)
      this.knownBytes += (after ? sizeOfMessage(after) : 0) - (before ? sizeOfMessage(before) : 0);
    if (this.restored.get(topic) === position) this.restored.delete(topic);
    const keys = this.byConsumer.get(keyText({ topic, consumer }));
    if (before === null && after !== null && after.key !== "") keys?.add(after.key, position);
    if (before !== null && after === null) keys?.delete(before.key, position);
  }

  /** The table has changed in another way. */
  clear(): void {
    this.byConsumer.clear();
    this.restored.clear();
    this.knownBytes = null;
  }
}

/** A key's positions rise from `start` on. Nearly all come at the end and go at the start, so neither moves the others. */
class HeldKeys implements ParkedKeys {
  private readonly queues = new Map<string, { readonly positions: number[]; start: number }>();

  get size(): number {
    return this.queues.size;
  }

  after(key: string, position: number): number | null {
    const queue = this.queues.get(key);
    return queue?.positions[indexAfter(queue.positions, queue.start, position)] ?? null;
  }

  add(key: string, position: number): void {
    const { positions, start } = this.queues.getOrInsertComputed(key, () => ({ positions: [], start: 0 }));
    positions.splice(indexAfter(positions, start, position), 0, position);
  }

  delete(key: string, position: number): void {
    const queue = this.queues.get(key);
    if (queue === undefined) return;
    const { positions } = queue;
    if (positions[queue.start] === position) queue.start += 1;
    else positions.splice(indexAfter(positions, queue.start, position - 1), 1);
    if (queue.start === positions.length) this.queues.delete(key);
    else if (queue.start > positions.length / 2)
      this.queues.set(key, { positions: positions.slice(queue.start), start: 0 });
  }
}

/** The index of the first number above `position`, from `start` on. */
function indexAfter(rising: readonly number[], start: number, position: number): number {
  let [low, high] = [start, rising.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rising[middle] ?? 0) > position) high = middle;
    else low = middle + 1;
  }
  return low;
}
