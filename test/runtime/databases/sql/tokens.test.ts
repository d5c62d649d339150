/** Where each database ends a string, a name, a comment and a statement. */

import { expect, test } from "vitest";
import { factsOf, likelyDialectOf, mysql, postgres, sqlite } from "../../../../runtime/databases/sql/index.ts";
import { listAt } from "../../../../runtime/databases/sql/tokens.ts";

test.for([
  [String.raw`'a''\' E'\'' e'b' "C""\" d`, postgres, String.raw`string:a'\ string:\' string:b quoted:C"\ word:D`],
  ["$q$a$$b$q$ $$$$ 12", postgres, "string:a$$b string: number:12"],
  ["a /* /* b */ c */d -- e\r$1::f", postgres, "word:A word:D parameter:$1 symbol::: word:F"],
  [String.raw`'\'' "\"" 1a 12 ? # b`, mysql(), String.raw`string:\' string:\" word:1A number:12 parameter:?`],
  ["`a\\` /*! [b]", mysql(), "quoted:a\\ symbol:/*! symbol:[ word:B symbol:]"],
  [String.raw`'a\' b`, mysql("NO_BACKSLASH_ESCAPES"), String.raw`string:a\ word:B`],
  [String.raw`"a\" [b]`, mysql("ANSI_QUOTES,MSSQL"), String.raw`quoted:a\ quoted:b`],
  ["x'0a' 'b''' [c[[] 1.5 @d || -- e", sqlite, "blob:0a string:b' quoted:c[[ number:1.5 parameter:@d symbol:||"],
] as const)("the tokens of %j", ([sql, dialect, tokens]) => {
  expect(
    dialect
      .tokensOf(sql)
      .map(({ kind, value }) => `${kind}:${value}`)
      .join(" "),
  ).toBe(tokens);
});

test.for([
  ["; SELECT ';'; COMMIT;", "SELECT,COMMIT"],
  ...["'", "$$", "/*"].map((mark) => [`SELECT ${mark} a; COMMIT`, "SELECT"] as const),
  ["CREATE PROCEDURE p() BEGIN ATOMIC SELECT CASE WHEN a THEN 1 END; SELECT 2; END; COMMIT", "CREATE,COMMIT"],
  ["CREATE PROCEDURE p() BEGIN ATOMIC END; COMMIT", "CREATE,COMMIT"],
  ["CREATE TABLE t (begin int, atomic int); COMMIT", "CREATE,COMMIT"],
  ["SELECT begin atomic; COMMIT", "SELECT,COMMIT"],
] as const)("%s has the statements %s", ([sql, verbs]) => {
  expect(factsOf(sql, postgres).verbs.join()).toBe(verbs);
});

test.for(["", ") f, g", "; f, g"])("a list is split and ended only outside of brackets, before '%s'", (rest) => {
  const tokens = postgres.tokensOf(`(a(b, ;), c[d, e]${rest}`);
  const { items, end } = listAt(tokens, 1, (at) => tokens[at]?.text === ";");
  expect([items.map((item) => item.map(({ text }) => text).join("")), end]).toEqual([["a(b,;)", "c[d,e]"], 14]);
});

test.for([
  [String.raw`SELECT '\', a # b -- it's`, "postgres"],
  [String.raw`SELECT 'Anna\'s'`, "mysql"],
  [String.raw`SELECT 'Anna\'s', 'Ben\'s'`, "mysql"],
  ["# why\nSELECT 1", "mysql"],
  ["SELECT `a`", "mysql"],
  ["/* /* */ SELECT 1", "mysql"],
] as const)("%j is read as %s where the database is not known", ([sql, name]) => {
  expect(likelyDialectOf(sql).name).toBe(name);
});
