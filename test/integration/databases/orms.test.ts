/** Each of Node's ORMs in the manual, with the page's own examples. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { joinPg } from "../../../orm/index.ts";
import { ownFolder, programOf, startService } from "../../orm/service.ts";
import { expectTypes } from "../../orm/types.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { nodeOrms, runIn } from "../../support/orms.ts";
import { pageOf } from "../../system/manual/page.ts";
import { enlistedShop } from "./enlist/shop.ts";
import { expectRules, stockOn } from "./stock.ts";

const PROGRAMS = ["node.mts", "enlisted.mts", "orm-work.mts"];
const NODE_ORMS = [
  "Prisma",
  "Drizzle",
  "Drizzle with Postgres.js",
  "Kysely",
  "Knex",
  "TypeORM",
  "Sequelize",
  "node-postgres",
];

/** A folder with all programs. The test fails if they leave out an example of the page. */
function project(): string {
  const folder = ownFolder();
  const take = pageOf(
    "docs/use/orms.md#a-callee-and-a-caller#setting-up",
    "docs/reference/joined-requests.md#shared-queues",
    "docs/use/older-ways.md#explicit-joins-in-node",
  );
  for (const file of PROGRAMS) writeFileSync(join(folder, file), programOf(file, take));
  return folder;
}

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  const stock = () => stockOn(server);

  test("enlisted ORMs join under each framework, with their own types", async () => {
    const folder = project();
    const node = await nodeOrms(folder, "model item {\n  id String @id\n}");
    const called = await enlistedShop(server, [], "stock");
    const calling = await enlistedShop(server, [], "orders", called.cluster);
    await runIn(folder, [...node, "enlisted.mts", called.url, calling.url], {
      NEMCON_COORDINATORS: called.cluster.coordinator.address,
    });
    expect([await called.items(), await calling.items()]).toEqual(["lamp", "lamp"]);
    await expectTypes(folder, "enlisted.mts");
  }, 300_000);

  test("Node's ORMs commit and roll back with their caller, with their own types and options", async () => {
    const folder = project();
    const node = await nodeOrms(folder, "model sale {\n  id String @id\n}");
    const shop = await stock();
    const sell = startService(folder, [...node, "node.mts", shop.url]);
    for (const orm of NODE_ORMS) {
      await expectRules(shop, sell, orm);
      for (const ending of ["ROLLBACK", "COMMIT", "nested ROLLBACK"]) {
        const ended = await shop.order((ticket) => sell(orm, ticket, "a", ending));
        expect
          .soft([...ended, await shop.sold()], `${orm} is refused its own ${ending}`)
          .toEqual([expect.stringContaining("is refused: this work has joined"), "aborted", []]);
      }
      const [, kind] = await shop.order((ticket) => sell(orm, ticket, "a", "method"));
      expect
        .soft([kind, await shop.sold()], `${orm} writes nothing after its method for a rollback`)
        .toEqual(["aborted", []]);
      let used = "";
      await shop.order((ticket) => sell(orm, (used = ticket), "a", "serializable"));
      expect.soft(await shop.sold("level"), `${orm} passes the isolation level on`).toEqual(["serializable"]);
      const refused = [await sell(orm, used, "a"), await sell(orm, "", "a", "required")];
      for (const answer of refused)
        expect.soft(answer, orm).toMatch(/^\["TICKET_REFUSED","(nemcon: this|There is no) ticket/);
      expect.soft(refused.join(), `${orm} keeps the ticket out of its error`).not.toContain(used);
    }
    expect(await shop.order((ticket) => sell("options", ticket, ""))).toEqual(["ok", "committed"]);
    await expectTypes(folder, "node.mts");
  });

  test("joinPg survives the loss of its connection, and commits nothing in silence without a ticket", async () => {
    const { url, sql, sold } = await stock();
    const pool = new Pool({ connectionString: url, max: 1 });
    onTestFinished(() => pool.end());
    const losing = joinPg(pool, null, async (db) => {
      const ended = new Promise((resolve) => db.once("end", resolve));
      const { rows } = await db.query<{ pid: number }>("SELECT pg_backend_pid() AS pid");
      await sql(`SELECT pg_terminate_backend(${rows[0]?.pid})`);
      await ended;
    });
    await expect(losing).rejects.toThrow("not queryable");
    const swallowing = joinPg(pool, null, (db) => db.query("SELECT 1 / 0").catch(() => null));
    await expect(swallowing).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
    await joinPg(pool, null, (db) => db.query("INSERT INTO sale VALUES ('a')"));
    expect(await sold()).toEqual(["a"]);
  });

  test("a service with another role than its participant's gets TICKET_REFUSED, and its work does not run", async () => {
    const { cluster, database, sql } = await stock();
    await sql("CREATE ROLE stranger SUPERUSER LOGIN");
    const pool = new Pool({ connectionString: server.urlOf(database, "stranger"), max: 1 });
    onTestFinished(() => pool.end());
    const ordering = cluster.client.transact((tx) =>
      tx.on("stock").invite((ticket) => joinPg(pool, ticket, () => expect.unreachable())),
    );
    await expect(ordering).rejects.toMatchObject({
      reason: "TICKET_REFUSED",
      message: expect.stringContaining("join as the participant's role"),
    });
  });
});
