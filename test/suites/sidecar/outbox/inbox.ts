/** The database of `consumer.ts`, as a test reads it. */

import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { onTestFinished } from "vitest";

export const consumer = fileURLToPath(new URL("consumer.ts", import.meta.url));

export function createInbox(file: string): { database: Database.Database; effectsOf: (source: string) => unknown[][] } {
  const database = new Database(file, { timeout: 60_000 });
  onTestFinished(() => void database.close());
  database.exec(`PRAGMA journal_mode = WAL; CREATE TABLE inbox (id PRIMARY KEY); CREATE TABLE effect (source, key, n);
    CREATE TABLE outage (requests); CREATE TABLE down (key, requests)`);
  const effects = database
    .prepare<[string], unknown[]>("SELECT key, n FROM effect WHERE source = ? ORDER BY rowid")
    .raw();
  return { database, effectsOf: (source: string) => effects.all(`/participants/${source}/topics/t`) };
}

/** The effects of each key keep their order. */
export const byKey = (effects: unknown[][]) => effects.toSorted(([a], [b]) => String(a).localeCompare(String(b)));
