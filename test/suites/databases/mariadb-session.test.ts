/** A session of MariaDB: what one transaction leaves to the next, its limits, its values, and how its branch ends. */

import { describe, expect, onTestFinished, test } from "vitest";
import { SqlDatabase } from "../../../participant/resources/sql-common/database.ts";
import {
  amended,
  statement,
  type ServerRefusal,
  type ServerStatement,
} from "../../../participant/resources/sql-common/server.ts";
import { Refusal } from "../../../participant/sql/refusal.ts";
import { nativeReplyIn, type OperationResult, type ParameterValue } from "../../../runtime/base/values/index.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { callOf, closing, participantAt, sessionOf, sqlOperation } from "./sql-parts.ts";

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let database: DatabaseServer;
  onEmptyServer("mariadb", async (empty) => {
    database = empty;
    await database.create(
      "shop",
      "SET GLOBAL init_connect = ''",
      "CREATE TABLE item (id INT PRIMARY KEY)",
      "CREATE USER app",
      "GRANT ALL ON shop.* TO app",
      "CREATE OR REPLACE ROLE clerk",
      "GRANT clerk TO app",
      "CREATE PROCEDURE promote() SQL SECURITY INVOKER SET ROLE clerk",
      "CREATE PROCEDURE answer() SELECT 42",
    );
  });

  async function session({ query = "", account = "app" } = {}) {
    const { server, owner } = participantAt(database.urlOf("shop", account) + query);
    const made = await sessionOf(server, "branches");
    const asCaller = (text: string, ...parameters: ParameterValue[]) =>
      made.run(server.translate(sqlOperation(text, { parameters }), "branches"));
    return { ...made, server, asCaller, name: `nc1:${owner}:${"t".repeat(60)}` };
  }

  test("the next transaction gets the settings of init_connect and the address, and nothing of the last one", async () => {
    await database.sql(
      "",
      `SET GLOBAL init_connect = "SET time_zone = '+03:00', div_precision_increment = 12, NAMES latin1"`,
    );
    onTestFinished(async () => void (await database.sql("", "SET GLOBAL init_connect = ''")));
    const { ask, asCaller, connection } = await session({ query: "?init_command=SET%20%40shop%3D7" });
    const state =
      "SELECT @@time_zone, @@div_precision_increment, @@character_set_client, @shop, LAST_INSERT_ID(), @@timestamp <> (SELECT @then)";
    const look = () => ask("SET @then = @@timestamp", state);
    const fresh = ["+03:00", "12", "utf8mb4", "7", "0", "1"];
    expect(await look()).toEqual(fresh);
    await asCaller("SELECT LAST_INSERT_ID(5)");
    await connection.clean();
    expect(await look()).toEqual(fresh);
  });

  test("the address's command runs once in a new session, and its collation stays", async () => {
    const command = "SET @runs = coalesce(@runs, 0) + 1, collation_connection = utf8mb4_bin";
    const { ask } = await session({ query: `?init_command=${encodeURIComponent(command)}` });
    expect(await ask("SELECT @runs = 1, 'a' = 'A'")).toEqual(["1", "0"]);
  });

  test.each([{ account: "app:wrong" }, { query: "?init_command=nonsense" }, { query: "?ssl-mode=VERIFY_IDENTITY" }])(
    "an address with %o is unusable, so that nobody waits for it",
    async (address) => {
      await expect(session(address)).rejects.toMatchObject({ reason: "DATABASE_UNUSABLE" });
    },
  );

  test("a socket takes the place of the port, and TLS that is only preferred may be missing", async () => {
    const { ask } = await session({
      account: "root",
      query: `?socket=${database.directory}/socket&ssl-mode=PREFERRED`,
    });
    expect(await ask("SELECT host FROM information_schema.processlist WHERE id = CONNECTION_ID()")).toEqual([
      "localhost",
    ]);
  });

  test("a branch has its participant's level and lock wait, no snapshot checks, and the first sql_mode seen", async () => {
    const command = encodeURIComponent("SET innodb_snapshot_isolation = ON");
    const { server } = participantAt(`${database.urlOf("shop")}?init_command=${command}`, { lockWaitMs: 2_500 });
    const own = await sessionOf(server);
    await server.inspect(own.run);
    onTestFinished(async () => void (await own.ask("SET GLOBAL sql_mode = DEFAULT")));
    await own.ask("SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'");
    const { ask } = await sessionOf(server, "branches");
    const settings =
      "SELECT @@tx_isolation, @@innodb_lock_wait_timeout, @@innodb_snapshot_isolation, @@sql_mode LIKE '%BACKSLASH%'";
    expect(await ask(settings)).toEqual(["READ-COMMITTED", "3", "0", "0"]);
  });

  test("nemcon's own session counts the rows that it finds, whatever the address says", async () => {
    const { server } = participantAt(`${database.urlOf("shop")}?rowCount=changed`);
    const { run } = await sessionOf(server);
    await server.setUp(run);
    expect(await run(statement(`UPDATE ${server.tables.nodes} SET generation = generation LIMIT 1`))).toMatchObject({
      rowsAffected: 1,
    });
  });

  test("the participant ends a slow statement, since the server does not", async () => {
    const own = closing(new SqlDatabase(participantAt(database.urlOf("shop"), { statementMs: 20 }).options));
    expect(await own.execute(callOf("slow", ["SELECT SLEEP(600)"], "work"))).toMatchObject({ reason: "TIMEOUT" });
  });

  test("a session in which a procedure has set a role serves nobody else", async () => {
    const { asCaller, connection, run, server } = await session();
    expect((await asCaller("CALL answer()")).rows).toEqual([[42n]]);
    await connection.clean();
    expect(connection.isOpen).toBe(true);
    await run(statement("DO 1"), server.translate(sqlOperation("CALL promote()"), "branches"));
    await run(statement("SELECT 1"));
    await connection.clean();
    expect(connection.isOpen).toBe(false);
  });

  test("nothing runs after a statement that fails, or beside one that is too long for the server", async () => {
    const { ask } = await session();
    const [limit] = await ask("SELECT @@max_allowed_packet");
    await expect(ask("SELECT missing", "SET @ran = 1")).rejects.toMatchObject({
      statement: { text: "SELECT missing" },
    });
    await expect(ask("SET @ran = 1", "DO 1".padEnd(Number(limit) - 1))).rejects.toMatchObject({
      reason: "LIMIT_EXCEEDED",
    });
    expect(await ask("SELECT @ran")).toEqual(["null"]);
  });

  test("results end at their limits, and an endless one ends its connection", async () => {
    const { connection } = await session();
    const read = (text: string, more: Partial<ServerStatement> = {}) =>
      connection.runAll([{ ...statement(text), ...more }], { rows: 2, bytes: 1_000 }, 60_000);
    const exceeded = { reason: "LIMIT_EXCEEDED" };
    expect(await read("SELECT seq, SLEEP(0.02) AS slept FROM seq_1_to_2")).toMatchObject([
      { rowsAffected: 2, columns: ["seq", "slept"] },
    ]);
    await expect(read("SELECT REPEAT('x', 600) FROM seq_1_to_2")).rejects.toMatchObject(exceeded);
    await expect(read("SELECT * FROM seq_1_to_3")).rejects.toMatchObject(exceeded);
    await expect(read("SELECT REPEAT('x', 1000)", { native: "query" })).rejects.toMatchObject(exceeded);
    await expect(
      read("SELECT REPEAT('x', 100000), SLEEP(IF(seq = 200, 600, 0)) FROM seq_1_to_200"),
    ).rejects.toMatchObject(exceeded);
    expect(connection.isOpen).toBe(false);
  });

  test("a result within its limits arrives, however much more the protocol sends for it", async () => {
    const { connection } = await session();
    const read = (text: string, bytes: number) => connection.runAll([statement(text)], { rows: 1, bytes }, 60_000);
    expect(await read("SELECT REPEAT('x', 2000000)", 2_100_000)).toMatchObject([{ rowsAffected: 1 }]);
    expect(await read(`SELECT ${"1 a, ".repeat(1_000)}1 a LIMIT 0`, 2_000)).toMatchObject([{ rows: [] }]);
  });

  test("a session that was killed gives no refusal, since its statement may have run", async () => {
    const { ask, connection } = await session();
    expect(await ask("KILL CONNECTION_ID()").catch((error: unknown) => error)).not.toBeInstanceOf(Refusal);
    expect(connection.isOpen).toBe(false);
  });

  test("a session that meets another branch of its name ends, since its rollback would end that branch", async () => {
    const [first, second] = [await session(), await session()];
    await first.run(...first.server.begin(first.name));
    await expect(second.run(...first.server.begin(first.name))).rejects.toThrow("XAER_DUPID");
    expect(second.connection.isOpen).toBe(false);
  });

  test("a branch with a long name is listed, and ends as decided, in one phase or in two", async () => {
    const { server, run, ask, name } = await session();
    await server.setUp(run);
    const work = (id: number) => [...server.begin(name), statement(`INSERT INTO item VALUES (${id})`)];
    const ended = (id: number) => [...work(id), ...server.mark(name, String(id))];
    for (const [id, decision] of (["abort", "commit"] as const).entries()) {
      await run(...ended(id), server.prepare(name));
      expect(await server.prepared(run)).toContain(name);
      expect([await server.finish(run, name, decision, true), await server.finish(run, name, decision)]).toEqual([
        true,
        false,
      ]);
    }
    await run(...ended(2), server.commitOnePhase(name));
    for (const statements of [work(3), ended(4)]) {
      await run(...statements);
      await expect(server.finish(run, name, "commit", true), "a failure is not an absence").rejects.toThrow("XAER_");
      await server.rollBack(run, name);
    }
    expect(await ask("SELECT id FROM item")).toEqual(["1", "2"]);
  });

  test("parameters and results keep their values", async () => {
    const { asCaller, ask } = await session();
    const same = [null, "it's \\ 😀", 2, -5n, Buffer.of(0, 39)];
    expect((await asCaller("SELECT ?, ?, ?, ?, ?", ...same)).rows).toEqual([same]);
    const pairs: ParameterValue = {
      type: "array",
      items: [
        { type: "array", items: [1n, 2n] },
        { type: "array", items: [3n, 4n] },
      ],
    };
    const typed: ParameterValue[] = [
      { type: "decimal", text: "1.10" },
      { type: "json", text: `["'"]` },
      { type: "timestamp", text: "2020-01-02T03:04:05Z" },
    ];
    const { rows } = await asCaller("SELECT ? * 0.99, (3, 4) IN (?), ?, ?, YEAR(?)", 1.5, pairs, ...typed);
    expect(rows).toEqual([["1.485", 1n, "1.10", `["'"]`, 2020n]]);
    expect(() => asCaller("SELECT ?", Number.NaN)).toThrow("no number");
    await ask(
      "CREATE TEMPORARY TABLE kinds (a SET('x', 'y'), b ENUM('x'), c JSON, d BIGINT UNSIGNED, e FLOAT, f DATE, g POINT, h POINT, i BLOB, j TEXT, k BIT)",
      "INSERT INTO kinds VALUES ('x,y', 'x', '[1,  2]', ~0, 1.5, '2020-01-02', NULL, POINT(1, 2), NULL, '', 1)",
    );
    expect(await asCaller("SELECT * FROM kinds")).toMatchObject({
      types: "SET ENUM JSON BIGINT FLOAT DATE GEOMETRY GEOMETRY BLOB TEXT BIT".split(" "),
      rows: [
        [
          "x,y",
          "x",
          "[1,  2]",
          "18446744073709551615",
          1.5,
          "2020-01-02",
          null,
          '{"type":"Point","coordinates":[1,2]}',
          null,
          "",
          1n,
        ],
      ],
    });
  });

  test("GeoJSON goes as a geometry once the server has asked for one, and other JSON stays text", async () => {
    const { server, run, ask } = await session();
    await ask("CREATE TEMPORARY TABLE place (at POINT, note JSON)");
    const texts = ['{"type" : "Point", "coordinates": [1, 2]}', '{"type":"shop"}'];
    const parameters = texts.map((text) => ({ type: "json", text }) as const);
    const first = [server.translate(sqlOperation("INSERT INTO place VALUES (?, ?)", { parameters }), "branches")];
    await run(...first).catch((error: unknown) => run(...(amended(first, error) ?? [])));
    expect(await ask("SELECT ST_AsText(at), note FROM place")).toEqual(["POINT(1 2)", texts[1]]);
  });

  test.each([true, false])(
    "a native reply says whether it counts found rows (%s), and has its warnings",
    async (foundRows) => {
      const { run } = await session({ query: `?rowCount=${foundRows ? "found" : "changed"}` });
      const reply = nativeReplyIn(await run({ ...statement("SELECT 'a' + 1"), native: "query" }));
      const eof = reply?.rows.at(-1)?.[1] as Uint8Array;
      expect([reply?.head, eof[1]]).toMatchObject([{ foundRows }, 1]);
    },
  );

  test("a native row that fills more than one packet is not returned in pieces", async () => {
    const { run } = await session();
    const wide = statement("SELECT REPEAT('x', 9000000), REPEAT('y', 9000000)");
    await expect(run({ ...wide, native: "query" })).rejects.toThrow("more than 16 MiB");
  });

  test("callers' statements run and are quoted under the sql_mode of the address", async () => {
    const mode = encodeURIComponent("SET sql_mode = 'NO_BACKSLASH_ESCAPES'");
    const { server } = participantAt(`${database.urlOf("shop")}?init_command=${mode}`);
    await server.inspect((await sessionOf(server)).run);
    const { run } = await sessionOf(server, "branches");
    const select = server.translate(sqlOperation("SELECT @@sql_mode, ?", { parameters: ["\\'"] }), "branches");
    expect((await run(select)).rows).toEqual([["NO_BACKSLASH_ESCAPES", "\\'"]]);
  });

  test.each([
    ["query", "DO 1", "ok"],
    ["query", "SELECT * FROM seq_1_to_2", "count column eof row row eof"],
    ["query", "CALL answer()", "count column eof row eof ok"],
    ["query", "SELECT missing", "refused error"],
    [
      "query",
      "SELECT (SELECT 1 FROM seq_1_to_2 b WHERE b.seq <= a.seq) FROM seq_1_to_2 a",
      "refused count column eof row error",
    ],
    ["prepare", "DO 1", "prepared"],
    ["prepare", "SELECT ?, 1", "prepared column eof column column eof"],
    ["execute", "SELECT missing", "refused error"],
    ["execute", "SELECT * FROM seq_1_to_2", "count column eof row row eof"],
    ["execute", "CALL answer()", "count column eof row eof ok"],
  ] as const)(
    "a native %s of %s gets its whole reply, and leaves nothing in the session",
    async (native, text, kinds) => {
      const { run, ask } = await session();
      const kindsOf = (result: OperationResult) =>
        nativeReplyIn(result)
          ?.rows.map(([kind]) => kind)
          .join(" ");
      const reply = await run({ ...statement(text, Buffer.of()), native }).then(
        kindsOf,
        ({ nativeResult }: ServerRefusal) => `refused ${nativeResult && kindsOf(nativeResult)}`,
      );
      expect([reply, await ask("SHOW STATUS LIKE 'Prepared_stmt_count'")]).toEqual([
        kinds,
        ["Prepared_stmt_count", "0"],
      ]);
    },
  );
});
