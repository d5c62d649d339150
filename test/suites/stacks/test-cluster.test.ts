/** `testCluster` of nemcon/testing, and the examples of its page, on real database servers. */

import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { testCluster, type TestClusterOptions } from "../../../lab/testing/index.ts";
import { enlistSqlite } from "../../../node/enlist/index.ts";
import { main } from "../../support/command.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { serveHttp } from "../../support/http-server.ts";
import { installed, NPM_INSTALL, pythonOrms, runIn } from "../../support/orms.ts";
import { examplesOf } from "../../support/manual/page.ts";
import * as manual from "../../support/manual/sections.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const stubs = join(import.meta.dirname, "stubs");
const SOURCES = "--conditions=nemcon-source";
const example = (name: string): string =>
  [manual.nodeTesting, manual.pythonTesting].flatMap(examplesOf).find((each) => each.includes(name)) ?? "";

async function opened(options: TestClusterOptions) {
  const cluster = await testCluster(options);
  onTestFinished(cluster.close);
  return cluster;
}

async function project(): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-project-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const from = await installed("stubs", ["package.json", "package-lock.json"], NPM_INSTALL, stubs);
  mkdirSync(join(folder, "node_modules"));
  for (const [name, owner] of Object.entries({ nock: from, msw: from, pg: root }))
    symlinkSync(join(owner, "node_modules", name), join(folder, "node_modules", name));
  symlinkSync(root, join(folder, "node_modules", "nemcon"));
  return folder;
}

test.each([
  [{ participants: { orders: undefined } }, "orders needs the address"],
  [{ participants: { orders: "" }, stubs: ["orders"] }, "named twice"],
  [{ participants: { orders: "" }, stubs: "stock" }, "must be a list"],
  [{ stub: [] }, "no option stub"],
  [{}, "needs participants"],
])("testCluster(%j) is refused", async (options, why) => {
  await expect(testCluster(options as TestClusterOptions)).rejects.toThrow(why);
});

test("on an SQLite file a reset forgets the keys, and the end leaves nothing of nemcon", async () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-project-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "orders.db");
  await expect(testCluster({ participants: { orders: file } })).rejects.toThrow("Create it with its tables first");
  const own = new Database(file).exec("CREATE TABLE orders (id)");
  onTestFinished(() => void own.close());
  const cluster = await opened({ participants: { orders: file } });
  const service = enlistSqlite({ client: cluster.client, participant: "orders", open: () => new Database(file) });
  const order = () =>
    service.transact(() => service.query("INSERT INTO orders VALUES (1)"), { key: "k", timeoutMs: 600_000 });
  await order();
  await order();
  await cluster.reset();
  expect(await order()).toMatchObject({ kind: "committed" });
  await cluster.close();
  await service.query("INSERT INTO orders VALUES (2)");
  expect(own.prepare("SELECT id FROM orders").pluck().all()).toEqual([1, 1, 2]);
  expect(own.prepare("SELECT name FROM sqlite_schema").pluck().all()).toEqual(["orders"]);
});

test("a reset starts afresh on a file that the test has replaced", async () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-project-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "orders.db");
  const template = join(folder, "template.db");
  const create = (path: string): void => void new Database(path).exec("CREATE TABLE orders (id)").close();
  for (const path of [file, template]) create(path);
  const { client, reset } = await opened({ participants: { orders: file } });
  const branches = [{ participant: "orders", operations: [{ sql: "INSERT INTO orders VALUES (1)" }] }];
  const expectOneOrder = async (): Promise<void> => {
    const outcome = await client.submit({ branches, key: "k", answerWhen: "applied", timeoutMs: 600_000 });
    expect(outcome).toMatchObject({ kind: "committed" });
    expect((await client.query("orders", "SELECT id FROM orders")).rows).toHaveLength(1);
  };
  await expectOneOrder();

  // The old file's write-ahead log stays beside the copy.
  rmSync(file);
  copyFileSync(template, file);
  await reset();
  await expectOneOrder();

  // This time the participant notices before the reset, and stops.
  for (const ending of ["", "-wal", "-shm"]) rmSync(file + ending);
  create(file);
  await client.submit({ branches, timeoutMs: 500 }).catch(() => undefined);
  await reset();
  await expectOneOrder();
});

for (const kind of inSoak ? serverKinds : (["postgres"] as const))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    let orders = "";
    beforeAll(async () => {
      server = await startServer(kind);
      await server.create("orders", "CREATE TABLE orders (id varchar(20), item text, count integer)");
      orders = server.urlOf("orders");
    });
    afterAll(() => server.close());

    test("a missing database is named at once", async () => {
      await expect(testCluster({ participants: { orders: server.urlOf("absent") } })).rejects.toThrow("absent");
    });

    test("a reset starts afresh on a database that the test has created again", async () => {
      const create = () => server.create("again", "CREATE TABLE orders (id integer)");
      await create();
      const { client, reset } = await opened({ participants: { orders: server.urlOf("again") } });
      const branches = [{ participant: "orders", operations: [{ sql: "INSERT INTO orders VALUES (1)" }] }];
      const order = (timeoutMs: number) => client.submit({ branches, key: "k", answerWhen: "applied", timeoutMs });
      await order(600_000);
      await server.sql("", `DROP DATABASE again ${kind.includes("postgres") ? "WITH (FORCE)" : ""}`);
      await create();
      await client.query("orders", "SELECT 1").catch(() => undefined);
      await reset();
      await order(600_000);
      expect(await server.sql("again", "SELECT id FROM orders")).toHaveLength(1);
    });

    test("only a stub need not join, and its failure aborts, also beside another cluster on the database", async () => {
      const stub = await serveHttp((request, response) => response.writeHead(Number(request.url?.slice(1))).end());
      const options = { participants: { orders }, stubs: ["stock"] };
      for (const { client } of await Promise.all([opened(options), opened(options)])) {
        const calling = (participant: string, status: number) => async (tx: Transaction) => {
          await tx.on("orders").sql("INSERT INTO orders (id) VALUES ('called')");
          await tx.on(participant).fetch(`${stub}/${status}`);
        };
        expect(await client.transact(calling("stock", 500))).toMatchObject({ kind: "aborted" });
        expect(await client.transact(calling("orders", 200))).toMatchObject({ reason: "NOT_JOINED" });
        for (const more of [{}, { tickets: ["stock"] }, { shared: ["stock"] }])
          expect(await client.transact(calling("stock", 200), more)).toMatchObject({ kind: "committed" });
      }
      expect(await server.sql("orders", "SELECT count(*) FROM orders")).toEqual([["6"]]);
    });

    test("it rolls back the branches of an ended test run, and not those of a live one or a real cluster", async () => {
      const nodes = kind === "postgres" ? "nemcon.nodes" : "nemcon_nodes";
      await (await opened({ participants: { ended: orders } })).close();
      const [[owner] = []] = await server.sql("orders", `SELECT owner FROM ${nodes} WHERE participant = 'ended'`);
      const real = `nc1:${owner}:coordinator-1.0001.00000001`;
      const insert = "INSERT INTO orders (id) VALUES ('left')";
      for (const name of [real, `nc1:${owner}:nemcon-test-0.0001.00000001`])
        await (kind === "postgres"
          ? server.sql("orders", "BEGIN", insert, `PREPARE TRANSACTION '${name}'`)
          : server.sql("orders", `XA START '${name}'`, insert, `XA END '${name}'`, `XA PREPARE '${name}'`));
      const { client } = await opened({ participants: { orders } });
      expect(await server.prepared()).toEqual([real]);
      await server.endByHand("orders", real, "ROLLBACK");
      if (kind !== "postgres") return;

      const live = await client.begin();
      await live.on("orders").invite(async (ticket) => {
        const connection = await new pg.Client(orders).connect();
        await connection.query("BEGIN");
        const { rows } = await connection.query<{ join: string }>("SELECT nemcon.join($1)", [ticket]);
        await connection.query(rows[0]?.join ?? "");
        await connection.end();
      });
      await opened({ participants: { orders } });
      expect(await live.commit()).toMatchObject({ kind: "committed" });
    });

    if (kind !== "postgres") return;

    /** The address of the stock service. A call that a stub lets through gets no answer there. */
    const unstubbed = (): Promise<string> => serveHttp((request) => request.destroy());

    test("the page's tests for Node pass", async () => {
      const cwd = await project();
      const source = example("orders.test.mjs").replace("http://127.0.0.1:3000", await unstubbed());
      writeFileSync(join(cwd, "orders.test.mjs"), source);
      await server.sql("orders", "INSERT INTO orders (id) VALUES ('of an earlier test')");
      await runIn(cwd, [process.execPath, SOURCES, "--test"], { TEST_DATABASE_URL: orders });
      expect(await server.sql("orders", "SELECT id FROM orders")).toEqual([]);
    });

    test("the page's test for Python passes", async () => {
      const cwd = await project();
      writeFileSync(join(cwd, "test_orders.py"), example("test_orders.py"));
      writeFileSync(join(cwd, "nemcon"), `#!/bin/sh\nexec "${process.execPath}" "${main}" "$@"`, { mode: 0o755 });
      await runIn(cwd, [...(await pythonOrms()), "-B", "-m", "pytest", "test_orders.py"], {
        TEST_DATABASE_URL: orders,
        PYTHONPATH: join(root, "python", "src"),
        PATH: [cwd, process.env["PATH"]].join(delimiter),
      });
      expect(await server.sql("orders", "SELECT item FROM orders WHERE id = 'order-2'")).toEqual([["lamp"]]);
    });

    test.each([
      ["nock", "committed aborted committed aborted"],
      ["msw", "committed aborted committed aborted"],
      ["an early fetch", "committed aborted"],
      ["a late fetch", "committed committed"],
    ])("a 200 and an ignored 500 from %s give: %s", async (way, outcomes) => {
      const cwd = await project();
      copyFileSync(join(stubs, "stubbed-caller.mjs"), join(cwd, "caller.mjs"));
      const args = [SOURCES, "caller.mjs", way, orders, await unstubbed()];
      const { stdout } = await promisify(execFile)(process.execPath, args, { cwd });
      expect(stdout.trim().replaceAll("\n", " ")).toBe(outcomes);
    });
  });
