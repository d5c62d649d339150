/** Which errors of a server pass, so that a consumer waits, and which are about the statement. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ExternalCluster } from "../../support/databases/cluster.ts";

/** By reason: SQLSTATEs of PostgreSQL, and numbers of MariaDB. */
const errors = {
  RESOURCE_FAILED: {
    postgres: ["25006", "53200", "58030", "XX001"],
    mariadb: [1026, 1030, 1036, 1037, 1041, 1206, 1637, 1792, 1836],
  },
  DISK_FULL: { postgres: ["53100"], mariadb: [1021, 1114] },
  CONFLICT: { postgres: ["40P01", "55006", "55P03", "72000"], mariadb: [1020, 1205, 1213, 1412, 1614, 3572] },
  TIMEOUT: { postgres: ["57014"], mariadb: [1317, 1969, 3024] },
  CONSTRAINT: { postgres: ["23505"], mariadb: [3819] },
  LIMIT_EXCEEDED: { postgres: ["54000"], mariadb: [] },
  STATEMENT_FAILED: { postgres: ["22012", "25001", "55000", "P0001"], mariadb: [1052, 1290, 1644] },
};

for (const kind of serverKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    test("each error has its reason", async () => {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      const reasonOf = async (sql: string) => {
        const outcome = await cluster.client.submit({ branches: [{ participant: "a", operations: [{ sql }] }] });
        return outcome.kind === "aborted" && outcome.reason;
      };
      if (kind === "mariadb") {
        await bank.sql(
          "CREATE PROCEDURE fail(n INT) SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = n",
          "CREATE PROCEDURE legacy() COMMIT",
        );
        expect(await reasonOf("CALL legacy()")).toBe("STATEMENT_REFUSED");
      }
      for (const [reason, codes] of Object.entries(errors))
        for (const code of codes[kind]) {
          const sql = kind === "postgres" ? `DO $$ BEGIN RAISE SQLSTATE '${code}'; END $$` : `CALL fail(${code})`;
          expect(await reasonOf(sql), sql).toBe(reason);
        }
    });

    test("a server that is read-only or down fails for a reason that passes; a query that writes does not", async () => {
      const cluster = await ExternalCluster.start();
      const { client } = cluster;
      if (kind === "mariadb")
        await server.sql("", "CREATE USER app", "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, PROCESS ON *.* TO app");
      const bank = await cluster.bank(server, "a", (name) =>
        kind === "mariadb" ? { database: server.urlOf(name, "app") } : {},
      );
      await expect(client.query("a", "SELECT * FROM account FOR UPDATE")).rejects.toMatchObject({
        reason: "QUERY_FAILED",
      });
      await bank.sql(
        kind === "postgres"
          ? `ALTER DATABASE ${bank.database} SET default_transaction_read_only = on`
          : "SET GLOBAL read_only = ON",
      );
      expect(await client.submit({ branches: [add("a", 1)] })).toMatchObject({ reason: "RESOURCE_FAILED" });
      await server.kill();
      await expect(client.query("a", "SELECT 1")).rejects.toMatchObject({ retryable: true });
    });
  });
