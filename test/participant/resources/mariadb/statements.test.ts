/** What only MariaDB and MySQL need of callers' statements: their locks, their native commands, and their second forms. */

import { expect, test } from "vitest";
import { translatorFor } from "../../../../participant/resources/mariadb/statements.ts";
import { amended, ServerRefusal, type CallerStatement } from "../../../../participant/resources/sql-common/server.ts";
import type { SqlOperation } from "../../../../runtime/base/values/index.ts";

const translate = (statement: string, more: Partial<SqlOperation> = {}, losesSharedLocks?: boolean) =>
  translatorFor()({ kind: "sql", statement, parameters: [], expectRows: null, ...more }, losesSharedLocks);
const refusalOf = (refused: CallerStatement | undefined, errorNumber: number) =>
  new ServerRefusal("STATEMENT_FAILED", "", { sqlState: "42000", errorNumber }, refused);
const OPTIONAL_LOCK = { forUpdate: true, isLockOptional: true };
const [SYNTAX, DEADLOCK, NO_GEOMETRY] = [1064, 1213, 1416];

test.for(["lock in share mode", "FOR  SHARE"])(
  "%s becomes exclusive on demand, or where a prepare would free it",
  (clause) => {
    const text = `SELECT share FROM t ${clause} NOWAIT`;
    const exclusive = { text: "SELECT share FROM t FOR UPDATE NOWAIT", isUnlocked: false };
    expect([translate(text), translate(text, { forUpdate: true }), translate(text, {}, true)]).toMatchObject([
      { text },
      exclusive,
      exclusive,
    ]);
  },
);

test("values stay in their places around a lock that is replaced", () => {
  expect(translate("SELECT ?, (SELECT a FROM t FOR SHARE), ?", { parameters: [1n, 2n] }, true).text).toBe(
    "SELECT 1, (SELECT a FROM t FOR UPDATE), 2",
  );
});

test.for([
  ["SELECT a FROM t UNION SELECT a FROM u", true],
  ["SELECT a FROM t /*M!999999 FOR  UPDATE */", true],
  ["(SELECT a FROM t FOR UPDATE) UNION (SELECT a FROM u)", true],
  ["(SELECT a FROM t FOR UPDATE) UNION (SELECT a FROM u FOR UPDATE)", false],
  ["INSERT INTO t SELECT 1 UNION SELECT 2", false],
] as const)("%s gets no further lock, and counts as unlocked: %s", ([text, isUnlocked]) => {
  expect(translate(text, OPTIONAL_LOCK)).toMatchObject({ text, isUnlocked });
});

test("only an optional lock that the server has refused is left out, and the other statements keep theirs", () => {
  const all = [
    translate("SELECT a FROM t", OPTIONAL_LOCK),
    translate("SELECT a FROM u", OPTIONAL_LOCK),
    translate("SELECT a FROM v", { forUpdate: true }),
  ];
  expect(amended(all, refusalOf(all[0], SYNTAX))).toMatchObject([
    { text: "SELECT a FROM t", isUnlocked: true },
    all[1],
    all[2],
  ]);
  for (const error of [
    refusalOf(all[0], DEADLOCK),
    refusalOf(all[2], SYNTAX),
    refusalOf(undefined, SYNTAX),
    new Error("lost"),
  ])
    expect(amended(all, error)).toBeNull();
});

test("GeoJSON is text until the server asks for a geometry, which is tried once", () => {
  const text = '{"type":"Point","coordinates":[1,2]}';
  const first = translate("INSERT INTO t VALUES (?, ?)", { parameters: [{ type: "json", text }, 1n] });
  const second = first.instead?.(refusalOf(first, NO_GEOMETRY));
  expect(first.text).toBe(`INSERT INTO t VALUES ('${text}', 1)`);
  expect(second?.text).toMatch(/\(ST_GeomFromGeoJSON\(.*\), 1\)$/);
  expect([first.instead?.(refusalOf(first, DEADLOCK)), second?.instead]).toEqual([null, undefined]);
});

test("a service may have COMMIT described, and never run", () => {
  expect(translate("COMMIT", { native: "prepare" }).text).toBe("COMMIT");
  expect(translate("SAVEPOINT a", { native: "prepare" }).savepoint).toBeNull();
  expect(() => translate("COMMIT", { native: "query" })).toThrow("begins with one of");
  expect(() => translate("DROP TABLE t", { native: "prepare" })).toThrow("begins with one of");
});

test("a native statement keeps its text, and only an execute has values, as one block of bytes", () => {
  const parameters = [Uint8Array.of(1)];
  expect(translate("SELECT ?, ?", { native: "execute", parameters })).toMatchObject({
    text: "SELECT ?, ?",
    values: parameters,
  });
  for (const more of [
    { native: "execute" },
    { native: "execute", parameters: [1n] },
    { native: "query", parameters },
  ] as const)
    expect(() => translate("SELECT ?", more)).toThrow("one parameter of bytes");
});
