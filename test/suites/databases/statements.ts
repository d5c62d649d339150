/** Random transactions over a table with a column of each type, for driver.test.ts. */

import * as fc from "fast-check";
import type { Parameter } from "../../../node/client/index.ts";

export interface Statement {
  readonly sql: string;
  readonly parameters: readonly Parameter[];
}

const text = fc.oneof(
  fc.string({
    unit: fc.constantFrom("a", "Ü", "🙂", "'", '"', "\\", "?", ":x", "$1", " ", ",", "{", "%", "\n", "*/", "--"),
  }),
  fc.constantFrom("NULL", "1.5", "true", "2026-01-31"),
);
const whole = fc.integer({ min: -40_000, max: 40_000 });
const fraction = fc.oneof(
  fc.integer({ min: -99_999, max: 99_999 }).map((cents) => cents / 100),
  fc.constantFrom(0.1 + 0.2, 1.5, 1e21, 1e-7, 2 ** 53 + 2),
);
const big = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const date = fc.date({ min: new Date("1972-01-01"), max: new Date("2037-01-01"), noInvalidDate: true });
const bytes = fc.uint8Array({ maxLength: 6 }).map((each) => Buffer.from(each));
const object = fc.record({ text, whole, list: fc.array(fc.boolean(), { maxLength: 2 }), date });
const listOf = <T>(item: fc.Arbitrary<T>) => fc.array(fc.option(item), { minLength: 1, maxLength: 3 });
const oneOf = fc.constantFrom<string[]>;

type Columns = Readonly<Record<string, fc.Arbitrary<Parameter>>>;

const postgres: Columns = {
  smallint: whole,
  bigint: big,
  "numeric(30, 4)": fraction,
  real: fraction,
  "double precision": fraction,
  boolean: fc.boolean(),
  text: fc.oneof(text, fc.boolean(), object, listOf(text), date),
  "varchar(5)": text,
  "char(3)": text,
  bytea: bytes,
  date,
  timestamp: date,
  timestamptz: date,
  time: oneOf("12:00", "23:59:59.5"),
  interval: oneOf("1 day 02:00", "-3 months"),
  json: object,
  jsonb: fc.oneof(object, fc.boolean(), fraction),
  uuid: fc.uuid(),
  point: oneOf("(1,2.5)"),
  inet: fc.ipV4(),
  mood: oneOf("good", "bad"),
  "int[]": fc.oneof(listOf(whole), fc.constant([[1], [2]]), fc.constant([])),
  "bigint[]": listOf(big),
  "numeric[]": listOf(fraction),
  "text[]": listOf(text),
  "boolean[]": listOf(fc.boolean()),
  "bytea[]": listOf(bytes),
  "timestamptz[]": listOf(date),
  "jsonb[]": listOf(object),
};

const mariadb: Columns = {
  SMALLINT: fc.oneof(whole, fc.boolean()),
  BIGINT: big,
  "DECIMAL(30, 4)": fraction,
  FLOAT: fraction,
  DOUBLE: fraction,
  BOOLEAN: fc.boolean(),
  "BIGINT UNSIGNED": fc.oneof(big, fc.constant("18446744073709551615")),
  TEXT: fc.oneof(text, fc.boolean(), object, date),
  "VARCHAR(5)": text,
  "CHAR(3) CHARACTER SET latin1": text,
  BLOB: bytes,
  "VARBINARY(9)": fc.oneof(bytes, text),
  "BIT(1)": fc.boolean(),
  "BIT(12)": whole,
  DATE: date,
  "DATETIME(6)": date,
  "TIMESTAMP(3) NULL": date,
  TIME: oneOf("12:00", "-100:00:01"),
  YEAR: fc.integer({ min: 1_990, max: 2_100 }),
  JSON: object,
  "ENUM('good', 'bad')": oneOf("good", "bad"),
  "SET('a', 'b')": oneOf("", "a", "a,b"),
};

export function workloadFor(isPostgres: boolean) {
  const columns = Object.entries(isPostgres ? postgres : mariadb).map(([type, value], at) => ({
    name: `c${at}`,
    type,
    value,
  }));
  const id = fc.integer({ min: 1, max: 6 });
  // Sometimes a value that the column does not take.
  const cell = fc
    .constantFrom(...columns)
    .chain(({ name, value }) =>
      fc.oneof({ arbitrary: value, weight: 8 }, text, fc.constant(null)).map((given) => ({ name, given })),
    );
  const number = oneOf("c0", "c1", "c2", "c3", "c4");
  const returning = isPostgres ? " RETURNING *" : "";
  const of = (sql: string, ...parameters: Parameter[]): Statement => ({ sql, parameters });
  const statement = fc.oneof(
    fc
      .tuple(id, cell)
      .map(([key, { name, given }]) => of(`INSERT INTO thing (id, ${name}) VALUES (?, ?)${returning}`, key, given)),
    {
      weight: 6,
      arbitrary: fc
        .tuple(id, cell)
        .map(([key, { name, given }]) => of(`UPDATE thing SET ${name} = ? WHERE id <= ?`, given, key)),
    },
    fc
      .tuple(number, oneOf("*", "+", "-"), fc.oneof(fraction, whole))
      .map(([name, sign, given]) => of(`UPDATE thing SET ${name} = coalesce(${name}, 0.99) ${sign}?`, given)),
    cell.map(({ name, given }) => of(`SELECT id, ${name} FROM thing WHERE ${name} >= ? ORDER BY id`, given)),
    listOf(id).map((ids) =>
      of(`SELECT * FROM thing WHERE id ${isPostgres ? "= ANY" : "IN"} (?) ORDER BY id; -- some`, ids),
    ),
    // A sum of floats depends on their order, and PostgreSQL moves rows as it cleans up.
    number.map((name) =>
      of(
        `SELECT count(*) AS n, sum(${name}${isPostgres ? " ORDER BY id" : ""}) AS total, min(${name}) AS least_one FROM thing`,
      ),
    ),
    id.map((key) => of("DELETE FROM thing WHERE id = ? + 4", key)),
    oneOf("SAVEPOINT s", "SAVEPOINT s", "ROLLBACK TO SAVEPOINT s", "RELEASE SAVEPOINT s", "SELECT * FROM secret").map(
      (sql) => of(sql),
    ),
  );
  return {
    schema: [
      ...(isPostgres ? ["CREATE TYPE mood AS ENUM ('good', 'bad')"] : []),
      `CREATE TABLE thing (id INT PRIMARY KEY, ${columns.map(({ name, type }) => `${name} ${type}`).join(", ")})`,
      "INSERT INTO thing (id) VALUES (1), (2), (3)",
      "CREATE TABLE secret (id INT)",
    ],
    /** submit: in one request, so that a failure undoes all. */
    transaction: fc.record({
      way: fc.constantFrom("submit", "commit", "commit", "abort"),
      statements: fc.array(statement, { minLength: 1, maxLength: 8, size: "max" }),
    }),
  };
}
