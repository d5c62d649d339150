/** Callers' SQL as it goes to PostgreSQL and MariaDB. */

import { expect, test } from "vitest";
import { loadDriver } from "../../../../participant/resources/external/driver.ts";
import { translate as mariadb } from "../../../../participant/resources/mariadb/statements.ts";
import { translate as postgres } from "../../../../participant/resources/postgres/statements.ts";
import { withoutPassword } from "../../../../runtime/values/index.ts";

test.each(["'?'", String.raw`E'\'?'`, String.raw`'\'`, '"?"', "$$?$$", "$a$ $$ ? $a$", "/* /* ? */ ? */", "-- ?\n"])(
  "PostgreSQL: %j holds no parameter",
  (text) => expect(postgres({ statement: `SELECT ${text},?`, parameters: [1n] }).text).toBe(`SELECT ${text}, $1 `),
);

test("PostgreSQL: casts, slices and operators of jsonb stay as they are", () => {
  expect(postgres({ statement: "SELECT :n::int, list[1:n]", parameters: { n: 1n } }).text).toBe(
    "SELECT  $1 ::int, list[1:n]",
  );
  expect(postgres({ statement: "SELECT tags ? $1", parameters: ["a"] }).text).toBe("SELECT tags ? $1");
  expect(postgres({ statement: "SELECT tags ? 'a'", parameters: [] }).text).toBe("SELECT tags ? 'a'");
});

test.each(["/* /* */ SELECT */ COMMIT", "-- SELECT\rEND", ";abort", "SET ROLE other", "ROLLBACK TO nemcon_1"])(
  "PostgreSQL: %j is refused",
  (statement) => expect(() => postgres({ statement, parameters: [] })).toThrow(/not allowed in a branch/),
);

test.each([
  "/*! XA END 'x' -- */ SELECT",
  "# SELECT\nCOMMIT",
  "BEGIN NOT ATOMIC SELECT 1; END",
  "CREATE TABLE t (id INT)",
])("MariaDB: %j is refused", (statement) =>
  expect(() => mariadb({ statement, parameters: [] })).toThrow(/begins with one of/),
);

test.each([postgres, mariadb])("values have to fit the parameters", (translate) => {
  expect(translate({ statement: "SELECT :b, :a, :b", parameters: { a: 1n, b: 2n } }).values).toEqual([2n, 1n, 2n]);
  expect(() => translate({ statement: "SELECT ?, ?", parameters: [1n] })).toThrow(/2 parameter.* 1 value/);
  expect(() => translate({ statement: "SELECT :a", parameters: { b: 1n } })).toThrow(
    /No value came for the parameter :a/,
  );
  expect(() => translate({ statement: "SELECT :a", parameters: { a: 1n, b: 1n } })).toThrow(/no parameter named b/);
});

test("a driver that is missing is named", async () => {
  const missing = Object.assign(new Error("Cannot find package"), { code: "ERR_MODULE_NOT_FOUND" });
  await expect(loadDriver("pg", () => Promise.reject(missing))).rejects.toThrow(/npm install pg/);
});

test.each([
  ["postgres://app:se@cr/et@host:5432/shop", "postgres://app:***@host:5432/shop"],
  [
    "postgres://host:5432/shop?password=secret&sslmode=require",
    "postgres://host:5432/shop?password=***&sslmode=require",
  ],
])("%s is shown as %s", (address, shown) => expect(withoutPassword(address)).toBe(shown));
