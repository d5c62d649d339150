/** `nemcon operator migrate`, beside real servers. */

import { chmodSync, existsSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type Outcome } from "../../../../node/client/index.ts";
import { migrationPhase } from "../../../../participant/resources/sqlite/migration/lock.ts";
import { describeJournal } from "../../../../runtime/journal/index.ts";
import { freshDirectory, nemcon, start, type Running } from "../../../cli/nemcon.ts";
import { ReleaseCluster } from "../../../released/data/cluster.ts";

const LONG_MS = 600_000;
const directory = freshDirectory(afterAll);
const file = join(directory, "shop.db");
let cluster: ReleaseCluster;
let client: Client;

function outside(script: string, database = file): void {
  new Database(database, { timeout: LONG_MS }).exec(script).close();
}

beforeAll(async () => {
  // A coordinator aborts what waits for a participant that answers no ping, and one test pauses a participant.
  const patient = ["--times-vote-ms", String(LONG_MS), "--links-ping-timeout-ms", String(LONG_MS)];
  const flags = { coordinator: patient, participant: patient };
  cluster = await ReleaseCluster.open({ directory, coordinators: ["c"], databases: { shop: null, bank: null }, flags });
  for (const name of ["shop", "bank"]) outside("CREATE TABLE t (id TEXT PRIMARY KEY, a, b)", cluster.fileOf(name));
  await cluster.start([...cluster.coordinators, ...cluster.participants]);
  client = connect(cluster.addresses, { protocol: "2pc", defaultTimeoutMs: LONG_MS });
  await cluster.until("both serve", async () => (await insert("first").catch(() => null))?.kind === "committed");
});

afterAll(async () => {
  client.close();
  await cluster.kill();
});

function insert(id: string): Promise<Outcome> {
  const operations = [{ sql: "INSERT INTO t (id) VALUES (?)", parameters: [id] }];
  return client.submit({ branches: ["shop", "bank"].map((participant) => ({ participant, operations })) });
}

const until = (what: string, holds: () => boolean): Promise<void> =>
  cluster.until(what, () => Promise.resolve(holds()));
const migrate = (...words: string[]) => nemcon(["operator", "migrate", file, ...words]);

/** Its command prints a line when it runs, and ends with 7 when its input ends. */
function beginMigration(files = [file]): Running {
  const running = start(["operator", "migrate", ...files, "--", "sh", "-c", "echo running; read _; exit 7"]);
  onTestFinished(async () => {
    running.child.kill("SIGKILL");
    await running.finished;
  });
  return running;
}

test("a prepared branch makes it refuse while the participant is down, and wait while it runs", async () => {
  await cluster.settled();
  cluster.named("bank").signal("SIGSTOP");
  const outcome = insert("in doubt");
  await until("shop has voted", () => describeJournal(file).openTransactions.length === 1);
  expect(await migrate("--timeout-ms", "0", "--", "true")).toMatchObject({
    code: 75,
    stderr: expect.stringMatching(/MIGRATION_BLOCKED.*is prepared.*operator in-doubt/) as string,
  });
  await cluster.named("shop").kill();
  expect(await migrate("--timeout-ms", String(LONG_MS), "--", "true")).toMatchObject({
    code: 75,
    stderr: expect.stringMatching(/participant is down.*Start the participant/) as string,
  });

  await cluster.start([cluster.named("shop")]);
  const { child, printed, line, finished } = beginMigration();
  await until("it shows progress", () => /Waiting.*is prepared/.test(printed.stderr));
  expect(printed.stdout).toBe("");
  cluster.named("bank").signal("SIGCONT");
  await line();
  outside("ALTER TABLE t RENAME COLUMN a TO renamed");
  child.stdin.end();
  expect(await finished).toMatchObject({ code: 7 });
  expect(await outcome).toMatchObject({ kind: "committed" });
  expect(cluster.read("shop", "SELECT id FROM t WHERE id = 'in doubt'")).toHaveLength(1);
});

test("the participant writes nothing beside the tool, and goes on when the migration is killed", async () => {
  const { child, line } = beginMigration();
  await line();
  expect((await migrate("--timeout-ms", "0", "--", "true")).stderr).toContain("another migration is running");
  const tool = new Database(file, { timeout: 0 });
  onTestFinished(() => void tool.close());
  // Any other commit would fail this deferred transaction.
  tool.exec("CREATE TABLE step (id); BEGIN; SELECT * FROM t");
  const outcome = client.transact((tx) => tx.on("shop").sql("INSERT INTO t (id) VALUES ('meanwhile')"));
  const branches = [{ participant: "shop", operations: [{ sql: "INSERT INTO t (id) VALUES ('impatient')" }] }];
  const impatient = await client.submit({ branches, timeoutMs: 1_500 });
  expect(impatient.kind).not.toBe("committed");
  tool.exec("DROP TABLE step; COMMIT");
  child.kill("SIGKILL");
  expect(await outcome).toMatchObject({ kind: "committed" });
});

test("a participant's start waits for it, and its command gets its signals", async () => {
  await cluster.settled();
  const shop = cluster.named("shop");
  const { child, line, finished } = beginMigration();
  await line();
  await shop.kill();
  const { incarnation } = describeJournal(file);
  const started = cluster.start([shop]);
  await until("the start waits", () => shop.stderr.includes("is being migrated"));
  expect(describeJournal(file)).toMatchObject({ incarnation });
  child.kill("SIGTERM");
  expect(await finished).toMatchObject({ code: 143 });
  await started;
  expect(await insert("afterwards")).toMatchObject({ kind: "committed" });
});

test("an open transaction does not commit on a table that it scanned before the migration", async () => {
  const transaction = await client.begin();
  await transaction.on("shop").sql("SELECT count(*) FROM t");
  const { child, line, finished } = beginMigration();
  await line();
  outside("INSERT INTO t (id) VALUES ('migrated')");
  child.stdin.end();
  await finished;
  // This read brings the table's triggers back.
  await client.submit({ branches: [{ participant: "shop", operations: [{ sql: "SELECT count(*) FROM t" }] }] });
  expect(await transaction.commit()).toMatchObject({ kind: "aborted", reason: "CONFLICT" });
});

test("it drains every file before the dashes, also one that is executable or named twice", async () => {
  await cluster.settled();
  const bank = cluster.fileOf("bank");
  chmodSync(file, 0o755);
  cluster.named("bank").signal("SIGSTOP");
  onTestFinished(() => cluster.named("bank").signal("SIGCONT"));
  const outcome = insert("in two files");
  await until("shop has voted", () => describeJournal(file).openTransactions.length === 1);
  const { child, printed, line, finished } = beginMigration([bank, file, `${directory}/./shop.db`]);
  await until("it shows progress", () => printed.stderr !== "");
  expect(printed).toMatchObject({ stdout: "", stderr: expect.stringMatching(/Waiting.*is prepared/) as string });
  cluster.named("bank").signal("SIGCONT");
  await line();
  expect([bank, file].map(migrationPhase)).toEqual(["running", "running"]);
  child.stdin.end();
  expect(await finished).toMatchObject({ code: 7 });
  await outcome;
  expect(await insert("after both")).toMatchObject({ kind: "committed" });
});

test("a command may begin before the dashes, or have none", async () => {
  expect(await migrate("sh", "--", "-c", "exit 7")).toMatchObject({ code: 7 });
  expect(await migrate("test", "a", "=", "a")).toMatchObject({ code: 0 });
});

test("a mistyped second file is reported", async () => {
  expect((await migrate(join(directory, "bnk.db"), "--", "true")).stderr).toMatch(/there is no database \S*bnk/);
});

test("it refuses a participant that has not said that it would stop its votes", async () => {
  outside("DELETE FROM nemcon_meta WHERE key = 'gated incarnation'", cluster.fileOf("bank"));
  const refused = await nemcon(["operator", "migrate", cluster.fileOf("bank"), "--timeout-ms", "0", "--", "true"]);
  expect(refused).toMatchObject({ code: 75, stderr: expect.stringContaining("still starting") as string });
});

test.each([
  ["a mistyped file", join(directory, "shp.db"), "true", /there is no database/],
  ["a missing directory", join(directory, "no", "shop.db"), "true", /Check the path/],
  ["a database server", "postgres://127.0.0.1/shop", "true", /Name an SQLite file/],
  ["a missing program", file, "no-such-program", /can't be started/],
])("it reports %s, and lets go", async (_, database, program, message) => {
  const { code, stderr } = await nemcon(["operator", "migrate", database, "--", program]);
  expect(stderr).toMatch(message);
  expect(code).not.toBe(0);
  expect(existsSync(`${database}-migration`)).toBe(false);
});
