/** Applications that insert into an outbox. Each notes its messages in the table `sent`, in the same transaction. */

import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { createConnection } from "mariadb";
import { Client } from "pg";
import type { SeededRandom } from "../../../../lab/random.ts";
import { databaseKindOf } from "../../../../runtime/base/values/index.ts";

export const SENT = "CREATE TABLE sent (message_key varchar(20), n int, PRIMARY KEY (message_key, n))";

export interface Session {
  readonly query: (sql: string) => Promise<unknown[][]>;
  end(): Promise<unknown>;
}

/** @param lockWaitMs how long a statement on SQLite blocks the thread while the file is locked */
export async function openSession(url: string, lockWaitMs = 60_000): Promise<Session> {
  if (databaseKindOf(url) === "postgres") {
    const client = new Client(url).on("error", () => undefined);
    await client.connect();
    return { query: async (text) => (await client.query({ text, rowMode: "array" })).rows, end: () => client.end() };
  }
  if (databaseKindOf(url) === "mariadb") {
    const connection = (await createConnection(url)).on("error", () => undefined);
    return { query: (sql) => connection.query({ sql, rowsAsArray: true }), end: async () => connection.destroy() };
  }
  const database = new Database(url, { timeout: lockWaitMs });
  const query = async (sql: string): Promise<unknown[][]> => {
    const statement = database.prepare<[], unknown[]>(sql);
    return statement.reader ? statement.raw().all() : (statement.run(), []);
  };
  return { query, end: async () => database.close() };
}

export async function insertMessage(session: Session, key: string, n: number): Promise<void> {
  await session.query(`INSERT INTO outbox (topic, message_key, body) VALUES ('t', '${key}', '${n}')`);
  await session.query(`INSERT INTO sent VALUES ('${key}', ${n})`);
}

/** Sends rising numbers under its own key. Some transactions roll back, and some commit long after their inserts. */
export async function write(url: string, key: string, random: SeededRandom, stop: AbortSignal): Promise<void> {
  const longestWaitMs = databaseKindOf(url) === "sqlite" ? 20 : 400;
  let session: Session | null = null;
  let n = 0;
  while (!stop.aborted) {
    try {
      // All writers share this thread, so one that finds the file locked has to try again.
      session ??= await openSession(url, 0);
      await session.query("BEGIN");
      for (let left = random.pick([1, 1, 2]); left > 0; left -= 1) await insertMessage(session, key, (n += 1));
      if (random.chance(0.3)) await sleep(random.next() * longestWaitMs);
      await session.query(random.chance(0.2) ? "ROLLBACK" : "COMMIT");
    } catch {
      await session?.end().catch(() => undefined);
      session = null;
    }
    await sleep(random.next() * 1_000);
  }
  await session?.end();
}
