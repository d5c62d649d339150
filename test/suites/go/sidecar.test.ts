/** The module for Go under a real sidecar, which runs the service and is its proxy. */

import { join } from "node:path";
import { Client } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { buildGo } from "../../support/stacks/go/build.ts";
import { at, placesFor, Sidecars, type Sidecar } from "../../support/processes/sidecars.ts";

describe.skipIf(isMissing("postgres"))("Go under its sidecar", () => {
  const group = new Sidecars();
  let postgres: DatabaseServer;
  let sidecar: Sidecar;

  beforeAll(async () => {
    const starting = [buildGo(join(group.directory, "go")), placesFor(["shop"]), startServer("postgres")] as const;
    const [program, { shop }, server] = await Promise.all([...starting, group.start()]);
    postgres = server;
    await postgres.create("shop", "CREATE TABLE orders (name text)", "CREATE SEQUENCE runs");
    const database = postgres.urlOf("shop");
    const args = ["--atomic", "/", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s", "--times-stop-ms", "200s"];
    sidecar = group.add(shop, {
      database,
      callees: {},
      args: [...args, "--", ...program, database, `${shop.application}`],
    });
    await sidecar.start();
  });

  afterAll(() => Promise.all([group.close(), postgres.close()]));

  async function post(...steps: string[]): Promise<number> {
    return (await fetch(at(sidecar.place.front), { method: "POST", body: JSON.stringify({ steps }) })).status;
  }
  const takeOrders = () => postgres.sql("shop", "DELETE FROM orders RETURNING name");

  test("a request that loses its connection runs again, and gets a 503 if it always does", async () => {
    const lose = "TRY SELECT pg_terminate_backend(pg_backend_pid()) WHERE nextval('runs') = 1";
    expect(await post("INSERT INTO orders VALUES ('x')", "SELECT pg_terminate_backend(pg_backend_pid())")).toBe(503);
    expect(await post("INSERT INTO orders VALUES ('a')", lose)).toBe(200);
    await expect.poll(takeOrders).toEqual([["a"]]);
  });

  test("a stop waits for the work after a decision", async () => {
    const holder = new Client(postgres.urlOf("shop"));
    await holder.connect();
    onTestFinished(() => holder.end());
    await holder.query("SELECT pg_advisory_lock(1)");
    expect(
      await post("LATER SELECT pg_advisory_xact_lock(1), pg_sleep(1)", "LATER INSERT INTO orders VALUES ('b')"),
    ).toBe(200);
    const stopped = sidecar.kill("SIGTERM");
    await expect.poll(() => post().catch(() => "refused")).toBe("refused");
    await holder.query("SELECT pg_advisory_unlock(1)");
    await stopped;
    expect(await takeOrders()).toEqual([["b"]]);
  });
});
