/** `nemcon sidecar`: an application, and beside it a participant and the HTTP API. They start and end together. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import SqliteDatabase from "better-sqlite3";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { dev, isAlive, main, type Dev, type Ready } from "../../support/processes/dev.ts";
import { pageOf } from "../../support/manual/page.ts";
import { eventually } from "../../support/processes/processes.ts";
import { launch } from "../../support/launch.ts";
import { inSoak } from "../../support/counts.ts";
import * as manual from "../../support/manual/sections.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-sidecar-"));
let cluster: Dev;
let coordinator = "";
beforeAll(async () => {
  cluster = dev(["--port", "0", "--acceptors", "0", "--coordinators", "1", "--directory", join(directory, "data")]);
  [coordinator = ""] = (await cluster.line<Ready>()).coordinators;
});
afterAll(async () => {
  cluster.child.kill("SIGTERM");
  await cluster.ended;
  rmSync(directory, { recursive: true, force: true });
});

interface Ran {
  readonly pid: number;
  readonly said: () => string;
  /** The exit code and the signal. */
  readonly ended: Promise<unknown[]>;
}

/** Runs an application in JavaScript with a sidecar. */
function beside(database: string, application: string, coordinators = coordinator): Ran {
  const script = join(directory, `${basename(database)}.mjs`);
  writeFileSync(script, application);
  const options = ["--database", database, "--coordinators", coordinators, "--log-level", "error"];
  const { child, printed } = launch(["sidecar", ...options, "--", process.execPath, script], {
    cwd: directory,
  });
  return { pid: child.pid!, said: () => printed.both, ended: once(child, "close") };
}

const library = fileURLToPath(new URL("../../../node/client/index.ts", import.meta.url));
const sqlite = fileURLToPath(import.meta.resolve("better-sqlite3"));

test("with the manual's command, the first migration finds no tables, and the participant serves those it makes", async () => {
  const cwd = mkdtempSync(join(directory, "first-"));
  const command = pageOf(manual.otherPrograms)("migrate deploy")
    .replace("npx prisma migrate deploy", "node migrate.cjs")
    .replaceAll("nemcon", `node ${main}`)
    .replaceAll("orders.db", "migrated.db")
    .replace("127.0.0.1:7410", coordinator);
  // Prisma downloads its engine for migrations, so a script stands in for it.
  writeFileSync(
    join(cwd, "migrate.cjs"),
    `const database = new (require("node:sqlite").DatabaseSync)("migrated.db");
     console.log(database.prepare("SELECT name FROM sqlite_schema").all().length > 0);
     database.exec("CREATE TABLE IF NOT EXISTS item (name TEXT)");`,
  );
  writeFileSync(
    join(cwd, "server.js"),
    `import { connect } from ${JSON.stringify(library)};
     const [client, operations] = [connect(), [{ sql: "INSERT INTO item VALUES ('book')" }]];
     console.log((await client.submit({ branches: [{ participant: "migrated", operations }] })).kind);
     client.close();`,
  );
  const line = command.replaceAll("node ", `${process.execPath} `);
  expect((await promisify(execFile)("sh", ["-c", line], { cwd })).stdout).toBe("false\ntrue\ncommitted\n");
});

test("an application makes its tables, and its transactions reach the whole cluster", async () => {
  const application = beside(
    "orders.db",
    `import Database from ${JSON.stringify(sqlite)};
     import { connect } from ${JSON.stringify(library)};
     const database = new Database("orders.db");
     database.exec("CREATE TABLE item (name TEXT)");
     const insert = { sql: "INSERT INTO item VALUES (?)", parameters: ["book"] };
     const pay = { sql: "UPDATE checking SET balance = balance - 10 WHERE customer = 1", expect: { rows: 1 } };
     const branches = [{ participant: "orders", operations: [insert] }, { participant: "bank-a", operations: [pay] }];
     const response = await fetch(process.env.NEMCON_URL + "/v1/transactions", {
       method: "POST",
       headers: { "Content-Type": "application/json" },
       body: JSON.stringify({ branches }),
     });
     const { outcome } = await response.json();
     const client = connect();
     const other = await client.submit({ branches });
     await client.close();
     console.log(response.status, outcome, other.kind);
     process.exitCode = 7;`,
  );
  expect(await application.ended, application.said()).toEqual([7, null]);
  expect(application.said()).toContain("200 committed committed");
  const database = new SqliteDatabase(join(directory, "orders.db"), { readonly: true });
  expect(database.prepare("SELECT name FROM item").pluck().all()).toEqual(["book", "book"]);
  database.close();
});

test("the branches of an answer are in the order of the request, whoever votes first", async () => {
  const application = `
    const read = (participant) => ({ participant, operations: [{ sql: "SELECT 1" }] });
    for (let time = 0; time < 10; time += 1)
      for (const names of [["ordered", "bank-a"], ["bank-a", "ordered"]]) {
        const body = JSON.stringify({ branches: names.map(read) });
        const headers = { "content-type": "application/json" };
        const response = await fetch(process.env.NEMCON_URL + "/v1/transactions", { method: "POST", headers, body });
        console.log((await response.json()).branches.map(({ participant }) => participant).join());
      }`;
  const { said, ended } = beside("ordered.db", application);
  await ended;
  expect(said()).toContain("ordered,bank-a\nbank-a,ordered\n".repeat(10));
});

test("an application's database is of use with the next cluster, too", async () => {
  for (const time of ["first", "second"]) {
    const args = ["--port", "0", "--acceptors", "0", "--coordinators", "1", "--participants", "1"];
    const own = dev(args, main, { XDG_STATE_HOME: directory });
    const { coordinators } = await own.line<Ready>();
    const application = beside(
      "kept.db",
      `import { connect } from ${JSON.stringify(library)};
       const client = connect();
       const branches = [
         { participant: "kept", operations: [{ sql: "SELECT 1" }] },
         { participant: "bank-a", operations: [{ sql: "SELECT 1" }] },
       ];
       for (let kind = ""; kind !== "committed"; ) ({ kind } = await client.submit({ branches }));
       client.close();
       console.log("${time} time");`,
      coordinators[0],
    );
    expect(await application.ended, application.said()).toEqual([0, null]);
    expect(own.stderr()).not.toContain("ended");
    own.child.kill("SIGTERM");
    await own.ended;
  }
});

const waits = `console.log("pid", process.pid); setInterval(() => undefined, 1_000);`;

async function pidOf(application: Ran): Promise<number> {
  await eventually("the application runs", () => Promise.resolve(/pid \d+/.test(application.said())));
  return Number(/pid (\d+)/.exec(application.said())?.[1]);
}

test("the application starts without any coordinator, and is told so", async () => {
  const application = beside(
    "alone.db",
    `const answers = await Promise.all(["/livez", "/readyz", "/v1/transactions"].map((path) => fetch(process.env.NEMCON_URL + path)));
     console.log(answers.map(({ status }) => status).join());`,
    "127.0.0.1:1",
  );
  expect(await application.ended, application.said()).toEqual([0, null]);
  expect(application.said()).toMatch(/^200,(200|503),503$/m);
  // A person finds the address, too.
  expect(application.said()).toMatch(/^The participant alone serves its application at http:\/\/127\.0\.0\.1:\d+ /m);
});

test("a database that can't be created is named, and no application is started", async () => {
  const application = beside("no-folder/orders.db", "");
  expect(await application.ended).toEqual([78, null]);
  expect(application.said()).toMatch(/^nemcon: DATABASE_UNUSABLE: .*orders.db can't be created: .*directory/);
});

test.each(["SIGTERM", "SIGINT"])("%s to the sidecar ends the application, whose exit code counts", async (signal) => {
  const application = beside("stopped.db", `process.on("${signal}", () => process.exit(3)); ${waits}`);
  const pid = await pidOf(application);
  process.kill(application.pid, signal);
  await eventually("the application ends", () => Promise.resolve(!isAlive(pid)));
  expect(await application.ended).toEqual([3, null]);
});

test("without a command it serves at --local until a signal comes, and answers probes on their own port", async () => {
  const [local, probes] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const options = ["--database", "alone.db", "--coordinators", coordinator, "--local", local!, "--probes", probes!];
  const { child } = launch(["sidecar", ...options], { cwd: directory });
  onTestFinished(() => void child.kill());
  const ended = once(child, "close");
  const status = (url: string) => fetch(url).then((response) => response.status, String);
  await eventually("it is ready", async () => (await status(`http://${probes}/readyz?verbose`)) === 200);
  const paths = ["/livez", "/v1/transactions"];
  expect(await Promise.all(paths.map((path) => status(`http://${probes}${path}`)))).toEqual([200, 404]);
  expect(await status(`http://${local}/v1/transactions`)).toBe(200);
  child.kill("SIGTERM");
  expect(await ended).toEqual([0, null]);
});

test.each([
  ["0.0.0.0:7400", "whoever connects there acts as this participant"],
  ["taken", "is taken"],
])("--local %s is refused, and the sidecar ends", async (local, why) => {
  const [port] = await freePorts(1);
  const ports = ["--local", local.replace("taken", coordinator), "--probes", `127.0.0.1:${port}`];
  const args = [main, "sidecar", "--database", "refused.db", "--coordinators", coordinator, ...ports];
  const ran = promisify(execFile)(process.execPath, args, { cwd: directory });
  await expect(ran).rejects.toMatchObject({ stderr: expect.stringContaining(why) });
});

test("an application that is killed leaves no sidecar", async () => {
  const application = beside("killed.db", waits);
  process.kill(await pidOf(application), "SIGKILL");
  expect(await application.ended).toEqual([128 + 9, null]);
});

test("a sidecar that is killed leaves no application, and nothing that it has started", async () => {
  const application = beside(
    "orphan.db",
    `import { spawn } from "node:child_process";
     spawn(process.execPath, ["-e", ${JSON.stringify(waits)}], { stdio: "inherit" });`,
  );
  const pid = await pidOf(application);
  process.kill(application.pid, "SIGKILL");
  await eventually("what the application has started ends", () => Promise.resolve(!isAlive(pid)));
  expect(await application.ended).toEqual([null, "SIGKILL"]);
});

/** How long the load lasts; SIDECAR_SECONDS=60 for a minute. */
const SECONDS = Number(process.env["SIDECAR_SECONDS"] ?? (inSoak ? 10 : 3));

test("under full load through the sidecar, while the application writes the same rows itself, no transaction is split", async () => {
  const application = beside(
    "stock.db",
    `import { setImmediate } from "node:timers/promises";
       import Database from ${JSON.stringify(sqlite)};
       const database = new Database("stock.db", { timeout: 1_000 });
       database.exec("CREATE TABLE stock (id INTEGER PRIMARY KEY, n INTEGER NOT NULL)");
       const rows = 50;
       for (let id = 1; id <= rows; id += 1) database.prepare("INSERT INTO stock VALUES (?, 0)").run(id);
       const counts = { own: 0, refused: 0, committed: 0, aborted: 0, other: 0 };
       const endMs = Date.now() + ${SECONDS * 1_000};
       // Either side can keep the other from the file for a while, so the load also lasts until both have written.
       const goesOn = () => Date.now() < endMs || counts.own === 0 || counts.committed === 0;
       const item = () => 1 + Math.floor(Math.random() * rows);
       const write = async () => {
         const add = database.prepare("UPDATE stock SET n = n + 1 WHERE id = ?");
         for (; goesOn(); await setImmediate()) {
           try {
             add.run(item());
             counts.own += 1;
           } catch {
             counts.refused += 1;
           }
         }
       };
       const submit = async () => {
         while (goesOn()) {
           const branches = [
             { participant: "stock", operations: [{ sql: "UPDATE stock SET n = n + 1 WHERE id = ?", parameters: [item()] }] },
             { participant: "bank-b", operations: [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = ?", parameters: [item()] }] },
           ];
           const response = await fetch(process.env.NEMCON_URL + "/v1/transactions", {
             method: "POST",
             headers: { "Content-Type": "application/json" },
             body: JSON.stringify({ branches, timeoutMs: 20_000 }),
           });
           const { outcome } = await response.json();
           counts[outcome in counts ? outcome : "other"] += 1;
         }
       };
       await Promise.all([write(), ...Array.from({ length: 32 }, submit)]);
       const metrics = await (await fetch(process.env.NEMCON_URL + "/metrics")).text();
       console.log(JSON.stringify({ ...counts, isHeuristic: /state="heuristic"\\} [^0]/.test(metrics) }));`,
  );
  const bank = new SqliteDatabase(join(directory, "data", "bank-b.db"), { readonly: true });
  const balance = (): number => bank.prepare<[], number>("SELECT sum(balance) FROM checking").pluck().get() ?? 0;
  const before = balance();
  expect(await application.ended, application.said()).toEqual([0, null]);
  const counts = JSON.parse(
    application
      .said()
      .split("\n")
      .find((line) => line.startsWith("{")) ?? "",
  ) as {
    readonly [name in "own" | "refused" | "committed" | "aborted" | "other"]: number;
  } & { readonly isHeuristic: boolean };
  expect(counts).toMatchObject({ other: 0, isHeuristic: false });
  expect(Math.min(counts.own, counts.committed)).toBeGreaterThan(0);
  const stock = new SqliteDatabase(join(directory, "stock.db"), { readonly: true });
  expect(stock.prepare("SELECT sum(n) FROM stock").pluck().get()).toBe(counts.own + counts.committed);
  expect(balance() - before).toBe(counts.committed);
  stock.close();
  bank.close();
});

test("a database in the configuration file names the participant, as one in a flag does", async () => {
  const file = join(directory, "sidecar.yaml");
  writeFileSync(file, `database: invoices.db\ncoordinators: ["${coordinator}"]\n`);
  const words = ["sidecar", "--config", file, "--", "printenv", "NEMCON_PARTICIPANT"];
  expect((await promisify(execFile)(process.execPath, [main, ...words])).stdout).toBe("invoices\n");
});
