/**
 * Each transfer changes a SQLite file, PostgreSQL and MariaDB, while the coordinator and then each participant is killed.
 * At the end every answer is compared with the three databases, which are read without nemcon. The exit code is 0 if all
 * agree.
 *
 *   node run.mts postgres://app@127.0.0.1/test mariadb://app@127.0.0.1/test
 *
 * It creates the table `example_transfer` in both databases, and drops it at the end.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createConnection } from "mariadb";
import { connect } from "nemcon";
import { Client } from "pg";

const [postgresUrl, mariadbUrl] = process.argv.slice(2);
if (mariadbUrl === undefined) {
  console.error("Name two databases: node run.mts postgres://USER@HOST/NAME mariadb://USER@HOST/NAME");
  process.exit(64);
}

const directory = mkdtempSync(join(tmpdir(), "nemcon-example-"));
const sqlite = new DatabaseSync(join(directory, "sqlite.db"), { timeout: 5_000 });
const postgres = await new Client(postgresUrl).connect();
const mariadb = await createConnection(mariadbUrl);

/** By participant: what it adds in a transfer, and how the application itself runs a statement there. */
const banks: Record<string, { amount: number; run: (sql: string) => Promise<Record<string, unknown>[]> }> = {
  sqlite: { amount: -2, run: (sql) => Promise.resolve(sqlite.prepare(sql).all()) },
  postgres: { amount: 1, run: async (sql) => (await postgres.query(sql)).rows },
  mariadb: { amount: 1, run: (sql) => mariadb.query(sql) },
};
const everywhere = (sql: string) => Promise.all(Object.values(banks).map(({ run }) => run(sql)));
await everywhere("CREATE TABLE example_transfer (transfer INT PRIMARY KEY, amount INT NOT NULL)");

const nemcon = fileURLToPath(new URL("bin/nemcon.cjs", import.meta.resolve("nemcon/package.json")));
const participants = [`sqlite=${join(directory, "sqlite.db")}`, `postgres=${postgresUrl}`, `mariadb=${mariadbUrl}`];
const options = ["--json", "--port", "0", "--coordinators", "1", "--acceptors", "0", "--directory", directory];
const dev = spawn(process.execPath, [
  nemcon,
  "dev",
  ...options,
  ...participants.flatMap((each) => ["--participant", each]),
]);
const ended = once(dev, "exit");
// `nemcon dev` kills a server at the line `hold NAME`, starts it at `release NAME`, and says what it has done.
const notes = createInterface(dev.stderr).on("line", (line) => console.log(`  ${line}`));
const order = async (line: string) => {
  dev.stdin.write(`${line}\n`);
  await once(notes, "line");
};

async function run(): Promise<boolean> {
  const [ready] = await once(createInterface(dev.stdout), "line");
  const client = connect(JSON.parse(ready).coordinators, { defaultTimeoutMs: 60_000 });
  const told: Record<string, number[]> = { committed: [], aborted: [], refused: [], unknown: [], forgotten: [] };
  let [transfers, isOver, lastFailure] = [0, false, ""];
  const customers = Array.from({ length: 8 }, async () => {
    for (let isLast = false; !isLast; isLast = isOver) {
      const transfer = (transfers += 1);
      const branches = Object.entries(banks).map(([participant, { amount }]) => ({
        participant,
        operations: [{ sql: "INSERT INTO example_transfer VALUES (?, ?)", parameters: [transfer, amount] }],
      }));
      // `submit` throws only if nothing was begun.
      const outcome = await client.submit({ branches }).catch(({ message }: Error) => ({ kind: "refused", message }));
      told[outcome.kind].push(transfer);
      if (outcome.kind === "committed") continue;
      lastFailure = JSON.stringify(outcome);
      await setTimeout(100);
    }
  });
  const moreCommits = async () => {
    const enough = told.committed.length + 50;
    for (const endMs = Date.now() + 30_000; told.committed.length < enough; await setTimeout(20))
      if (Date.now() > endMs) throw new Error(`Transfers do not commit: ${lastFailure}`);
  };
  const prepared = async () => {
    const { rowCount } = await postgres.query("SELECT FROM pg_prepared_xacts");
    return `${rowCount} branches are prepared in PostgreSQL, ${(await mariadb.query("XA RECOVER")).length} in MariaDB.`;
  };

  for (const victim of ["coordinator-1", ...Object.keys(banks)]) {
    await moreCommits();
    console.log(`${told.committed.length} transfers have committed.`);
    await order(`hold ${victim}`);
    console.log(`  ${await prepared()}`);
    await order(`release ${victim}`);
  }
  await moreCommits();
  isOver = true;
  await Promise.all(customers);
  client.close();

  const expected = told.committed.toSorted((a, b) => a - b).join();
  const tables = await everywhere("SELECT transfer, amount FROM example_transfer ORDER BY transfer");
  const report = tables.map((rows, at) => ({
    database: Object.keys(banks)[at],
    transfers: rows.length,
    money: rows.reduce((sum, { amount }) => sum + Number(amount), 0),
    "as answered": rows.map(({ transfer }) => transfer).join() === expected,
  }));
  console.table(report);
  const counts = Object.entries(told).filter(([, { length }]) => length > 0);
  console.log(`Answers: ${counts.map(([kind, { length }]) => `${length} ${kind}`).join(", ")}. ${await prepared()}`);
  return report.every((row) => row["as answered"]);
}

// Ctrl-C reaches `nemcon dev`, too, and its end ends this program.
process.on("SIGINT", () => undefined).on("SIGTERM", () => dev.kill());
const isRight = await Promise.race([run(), ended.then(() => false)]).catch((error) => console.error(String(error)));
dev.kill();
await ended;
if (isRight) {
  await everywhere("DROP TABLE example_transfer");
  rmSync(directory, { recursive: true });
  console.log("VALID: each committed transfer is in all three databases, and no other is in any.");
} else
  console.error(`Not valid, or not finished. The tables example_transfer stay; journals and logs are in ${directory}.`);
process.exit(isRight ? 0 : 1);
