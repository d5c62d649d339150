/** Users' copies of the recipe for Go, and of the client of the HTTP API, keep working with every later server. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../../client/index.ts";
import { joinPg } from "../../../../orm/index.ts";
import { startPuppet } from "../../../contract/puppet.ts";
import { ExternalCluster, until } from "../../../integration/databases/cluster.ts";
import { expectRules, stockOn } from "../../../integration/databases/stock.ts";
import { startService } from "../../../orm/service.ts";
import { shared } from "../../../orm/shared.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { goOrms } from "../../../support/orms.ts";
import { NEVER_MS } from "../../../system/processes.ts";

const FILES = ["../../recipes/joined.go", "../../recipes/proxied.go", "gorm.go", "caller.go", "transact.go"];

describe.skipIf(isMissing("postgres"))("go", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  const built = shared("copied-go", async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-go-"));
    for (const file of FILES) cpSync(new URL(file, import.meta.url), join(directory, basename(file)));
    return { directory, command: await goOrms(directory), close: () => rmSync(directory, { recursive: true }) };
  });

  test("the last copied Handle commits and aborts", async () => {
    const { url, order, sold } = await stockOn(server);
    const service = await startPuppet([...built().command, url, "serve"], built().directory);
    onTestFinished(async () => void (await service.close()));
    const post = async (ticket: string) =>
      String((await fetch(service.origin, { method: "POST", headers: { "Nemcon-Ticket": ticket } })).status);
    expect([...(await order(post)), await sold()]).toEqual(["200", "committed", ["a"]]);
    expect([...(await order(post, "abort")), await sold()]).toEqual(["200", "aborted", []]);
  });

  test("the last copied Joined commits and rolls back with its caller", async () => {
    const shop = await stockOn(server);
    const sell = startService(built().directory, [...built().command, shop.url]);
    await expectRules(shop, sell, "GORM");
    const tx = await shop.cluster.client.begin();
    const call = (fault: string) => tx.on("stock").invite((ticket) => sell("GORM", ticket, "a", fault));
    const ended = [await call(""), await call("take back"), (await tx.commit()).kind, await shop.sold()];
    expect(ended, "a second call").toEqual(["ok", expect.stringContaining("NC004"), "aborted", []]);
  });

  test("the caller in Go aborts with its own ORM's write, runs again after a conflict, and repeats its value", async () => {
    const [program] = built().command;
    const { cluster, url, sold } = await stockOn(server);
    const orders = await cluster.bank(server, "orders");
    const sidecar = { NEMCON_URL: `http://${cluster.coordinator.address}`, NEMCON_PARTICIPANT: "orders" };
    await orders.sql(
      "CREATE TABLE sale (id text PRIMARY KEY)",
      "CREATE TABLE orders (id serial PRIMARY KEY)",
      `CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '40001'; END $$`,
      "CREATE TRIGGER lose AFTER INSERT ON orders FOR EACH ROW WHEN (NEW.id = 3) EXECUTE FUNCTION lose()",
    );
    const pool = new Pool({ connectionString: url });
    const failures = ["OVERLOADED The pool is exhausted.", "CONFLICT A statement failed."];
    const stock = createServer(({ headers }, response) => {
      const failure = failures.shift();
      if (failure !== undefined) response.writeHead(500, { "Nemcon-Failure": failure });
      const selling = joinPg(pool, headers["nemcon-ticket"], (db) => db.query("INSERT INTO sale VALUES ('a')"));
      void selling.finally(() => response.end());
    });
    await once(stock.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => (stock.close(), pool.end()));
    const args = [orders.url, `http://127.0.0.1:${(stock.address() as AddressInfo).port}`, "Zürich 1"];
    const order = async () => (await promisify(execFile)(program, args, { env: sidecar })).stdout;
    expect(await order()).toMatch(/NOT_JOINED.*The pool is exhausted/);
    expect([await sold(), await orders.sql("TABLE orders")]).toEqual([[], []]);
    // The callee's conflict takes the id 2, and the caller's own conflict the id 3.
    for (const sales of [["a"], []])
      expect([await order(), await sold(), await orders.sql("TABLE orders")]).toEqual(["4 <nil>", sales, [["4"]]]);
    expect(await orders.sql("TABLE sale")).toEqual([["Zürich 1"]]);
  });

  test("GORM loses no update with a lock", async () => {
    const { directory, command } = built();
    const cluster = await ExternalCluster.start();
    const { url, sql, balances } = await cluster.bank(server, "bank", { "times.lockWaitMs": String(NEVER_MS) });
    const service = startService(directory, [...command, url]);
    const withdraw = (tx: Transaction) => tx.on("bank").invite((ticket) => service("GORM", ticket, "", "withdraw"));
    const [first, second] = [await cluster.client.begin(), await cluster.client.begin()];
    expect(await withdraw(first)).toBe("ok");
    const waiting = withdraw(second);
    await until("the second waits", async () => (await sql("SELECT 1 FROM pg_locks WHERE NOT granted")).length > 0);
    await first.commit();
    expect([await waiting, (await second.commit()).kind, await balances()]).toEqual(["ok", "committed", [98, 100]]);
  });
});
