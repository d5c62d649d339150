/** A connection is checked before it is trusted: poolers, addresses that move, and servers without room. */

import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  endBranchSessions,
  isMissing,
  serverKinds,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { isPgbouncerMissing, pgbouncer } from "../../support/pgbouncer.ts";
import { add, ExternalCluster, until } from "../../support/databases/cluster.ts";
import { Switchboard } from "./switchboard.ts";

for (const kind of serverKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const isPostgres = kind === "postgres";
    const nodes = isPostgres ? "nemcon.nodes" : "nemcon_nodes";
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    test("a connection to another server is refused, and branches share those to the first until it is read-only", async () => {
      const cluster = await ExternalCluster.start();
      const [other, address] = [await startServer(kind), await Switchboard.to(server.port)];
      onTestFinished(() => other.close());
      const bank = await cluster.bank(server, "a", (database) => ({ database: address.in(server.urlOf(database)) }));
      await other.create(
        bank.database,
        "CREATE TABLE account (id INT, balance INT)",
        "INSERT INTO account VALUES (2, 0)",
      );
      const open = await cluster.client.begin();
      await open.on("a").run(add("a", 1).operations[0]!);
      address.port = other.port;
      const second = cluster.client.submit({ branches: [add("a", 5, 2)] });
      await cluster.logs("now leads to another server");
      expect([(await open.commit()).kind, (await second).kind]).toEqual(["committed", "committed"]);
      expect([await bank.balances(), await other.sql(bank.database, "SELECT balance FROM account")]).toEqual([
        [101, 105],
        [["0"]],
      ]);
      const setReadOnly = (value: string) =>
        isPostgres
          ? server.sql("", `ALTER SYSTEM SET default_transaction_read_only = ${value}`, "SELECT pg_reload_conf()")
          : server.sql("", `SET GLOBAL read_only = ${value}`);
      onTestFinished(async () => void (await setReadOnly("off")));
      await setReadOnly("on");
      await cluster.logs("it has become read-only");
      await cluster.logs("or another database");
    });

    test("a prepared branch commits although no new connection is answered", async () => {
      const cluster = await ExternalCluster.start();
      const address = await Switchboard.to(server.port);
      const bank = await cluster.bank(server, "a", (database) => ({ database: address.in(server.urlOf(database)) }));
      const { decide } = await cluster.inDoubt([add("a", 5)]);
      const { length: before } = address.ended;
      const hasNoSession = () => endBranchSessions(server, bank.database).then(() => address.ended.length > before);
      if (!isPostgres) await until("the branch has no session", hasNoSession);
      address.port = null;
      await decide("yes");
      expect(await bank.balances()).toEqual([105, 100]);
    });

    test("an older copy of the journal changes nothing in the database before a coordinator has seen it", async () => {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a");
      const generation = async (): Promise<number> =>
        Number(await bank.sql(`SELECT generation FROM ${nodes} WHERE participant <> ''`));
      await until("the generation was raised", async () => (await generation()) > 0);
      await cluster.stop("a");
      const [before, directory] = [await generation(), join(cluster.directory, "a")];
      cpSync(directory, `${directory}-true`, { recursive: true });
      for (let starts = 0; starts < 3; starts += 1) {
        const { address } = await cluster.serveUnlinked("a");
        await cluster.queryAt(address);
        await cluster.stop("a");
      }
      expect(await generation()).toBe(before);
      rmSync(directory, { recursive: true });
      renameSync(`${directory}-true`, directory);
      await cluster.serve("a");
      expect(await cluster.client.submit({ branches: [add("a", 1)] })).toMatchObject({ kind: "committed" });
    });

    test("no branch inherits a setting or an id, whatever the one between does", async () => {
      const cluster = await ExternalCluster.start();
      const bank = await cluster.bank(server, "a", { connections: "1" });
      if (isPostgres) {
        await cluster.rows("a", "SELECT set_config('default_transaction_read_only', 'on', false)");
        for (const amount of [-500, 1]) await cluster.client.submit({ branches: [add("a", amount)] });
        expect(await bank.balances()).toEqual([101, 100]);
        return;
      }
      await bank.sql(
        "CREATE TABLE entry (id INT PRIMARY KEY AUTO_INCREMENT)",
        "CREATE PROCEDURE enter() BEGIN INSERT INTO entry VALUES (); SET @tenant = 7, time_zone = '+09:00'; END",
      );
      const state = "SELECT LAST_INSERT_ID(), @tenant IS NULL, @@time_zone";
      expect(await cluster.rows("a", "CALL enter()", state)).toEqual([[1, 0, "+09:00"]]);
      await cluster.rows("a", "CALL enter()");
      expect(await cluster.rows("a", state)).toEqual([[0, 1, "SYSTEM"]]);
      await bank.sql(
        "CREATE ROLE auditor",
        "GRANT auditor TO CURRENT_USER",
        "CREATE PROCEDURE audit() SQL SECURITY INVOKER SET ROLE auditor",
      );
      const role = "SELECT COALESCE(CURRENT_ROLE(), '') LIKE '%auditor%'";
      expect([await cluster.rows("a", "CALL audit()", role), await cluster.rows("a", role)]).toEqual([[[1]], [[0]]]);
    });

    if (isPostgres) {
      test("an abort ends a statement also where the role is set to another at login", async () => {
        const cluster = await ExternalCluster.start();
        await server.sql(
          "",
          "CREATE ROLE keeper",
          "CREATE ROLE rotated LOGIN IN ROLE keeper",
          "ALTER ROLE rotated SET role = keeper",
        );
        await server.sql("", "CREATE DATABASE kept OWNER keeper");
        await cluster.serve("a", { database: server.urlOf("kept", "rotated"), "times.statementMs": "600000" });
        const tx = await cluster.client.begin();
        const sleeps = async (): Promise<boolean> =>
          (await server.sql("", "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'")).length > 0;
        const [[session] = []] = (await tx.on("a").sql("SELECT pg_backend_pid()")).rows;
        const work = tx
          .on("a")
          .sql("SELECT pg_sleep(500)")
          .catch(() => null);
        await until("it sleeps", sleeps);
        await Promise.all([tx.abort(), work]);
        await until("it is over", async () => !(await sleeps()));
        // The statement was cancelled, and the session is still there.
        await expect
          .poll(() => server.sql("", `SELECT state FROM pg_stat_activity WHERE pid = ${Number(session)}`))
          .toEqual([["idle"]]);
      });

      describe.skipIf(isPgbouncerMissing)("behind PgBouncer", () => {
        const ignoring = { ignore_startup_parameters: "options" };

        test.each([{ default_pool_size: 1 }, { server_round_robin: 1, min_pool_size: 3 }])(
          "in transaction mode it is refused: %j",
          async (settings) => {
            const cluster = await ExternalCluster.start();
            const { url } = await pgbouncer(server.urlOf("postgres"), {
              pool_mode: "transaction",
              ...ignoring,
              ...settings,
            });
            await cluster.serveUnlinked("a", { database: url });
            await expect
              .poll(() => cluster.said)
              .toContain("fatal: The address leads to a pooler that shares sessions");
          },
        );

        test.each([{}, ignoring])(
          "in session mode each branch has its time limits and the address's settings: %j",
          async (settings) => {
            const cluster = await ExternalCluster.start();
            const database = `pooled_${Object.keys(settings).length}`;
            await server.create(database, "CREATE SCHEMA tenant");
            const { url } = await pgbouncer(server.urlOf(database), { pool_mode: "session", ...settings });
            await cluster.serve("a", { database: `${url}?options=-csearch_path=tenant`, connections: "1" });
            const all =
              "SELECT current_setting('lock_timeout'), current_setting('statement_timeout'), current_schema()::text";
            for (const _ of [1, 2]) expect(await cluster.rows("a", all)).toEqual([["1s", "1min", "tenant"]]);
            expect((await cluster.client.query("a", all)).rows).toEqual([["1s", "1min", "tenant"]]);
          },
        );

        test("a change to transaction mode is noticed", async () => {
          const cluster = await ExternalCluster.start();
          await server.create("switched", "SELECT 1");
          const pooler = await pgbouncer(server.urlOf("switched"), { pool_mode: "session" });
          await cluster.serve("a", { database: pooler.url });
          await cluster.rows("a", "SELECT 1");
          pooler.reload({ pool_mode: "transaction", server_round_robin: 1 });
          const afterWork = () =>
            cluster.rows("a", "SELECT 1").then(
              () => cluster.said,
              () => cluster.said,
            );
          await expect.poll(afterWork).toContain("pooler that shares sessions");
        });
      });
    }
  });
