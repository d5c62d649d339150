/** An empty database server for a file's tests. Mutation tests run a file many times, and empty one server for each run. */

import { beforeAll } from "vitest";
import { shared } from "../../support/shared.ts";
import { isPostgres, startServer, type DatabaseServer, type ServerKind } from "../../support/database-servers.ts";

/** Calls `setUp` before the tests of the enclosing `describe`. */
export function onEmptyServer(kind: ServerKind, setUp: (server: DatabaseServer) => Promise<unknown>): void {
  const server = shared(`empty-${kind}`, () => startServer(kind));
  beforeAll(async () => {
    if ("MUTATION_PORT" in process.env) await (isPostgres(kind) ? emptyPostgres : emptyMariadb)(server());
    await setUp(server());
  });
}

async function emptyPostgres(server: DatabaseServer): Promise<void> {
  const prepared = await server.sql(
    "",
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IS NOT NULL AND pid <> pg_backend_pid()",
    "SELECT database, gid FROM pg_prepared_xacts",
  );
  for (const [database = "", name = ""] of prepared) await server.endByHand(database, name, "ROLLBACK");
  const databases = await server.sql(
    "",
    "DROP SCHEMA IF EXISTS public, nemcon CASCADE",
    "CREATE SCHEMA public",
    "SELECT datname FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'",
  );
  for (const [name] of databases) await server.sql("", `DROP DATABASE ${name} WITH (FORCE)`);
}

async function emptyMariadb(server: DatabaseServer): Promise<void> {
  // A branch can end only after its session, and a killed schema change may still wait for that branch.
  for (;;) {
    const kills = await server.sql(
      "",
      "SELECT CONCAT('KILL ', id) FROM information_schema.processlist WHERE db IS NOT NULL",
    );
    const prepared = await server.sql("", "SET GLOBAL read_only = OFF", "XA RECOVER");
    const xids = prepared.map(
      ([, length, , data = ""]) => `'${data.slice(0, Number(length))}', '${data.slice(Number(length))}'`,
    );
    const endings = [...kills.flat(), ...xids.map((xid) => `XA ROLLBACK ${xid}`)];
    if (endings.length === 0) break;
    for (const text of endings) await server.sql("", text).catch(() => undefined);
  }
  const drops = await server.sql(
    "",
    `SELECT CONCAT('DROP DATABASE \`', schema_name, '\`') FROM information_schema.schemata
      WHERE schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
      UNION ALL SELECT CONCAT('DROP USER ', user) FROM mysql.user WHERE host = '%'`,
  );
  await server.sql("", ...drops.flat());
}
