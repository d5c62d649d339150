/** Random searches and changes on a few small tables: ranges, joins, NULLs, collations, mixed types and automatic ids. */

import type { SqlValue } from "../../../../../runtime/base/values/index.ts";
import type { Dice, RandomStatement } from "../generate.ts";

/** In a statement, this stands for an automatic id. The statement returns the id that it got. */
export const AUTOMATIC = "/* automatic */ NULL";

const NUMBERS: readonly SqlValue[] = [1n, 2n, 3n, 4n];
const OTHERS: readonly SqlValue[] = [
  null,
  null,
  2,
  2.5,
  "2",
  "02",
  "2.0",
  " 3",
  "a",
  "A",
  "a ",
  "b",
  "B",
  Buffer.from("a"),
];
const TYPES = ["INTEGER", "INTEGER", "TEXT", "TEXT COLLATE NOCASE", "TEXT COLLATE RTRIM", "REAL", "NUMERIC", ""];

export function randomSchema(dice: Dice): string {
  const maybe = (text: string, chance = 0.3) => (dice.chance(chance) ? text : "");
  const columns = () =>
    `a ${dice.one(TYPES)}, b ${dice.one(TYPES)}, n INTEGER DEFAULT 0 ${maybe(", g AS (n + 1)", 0.1)}`;
  const action = dice.one(["CASCADE", "SET NULL", "NO ACTION"]);
  const unique = dice.one(["(b)", "(b COLLATE NOCASE)", "(b) WHERE n % 2 = 0", "(lower(b))", "(a, b)"]);
  return `CREATE TABLE p (id INTEGER PRIMARY KEY ${maybe("AUTOINCREMENT")}, up INTEGER, ${columns()});
    CREATE TABLE c (id INTEGER PRIMARY KEY, up ${dice.one(["INTEGER", "INTEGER", "TEXT"])} ${maybe(`REFERENCES p ON DELETE ${action} ON UPDATE ${action}`, 0.7)}, ${columns()});
    CREATE INDEX p_a ON p (a); CREATE INDEX c_up ON c (up); ${maybe(`CREATE UNIQUE INDEX p_b ON p ${unique};`, 0.6)}
    CREATE TABLE copy (least INTEGER, seen TEXT); CREATE TRIGGER copies AFTER INSERT ON copy BEGIN
      UPDATE copy SET seen = (SELECT group_concat(quote(a) || quote(b) || n ORDER BY id) FROM c WHERE id >= NEW.least); END;
    CREATE VIEW v AS SELECT * FROM c;
    INSERT INTO p (up, a, b) VALUES (1, 1, 1), (1, 2, 'a'), (2, 'a', 3), (NULL, NULL, NULL);
    INSERT INTO c (up, a, b) VALUES (1, 1, 2), (2, 'A', 'b'), (2, 3, NULL), (NULL, 2, 2);
    ${maybe("CREATE TRIGGER stamp AFTER UPDATE OF a, b ON p BEGIN UPDATE p SET n = n + 2 WHERE id = NEW.id; END;")}
    ${maybe(`CREATE TRIGGER sum AFTER INSERT ON c BEGIN UPDATE p SET n = (SELECT count(*) FROM ${dice.one(["c", "v"])} WHERE NEW.a = b) WHERE id = NEW.up; END;`)}
    ${maybe("CREATE TRIGGER keep BEFORE DELETE ON c WHEN EXISTS (SELECT 1 FROM p WHERE a = OLD.a) BEGIN SELECT RAISE(ABORT, 'kept'); END;")}`;
}

export function randomWork(dice: Dice, kind = dice.chance(0.35) ? "read" : "write"): RandomStatement {
  const parameters: SqlValue[] = [];
  const bound = (given: SqlValue) => {
    parameters.push(given);
    return "?";
  };
  const value = () => bound(dice.one(dice.chance(0.55) ? NUMBERS : OTHERS));
  const key = () => bound(BigInt(1 + dice.below(6)));
  const name = () => dice.one(["id", "up", "a", "a", "b", "b"]);
  const term = (of = ""): string =>
    dice.one([
      () => `${of}${name()} = ${value()}`,
      () => `${of}${name()} = ${value()}`,
      () => `${of}id = ${key()}`,
      () => `${of}${name()} ${dice.one(["<", "<=", ">", ">="])} ${value()}`,
      () => `${value()} ${dice.one(["<", "<=", ">", ">=", "=="])} ${of}${name()}`,
      () => `${of}${name()} IN (${value()}, ${value()})`,
      () => `${of}${name()} BETWEEN ${value()} AND ${value()}`,
      () => `(${term(of)} AND ${term(of)})`,
      () => unusual(of),
    ])();
  const unusual = (of: string): string =>
    dice.one([
      () => `${term(of)} AND ${term(of)} OR ${term(of)}`,
      () => `${of}${name()} IS NULL`,
      () => `NOT ${term(of)}`,
      () => `${term(of)} IS FALSE`,
      () => `${of}${name()} = ${value()} COLLATE NOCASE`,
    ])();
  const table = dice.one(["p", "c"]);
  const other = dice.one(["p", "c", "c", "v"]);
  const link = () => `y.${name()} = x.${name()}`;
  const join = () => dice.one(["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]);
  const side = () => dice.one(["x.", "y."]);
  const row = () => `(id, up, a, b) VALUES (${key()}, ${key()}, ${value()}, ${value()})`;
  const reads = [
    () => `SELECT * FROM ${table} WHERE ${term()} ORDER BY id`,
    () => `SELECT * FROM ${table} x ${join()} ${other} y ON ${link()} WHERE ${term(side())} ORDER BY x.id, y.id`,
    () =>
      `SELECT * FROM ${table} x ${join()} ${other} y ON ${link()} AND ${term(side())} WHERE ${term(side())} ORDER BY x.id, y.id`,
    () =>
      `SELECT id, (SELECT total(n + 1) FROM ${other} y WHERE ${link()}) FROM ${table} x WHERE ${term()} ORDER BY id`,
    () =>
      `SELECT id FROM ${table} x WHERE ${term()} AND NOT EXISTS (SELECT 1 FROM ${other} y WHERE ${term(side())}) ORDER BY id`,
    () => `SELECT id, n FROM ${table} WHERE ${term()} UNION SELECT id, n FROM ${other} WHERE ${term()} ORDER BY 1, 2`,
    () =>
      `WITH p AS (SELECT id, id + 1 AS up FROM c) SELECT * FROM p x JOIN main.p y ON y.id = x.up WHERE x.id = ${key()}`,
    () =>
      `SELECT id, (SELECT total(n + 1) FROM ${other} y WHERE ${link()}) FROM (SELECT * FROM ${table} WHERE ${term()} ORDER BY id LIMIT 2) x WHERE ${term("x.")} ORDER BY id`,
    () => `SELECT * FROM c x, v y WHERE x.id = ${key()} ORDER BY y.id`,
    () => `SELECT * FROM ${table} WHERE ${unusual("")} ORDER BY id`,
    () => `SELECT * FROM ${table} WHERE ${term()} AND ${term()} OR ${term()} ORDER BY id`,
  ];
  const writes = [
    () => `UPDATE ${table} SET ${dice.one(["a", "b"])} = ${value()} WHERE id = ${key()}`,
    () => `UPDATE ${table} SET ${dice.one(["a", "b"])} = ${value()} WHERE id = ${key()}`,
    () => `UPDATE ${table} SET ${dice.one(["id", "up", "n"])} = ${key()} WHERE id = ${key()}`,
    () => `UPDATE OR ${dice.one(["IGNORE", "REPLACE"])} p SET b = ${value()} WHERE id = ${key()}`,
    () => `UPDATE ${table} SET n = n + 2 WHERE ${term()}`,
    () => `DELETE FROM ${table} WHERE ${dice.chance(0.7) ? `id = ${key()}` : term()}`,
    () => `INSERT INTO ${table} (id, up, a, b) VALUES (${AUTOMATIC}, ${key()}, ${value()}, ${value()}) RETURNING id`,
    () => `INSERT ${dice.one(["", "OR IGNORE", "OR REPLACE"])} INTO ${table} ${row()}`,
    () => `INSERT INTO ${table} ${row()} ON CONFLICT DO UPDATE SET n = n + 2 WHERE ${term()}`,
  ];
  return { statement: dice.one(kind === "read" ? reads : writes)(), parameters };
}

/** The calls of a branch whose locks are easily too narrow. */
export function randomTrap(dice: Dice): RandomStatement[][] {
  const key = 1 + dice.below(4);
  const child = `UPDATE c SET up = ${key} WHERE id = ${1 + dice.below(4)}`;
  const replace = `REPLACE INTO p (id) VALUES (${key})`;
  const traps = [
    [[child], [replace], ["SELECT * FROM c ORDER BY id"]],
    [[replace]],
    [[`SELECT * FROM p LEFT JOIN c ON p.id = ${key} AND c.id = 1 ORDER BY p.id`]],
    [["UPDATE p SET b = NULL WHERE id = 1"], ["UPDATE p SET a = 1, b = 1 WHERE id = 2"]],
    [[`DELETE FROM c WHERE id = ${key}`], [`INSERT INTO c (id) VALUES (${key})`]],
    [[`UPDATE p SET b = ${key} WHERE id = 4`, "UPDATE p SET b = NULL WHERE id = 4"]],
    // It fails on a row that does not meet its comparison.
    [[`SELECT * FROM c WHERE json(iif(id = ${key} AND n = 0, '{', 1)) AND n < 0`]],
  ];
  if (dice.chance(0.4)) return dice.one(traps).map((call) => call.map((statement) => ({ statement, parameters: [] })));
  return dice.chance(0.7) ? [[randomWork(dice, "read")]] : [[randomWork(dice)], [randomWork(dice)]];
}

/** More tables, for `RARE_TRAPS`. */
export const RARE_SCHEMA = `CREATE TABLE tally (n INTEGER);
  CREATE TRIGGER tallies AFTER INSERT ON tally BEGIN UPDATE tally SET n = (SELECT total(n) FROM v); END;
  CREATE TABLE seat (id INTEGER PRIMARY KEY, name UNIQUE CHECK (1)); INSERT INTO seat VALUES (1, 'a'), (2, 'b');`;

const CHANGE = "UPDATE c SET n = 2 WHERE id = 3";

/** What random work seldom meets: the calls of a branch, and a write that must not get past its locks. */
export const RARE_TRAPS: readonly (readonly [calls: readonly string[], write: string])[] = [
  [["SELECT * FROM p RIGHT JOIN c ON c.id = 1 AND p.id = 1 ORDER BY c.id"], CHANGE],
  [["SELECT c.id FROM p JOIN c USING (n) WHERE p.id = 1 ORDER BY 1"], CHANGE],
  [
    ["SELECT p.id FROM p LEFT JOIN c ON c.up = p.id WHERE p.id = 3 AND c.id IS NULL"],
    "INSERT INTO c (id, up) VALUES (9, 3)",
  ],
  [["INSERT INTO tally VALUES (0)", "SELECT * FROM tally"], CHANGE],
  // Without the first row, the second update fails, and the second row can't be put back.
  [
    [
      "UPDATE seat SET name = 'x' WHERE id = 1",
      "UPDATE seat SET name = 'a' WHERE id = 2",
      "SELECT * FROM seat WHERE id = 2",
    ],
    "INSERT INTO seat VALUES (3, 'a')",
  ],
];

/** A call that reads its rows only within a trigger. */
export const TRIGGER_TRAP = [
  ["INSERT INTO copy (least) VALUES (2)", "SELECT * FROM copy"].map((statement) => ({ statement, parameters: [] })),
];
