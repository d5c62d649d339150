/** The keys that parked messages hold. Each batch asks for them, and `nemcon_parked` has no index by key. */

import type Database from "better-sqlite3";
import { keyText, type KeyOf, type ParkedKeys, type ValuesOf } from "../index.ts";

/** A copy in memory, which is read from the table when a consumer first needs it. */
export class SqliteParkedKeys {
  private readonly database: Database.Database;
  private readonly byConsumer = new Map<string, Map<string, number[]>>();

  constructor(database: Database.Database) {
    this.database = database;
  }

  of({ topic, consumer }: KeyOf<"consumers">): ParkedKeys {
    const name = keyText({ topic, consumer });
    const known = this.byConsumer.get(name);
    if (known !== undefined) return known;
    const sql =
      "SELECT key, position FROM main.nemcon_parked WHERE topic = ? AND consumer = ? AND key <> '' ORDER BY 2";
    const rows = this.database.prepare<[string, string], [string, number]>(sql).raw().all(topic, consumer);
    const keys = new Map<string, number[]>();
    for (const [key, position] of rows) add(keys, key, position);
    // Only registered consumers are asked for, and the limit of names bounds those.
    this.byConsumer.set(name, keys);
    return keys;
  }

  /** To be called before the row changes. @param values null: it goes away */
  noteChange({ topic, consumer, position }: KeyOf<"parked">, values: ValuesOf<"parked"> | null): void {
    const keys = this.byConsumer.get(keyText({ topic, consumer }));
    if (keys === undefined) return;
    const sql = "SELECT key FROM main.nemcon_parked WHERE topic = ? AND consumer = ? AND position = ?";
    const key =
      values?.key ?? this.database.prepare<unknown[], string>(sql).pluck().get(topic, consumer, position) ?? "";
    if (key === "") return;
    if (values !== null) return add(keys, key, position);
    const left = (keys.get(key) ?? []).filter((each) => each !== position);
    if (left.length > 0) keys.set(key, left);
    else keys.delete(key);
  }

  /** The table has changed in another way. */
  clear(): void {
    this.byConsumer.clear();
  }
}

function add(keys: Map<string, number[]>, key: string, position: number): void {
  const positions = keys.get(key) ?? [];
  const before = positions.findLastIndex((each) => each <= position);
  if (positions[before] !== position) positions.splice(before + 1, 0, position);
  keys.set(key, positions);
}
