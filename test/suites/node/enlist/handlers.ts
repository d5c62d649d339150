/** Handlers as services write them: those that keep their meaning when they join, and those that have to abort. */

import { promisify } from "node:util";
import { Query, type DatabaseError } from "pg";
import { expect } from "vitest";
import type { Enlisted } from "../../../support/enlist/shop.ts";

type Handler = (on: Enlisted) => Promise<unknown>;

export const SCHEMA = [
  "CREATE TABLE line (item text REFERENCES item ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, other text REFERENCES item ON DELETE CASCADE DEFERRABLE)",
  "CREATE SEQUENCE numbers",
  "CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE USING ERRCODE = NEW.id; END $$",
  "CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON item INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.id IN ('40001', 'NC003')) EXECUTE FUNCTION fail()",
  "CREATE FUNCTION become(who text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('app.user', who, true); END $$",
  "CREATE FUNCTION odd(name text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN SET LOCAL transaction_read_only = on; PERFORM set_config(name, 'a', true); END $$",
  "CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO item VALUES (current_setting('app.tenant')); RETURN NULL; END $$",
  "CREATE CONSTRAINT TRIGGER sign AFTER INSERT ON item INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.id = 'signed') EXECUTE FUNCTION sign()",
];

const codeOf = (error: DatabaseError) => [error.code, error.detail, error.table];
const ignore = () => undefined;
const refuse = () => Promise.reject(new Error("no"));
const SETTINGS =
  "SELECT concat(current_user, current_setting('app.tenant', true), current_setting('app.user', true), current_setting('timezone'))";

export const KEPT: Record<string, Handler> = {
  "no statement": async () => 1,
  "a caught unique violation": async ({ put }) => [await put("a"), await put("a").catch(codeOf), await put("b")],
  "an array of parameters that is used again": ({ borrowing }) =>
    borrowing(async (db) => {
      const values = ["a"];
      const inserting = db.query("INSERT INTO item VALUES ($1)", values);
      values.fill("b");
      await inserting;
    }),
  "a local rollback": async ({ put, local }) => [
    await put("a"),
    await local((db) => put("b", db).then(refuse)).catch(String),
    await local((db) => put("c", db)),
  ],
  "COMMIT after a swallowed error": async ({ put, local }) => [
    await local((db) => put("a", db).then(() => put("a", db).catch(ignore))),
    await put("b"),
  ],
  "a savepoint after an error": ({ put, local }) =>
    local(async (db) => {
      for (const sql of ["SAVEPOINT s", "SELECT 1 / 0", "ROLLBACK TO s"]) await db.query(sql).catch(ignore);
      await put("a", db);
    }),
  "COMMIT right after a rollback to a savepoint": ({ put, local }) =>
    local(async (db) => {
      await put("a", db);
      for (const sql of ["SAVEPOINT s", "SELECT 1 / 0", "ROLLBACK TO s"]) await db.query(sql).catch(ignore);
    }),
  "a value that the driver can't convert": ({ put, local }) =>
    local((db) => put("a", db).then(() => db.query("SELECT $1", "no array" as never).catch(ignore))),
  "a write beside a transaction that rolls back": async ({ put, local, value }) => {
    const begun = Promise.withResolvers<void>();
    const failing = local(
      (db) => (
        begun.resolve(),
        put("a", db)
          .then(() => value("SELECT 1", db))
          .then(refuse)
      ),
    );
    await Promise.allSettled([
      failing,
      begun.promise.then(() => Promise.all([put("b"), value("SELECT add_item('c')")])),
    ]);
  },
  "parallel increments under FOR UPDATE": async ({ put, local, value }) => {
    await put("a");
    const increment = () =>
      local(async (db) =>
        db.query("UPDATE item SET n = $1::int + 1", [await value("SELECT n FROM item FOR UPDATE", db)]),
      );
    await Promise.all([increment(), increment(), increment()]);
  },
  "reads of the pool inside a transaction": async ({ put, local, value }) => {
    const seen: unknown[] = [];
    await local(async (db) => {
      await db.query("SET LOCAL app.tenant = 'one'");
      seen.push(await value(SETTINGS), await value("SELECT 1 / 0").catch(codeOf), await value(SETTINGS, db));
      await put("a", db);
    });
    return seen;
  },
  "a statement after an error in a transaction": ({ put, local }) =>
    local(async (db) => {
      for (const sql of [
        "SELECT 1 / 0",
        "SET LOCAL app.other = 1",
        "SELECT pg_advisory_unlock(2)",
        "SELECT 'rollback'",
        "SAVEPOINT s",
      ])
        expect(await db.query(sql).catch(codeOf)).toContain(sql.includes("/") ? "22012" : "25P02");
      await put("a", db);
    }).catch(codeOf),
  "a local setting that is rolled back": async ({ local, value }) => [
    await local((db) => db.query("SET LOCAL app.tenant = 'one'").then(refuse)).catch(String),
    await value(SETTINGS),
  ],
  "a read-only transaction": async ({ put, local }) => [
    await local((db) => put("a", db), "BEGIN READ ONLY").catch(codeOf),
    await local((db) => db.query("SET TRANSACTION READ ONLY").then(() => put("a", db))).catch(codeOf),
    await local((db) => db.query("SELECT 1"), "START TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY;"),
    await put("b"),
    await local((db) => db.query("INSERT INTO line VALUES ('none')")).catch(codeOf),
  ],
  "local settings": async ({ pool, local, value }) => {
    const seen: unknown[] = [];
    for (const [sql = "", ...values] of [
      ["SET LOCAL app.tenant = 'one'"],
      ["/* why */ set local role pg_monitor; SET LOCAL TIME ZONE 'Asia/Tokyo'"],
      ["SELECT pg_catalog.set_config($1::text, lower($2), TRUE)", "app.tenant", "two"],
      ["SELECT become('three')"],
      ["DO $$ BEGIN SET LOCAL app.tenant = 'four'; END $$"],
    ]) {
      await local(async (db) => (await db.query(sql, values), seen.push(await value(SETTINGS, db))));
      seen.push(await value(SETTINGS), (await pool.query(sql, values), await value(SETTINGS)));
    }
    return seen;
  },
  "a local setting over one of the session": ({ borrowing, value }) =>
    borrowing(async (db) => {
      const seen = [];
      const local = ["BEGIN", "SELECT become('b')", "COMMIT"];
      for (const sql of [...local, String.raw`SET "app.user" = 'it''s \a'`, ...local, 'RESET "app.user"', ...local])
        seen.push((await db.query(sql), await value(SETTINGS, db)));
      return seen;
    }),
  "deferred constraints": async ({ pool, put, local }) => [
    await pool.query("INSERT INTO line VALUES ('none')").catch(codeOf),
    await local((db) => put("a", db).then(() => db.query("INSERT INTO line VALUES ('none')"))).catch(codeOf),
    await local((db) => db.query("SET CONSTRAINTS ALL DEFERRED")),
    await local((db) => db.query("INSERT INTO line VALUES ('b')").then(() => put("b", db))),
    await local((db) => db.query("INSERT INTO line (other) VALUES ('c')").then(() => put("c", db))).catch(codeOf),
  ],
  "a deferred trigger under a local setting": ({ put, local }) =>
    local((db) => db.query("SET LOCAL app.tenant = 'one'").then(() => put("signed", db))),
  "a connection that is destroyed in a transaction": async ({ pool, put }) => {
    const db = await pool.connect();
    await db.query("BEGIN");
    await put("a", db);
    db.release(true);
    await put("b");
  },
  "control without a transaction, and BEGIN twice": ({ borrowing, put }) =>
    borrowing(async (db) => {
      for (const [index, sql] of ["COMMIT", "ROLLBACK", "BEGIN", "BEGIN", "ABORT"].entries())
        await db.query(sql).then(() => put(String(index), db));
    }),
  "callbacks, notices and the client's helpers": ({ borrowing }) =>
    borrowing(async (db) => {
      const seen: unknown[] = [db.escapeLiteral("a'")];
      db.once("notice", ({ message }) => seen.push(message));
      await promisify((done) => db.query("DO $$ BEGIN RAISE NOTICE 'hello; COMMIT'; END $$", done))();
      await promisify((callback) => void db.query({ text: "SELECT 1", callback } as never))();
      return [seen, (await db.query({ name: "kept", text: "SELECT $1::int[] AS a", values: [[1, 2]] })).rows];
    }),
};

const sending =
  (...statements: string[]): Handler =>
  ({ borrowing }) =>
    borrowing(async (db) => {
      for (const sql of statements) await db.query(sql);
    });

/** Two connections send these in turn. */
const alternating =
  (...statements: string[]): Handler =>
  ({ borrowing }) =>
    borrowing((one) =>
      borrowing(async (other) => {
        for (const [index, sql] of statements.entries()) await (index % 2 === 0 ? one : other).query(sql);
      }),
    );

/** By what the cause says. */
export const REFUSED: Record<string, Handler> = {
  "among several statements": sending("SELECT 1; COMMIT"),
  "COMMIT AND CHAIN": sending("BEGIN", "COMMIT AND CHAIN"),
  "PREPARE TRANSACTION": sending("BEGIN", "PREPARE TRANSACTION 'own'"),
  'isolation: "serializable"': sending("BEGIN ISOLATION LEVEL SERIALIZABLE", "COMMIT"),
  'isolation: "repeatable read"': sending("BEGIN", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "COMMIT"),
  default_transaction_isolation: sending("SET default_transaction_isolation = serializable"),
  "Use SET LOCAL ROLE": sending("SET LOCAL SESSION AUTHORIZATION pg_monitor"),
  "left open": sending("BEGIN"),
  "send BEGIN first": sending("SAVEPOINT s"),
  NOTIFY: sending("SELECT pg_catalog.pg_notify('news', '')"),
  VACUUM: sending("VACUUM item"),
  "set_config needs": sending("SELECT set_config('app.' || 'tenant', 'one', true)"),
  serialization_failure: sending("DO $$ BEGIN RAISE serialization_failure; END $$"),
  lock_not_available: sending("DO $$ BEGIN RAISE lock_not_available; END $$"),
  terminat: sending("SELECT pg_terminate_backend(pg_backend_pid())"),
  "set search_path differently": alternating("SET search_path = a", "SET search_path = b", "SELECT 1"),
  "set timezone differently": alternating("SET TIME ZONE 'Asia/Tokyo'", "SELECT 1"),
  query_timeout: ({ pool }) => pool.query({ text: "SELECT pg_sleep(0.2)", query_timeout: 1 } as never),
  "use RETURNING": alternating("SELECT nextval('numbers')", "SELECT nextval('numbers')", "SELECT lastval()"),
  "same advisory lock": alternating("SELECT pg_advisory_lock(1)", "SELECT pg_try_advisory_lock(1)"),
  "A write waits": ({ put, local }) => local(() => put("b")),
  "waits for an open": ({ local, value }) => local(() => value("SELECT pg_advisory_xact_lock(3)")),
  "does not go on": ({ local, value }) => local(() => value("SELECT set_config('app.tenant', 'a', true)")),
  query_canceled: sending("DO $$ BEGIN RAISE query_canceled; END $$"),
  "rolls back changes of item": ({ put, local, value }) =>
    local((db) =>
      put("b", db)
        .then(() => value("TABLE item"))
        .then(refuse),
    ),
  "changes of item that another": ({ put, local, value }) =>
    local(async (db) => [
      await db.query("SAVEPOINT s"),
      await put("b", db),
      await value("TABLE item"),
      await db.query("ROLLBACK TO s"),
    ]),
  "not released": ({ pool }) => pool.connect(),
  Cursors: ({ borrowing }) =>
    borrowing((db) => new Promise((resolve) => db.query(new Query("TABLE item")).on("error", resolve))),
};
