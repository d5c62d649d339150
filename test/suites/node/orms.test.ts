/** Each of Node's ORMs in the manual, with the page's own examples. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { ownFolder, programOf } from "../../support/programs.ts";
import { expectTypes } from "../../node/enlist/types.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { nodeOrms, runIn } from "../../support/orms.ts";
import { pageOf } from "../../support/manual/page.ts";
import { enlistedShop } from "../../support/enlist/shop.ts";
import { stockOn } from "../../support/enlist/stock.ts";
import * as manual from "../../support/manual/sections.ts";

const PROGRAMS = ["enlisted.mts", "orm-work.mts"];

/** A folder with all programs. The test fails if they leave out an example of the page. */
function project(): string {
  const folder = ownFolder();
  const take = pageOf(manual.orms, manual.sharedQueues);
  for (const file of PROGRAMS)
    writeFileSync(join(folder, file), programOf(new URL(`services/${file}`, import.meta.url), take));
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
  });

  test("a service with another role than its participant's gets TICKET_REFUSED", async () => {
    const { cluster, database, sql } = await stock();
    await sql("CREATE ROLE stranger SUPERUSER LOGIN");
    const pool = new Pool({ connectionString: server.urlOf(database, "stranger"), max: 1 });
    onTestFinished(() => pool.end());
    const ordering = cluster.client.transact((tx) =>
      tx.on("stock").invite((ticket) => enlist(pool).join(ticket, () => pool.query("INSERT INTO sale VALUES ('a')"))),
    );
    await expect(ordering).rejects.toMatchObject({
      reason: "TICKET_REFUSED",
      message: expect.stringContaining("join as the participant's role"),
    });
  });
});
