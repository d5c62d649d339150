/** What a statement may do beside its tables: call functions, take advisory locks and change settings. */

import { expect, test } from "vitest";
import {
  factsOf,
  isHarmlessSetting,
  mysql,
  postgres,
  settingChanges,
} from "../../../../runtime/databases/sql/index.ts";

test.for([
  ["(SELECT insert, @ a)", { verb: "SELECT", isQuery: true, mayInsert: false, usesVariables: false, controls: [] }],
  ["'SELECT'; (", { verbs: ["", ""], isQuery: false, names: new Set() }],
  ["SELECT 1; CALL take()", { isQuery: false, mayInsert: true }],
  ["WITH a AS (INSERT INTO t VALUES (1)) SELECT 1", { isQuery: false, mayInsert: true }],
  ["DELETE FROM t", { mayInsert: false }],
  ["SAVEPOINT a", { savepoint: { name: "a" } }],
  ["SAVEPOINT a; COMMIT", { savepoint: null }],
  ["COMMIT", { savepoint: null }],
  ["DO $$ BEGIN EXECUTE 'DELETE FROM a'; EXECUTE format('DELETE FROM b'); END $$", { writes: ["a", "b"] }],
  [`SELECT format('DELETE FROM a'); EXECUTE "DELETE FROM b"('DELETE FROM c')`, { writes: [] }],
  ["SELECT count(*), json_agg(a), discount(1), count_up(1)", { calls: ["discount", "count_up"], advisory: [] }],
  ["SELECT my_pg_advisory_lock(1), pg_advisory_locked(1)", { advisory: [] }],
] as const)("PostgreSQL: the facts of %s", ([sql, facts]) => {
  expect(factsOf(sql, postgres)).toMatchObject(facts);
});

test.for([
  ["SET @a = 1", { usesVariables: true, settings: [] }],
  ["DO 'DELETE FROM t'", { usesVariables: false, writes: [] }],
  ["SELECT LAST_INSERT_ID()", { asksLastId: "LAST_INSERT_ID()", asksLastResult: null }],
  ["SELECT row_count()", { asksLastId: null, asksLastResult: "row_count()" }],
  ["SELECT errors, last_insert_id(1), changes(1)", { asksLastId: null, asksLastResult: null }],
  ["SHOW WARNINGS", { asksLastResult: "SHOW WARNINGS" }],
] as const)("MySQL: the facts of %s", ([sql, facts]) => {
  expect(factsOf(sql, mysql())).toMatchObject(facts);
});

test.for([
  [
    "pg_advisory_lock(1, hashtext( $1 ))",
    { action: "lock", isOfSession: true, isShared: false, key: "1,hashtext($1)" },
  ],
  ["pg_try_advisory_xact_lock_shared(1)", { action: "lock", isOfSession: false, isShared: true, key: "1" }],
  ["pg_advisory_unlock_all()", { action: "unlock", isOfSession: true, isShared: false, key: "" }],
] as const)("%s is known as an advisory call", ([call, advisory]) => {
  expect(factsOf(`SELECT ${call}`, postgres).advisory).toEqual([advisory]);
});

test.for([
  ["SET LOCAL App.Shop.Tenant = 1", "app.shop.tenant", true, false],
  ["DO $$ BEGIN SET LOCAL ROLE clerk; END $$", "role", true, false],
  ["SET SESSION TIME ZONE DEFAULT", "timezone", false, true],
  ["SET SCHEMA 'a'", "search_path", false, false],
  ["SET NAMES 'utf8'", "client_encoding", false, false],
  ["SET XML OPTION DOCUMENT", "xmloption", false, false],
  ["SET SESSION AUTHORIZATION clerk", "session_authorization", false, false],
  ["SET LOCAL SESSION AUTHORIZATION clerk", "session_authorization", true, false],
  ["SET ROLE NONE", "role", false, true],
  ["SET app.a = none", "app.a", false, false],
  ["RESET ALL", "all", false, true],
  ["SELECT set_config($1::text, 'a', $2)", "app.given", true, false],
  ["SELECT set_config('app.a', 'a', false)", "app.a", false, false],
  ["SELECT set_config('a; b', 'a', ' not')", null, false, false],
  ["SELECT set_config('app.a'::text || b, 'a', true AND c)", null, null, false],
  ["SELECT set_config($$app.a$$, 'a', ?)", "app.a", null, false],
  ["SELECT set_config(name, 'a', is_local)", null, null, false],
] as const)("%s changes %s (local: %s, to its default: %s)", ([sql, name, isLocal, isReset]) => {
  expect(settingChanges(factsOf(sql, postgres).settings, ["App.Given", true])).toEqual([{ name, isLocal, isReset }]);
});

test.for([
  "UPDATE t SET local = 1",
  "SET CONSTRAINTS ALL DEFERRED",
  "SELECT set_config, 'SET' local, take(1)",
  "CREATE VIEW v AS SELECT set_config('app.a', 'a', true)",
])("%s changes no setting", (sql) => {
  expect(factsOf(sql, postgres).settings).toEqual([]);
});

test("a setting is harmless only by its whole name, its prefix or its suffix", () => {
  const harmless = ["lock_timeout", "enable_seqscan", "jit"];
  const others = ["search_path", "app.is_member", "app.enable_sales", "app.application_name", "jitter.seed"];
  expect([...harmless, ...others].filter(isHarmlessSetting)).toEqual(harmless);
});
