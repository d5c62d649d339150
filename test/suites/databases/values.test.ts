/** Parameters, results, savepoints and failures, by the library, HTTP and gRPC. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect, decimal } from "../../../node/client/index.ts";
import { CoordinatorStub } from "../../../runtime/net/grpc/index.ts";
import { inSoak } from "../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  startServer,
  type DatabaseServer,
} from "../../support/database-servers.ts";
import { ADD, ExternalCluster } from "../../support/databases/cluster.ts";

for (const kind of allServerKinds.filter((each) => inSoak || each !== "newest-postgres"))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    async function oneBank() {
      const cluster = await ExternalCluster.start();
      return { cluster, client: cluster.client, bank: await cluster.bank(server, "a") };
    }

    test("booleans, dates, arrays, objects and decimals arrive alike by library, HTTP, gRPC and an owner's operation", async () => {
      const { cluster, client, bank } = await oneBank();
      await bank.sql(`CREATE TABLE thing (yes BOOLEAN, at TIMESTAMP(3), doc JSON, price DECIMAL(30, 2))`);
      const isIn = isPostgres(kind) ? "= ANY (:ids)" : "IN (:ids)";
      const named = `INSERT INTO thing SELECT :yes, :at, :doc, :price * 1.0 FROM account WHERE id ${isIn}`;
      const sql = named.replaceAll(/:\w+/g, "?");
      const operations = join(cluster.directory, "operations.yaml");
      const types = { yes: "boolean", at: "timestamp", doc: "json", price: "decimal", ids: "array" };
      writeFileSync(operations, JSON.stringify({ put: { arguments: types, statements: [named] } }));
      await cluster.stop("a");
      await cluster.serve("a", { operations });
      const [at, price, timestamp] = [
        new Date(2026, 0, 31, 12, 0, 0, 250),
        "12345678901234567890.25",
        "2026-01-31T12:00:00.250+09:00",
      ];
      const parameters = [true, at, { a: [1] }, decimal(price), [1, 9]];
      await client.submit({ branches: [{ participant: "a", operations: [{ sql, parameters }] }] });
      await client.transact((tx) => tx.on("a").sql(sql, parameters));
      await client.transact((tx) => tx.on("a").call("put", { yes: true, at, doc: { a: [1] }, price, ids: [1] }));
      const json = [true, { timestamp }, { json: { a: [1] } }, { decimal: price }, [1, 9]];
      const answer = await fetch(`http://${cluster.coordinator.address}/v1/transactions`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({
          branches: [{ participant: "a", operations: [{ sql, parameters: json }, { sql: "SELECT id FROM account" }] }],
        }),
      });
      expect(await answer.json()).toMatchObject({
        branches: [{ results: [{}, { types: [isPostgres(kind) ? "int4" : "INT"] }] }],
      });
      const stub = new CoordinatorStub(cluster.coordinator.address);
      onTestFinished(() => stub.close());
      const values = [
        { boolean: true },
        { timestamp },
        { json: '{"a":[1]}' },
        { decimal: price },
        { array: { values: [{ integer: 1 }] } },
      ];
      await promisify(stub.Submit.bind(stub))({
        branches: [{ participant: "a", operations: [{ sql: { statement: sql, parameters: values } }] }],
      });
      await cluster.settled();
      const native = connect(cluster.coordinator.address, { values: "native" });
      onTestFinished(() => native.close());
      expect((await native.query("a", "SELECT * FROM thing")).objects()).toEqual(
        Array.from({ length: 5 }, () => ({ yes: isPostgres(kind) ? true : 1, at, doc: { a: [1] }, price })),
      );
      expect((await client.query("a", "SELECT yes, at FROM thing LIMIT 1")).rows).toEqual([
        [1, expect.stringMatching(/^2026-01-31 12:00:00.25/)],
      ]);
    });

    test("a boolean is 1 or 0 in a column of numbers, and the statements beside it run once", async () => {
      const { cluster, client, bank } = await oneBank();
      const operations = [
        { sql: ADD, parameters: [10, 1] },
        { sql: ADD, parameters: [true, 1] },
        { sql: "UPDATE account SET balance = ? WHERE id = 2", parameters: [false] },
      ];
      await client.submit({ branches: [{ participant: "a", operations }] });
      await client.transact(async (tx) => {
        for (const operation of operations) await tx.on("a").run(operation);
      });
      await cluster.settled();
      expect((await client.query("a", "SELECT balance FROM account WHERE id = ?", [true])).rows).toEqual([[122]]);
      expect(await bank.balances()).toEqual([122, 0]);
    });

    if (!isPostgres(kind))
      test("GeoJSON is a geometry in a column of that type, and text in others", async () => {
        const { cluster, client, bank } = await oneBank();
        await bank.sql("CREATE TABLE site (place GEOMETRY, doc JSON)");
        const parameters = [{ type: "Point", coordinates: [100, 2] }];
        const operations = ["INSERT INTO site (doc) VALUES (?)", "UPDATE site SET place = ?"].map((sql) => ({
          sql,
          parameters,
        }));
        await client.submit({ branches: [{ participant: "a", operations }] });
        const read = "SELECT ST_AsText(place), ST_SRID(place), JSON_VALUE(doc, '$.type') FROM site";
        expect(await cluster.rows("a", read)).toEqual([["POINT(100 2)", 0, "Point"]]);
      });

    test("savepoints last over calls, also over one that fails, and never leave a message of undone work", async () => {
      const { cluster, client, bank } = await oneBank();
      const outcome = await client.transact(async (tx) => {
        const sql = (text: string, parameters: number[] = []) => tx.on("a").sql(text, parameters);
        await sql(ADD, [1, 1]);
        await sql("SAVEPOINT one");
        await sql(ADD, [10, 1]);
        await sql("SAVEPOINT two");
        await expect(sql(ADD, [-500, 1])).rejects.toThrow(/violat|failed/);
        await sql("RELEASE SAVEPOINT two");
        await expect(sql("ROLLBACK TO two")).rejects.toThrow(/not exist/);
        await sql("ROLLBACK TO SAVEPOINT one");
        await sql(ADD, [100, 1]);
        await tx.on("a").send("paid", 1);
        await expect(sql("ROLLBACK TO one")).rejects.toThrow(/would not undo the messages/);
        for (const text of ["RELEASE SAVEPOINT one", "SAVEPOINT one", "DELETE FROM account", "ROLLBACK TO one"])
          await sql(text);
      });
      expect([outcome.kind, await bank.balances(), await cluster.messages("a", "paid")]).toEqual([
        "committed",
        [201, 100],
        [1],
      ]);
      expect(
        await cluster.rows("a", "SAVEPOINT s", "DELETE FROM account", "ROLLBACK TO s", "SELECT count(*) FROM account"),
      ).toEqual([[2]]);
    });

    test("a failure has its SQLSTATE and its constraint as fields", async () => {
      const { cluster, client, bank } = await oneBank();
      await bank.sql(
        `CREATE TABLE card (name VARCHAR(80), owner INT, n INT, CONSTRAINT one_name UNIQUE (name),
          CONSTRAINT has_owner FOREIGN KEY (owner) REFERENCES account (id), CONSTRAINT is_small CHECK (n < 9))`,
        "INSERT INTO card VALUES ('[SQLSTATE 00000]', 1, 1)",
      );
      for (const [row, constraint, sqlState] of [
        ["'[SQLSTATE 00000]', 1, 1", "one_name", "23505"],
        ["'b', 7, 1", "has_owner", "23503"],
        ["'b', 1, 9", "is_small", "23514"],
      ]) {
        const sql = `INSERT INTO card VALUES (${row})`;
        const fields = { constraint, sqlState: isPostgres(kind) ? sqlState : expect.stringMatching(/^(23|HY)000$/) };
        const branches = [{ participant: "a", operations: [{ sql }] }];
        expect(await client.submit({ branches })).toMatchObject({ reason: "CONSTRAINT", ...fields });
        await expect(client.transact((tx) => tx.on("a").sql(sql))).rejects.toMatchObject({ details: fields });
        const request = {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ branches }),
        };
        expect(
          await (await fetch(`http://${cluster.coordinator.address}/v1/transactions`, request)).json(),
        ).toMatchObject(fields);
      }
      await expect(client.query("a", "SELECT * FROM nothing_there")).rejects.toMatchObject({
        details: isPostgres(kind) ? { sqlState: "42P01" } : { sqlState: "42S02", errorNumber: "1146" },
      });
    });

    if (isPostgres(kind))
      test("true and bytes are what node-postgres sends", async () => {
        const { client, bank } = await oneBank();
        await bank.sql("CREATE TYPE mood AS ENUM ('ok')");
        const sql = "SELECT ?::jsonb, ?::text, ?::text, 'ok'::mood";
        expect(await client.query("a", sql, [true, false, Buffer.from("hi")])).toMatchObject({
          rows: [["true", "false", "hi", "ok"]],
          types: ["jsonb", "text", "text", "public.mood"],
        });
      });

    if (!isPostgres(kind))
      test("numbers calculate as in the server's own client", async () => {
        const { client, bank } = await oneBank();
        await bank.sql(
          "CREATE TABLE t (price DECIMAL(10, 2), f FLOAT, place POINT)",
          "INSERT INTO t VALUES (0.99, 514.14, NULL)",
        );
        const tx = await client.begin();
        await tx.on("a").sql("UPDATE t SET price = price * ?", [1.5]);
        expect((await tx.on("a").sql("SELECT ROW_COUNT()")).rows).toEqual([[1]]);
        expect(await tx.on("a").sql("SELECT price, f, place FROM t")).toMatchObject({
          rows: [["1.49", 514.14, null]],
          types: ["DECIMAL", "FLOAT", "GEOMETRY"],
        });
        expect((await tx.commit()).kind).toBe("committed");
      });
  });
