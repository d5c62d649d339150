/** An application goes on writing to the database that it gave to a participant: each of its writes is whole or refused, and no transaction is split. */

import SqliteDatabase from "better-sqlite3";
import { setImmediate } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { afterEach, expect, test } from "vitest";
import { SeededRandom } from "../../../../lab/index.ts";
import { Cluster } from "../../../support/processes/processes.ts";
import { firstSeed, inSoak } from "../../../support/counts.ts";

const TRANSACTIONS = inSoak ? 3_000 : 300;
const WORKERS = 8;
const ITEMS = 60;

let cluster: Cluster | null = null;
afterEach(() => cluster?.close());

const tables = `CREATE TABLE stock (id INTEGER PRIMARY KEY, n INTEGER NOT NULL);
  CREATE TABLE sale (id INTEGER PRIMARY KEY, item INTEGER NOT NULL REFERENCES stock, who TEXT NOT NULL);
  WITH RECURSIVE i(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM i WHERE x < ${ITEMS}) INSERT INTO stock SELECT x, 1000 FROM i`;

/** What the application does by itself, and what that adds to the stock and to the number of sales. */
const writes: readonly (readonly [sql: string, stock: number, sales: number])[] = [
  ["UPDATE stock SET n = n + 10 WHERE id = ?", 10, 0],
  ["INSERT INTO sale (item, who) VALUES (?, 'application')", 0, 1],
  ["DELETE FROM sale WHERE id = (SELECT max(id) FROM sale WHERE item = ?)", 0, -1],
];

test.each(["waits for the write lock", "meets the guards"])(
  "rows that both change, add and delete, if the application %s",
  async (way) => {
    const meetsGuards = way === "meets the guards";
    cluster = await Cluster.open({ customers: ITEMS });
    const { banks, client } = cluster;
    const database = new SqliteDatabase(banks[0]!.file, { timeout: 5_000 });
    database.exec(tables);
    const read = (sql: string): number => database.prepare<[], number>(sql).pluck().get() ?? 0;
    if (meetsGuards)
      cluster.participants[0]!.command = fileURLToPath(new URL("../sqlite/without-hold.ts", import.meta.url));
    await cluster.start();

    const random = new SeededRandom(firstSeed);
    const item = (): number => 1 + Math.floor(random.next() * ITEMS);
    const told = new Map<string, number>();
    let begun = 0;
    const worker = async (): Promise<void> => {
      while (begun < TRANSACTIONS) {
        begun += 1;
        const id = item();
        const outcome = await client.submit({
          branches: [
            {
              participant: "bank-a",
              operations: [
                { sql: "UPDATE stock SET n = n - 1 WHERE id = ?", parameters: [id] },
                { sql: "INSERT INTO sale (item, who) VALUES (?, 'transaction')", parameters: [id] },
              ],
            },
            {
              participant: "bank-b",
              operations: [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = ?", parameters: [id] }],
            },
          ],
        });
        told.set(outcome.kind, (told.get(outcome.kind) ?? 0) + 1);
      }
    };
    const over = new AbortController();
    const done = { stock: 0, sales: 0, writes: 0, refused: 0 };
    const application = async (): Promise<void> => {
      const prepared = writes.map(([sql, stock, sales]) => ({ statement: database.prepare(sql), stock, sales }));
      while (!over.signal.aborted) {
        for (const { statement, stock, sales } of prepared)
          try {
            const { changes } = statement.run(item());
            done.stock += changes * stock;
            done.sales += changes * sales;
            done.writes += changes;
          } catch (error) {
            expect((error as Error).message).toMatch(/^Refused by nemcon/);
            done.refused += 1;
          }
        await setImmediate();
      }
    };
    const writing = application();
    const money = new SqliteDatabase(banks[1]!.file, { readonly: true });
    const sum = money.prepare<[], number>("SELECT sum(balance) FROM checking").pluck();
    const before = sum.get() ?? 0;
    await Promise.all(Array.from({ length: WORKERS }, worker));
    await cluster.settled();
    over.abort();
    await writing;

    const committed = told.get("committed") ?? 0;
    const said = JSON.stringify({ told: [...told], ...done });
    expect(cluster.said(), said).not.toContain("outside-write");
    expect((sum.get() ?? 0) - before, said).toBe(committed);
    expect(read("SELECT sum(n) FROM stock"), said).toBe(ITEMS * 1_000 - committed + done.stock);
    expect(read("SELECT count(*) FROM sale"), said).toBe(committed + done.sales);
    // Neither side is shut out.
    expect(Math.min(committed, done.writes, ...(meetsGuards ? [done.refused] : [])), said).toBeGreaterThan(
      TRANSACTIONS / 10,
    );
    database.close();
    money.close();
  },
);
