/** An application embeds nemcon, and opens the same files itself. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { embed } from "../../../../node/embedded/index.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { eventually } from "../../../support/processes/processes.ts";

const root = new URL("../../../../", import.meta.url);
const NAMES = ["shop", "bank"];
const operations = { nothing: { arguments: {}, run: () => undefined } };

const PRELUDE = `
  import { execFileSync } from "node:child_process";
  import { once } from "node:events";
  import fs from "node:fs";
  import { DatabaseSync } from "node:sqlite";
  import { embed } from "${new URL("node/embedded/index.ts", root).href}";
  const names = ${JSON.stringify(NAMES)};
  const withFunctions = { operations: { nothing: { arguments: {}, run() {} } } };
  let [client, id] = [null, 0];
  async function start(config, options) {
    const participants = Object.fromEntries(names.map((name) => [name, { database: name, ...config }]));
    const onFatal = ({ reason, exitCode }) => (console.log("fatal", reason), process.exit(exitCode));
    client = await embed({ directory: "nemcon", participants, onFatal, ...options });
  }
  async function commit(answerWhen = "applied") {
    const operations = [{ sql: "INSERT INTO item VALUES (?)", parameters: [++id] }];
    const branches = names.map((participant) => ({ participant, operations }));
    console.log((await client.submit({ branches, answerWhen })).kind);
  }
  const open = (file) => new DatabaseSync(file, { timeout: 30000 });
  const visit = (database) => (database.exec("INSERT INTO visit VALUES (1)"), database);
  const fromOutside = (file, sql) => execFileSync(process.execPath, ["-p", \`
    const database = new (require("node:sqlite").DatabaseSync)("\${file}");
    try { database.exec("\${sql}"); database.close(); "done" } catch ({ message }) { message }\`]).toString().trim();
  async function insert(tx) {
    for (const name of names) await tx.on(name).sql("INSERT INTO item SELECT ?", [id]);
  }
  // On a busy machine the call's deadline can pass before the coordinator's, and releasing the lock then lets it commit.
  async function commitUntilDecided(tx) {
    let state = (await tx.commit()).kind;
    while (state === "unknown" || state === "active" || state === "preparing") {
      await new Promise((resolve) => setTimeout(resolve, 50));
      ({ state } = await client.transaction(tx.id));
    }
    console.log(state === "aborting" ? "aborted" : state);
  }
  async function blockChild() {
    const [tx, own] = [await client.begin(), open("shop")];
    await insert(tx);
    own.exec("BEGIN IMMEDIATE");
    await commitUntilDecided(tx);
    return visit(own);
  }
  const holder = () => Number(fs.readFileSync("shop-holder", "utf8"));
  const forEver = () => new Promise(() => undefined);
`;

/** Runs a program until it and its children have ended, and then recovers its files. */
async function run(program: string) {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-same-process-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const name of NAMES)
    new Database(join(folder, name)).exec("CREATE TABLE item (id INTEGER PRIMARY KEY); CREATE TABLE visit (n)").close();
  symlinkSync(fileURLToPath(new URL("node_modules", root)), join(folder, "node_modules"));
  writeFileSync(join(folder, "application.mjs"), PRELUDE + program);
  const child = spawn(process.execPath, ["application.mjs"], { cwd: folder, detached: true });
  onTestFinished(() => void child.kill("SIGKILL"));
  let [stdout, stderr] = ["", ""];
  child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  // An orphan would keep stderr open.
  await once(child, "close");

  const participants = Object.fromEntries(NAMES.map((name) => [name, { database: join(folder, name), operations }]));
  const client = await embed({ directory: join(folder, "nemcon"), participants, log: silentLog() });
  const count = (name: string, table: string): number => {
    const database = new Database(join(folder, name), { readonly: true });
    const rows = database.prepare(`SELECT * FROM ${table}`).all().length;
    database.close();
    return rows;
  };
  const said = stdout.trim().split("\n");
  const answered = said.filter((line) => line === "committed").length;
  onTestFinished(() => client.close());
  await eventually(`both files have ${answered} rows\n${stderr}`, async () =>
    NAMES.every((name) => count(name, "item") === answered),
  );
  return { said, end: child.signalCode ?? child.exitCode, visits: count("shop", "visit") };
}

const commits = (count: number): string[] => Array.from({ length: count }, () => "committed");
const stopped = { said: ["committed", "fatal DATABASE_UNUSABLE"], end: 78 };

describe("files in the child process", () => {
  test("a second build of SQLite and a copy cost no commit, and a killed application leaves no process", async () => {
    const result = await run(`
      await start(); await commit();
      visit(open("shop")).close(); await commit();
      fs.copyFileSync("shop", "copy"); fromOutside("shop", "SELECT * FROM item"); await commit();
      const own = open("shop");
      own.exec("BEGIN IMMEDIATE"); visit(own);
      setTimeout(() => own.exec("COMMIT"), 100);
      await commit();
      process.kill(process.pid, "SIGKILL");`);
    expect(result).toEqual({ said: commits(4), end: "SIGKILL", visits: 2 });
  });

  test("the application gets their log and spans, and commits after a signal to its process group", async () => {
    const result = await run(`
      import { NodeSDK } from "@opentelemetry/sdk-node";
      import { pino } from "pino";
      const [spans, lines] = [[], []];
      const spanProcessors = [{ onStart() {}, onEnd: (span) => spans.push(span) }];
      new NodeSDK({ spanProcessors, autoDetectResources: false, metricReaders: [], logRecordProcessors: [] }).start();
      await start({}, { log: pino({}, { write: (line) => lines.push(JSON.parse(line)) }) });
      process.on("SIGTERM", () => undefined).kill(-process.pid, "SIGTERM");
      await once(process, "SIGTERM");
      await commit(); await client.close();
      const { spanId } = spans.find(({ name }) => name === "prepare shop").spanContext();
      console.log(spans.find((span) => span.parentSpanContext?.spanId === spanId).name);
      console.log(lines.find(({ node, replay }) => node === "shop" && replay).level);`);
    expect(result).toMatchObject({ said: ["committed", "forced write", "30"], end: 0 });
  });

  test("the application's own connection sees a commit as soon as transact returns", async () => {
    const result = await run(`
      await start();
      const counts = names.map((name) => open(name).prepare("SELECT count(*) AS n FROM item"));
      while (id++ < 20) {
        const { kind, detail } = await client.transact(insert);
        console.log(detail || counts.every((count) => count.get().n === id) ? kind : "stale");
      }
      await client.close();`);
    expect(result).toMatchObject({ said: commits(20), end: 0 });
  });

  test("the application's preloads do not run in the child", async () => {
    const result = await run(`
      fs.writeFileSync("preload.cjs", "throw new Error('The port is taken')");
      process.env.NODE_OPTIONS = "--require ./preload.cjs";
      await start(); await commit(); await client.close();`);
    expect(result).toMatchObject({ said: ["committed"], end: 0 });
  });

  test("an open transaction outlasts a long synchronous call", async () => {
    const result = await run(`
      await start({ links: { pingMs: 100 } });
      const tx = await client.begin({ timeoutMs: 60000 });
      await insert(tx);
      execFileSync("sleep", ["9"]);
      console.log((await tx.commit()).kind);
      await client.close();`);
    expect(result).toMatchObject({ said: ["committed"], end: 0 });
  });

  test("the child outwaits a long migration, which does not count as a statement's time", async () => {
    const result = await run(`
      import { pino } from "pino";
      const waited = Promise.withResolvers();
      const log = pino({}, { write: (line) => line.includes("(try 4)") && waited.resolve() });
      await start({ times: { statementMs: 3000 } }, { log });
      const own = await blockChild();
      await waited.promise;
      own.exec("ALTER TABLE visit ADD COLUMN note; COMMIT");
      id += 1;
      console.log((await client.transact(insert, { timeoutMs: 60000 })).kind);
      await client.close();`);
    expect(result).toEqual({ said: ["aborted", "committed"], end: 0, visits: 1 });
  });

  test.each(["", "withFunctions"])("a locked file stops no other file of the process: start(%s)", async (config) => {
    const result = await run(`
      import Database from "better-sqlite3";
      await start(${config}); await commit();
      const [tx, own, bank] = [await client.begin(), new Database("shop"), new Database("bank")];
      id += 1; await insert(tx);
      own.exec("BEGIN IMMEDIATE");
      const outcome = tx.commit();
      const isWaiting = () => fs.existsSync("shop-claim-participant") && bank.prepare("SELECT 1 FROM nemcon_held").get();
      while (!isWaiting()) await new Promise((resolve) => setTimeout(resolve, 5));
      const branches = [{ participant: "bank", operations: [{ sql: "INSERT INTO visit VALUES (1)" }] }];
      console.log((await client.submit({ branches })).kind);
      own.close(); bank.close();
      await outcome; await client.close();`);
    expect(result).toMatchObject({ said: ["committed", "committed"], end: 0 });
  });

  test("close ends a child that waits for the application's own write lock", async () => {
    const result = await run(`
      await start(); await commit(); id += 1;
      const own = await blockChild();
      await client.close();
      own.exec("COMMIT");`);
    expect(result).toEqual({ said: ["committed", "aborted"], end: 0, visits: 1 });
  });

  test("a deleted log is saved into the database, and reported to onFatal", async () => {
    const program = `await start(); await commit(); fs.rmSync("shop-wal"); await commit(); await client.close();`;
    expect(await run(program)).toMatchObject(stopped);
  });

  test("the death of the child is reported to onFatal", async () => {
    const program = `await start(); await commit(); process.kill(holder(), "SIGKILL"); await forEver();`;
    expect(await run(program)).toMatchObject(stopped);
  });

  test("a child in an endless statement ends with its application", async () => {
    const result = await run(`
      await start({ times: { statementMs: 3600000 } }); await commit();
      const sql = "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up) SELECT max(n) FROM up";
      await client.submit({ branches: names.map((participant) => ({ participant, operations: [{ sql }] })), timeoutMs: 500 });
      process.kill(process.pid, "SIGKILL");`);
    expect(result).toMatchObject({ said: ["committed"], end: "SIGKILL" });
  });
});

describe.runIf(process.platform === "linux")("files in the application's process", () => {
  test.each([
    ["a second build has closed the file", 'visit(open("shop")).close()', 1],
    ["a second build is in a transaction", 'const own = visit(open("shop")); own.exec("BEGIN IMMEDIATE")', 1],
    ["the file was read", 'fs.readFileSync("shop")', 0],
  ])("the participant stops before its next promise when %s", async (_, act, visits) => {
    const program = `await start(withFunctions); await commit(); ${act}; await commit(); await client.close();`;
    expect(await run(program)).toEqual({ ...stopped, visits });
  });

  test("they stay there if no child process can be started", async () => {
    const program = `process.execPath = "./missing"; await start(); await commit();
      console.log(holder() === process.pid); await client.close();`;
    expect(await run(program)).toMatchObject({ said: ["committed", "true"], end: 0 });
  });

  test("a write lock that the application keeps aborts its transaction, and the participant goes on", async () => {
    const result = await run(`
      import Database from "better-sqlite3";
      await start(withFunctions); await commit();
      const [tx, own] = [await client.begin(), new Database("shop")];
      id += 1; await insert(tx);
      own.exec("BEGIN IMMEDIATE");
      await commitUntilDecided(tx); own.close();
      await commit(); await client.close();`);
    expect(result).toMatchObject({ said: ["committed", "aborted", "committed"], end: 0 });
  });

  test("the start is refused beside a second build, which loses no write by that", async () => {
    const result = await run(`
      const own = open("shop");
      own.exec("PRAGMA journal_mode = WAL"); visit(own);
      await start(withFunctions).catch(({ reason }) => console.log(reason));
      visit(own);
      process.exit();`);
    expect(result).toEqual({ said: ["DATABASE_UNUSABLE"], end: 0, visits: 2 });
  });

  test("journals get their locks back after a copy, and nemcon's own build may open the databases", async () => {
    const result = await run(`
      import Database from "better-sqlite3";
      await start(withFunctions); await commit();
      for (const copy of ["first", "second"]) {
        fs.cpSync("nemcon", copy, { recursive: true });
        visit(new Database("shop")).close();
        await commit();
      }
      console.log(fromOutside("nemcon/coordinator-1/journal.db-lock", "BEGIN EXCLUSIVE"));
      fromOutside("nemcon/coordinator-1/journal.db", "SELECT * FROM nemcon_meta");
      await commit("decided");
      process.exit();`);
    expect(result).toEqual({ said: [...commits(3), "database is locked", "committed"], end: 0, visits: 2 });
  });
});
