/** A lock or an isolation level that was asked for is given, or refused. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Transaction } from "../../../node/client/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { inSoak } from "../../support/counts.ts";
import { add, ADD, ExternalCluster, until } from "../../support/databases/cluster.ts";

const READ = "SELECT balance FROM account WHERE id = 1";
const FOR_UPDATE = { forUpdate: true };

for (const kind of allServerKinds.filter((each) => inSoak || each !== "newest-postgres"))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function oneBank(flags = {}) {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a", { isolation: "read-committed", ...flags });
      const isLocked = (): Promise<boolean> =>
        bank.sql(`${READ} FOR UPDATE NOWAIT`).then(
          () => false,
          () => true,
        );
      return { cluster, client: cluster.client, bank, isLocked };
    }

    test("forUpdate locks the row, whatever follows the statement", async () => {
      const { cluster, client, isLocked } = await oneBank();
      const shared = isPostgres(kind) ? "FOR SHARE" : "LOCK IN SHARE MODE";
      for (const ending of ["; -- the payer", "; /*route='pay'*/", " -- ;", " FOR UPDATE", ` ${shared}`]) {
        const tx = await client.begin();
        expect(await tx.on("a").sql(READ + ending, [], FOR_UPDATE)).not.toHaveProperty("unlocked");
        expect(await isLocked(), ending).toBe(true);
        await tx.abort();
        await cluster.settled();
        await until("it is free", async () => !(await isLocked()));
      }
    });

    test("a lock that can't be given is refused, and only a retry of transact does without it", async () => {
      const { client, bank } = await oneBank();
      const unlockable = [
        "WITH own AS (SELECT * FROM account) SELECT * FROM own",
        `${READ} UNION SELECT 1`,
        isPostgres(kind) ? "SELECT DISTINCT balance FROM account" : `SELECT * FROM (${READ}) own`,
      ];
      const conflict = isPostgres(kind)
        ? "LANGUAGE plpgsql AS $$ BEGIN RAISE deadlock_detected; END $$"
        : "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205";
      await bank.sql(`CREATE PROCEDURE conflict() ${conflict}`);
      let runs = 0;
      const outcome = await client.transact(async (tx) => {
        await tx.on("a").sql(ADD, [1, 2]);
        for (const sql of unlockable)
          await expect(tx.on("a").sql(sql, [], FOR_UPDATE), sql).rejects.toThrow(/lock|FOR UPDATE/);
        if ((runs += 1) === 1) await tx.on("a").sql("CALL conflict()");
        for (const sql of [...unlockable, ...unlockable])
          expect(await tx.on("a").sql(sql), sql).toMatchObject({ unlocked: true });
      });
      expect([outcome.kind, runs, await bank.balances()]).toEqual(["committed", 2, [100, 101]]);
    });

    test("a statement with forUpdate has no effect outside of its branch", async () => {
      const { client, bank } = await oneBank();
      const body = "BEGIN UPDATE counter SET n = n + 1; RETURN 1; END";
      await bank.sql(
        "CREATE TABLE counter (n INT)",
        "INSERT INTO counter VALUES (0)",
        `CREATE FUNCTION next_id() RETURNS INT ${isPostgres(kind) ? `LANGUAGE plpgsql AS $$ ${body} $$` : `DETERMINISTIC ${body}`}`,
      );
      const operations = [
        { sql: "SELECT * FROM account WHERE id = next_id()", ...FOR_UPDATE },
        ...add("a", 1, 9).operations,
      ];
      expect(await client.submit({ branches: [{ participant: "a", operations }] })).toMatchObject({
        reason: "EXPECTATION_FAILED",
      });
      expect(await bank.sql("SELECT n FROM counter")).toEqual([["0"]]);
    });

    test.each(["read-committed", "repeatable-read"])(
      "under %s a shared lock and forUpdate last until the decision",
      async (isolation) => {
        const { cluster, isLocked } = await oneBank({ isolation });
        for (const read of [
          { sql: `${READ} ${isPostgres(kind) ? "FOR SHARE" : "LOCK IN SHARE MODE"}` },
          { sql: READ, ...FOR_UPDATE },
        ]) {
          const { decide } = await cluster.inDoubt([{ participant: "a", operations: [read] }]);
          expect(await isLocked()).toBe(true);
          await decide("yes");
          await until("it is free", async () => !(await isLocked()));
        }
      },
    );

    test("statements end after times.statementMs", async () => {
      const { cluster } = await oneBank({ "times.statementMs": "1500" });
      await expect(cluster.rows("a", `SELECT ${isPostgres(kind) ? "pg_sleep" : "SLEEP"}(500)`)).rejects.toThrow(
        /TIMEOUT.*(statementMs|statement timeout)/,
      );
    });

    if (isPostgres(kind)) {
      test("aggregates and outer joins run without the lock and say so; a role that may only select is refused", async () => {
        const { client, cluster, bank, isLocked } = await oneBank();
        await bank.sql(
          "CREATE ROLE reader",
          "CREATE ROLE writer",
          "GRANT SELECT ON account TO reader",
          "GRANT ALL ON account TO writer",
        );
        const tx = await client.begin();
        await tx.on("a").sql(ADD, [1, 2]);
        for (const sql of ["SELECT count(*) FROM account", "SELECT 2 FROM (SELECT) one LEFT JOIN account ON id = 1"])
          for (const _ of [1, 2])
            expect(await tx.on("a").sql(sql, [], FOR_UPDATE)).toMatchObject({ rows: [[2]], unlocked: true });
        const counted = ["--on", "a", "SELECT count(*) FROM account", "--for-update"];
        expect(
          (await nemcon(["tx", "submit", "--coordinator", cluster.coordinator.address, ...counted])).stdout,
        ).toContain("not locked");
        await tx.on("a").sql("SET LOCAL ROLE reader");
        await expect(tx.on("a").sql(READ, [], FOR_UPDATE)).rejects.toMatchObject({ details: { sqlState: "42501" } });
        await tx.on("a").sql("SET LOCAL ROLE writer");
        await tx.on("a").sql(READ, [], FOR_UPDATE);
        expect([await isLocked(), (await tx.commit()).kind, await bank.balances()]).toEqual([
          true,
          "committed",
          [100, 101],
        ]);
      });

      test.each([
        ["serializable", "read committed", 1],
        ["repeatable-read", "serializable", 1],
        ["repeatable-read", "read committed", 2],
      ])(
        "with %s on a database whose default is %s, %i of two bookings of one room commit",
        async (isolation, usual, count) => {
          const cluster = await ExternalCluster.start();
          const database = `rooms_${isolation.length}_${usual.length}`;
          await server.create(
            database,
            "CREATE TABLE booking (room INT)",
            `ALTER DATABASE ${database} SET default_transaction_isolation = '${usual}'`,
          );
          await cluster.serve("a", { database: server.urlOf(database), isolation });
          const both: Transaction[] = [await cluster.client.begin(), await cluster.client.begin()];
          for (const tx of both)
            expect((await tx.on("a").sql("SELECT * FROM booking WHERE room = 1")).rows).toEqual([]);
          for (const tx of both)
            await tx
              .on("a")
              .sql("INSERT INTO booking VALUES (1)")
              .then(
                () => tx.commit(),
                () => null,
              );
          await cluster.settled();
          expect(await server.sql(database, "SELECT * FROM booking")).toHaveLength(count);
        },
      );
    }
  });
