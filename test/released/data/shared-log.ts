/**
 * A fixture of shared journals: a coordinator and a participant that were killed after one transaction. To make one:
 * RELEASE=1.2.3 npx vitest run test/released/system/shared-log.test.ts
 */

import { writeFileSync } from "node:fs";
import { connect } from "../../../node/client/index.ts";
import type { DatabaseServer } from "../../support/database-servers.ts";
import type { replicas } from "../../support/replicas/replicas.ts";
import { POSTGRES_TABLES } from "./server-dump.ts";

export interface SharedFixture {
  /** They make the database again. */
  readonly statements: readonly string[];
  readonly transaction: string;
}

type Group = ReturnType<typeof replicas>;

const operations = [{ sql: "INSERT INTO entry VALUES (1)" }, { message: { topic: "placed", body: "né" } }];
export const REQUEST = { key: "order-1", branches: [{ participant: "shop", operations }] };

/** @returns the coordinator's address, when it reaches the participant */
export async function startOver(group: Group, url: string): Promise<string> {
  const coordinator = await group.add("c", "coordinator", "--journal", url);
  await group.add(
    "shop",
    "participant",
    "--node",
    "shop",
    "--database",
    url,
    "--journal",
    "database",
    "--coordinators",
    coordinator.address,
  );
  await Promise.all(group.all.map((each) => each.start()));
  await group.until(
    "they are linked",
    async () => (await fetch(`http://${coordinator.address}/v1/messages?at=shop`)).ok,
  );
  return coordinator.address;
}

export async function makeSharedFixture(group: Group, server: DatabaseServer, release: string): Promise<void> {
  await server.create("shop", "CREATE TABLE entry (id integer)");
  const client = connect(await startOver(group, server.urlOf("shop")));
  const { transaction } = await client.submit(REQUEST).finally(() => client.close());
  await Promise.all(group.all.map((each) => each.kill()));
  const statements = ["CREATE SCHEMA nemcon"];
  for (const [table = "", create = ""] of await server.sql("shop", POSTGRES_TABLES)) {
    const rows = await server.sql(
      "shop",
      `SELECT format('INSERT INTO ${table} SELECT (%L::${table}).*', own) FROM ${table} own`,
    );
    if (!table.startsWith("nemcon.ticket")) statements.push(create, ...rows.flat());
  }
  const file = new URL(`shared-logs/${release}.json`, import.meta.url);
  writeFileSync(file, `${JSON.stringify({ statements, transaction }, null, 2)}\n`, { flag: "wx" });
}
