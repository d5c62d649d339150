/** The conditions within the SQL that a joined service sends to PostgreSQL's catalogs. Stryker does not mutate those. */

import { Client } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { samplePg } from "../../../../node/enlist/routes/postgres/sample.ts";
import { EndOfTransactionCache } from "../../../../node/enlist/routes/postgres/catalog.ts";
import { KEEP_LOCKS } from "../../../../node/enlist/routes/postgres/session-locks.ts";
import { OtherParts, type TextQuery } from "../../../../node/enlist/other-parts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { sharedServer } from "../../../support/enlist/servers.ts";

const SCHEMA = `CREATE SCHEMA IF NOT EXISTS nemcon; CREATE TABLE IF NOT EXISTS nemcon.own (id int);
  CREATE TABLE IF NOT EXISTS item (id serial PRIMARY KEY); CREATE TABLE IF NOT EXISTS other (id int PRIMARY KEY)`;
const [INSERT, READ] = ["INSERT INTO item DEFAULT VALUES", "TABLE item"];
const undone = (sql: string) => `SAVEPOINT s; ${sql}; ROLLBACK TO s`;

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  const server = sharedServer("postgres");

  async function session() {
    const db = new Client(server().urlOf("postgres"));
    await db.connect();
    onTestFinished(() => db.query("ROLLBACK").then(() => db.end()));
    await db.query(`${SCHEMA}; SET enable_seqscan = off`);
    await db.query("BEGIN");
    const query: TextQuery = async (text, value) =>
      String((await db.query({ text, values: [value], rowMode: "array" })).rows[0]?.[0]);
    return { db, query };
  }

  async function prepare(name: string, sql: string) {
    await server().sql("postgres", "BEGIN", sql, `PREPARE TRANSACTION 'nc1:a:${name}'`);
    onTestFinished(async () => void (await server().endByHand("postgres", `nc1:a:${name}`, "ROLLBACK")));
  }

  async function sharedTable(parts: OtherParts, db: Client) {
    const table = await parts.sharedWithEarlier();
    await db.query("PREPARE TRANSACTION 'nc1:a:t/2'");
    onTestFinished(async () => void (await server().endByHand("postgres", "nc1:a:t/2", "ROLLBACK")));
    return table ?? parts.sharedWithLater((await db.query(parts.listing)).rows.length);
  }

  test.each<[string, { earlier?: string; later?: string; foreign?: string; own: string }, string | null]>([
    ["reads an earlier write", { earlier: INSERT, own: `${READ} LIMIT 0` }, "item"],
    ["undoes a scan of it", { earlier: INSERT, own: undone(`SELECT ctid FROM item`) }, "item"],
    ["undoes a lookup of it", { earlier: INSERT, own: undone("SELECT FROM item WHERE id = 1") }, "item"],
    ["deletes without statistics", { earlier: INSERT, own: "SET track_counts = off; DELETE FROM item" }, "item"],
    ["writes what a later part reads", { later: `${READ}; TABLE other`, own: INSERT }, "item"],
    ["reads what other parts only read", { earlier: READ, later: READ, own: READ }, null],
    ["reads another transaction's table", { earlier: "TABLE other", foreign: INSERT, own: READ }, null],
    ["inserts beside another's read", { earlier: INSERT, foreign: READ, own: INSERT }, null],
    ["looks another table up", { earlier: INSERT, own: "SELECT FROM other WHERE id = 1" }, null],
    ["shares a sequence", { later: INSERT, own: "SELECT nextval('item_id_seq')" }, null],
    ["shares nemcon's table", { earlier: "DELETE FROM nemcon.own", own: "TABLE nemcon.own" }, null],
  ])("a part that %s: %j has the stale table %s", async (_, { earlier, later, foreign, own }, table) => {
    const { db, query } = await session();
    const parts = new OtherParts(query, "'nc1:a:t/2'");
    if (earlier) await prepare("t/1", earlier);
    if (foreign) await prepare("u/1", foreign);
    await parts.noteEarlier();
    await db.query(own);
    if (later) await prepare("t/3", later);
    expect(await sharedTable(parts, db)).toBe(table);
  });

  test("a later DELETE is not taken for an INSERT, although its cached plan locks no index", async () => {
    const { db, query } = await session();
    const later = (await session()).db;
    await later.query("SET enable_seqscan = on; PREPARE clear AS DELETE FROM item; EXECUTE clear; COMMIT");
    await later.query("BEGIN; EXECUTE clear; PREPARE TRANSACTION 'nc1:a:t/3'");
    onTestFinished(async () => void (await server().endByHand("postgres", "nc1:a:t/3", "ROLLBACK")));
    await db.query(INSERT);
    expect((await db.query("SELECT FROM pg_locks WHERE relation = 'item_pkey'::regclass")).rowCount).toBe(0);
    expect(await sharedTable(new OtherParts(query, "'nc1:a:t/2'"), db)).toBe("item");
  });

  test("a part keeps each advisory lock of its own session in its mode, and takes no other", async () => {
    const { db } = await session();
    await prepare("u/1", "SELECT pg_advisory_xact_lock_shared(9)");
    const own = `SELECT classid, objid, objsubid, mode FROM pg_locks
      WHERE locktype = 'advisory' AND pid = pg_backend_pid() ORDER BY objid`;
    await db.query(
      "SELECT pg_advisory_lock(-1), pg_advisory_lock_shared(2), pg_advisory_lock(3, -3), pg_advisory_lock_shared(4, 4)",
    );
    const { rows } = await db.query(own);
    await db.query(`CREATE TABLE locks_its_schema (); ${KEEP_LOCKS}; SELECT pg_advisory_unlock_all()`);
    expect((await db.query(own)).rows).toEqual(rows);
  });

  test("the settings that functions, policies, defaults and views read are compared with the participant's", async () => {
    const { db } = await session();
    await db.query(`CREATE FUNCTION g() RETURNS text LANGUAGE sql AS $$ SELECT CURRENT_SETTING ( 'a.function') $$;
      CREATE TABLE t (id text DEFAULT current_setting('a.default')); CREATE VIEW v AS SELECT current_setting('a.view');
      CREATE POLICY p ON t USING (id = current_setting('a.using')) WITH CHECK (id = current_setting('a.check'))`);
    const names = Object.keys((await samplePg(db)).settings).filter((name) => name.startsWith("a."));
    expect(names.toSorted()).toEqual(["a.check", "a.default", "a.function", "a.using", "a.view"]);
  });

  test("only deferrable constraints of the application that the role can name are deferred again", async () => {
    const { db } = await session();
    const tables = ["nemcon", "pg_temp", "hidden"].map((at) => `CREATE TABLE ${at}.t (id int UNIQUE DEFERRABLE)`);
    await db.query(`CREATE SCHEMA hidden; ${tables.join("; ")}; CREATE ROLE app; GRANT USAGE ON SCHEMA nemcon TO app;
      CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'SET  LOCAL a.b = 1'; SET LOCAL ROLE app`);
    expect(await new EndOfTransactionCache().get(db)).toMatchObject({ deferAgain: null, localSettings: ["a.b"] });
  });
});
