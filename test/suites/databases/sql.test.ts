/** What callers get from PostgreSQL, MariaDB and MySQL, on real servers. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { inTurns } from "../../support/counts.ts";
import { allServerKinds, isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ADD, ExternalCluster, until } from "../../support/databases/cluster.ts";

for (const kind of allServerKinds)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const isPostgres = kind.endsWith("postgres");
    const hasTurn = inTurns(kind, isPostgres ? ["postgres", "newest-postgres"] : ["mariadb", "mysql"]);
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function twoBanks(flags: Readonly<Record<string, string>> = {}) {
      const cluster = await ExternalCluster.start();
      const [a, b] = await Promise.all([cluster.bank(server, "a", flags), cluster.bank(server, "b", flags)]);
      return { cluster, client: cluster.client, a, b };
    }

    test("a transaction changes both databases or none, and leaves no prepared branch and no mark", async () => {
      const { client, a, b } = await twoBanks();
      for (const protocol of ["2pc", "2pc-presumed-nothing", "3pc"] as const) {
        const submit = (...branches: ReturnType<typeof add>[]) =>
          client.submit({ protocol, branches, retryConflicts: true });
        expect(await submit(add("a", -10), add("b", 10))).toMatchObject({ kind: "committed" });
        expect(await submit(add("a", -500), add("b", 500))).toMatchObject({ reason: "CONSTRAINT", participant: "a" });
        expect(await submit(add("a", -1), add("b", 1, 7))).toMatchObject({ reason: "EXPECTATION_FAILED" });
        expect(await submit(add("a", 1, 2))).toMatchObject({ kind: "committed" });
      }
      expect([await a.balances(), await b.balances()]).toEqual([
        [70, 103],
        [130, 100],
      ]);
      await until("nothing is prepared", async () => (await server.prepared()).length === 0);
      await until(
        "no mark is left",
        async () => (await a.sql(`SELECT * FROM nemcon${isPostgres ? "." : "_"}marks`)).length === 0,
      );
    });

    test("values come back as they went in", async () => {
      const { cluster, client, a } = await twoBanks();
      const [bytes, text] = isPostgres ? ["BYTEA", "TEXT"] : ["BLOB", "TEXT CHARACTER SET utf8mb4"];
      await a.sql(
        `CREATE TABLE thing (i BIGINT, f DOUBLE PRECISION, t ${text}, b ${bytes}, d DECIMAL(30, 2), day DATE, n INT, yes BOOLEAN)`,
      );
      const values = [
        -(2n ** 63n) + 1n,
        0.1 + 0.2,
        "it's ? \\ 🙂",
        Buffer.of(0, 255),
        "1234567890123456789012.50",
        "2026-02-28",
        null,
        1,
      ];
      await client.transact((tx) =>
        tx.on("a").sql("INSERT INTO thing VALUES (?, ?, ?, ?, ?, ?, ?, ?) -- why?", values),
      );
      await cluster.settled();
      const { rows } = await client.query("a", "SELECT * FROM thing WHERE i = :i AND t <> ':no' AND i <= :i", {
        i: values[0] ?? 0,
      });
      expect(rows.map((row) => row.map((value) => (value instanceof Uint8Array ? Buffer.from(value) : value)))).toEqual(
        [values],
      );
    });

    test.runIf(hasTurn())(
      "an interactive transaction goes on after a statement has failed, without that statement",
      async () => {
        const { client, a, b } = await twoBanks();
        const tx = await client.begin();
        await tx.on("a").sql(ADD, [5, 1]);
        await expect(tx.on("a").sql(ADD, [-500, 1])).rejects.toMatchObject({ details: { abortReason: "CONSTRAINT" } });
        await expect(tx.on("a").sql("UPDATE account SET balance = 0", [], { expect: { rows: 1 } })).rejects.toThrow(
          /changed 2 row/,
        );
        for (const sql of [
          "COMMIT",
          "/* SELECT */ ;commit",
          "ROLLBACK",
          "SET autocommit = 1",
          "SELECT 1; COMMIT",
          "XA RECOVER",
          "PREPARE TRANSACTION 'x'",
        ])
          await expect(tx.on("a").sql(sql), sql).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
        expect((await tx.on("a").sql("SELECT sum(balance) FROM account;", [], { forUpdate: true })).rows).toEqual([
          ["205"],
        ]);
        expect(await a.sql("SELECT sum(balance) FROM account")).toEqual([["200"]]);
        await tx.on("b").sql(ADD, [-5, 1]);
        expect((await tx.commit()).kind).toBe("committed");
        expect([await a.balances(), await b.balances()]).toEqual([
          [105, 100],
          [95, 100],
        ]);
      },
    );

    test.runIf(hasTurn())(
      "transactions that read and then write lose no update, also of the application beside them",
      async () => {
        const { client, a } = await twoBanks({ connections: "3" });
        const increment = () =>
          client.transact(async (tx) => {
            const { rows } = await tx.on("a").sql("SELECT balance FROM account WHERE id = 1");
            await tx.on("a").sql("UPDATE account SET balance = ? WHERE id = 1", [Number(rows[0]?.[0]) + 1]);
            await tx.on("b").sql(ADD, [1, 1]);
          });
        const outcomes = Promise.all(Array.from({ length: 8 }, increment));
        // The server may choose the application's statement to end a deadlock.
        const beside = await Promise.allSettled(
          [1, 2, 3].map(() => a.sql("UPDATE account SET balance = balance + 1000 WHERE id = 1")),
        );
        expect((await outcomes).filter(({ kind: outcome }) => outcome !== "committed")).toEqual([]);
        expect(await a.balances()).toEqual([
          108 + 1000 * beside.filter(({ status }) => status === "fulfilled").length,
          100,
        ]);
      },
    );

    // On MariaDB and MySQL the looks of other participants could keep the server's tables of locks stale.
    test.for(isPostgres ? [0] : [0, 3])(
      "a deadlock over two databases ends the younger transaction, long before the lock timeout, beside %i slow statements",
      async (others) => {
        const { cluster, client, a, b } = await twoBanks({ "times.lockWaitMs": "60000" });
        const slow = await client.begin({ timeoutMs: 600_000 });
        for (let at = 0; at < others; at += 1) {
          await cluster.bank(server, `slow${at}`, { "times.statementMs": "600000" });
          slow
            .on(`slow${at}`)
            .sql("SELECT SLEEP(600)")
            .catch(() => null);
        }
        const older = await client.begin();
        await older.on("a").sql(ADD, [1, 1]);
        const younger = await client.begin();
        await younger.on("b").sql(ADD, [10, 1]);
        const waits = younger
          .on("a")
          .sql(ADD, [10, 1])
          .catch(() => null);
        await older.on("b").sql(ADD, [1, 1]);
        expect((await older.commit()).kind).toBe("committed");
        await waits;
        await slow.abort();
        expect(await younger.commit()).toMatchObject({ kind: "aborted", reason: "CONFLICT" });
        expect([await a.balances(), await b.balances()]).toEqual([
          [101, 100],
          [101, 100],
        ]);
      },
    );

    test.runIf(hasTurn())("a row that the application keeps locked is a conflict", async () => {
      const { client, a } = await twoBanks({ "times.lockWaitMs": "100" });
      const name = `outside-${a.database}`;
      // A prepared transaction keeps its locks without a session.
      const update = "UPDATE account SET balance = 0 WHERE id = 1";
      await (isPostgres
        ? a.sql("BEGIN", update, `PREPARE TRANSACTION '${name}'`)
        : a.sql(`XA START '${name}'`, update, `XA END '${name}'`, `XA PREPARE '${name}'`));
      const outcome = await client.submit({ branches: [add("a", 1), add("b", 1)] });
      await server.endByHand(a.database, name, "ROLLBACK");
      expect(outcome).toMatchObject({ reason: "CONFLICT", participant: "a" });
    });

    test.runIf(hasTurn())(
      "with locking reads, two transactions can't both change what the other one has read in another database",
      async () => {
        const { client, a, b } = await twoBanks({ isolation: "locking-reads" });
        const both = [await client.begin(), await client.begin()];
        for (const tx of both)
          for (const bank of ["a", "b"]) await tx.on(bank).sql("SELECT balance FROM account WHERE id = 1");
        await Promise.allSettled(
          both.map((tx, at) =>
            tx
              .on(at === 0 ? "a" : "b")
              .sql(ADD, [-100, 1])
              .then(() => tx.commit()),
          ),
        );
        expect([await a.balances(), await b.balances()]).toEqual([
          [0, 100],
          [100, 100],
        ]);
      },
    );

    test("an abort ends a statement that would run for long, and frees its rows", async () => {
      const { client, a } = await twoBanks();
      const slow = [...add("a", 50).operations, { sql: isPostgres ? "SELECT pg_sleep(50)" : "SELECT SLEEP(50)" }];
      const { kind: outcome } = await client.submit({
        branches: [{ participant: "a", operations: slow }, add("b", 1)],
        timeoutMs: 500,
      });
      expect(outcome).not.toBe("committed");
      expect(await client.submit({ branches: [add("a", 1)], retryConflicts: true })).toMatchObject({
        kind: "committed",
      });
      expect(await a.balances()).toEqual([101, 100]);
    });

    test("a query only reads, and results are bounded", async () => {
      const { client, a } = await twoBanks();
      await expect(client.query("a", "DELETE FROM account")).rejects.toMatchObject({ reason: "QUERY_REFUSED" });
      await expect(client.query("a", "SELECT * FROM account FOR UPDATE")).rejects.toThrow(/read.only/i);
      const endless = isPostgres
        ? "SELECT generate_series(1, 1000000000)"
        : "SELECT a.id FROM information_schema.collations a, information_schema.collations b, information_schema.collations c";
      await expect(client.query("a", endless)).rejects.toMatchObject({ reason: "TOO_MANY_ROWS" });
      const operations = [...add("a", 1).operations, { sql: endless }];
      expect(await client.submit({ branches: [{ participant: "a", operations }] })).toMatchObject({
        reason: "LIMIT_EXCEEDED",
      });
      expect(await a.balances()).toEqual([100, 100]);
    });

    test.runIf(hasTurn())(
      "keys, messages, locks and the owner's operations commit with the database's branch",
      async () => {
        const { cluster, client, a, b } = await twoBanks();
        const operations = join(cluster.directory, "operations.yaml");
        const statements = [
          `UPDATE account SET balance = balance - :amount${isPostgres ? "::int" : ""} WHERE id = 1`,
          "SELECT balance FROM account WHERE id = 1",
        ];
        writeFileSync(operations, JSON.stringify({ charge: { arguments: { amount: "integer" }, statements } }));
        await cluster.stop("a");
        await cluster.serve("a", { operations });
        const charge = (key: string, amount: number) =>
          client.submit({
            key,
            branches: [
              {
                participant: "a",
                operations: [{ message: { topic: "paid", body: amount } }, { call: "charge", arguments: { amount } }],
              },
            ],
          });
        const answers = [...(await Promise.all([charge("one", 7), charge("one", 7)])), await charge("one", 7)];
        for (const answer of answers)
          expect(answer).toMatchObject({ kind: "committed", results: { a: [{}, { rows: [[93]] }] } });
        expect(await charge("one", 8)).toMatchObject({ reason: "KEY_REUSED" });
        expect(await charge("two", 800)).toMatchObject({ reason: "CONSTRAINT" });
        expect(await cluster.messages("a", "paid")).toEqual([7]);

        const done = new AbortController();
        await client.consume("paid", { at: "a", as: "b", signal: done.signal }, async (messages, tx) => {
          for (const { body } of messages) await tx.on("b").sql(ADD, [Number(body), 1]);
          done.abort();
        });
        const old = await client.lock("job", { at: "a" }, async (lock) => lock);
        const fenced = (lock: typeof old) =>
          client.transact((tx) => Promise.all([tx.on("b").sql(ADD, [1, 2]), tx.on("b").fence(lock)]));
        expect(await client.lock("job", { at: "a" }, fenced)).toMatchObject({ kind: "committed" });
        expect(await fenced(old)).toMatchObject({ reason: "LOCK_LOST" });
        for (const value of ["first", "second"])
          expect(
            await client.transact(
              (tx) =>
                tx
                  .on("b")
                  .sql("SELECT 1")
                  .then(() => tx.on("a").sql(ADD, [1, 2]))
                  .then(() => value),
              { key: "three", keyAt: "a" },
            ),
          ).toMatchObject({ value: "first" });
        expect([await a.balances(), await b.balances()]).toEqual([
          [93, 101],
          [107, 101],
        ]);
      },
    );

    test("no branch inherits a lock, a variable, a temporary table or a column's old type", async () => {
      const { client, a } = await twoBanks({ connections: "1" });
      const run = async (sql: string, ...parameters: string[]) => {
        const outcome = await client.submit({ branches: [{ participant: "a", operations: [{ sql, parameters }] }] });
        return outcome.kind === "committed" ? outcome.results["a"]?.[0]?.rows : outcome;
      };
      await run(isPostgres ? "SELECT pg_advisory_lock(7)" : "SELECT GET_LOCK('x', 0)");
      await a.sql(isPostgres ? "SELECT pg_advisory_lock(7)" : "SELECT GET_LOCK('x', 60)");
      await run(isPostgres ? "CREATE TEMP TABLE account AS SELECT 1" : "SELECT 1 INTO @x");
      expect(await run(`SELECT ${isPostgres ? "NULL" : "@x"} FROM account`)).toEqual([[null], [null]]);
      await a.sql("CREATE TABLE price (value FLOAT4)");
      await run("INSERT INTO price VALUES (?)", "1");
      await a.sql(`ALTER TABLE price ${isPostgres ? "ALTER value TYPE" : "MODIFY value"} DECIMAL(20, 2)`);
      await run("INSERT INTO price VALUES (?)", "1234567.89");
      expect(await a.sql("SELECT max(value) FROM price")).toEqual([["1234567.89"]]);
    });

    if (isPostgres)
      test.runIf(hasTurn())(
        "an answer is not read past its limit, and a caller can't make a commit asynchronous",
        async () => {
          const { client, a } = await twoBanks();
          const submit = (...all: string[]) =>
            client.submit({ branches: [{ participant: "a", operations: all.map((sql) => ({ sql })) }] });
          expect(await submit("DO $$ BEGIN RAISE NOTICE '%', repeat('x', 9000000); END $$")).toMatchObject({
            reason: "LIMIT_EXCEEDED",
          });
          await a.sql("ALTER TABLE nemcon.marks ADD CHECK (current_setting('synchronous_commit') = 'on')");
          expect(await submit("SET LOCAL synchronous_commit = off")).toMatchObject({ kind: "committed" });
        },
      );

    if (isPostgres)
      test.runIf(hasTurn())(
        "a deferred constraint fails the transaction, and a setting ends with its branch",
        async () => {
          const { client, a } = await twoBanks({ connections: "1" });
          await a.sql("CREATE TABLE entry (account INT REFERENCES account DEFERRABLE INITIALLY DEFERRED)");
          const branch = { participant: "a", operations: [{ sql: "INSERT INTO entry VALUES (9)" }] };
          for (const branches of [[branch], [branch, add("b", 1)]])
            expect(await client.submit({ branches })).toMatchObject({ reason: "CONSTRAINT" });
          await client.transact((tx) => tx.on("a").sql("SELECT set_config('search_path', 'nowhere', false)"));
          expect(await client.submit({ branches: [add("a", 1)] })).toMatchObject({ kind: "committed" });
        },
      );
  });
