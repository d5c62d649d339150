/** The route `branch` under each driver and ORM, with the examples of its page. The programs have the rules. */

import { symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test } from "vitest";
import { ownFolder, programOf } from "../../../support/programs.ts";
import { expectTypes } from "../../../node/enlist/types.ts";
import { isMissing, startServer, type ServerKind } from "../../../support/database-servers.ts";
import { nodeOrms, runIn } from "../../../support/orms.ts";
import { pageOf } from "../../../support/manual/page.ts";
import { ExternalCluster } from "../../../support/databases/cluster.ts";
import * as manual from "../../../support/manual/sections.ts";

const PROGRAMS = ["branch-caller.mts", "branch-mysql.mts", "branch-postgres.mts", "branch-sqlite.mts", "orm-work.mts"];
const ITEM = "CREATE TABLE item (id VARCHAR(20) PRIMARY KEY, n INT)";
const KINDS = [
  "id Int @id",
  "at DateTime",
  "price Decimal",
  "big BigInt",
  "flag Boolean",
  "ratio Float",
  "bytes Bytes",
  "doc Json",
];
const MODELS = `model item {\n  id String @id\n}\nmodel kinds {\n${KINDS.join("\n")}\n}`;

/** @param provider Prisma's name for the database; absent: no program uses Prisma */
async function project(provider?: string) {
  const folder = ownFolder();
  const take = pageOf(manual.ormsOnMysql, manual.branchRoute, manual.ormsOnSqlite);
  // test/suites/node/sqlite-own-connection.test.ts runs this one.
  take("enlist(knex");
  for (const file of PROGRAMS)
    writeFileSync(join(folder, file), programOf(new URL(`../services/${file}`, import.meta.url), take));
  const node = await nodeOrms(folder, provider && MODELS, provider);
  const cluster = await ExternalCluster.start();
  const expectPassed = (...given: string[]) =>
    expect(
      runIn(folder, [...node, ...given], { NEMCON_COORDINATORS: cluster.coordinator.address }),
    ).resolves.toBeUndefined();
  return { folder, cluster, expectPassed };
}

/** @param participants each with the parameters of its address @returns the addresses of their databases */
async function databases(cluster: ExternalCluster, kind: ServerKind, participants: Record<string, string>) {
  const server = await startServer(kind);
  onTestFinished(() => server.close());
  const urls = [];
  for (const [name, parameters] of Object.entries(participants)) {
    const { url, sql } = await cluster.bank(server, name, (database) => ({
      database: server.urlOf(database) + parameters,
      isolation: "read-committed",
    }));
    await sql(ITEM);
    urls.push(url);
  }
  return urls;
}

test.for(["mariadb", "mysql"] as const)(
  "on %s, the ORMs over mysql2 answer as on a plain connection",
  async (kind, { skip }) => {
    skip(isMissing(kind));
    const { cluster, expectPassed } = await project();
    // MySQL makes a certificate for itself.
    const stock = `?collation=utf8mb4_unicode_ci${kind === "mysql" ? "&ssl-mode=REQUIRED" : ""}`;
    await expectPassed(
      "branch-mysql.mts",
      ...(await databases(cluster, kind, {
        stock,
        counting: `${stock}&time_zone=Z&rowCount=changed`,
      })),
    );
  },
);

test("on PostgreSQL, the ORMs answer as on a plain connection", async () => {
  const { cluster, expectPassed } = await project("postgresql");
  await expectPassed(
    "branch-postgres.mts",
    ...(await databases(cluster, "postgres", { stock: "", zoned: "?timezone=UTC" })),
  );
});

test("Kysely, Drizzle and Prisma run through SQLite participants, and differ only as the page says", async () => {
  const { folder, cluster, expectPassed } = await project("sqlite");
  const schemas = {
    shop: `CREATE TABLE sale (id INTEGER PRIMARY KEY, item TEXT, photo BLOB); ${ITEM};
      CREATE TABLE line (sale INTEGER REFERENCES sale DEFERRABLE INITIALLY DEFERRED);
      CREATE TABLE kinds (id INTEGER PRIMARY KEY, at DATETIME, price DECIMAL, big BIGINT, flag BOOLEAN, ratio REAL, bytes BLOB, doc JSONB)`,
    post: "CREATE TABLE parcel (sale INTEGER PRIMARY KEY, isSent INTEGER, label BLOB)",
  };
  for (const [name, schema] of Object.entries(schemas)) {
    const database = join(cluster.directory, `${name}.db`);
    const db = new DatabaseSync(database);
    db.exec(schema);
    db.close();
    await cluster.serve(name, { database });
  }
  symlinkSync(join(cluster.directory, "shop.db"), join(folder, "shop.db"));
  await expectPassed("branch-sqlite.mts");
  await expectTypes(folder, ...PROGRAMS);
});
