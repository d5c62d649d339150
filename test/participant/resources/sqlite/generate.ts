/**
 * Random schemas and random SQL against them, from a seed. The schemas follow SQLite's grammar of CREATE TABLE, CREATE INDEX
 * and CREATE TRIGGER, clause by clause.
 */

import type { SqlValue } from "../../../../runtime/base/values/index.ts";

export class Dice {
  private state: number;

  constructor(seed: number) {
    this.state = (seed * 2654435761 + 1) >>> 0;
  }

  /** mulberry32, in [0, 1). */
  next(): number {
    this.state = (this.state + 0x6d2b79f5) >>> 0;
    let mixed = this.state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4294967296;
  }

  below(count: number): number {
    return Math.floor(this.next() * count);
  }

  one<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }

  chance(of: number): boolean {
    return this.next() < of;
  }
}

interface TableShape {
  readonly name: string;
  /** Columns that an INSERT may name. */
  readonly columns: readonly string[];
  readonly key: readonly string[];
  readonly unique: readonly (readonly string[])[];
  /** Keys come from the statement and are never left to SQLite: then the order of branches can't change them. */
  readonly isExplicit: boolean;
  /** What its rowid is: an INTEGER PRIMARY KEY, or hidden. Absent: it has none, or no statement names it. */
  readonly rowid?: "integer" | "autoincrement" | "hidden";
  /** The columns that store a text as it is. */
  readonly texts?: readonly string[];
  /** The lists of columns that a foreign key may name. SQLite needs an index with the columns' own collations for those. */
  readonly referable?: readonly (readonly string[])[];
}

export interface Shape {
  /** What stands in for the largest integer: past a rowid of 2^63 - 1 SQLite draws the next one at random. */
  readonly largest: bigint;
  readonly script: string;
  readonly tables: readonly TableShape[];
  /** The share of values that are texts which some collation holds equal. Default: none beyond the usual. */
  readonly spellings?: number;
  /** The share of values that are texts which are not UTF-8. Default: none. */
  readonly brokenTexts?: number;
  /** Most statements insert one row, or name one by its key. */
  readonly hasSingleRows?: boolean;
}

export interface RandomStatement {
  readonly statement: string;
  readonly parameters: readonly SqlValue[];
}

/** @param explicit keys of all tables come from statements */
export function randomShape(dice: Dice, explicit = false): Shape {
  return shapeOf(dice, 1 + dice.below(3), 0.45, explicit);
}

/** Many tables, for statements on one row each. A clause is drawn too seldom to meet its values in a few schemas. */
export function wideShape(dice: Dice, count: number): Shape {
  return { ...shapeOf(dice, count, 0.8, false), spellings: 0.6, brokenTexts: 0.15, hasSingleRows: true };
}

/** @param plainShare the share of tables without a clause that `Rarely` decides on */
function shapeOf(dice: Dice, count: number, plainShare: number, explicit: boolean): Shape {
  const tables: TableShape[] = [];
  const script: string[] = [];
  const extra: string[] = [];
  const stamped: TableShape[] = [];
  for (let at = 0; at < count; at += 1) {
    // One clause that keeps a table from being planned would hide what all its other clauses do to a plan.
    const rarely: Rarely = dice.chance(plainShare) ? () => false : (share) => dice.chance(1.5 * share);
    const { shape, ddl } = randomTable(dice, rarely, `t${at}`, tables, explicit);
    tables.push(shape);
    script.push(ddl);
    extra.push(...indexes(dice, rarely, shape), ...triggers(dice, rarely, shape));
    if (rarely(0.25)) stamped.push(shape);
  }
  script.push("CREATE TABLE log(id INTEGER PRIMARY KEY, what, value)", ...extra);
  // No setting of plain SQLite has both: see `openPlain`.
  if (!hasDeleteTrigger(script.join())) for (const table of stamped) script.push(...stamps(dice, table));
  const drawsAtRandom = tables.some(({ rowid }) => rowid === "integer");
  return {
    largest: drawsAtRandom ? 2n ** 62n : 2n ** 63n - 1n,
    script: script.join(";\n"),
    tables,
    spellings: dice.one([0, 0.2, 0.5]),
  };
}

/** Whether a table gets a clause that makes SQLite evaluate or resolve something at a write. */
type Rarely = (share: number) => boolean;

/** A name in any of the ways in which a definition may write it. */
function spelled(dice: Dice, name: string): string {
  return dice.chance(0.7) ? name : dice.one([`"${name}"`, `[${name}]`, `\`${name}\``]);
}

function collate(dice: Dice, share = 0.4): string {
  return dice.chance(share) ? ` COLLATE ${dice.one(["NOCASE", "NOCASE", '"nocase"', "RTRIM", "BINARY"])}` : "";
}

function order(dice: Dice): string {
  return dice.one(["", "", "", " ASC", " DESC"]);
}

function indexedColumns(dice: Dice, names: readonly string[]): string {
  return names.map((name) => `${spelled(dice, name)}${collate(dice, 0.5)}${order(dice)}`).join(", ");
}

function named(dice: Dice): string {
  return dice.chance(0.15) ? `CONSTRAINT ${dice.one(["rule", '"check"', "'on conflict'"])} ` : "";
}

function onConflict(dice: Dice, rarely: Rarely, share: number): string {
  return rarely(share) ? ` ON CONFLICT ${dice.one(["ABORT", "FAIL", "IGNORE", "REPLACE"])}` : "";
}

const DEFAULTS = ["0", "7", "-2", "+3", "0x04", "1.5", "'b'", "'5'", "x'61'", "NULL", "TRUE", "word", '"B"'];
const COMPUTED_DEFAULTS = ["(random() % 1)", "(1 + 1 -- two\n)", "('a' || ' ')", "(CURRENT_DATE IS NULL)"];

function defaultClause(dice: Dice, share: number): string {
  return dice.chance(share) ? ` DEFAULT ${dice.one([...DEFAULTS, ...COMPUTED_DEFAULTS])}` : "";
}

interface PrimaryKey {
  readonly key: readonly string[];
  readonly rowid: TableShape["rowid"];
  readonly columns: readonly string[];
  readonly constraints: readonly string[];
}

function primaryKey(dice: Dice, rarely: Rarely, type: (column: string) => string, explicit: boolean): PrimaryKey {
  const kinds = ["integer", "without", "without"] as const;
  const kind = dice.one(
    explicit ? kinds : [...kinds, "without", "none", "integer", "autoincrement", "hidden", "hidden"],
  );
  if (kind === "none") return { key: [], rowid: "hidden", columns: [], constraints: [] };
  const conflict = onConflict(dice, rarely, 0.15);
  const id = spelled(dice, "id");
  if (kind === "integer" || kind === "autoincrement") {
    const column = `${id} INTEGER${dice.chance(0.4) ? ` DEFAULT ${dice.one(["0", "0", "2", "NULL", "'b'"])}` : ""}`;
    const key = { key: ["id"], rowid: kind as TableShape["rowid"] };
    const counts = kind === "autoincrement" ? " AUTOINCREMENT" : "";
    return dice.chance(0.7)
      ? { ...key, columns: [`${column} PRIMARY KEY${conflict}${counts}`], constraints: [] }
      : { ...key, columns: [column], constraints: [`PRIMARY KEY (${id}${order(dice)}${counts})${conflict}`] };
  }
  const rowid = kind === "hidden" ? kind : undefined;
  const column = (name: string, declared: string): string =>
    `${spelled(dice, name)} ${declared}${collate(dice)}${dice.chance(0.3) ? " NOT NULL" : ""}${defaultClause(dice, 0.1)}`;
  // With INTEGER the column would be the rowid, but for the quirk of DESC in a column's own clause.
  const single = kind === "hidden" ? type("id").replace("INTEGER", "INT") : type("id");
  if (dice.chance(0.3)) {
    const isQuirk = kind === "hidden" && dice.chance(0.3);
    const clause = `${named(dice)}PRIMARY KEY${isQuirk ? " DESC" : order(dice)}${conflict}${collate(dice, 0.2)}`;
    return {
      key: ["id"],
      rowid,
      columns: [`${column("id", isQuirk ? "INTEGER" : single)} ${clause}`],
      constraints: [],
    };
  }
  const key = dice.chance(0.6) ? ["id"] : ["k1", "k2"];
  const listed = indexedColumns(dice, dice.chance(0.3) ? key.toReversed() : key);
  const columns = key.map((name) => column(name, key.length === 1 ? single : type(name)));
  return { key, rowid, columns, constraints: [`${named(dice)}PRIMARY KEY (${listed})${conflict}`] };
}

function randomTable(
  dice: Dice,
  rarely: Rarely,
  name: string,
  others: readonly TableShape[],
  explicit: boolean,
): { shape: TableShape; ddl: string } {
  const strict = dice.chance(0.15);
  const anyType = (): string =>
    strict
      ? dice.one(["INTEGER", "INT", "REAL", "TEXT", "BLOB", "ANY", "ANY"])
      : dice.one([
          "",
          "",
          "",
          "INT",
          "INTEGER",
          "REAL",
          "TEXT",
          "TEXT",
          "NUMERIC",
          "BLOB",
          ...ODD_TYPES.slice(dice.below(8)),
        ]);
  const texts: string[] = [];
  const type = (column: string): string => {
    const drawn = column === "id" && dice.chance(0.6) ? "TEXT" : anyType();
    if (/^$|TEXT|CHAR|ANY/i.test(drawn)) texts.push(column);
    return drawn;
  };
  const names = ["a", "b", "c", "d"].slice(0, 2 + dice.below(3));
  const primary = primaryKey(dice, rarely, type, explicit);
  const { key, rowid } = primary;
  const parts = [...primary.columns];
  const constraints = [...primary.constraints];
  const unique: string[][] = [];
  for (const column of names) {
    let definition = `${spelled(dice, column)} ${type(column)}${collate(dice)}`;
    const isRequired = dice.chance(0.12);
    definition += defaultClause(dice, isRequired ? 0.7 : 0.15);
    if (isRequired) definition += ` ${named(dice)}NOT NULL${onConflict(dice, rarely, 0.5)}`;
    if (dice.chance(0.25)) {
      definition += ` ${named(dice)}UNIQUE${onConflict(dice, rarely, 0.35)}`;
      unique.push([column]);
    }
    if (rarely(0.1)) definition += ` ${named(dice)}CHECK (${column} IS NULL OR ${name}.${column} <> 6)`;
    parts.push(definition);
  }
  if (rarely(0.3)) {
    const expression = dice.one(["a || '!'", "a + 1", "length(b)", "coalesce(a, b)", "round(a * 1.19, 2)", '"b"']);
    const clause = `${dice.one(["", "GENERATED ALWAYS "])}AS (${expression}) ${dice.one(["", "VIRTUAL", "STORED", "STORED"])}`;
    parts.splice(
      dice.below(parts.length + 1),
      0,
      `g ${strict ? "ANY" : ""} ${clause}${dice.chance(0.2) ? " UNIQUE" : ""}`,
    );
  }
  const referable = key.length === 0 || constraints.join().includes("COLLATE") ? [...unique] : [key, ...unique];
  const itself = !explicit && dice.chance(0.15) ? { name, key, referable } : null;
  const parent = others.length > 0 && dice.chance(others.length < 3 ? 0.5 : 0.15) ? dice.one(others) : itself;
  if (parent !== null) constraints.push(...foreignKey(dice, names, parent));
  if (dice.chance(0.2)) {
    const columns = key.length > 0 && dice.chance(0.4) ? [...key] : names.slice(0, 2);
    constraints.push(`${named(dice)}UNIQUE (${indexedColumns(dice, columns)})${onConflict(dice, rarely, 0.2)}`);
    unique.push(columns);
  }
  if (rarely(0.05)) constraints.push("CHECK (a IS NOT 2 OR b IS NOT 2)");
  const options = [rowid === undefined ? "WITHOUT ROWID" : "", strict ? "STRICT" : ""].filter(Boolean);
  const head = `CREATE TABLE ${dice.one(["", "", "IF NOT EXISTS ", "main."])}${spelled(dice, name)}`;
  const shape = { name, columns: [...key, ...names], key, unique, texts, referable, isExplicit: explicit };
  return {
    shape: rowid === undefined ? shape : { ...shape, rowid },
    ddl: `${head}(${[...parts, ...constraints].join(", ")}) ${options.join(", ")}`,
  };
}

/** SQLite finds an affinity by letters within the type's name. */
const ODD_TYPES = ["VARCHAR(9)", "DECIMAL(10, 2)", "DOUBLE PRECISION", "FLOATING POINT", "STRING", '"text"'];

function foreignKey(
  dice: Dice,
  names: readonly string[],
  parent: Pick<TableShape, "name" | "key" | "referable">,
): string[] {
  const listed = dice.one([null, ...(parent.referable ?? [])]);
  const target = listed ?? parent.key;
  if (target.length === 0) return [];
  const actions = dice.one([
    "",
    " ON DELETE CASCADE",
    " ON DELETE SET NULL",
    " ON DELETE CASCADE ON UPDATE CASCADE",
    " ON UPDATE SET NULL",
    " ON DELETE RESTRICT",
    " ON DELETE SET DEFAULT",
    " MATCH SIMPLE ON UPDATE NO ACTION",
  ]);
  const deferred = dice.one(["", "", "", " NOT DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED"]);
  const columns = listed === null ? "" : `(${target.join(", ")})`;
  const own = names.slice(0, target.length).join(", ");
  return [`${named(dice)}FOREIGN KEY (${own}) REFERENCES ${spelled(dice, parent.name)}${columns}${actions}${deferred}`];
}

function indexes(dice: Dice, rarely: Rarely, { name, columns }: TableShape): string[] {
  const column = (): string => spelled(dice, dice.one(columns));
  const qualified = (): string => `${dice.one(["", `${spelled(dice, name)}.`, `main.${name}.`])}${column()}`;
  const term = (): string =>
    rarely(0.25)
      ? `${dice.one([`${column()} || 'x'`, `lower(${column()})`, `coalesce(${column()}, 'none')`])}${collate(dice, 0.2)}${order(dice)}`
      : indexedColumns(dice, [dice.one(columns)]);
  const condition = (): string =>
    `${qualified()} ${dice.one(["> 2", "IS NOT NULL", "IS NULL", "<> 'b'", "IN (1, 2, 'a')"])}`;
  return Array.from({ length: dice.one([0, 0, 1, 1, 2]) }, (_, at) => {
    const head = `CREATE ${dice.chance(0.65) ? "UNIQUE " : ""}INDEX ${dice.one(["", "IF NOT EXISTS ", "main."])}${name}_index${at}`;
    const terms = Array.from({ length: 1 + dice.below(2) }, term);
    return `${head} ON ${spelled(dice, name)}(${terms.join(", ")})${rarely(0.4) ? ` WHERE ${condition()}` : ""}`;
  });
}

function triggers(dice: Dice, rarely: Rarely, { name, columns }: TableShape): string[] {
  const made: string[] = [];
  const [first, last] = [columns[0]!, columns.at(-1)!];
  if (rarely(0.3)) {
    const moment = dice.one(["", "BEFORE", "AFTER", "AFTER"]);
    const event = dice.one(["INSERT", "INSERT", "UPDATE", `UPDATE OF ${spelled(dice, last)}`, "DELETE"]);
    const row = event === "DELETE" ? "old" : "new";
    const body = dice.one([
      `INSERT INTO log(what, value) VALUES ('${name}', ${row}.${last})`,
      `INSERT INTO log(what, value) SELECT '${name}', count(*) FROM ${name}`,
      `UPDATE ${name} SET ${last} = ${last} WHERE ${first} = ${row}.${first} AND ${last} IS NOT ${last}`,
      `DELETE FROM log WHERE value = ${row}.${last}; INSERT OR IGNORE INTO log VALUES (1, 'first', ${row}.${first})`,
      `SELECT RAISE(ABORT, 'thirteen') WHERE ${row}.${last} = 4`,
      `UPDATE log SET value = ${row}.${last} WHERE id = 1`,
      `SELECT RAISE(IGNORE) WHERE ${row}.${last} = 5`,
    ]);
    const on = `${dice.one(["", "", "main."])}${spelled(dice, name)}${dice.one(["", " FOR EACH ROW"])}`;
    const when = dice.chance(0.3) ? ` WHEN ${row}.${spelled(dice, first)} IS NOT 1` : "";
    made.push(
      `CREATE TRIGGER ${spelled(dice, `${name}_trigger`)} ${moment} ${event} ON ${on}${when} BEGIN ${body}; END`,
    );
  }
  if (dice.chance(0.15))
    made.push(
      `CREATE VIEW ${name}_view AS SELECT ${columns.join(", ")} FROM ${name}`,
      `CREATE TRIGGER ${name}_instead INSTEAD OF INSERT ON ${name}_view BEGIN INSERT INTO ${name}(${columns.join(", ")}) VALUES (${columns.map((column) => `new.${column}`).join(", ")}); END`,
    );
  return made;
}

export function hasDeleteTrigger(script: string): boolean {
  return / DELETE ON /.test(script);
}

/** Triggers that write to their own row. They count, so that a firing too many shows. */
function stamps(dice: Dice, { name, key }: TableShape): string[] {
  // A column's own collation may hold two keys equal that the key's index tells apart.
  const own = (key.length === 0 ? ["rowid"] : key)
    .map((column) => `${column} = new.${column} COLLATE BINARY`)
    .join(" AND ");
  const stamp = `BEGIN UPDATE ${name} SET stamp = stamp + 1 WHERE ${own}; END`;
  const when = dice.one(["", "", "WHEN new.stamp = old.stamp", "WHEN new.stamp < 3"]);
  return [
    `ALTER TABLE ${name} ADD COLUMN stamp INTEGER DEFAULT 0`,
    `CREATE TRIGGER ${name}_updated AFTER UPDATE ON ${name} ${when} ${stamp}`,
    ...(dice.chance(0.5) ? [`CREATE TRIGGER ${name}_created AFTER INSERT ON ${name} ${stamp}`] : []),
  ];
}

const odd: readonly SqlValue[] = [
  2n ** 63n - 1n,
  -(2n ** 63n),
  2n ** 53n + 1n,
  9007199254740992,
  1,
  1.5,
  -0,
  Infinity,
  -Infinity,
  1e300,
  "",
  "A",
  "a",
  "a ",
  "x\0y",
  "X\0z",
  "12",
  "1.0",
  "ü\u{1F600}",
  "\uFFFD",
  Buffer.from([]),
  Buffer.from([0, 1, 255]),
  Buffer.from("a"),
];

export function randomValue(dice: Dice): SqlValue {
  const roll = dice.next();
  if (roll < 0.55) return BigInt(dice.below(7));
  if (roll < 0.7) return dice.one(["a", "b", "B", "c"]);
  if (roll < 0.8) return null;
  return dice.one(odd);
}

/** Literals differ from parameters: the parser, not the driver, makes their values. */
function literal(value: SqlValue): string {
  if (value === null) return "NULL";
  if (typeof value === "bigint") return value === -(2n ** 63n) ? "(-9223372036854775807 - 1)" : String(value);
  if (typeof value === "number")
    return Number.isFinite(value)
      ? Number.isInteger(value)
        ? `${value.toString().includes("e") ? value : `${value}.0`}`
        : String(value)
      : value > 0
        ? "9e999"
        : "-9e999";
  if (typeof value === "string")
    return value.includes("\0")
      ? `CAST(x'${Buffer.from(value).toString("hex")}' AS TEXT)`
      : `'${value.replaceAll("'", "''")}'`;
  return `x'${Buffer.from(value).toString("hex")}'`;
}

const SPELLINGS = ["a", "A", "a ", "b", "B"];
/** A lone byte, and half of an emoji. The driver reads both with U+FFFD. */
const BROKEN_TEXTS = ["CAST(x'ff' AS TEXT)", String.raw`('"a\ud83d"' ->> '$')`];

export function hasBrokenText({ statement }: RandomStatement): boolean {
  return BROKEN_TEXTS.some((text) => statement.includes(text));
}

export function randomStatement(dice: Dice, shape: Shape): RandomStatement {
  const { tables, largest, spellings = 0, brokenTexts = 0 } = shape;
  const table = dice.one(tables);
  const isSingle = shape.hasSingleRows === true && dice.chance(0.85);
  const parameters: SqlValue[] = [];
  const value = (): string => {
    if (brokenTexts > 0 && dice.chance(brokenTexts)) return dice.one(BROKEN_TEXTS);
    const any = spellings > 0 && dice.chance(spellings) ? dice.one(SPELLINGS) : randomValue(dice);
    const drawn = any === 2n ** 63n - 1n ? largest : any;
    if (dice.chance(0.4)) return literal(drawn);
    parameters.push(drawn);
    return "?";
  };
  const fitting = (column: string): string => {
    if (!isSingle || dice.chance(0.1)) return value();
    parameters.push(table.texts?.includes(column) ? dice.one(SPELLINGS) : BigInt(dice.below(7)));
    return "?";
  };
  const valueOf = (column: string): string => {
    if (!table.isExplicit || !table.key.includes(column)) return fitting(column);
    const isText = table.rowid === undefined && spellings > 0 && dice.chance(spellings);
    return isText ? literal(dice.one(SPELLINGS)) : String(dice.below(12));
  };
  const isGiven = (column: string): boolean =>
    table.key.includes(column) ? table.isExplicit || dice.chance(table.rowid ? 0.3 : 0.9) : dice.chance(0.8);
  const given = (): readonly string[] => (dice.chance(0.6) ? table.columns : table.columns.filter(isGiven));
  const where = (): string => {
    const roll = dice.next();
    if ((isSingle || roll < 0.35) && table.key.length > 0)
      return ` WHERE ${table.key.map((column) => `${column} = ${fitting(column)}`).join(" AND ")}`;
    if (roll < 0.5) return ` WHERE rowid_of = ${value()}`.replace("rowid_of", table.key[0] ?? "rowid");
    if (roll < 0.75) return ` WHERE ${dice.one(table.columns)} ${dice.one(["=", "<", ">", "IS NOT", "<>"])} ${value()}`;
    if (roll < 0.85)
      return ` WHERE ${dice.one(table.columns)} IN (SELECT ${dice.one(table.columns)} FROM ${table.name} LIMIT 2)`;
    return "";
  };
  const returning = (): string =>
    dice.chance(0.25)
      ? ` RETURNING ${dice.one(["*", table.columns.join(", "), `typeof(${dice.one(table.columns)}) AS kind`, table.rowid ? "rowid AS n" : "*"])}`
      : "";
  const orElse = (): string =>
    isSingle ? "" : dice.one(["", "", "", "", " OR REPLACE", " OR IGNORE", " OR ABORT", " OR FAIL"]);
  const sets = (): string =>
    [...new Set([dice.one(table.columns), dice.one(table.columns)])]
      .map(
        (column) =>
          `${column} = ${dice.one([value, () => fitting(column), () => dice.one(table.columns), () => `${column} + 1`])()}`,
      )
      .join(", ");
  const roll = isSingle ? dice.one([0, 0, 0, 0, 0.5, 0.8]) : dice.next();
  if (roll < 0.45) {
    const columns = given();
    if (columns.length === 0)
      return { statement: `INSERT${orElse()} INTO ${table.name} DEFAULT VALUES${returning()}`, parameters };
    const into = `INSERT${orElse()} INTO ${table.name}(${columns.join(", ")})`;
    if (!table.isExplicit && !isSingle && dice.chance(0.12)) {
      const source = dice.one(tables);
      const picked = columns.map(() => dice.one(source.columns));
      return {
        statement: `${into} SELECT ${picked.join(", ")} FROM ${source.name}${dice.chance(0.5) ? " LIMIT 3" : " WHERE true"}${returning()}`,
        parameters,
      };
    }
    const tuples = Array.from(
      { length: isSingle || dice.chance(0.7) ? 1 : 1 + dice.below(4) },
      () => `(${columns.map(valueOf).join(", ")})`,
    ).join(", ");
    const conflict =
      dice.chance(0.25) && !into.includes(" OR ")
        ? dice.one([
            " ON CONFLICT DO NOTHING",
            ...[table.key, ...table.unique]
              .filter((set) => set.length > 0)
              .map(
                (set) =>
                  ` ON CONFLICT(${set.join(", ")}) DO UPDATE SET ${sets()}${dice.chance(0.3) ? ` WHERE ${table.name}.${dice.one(table.columns)} <> ${value()}` : ""}`,
              ),
          ])
        : "";
    return { statement: `${into} VALUES ${tuples}${conflict}${returning()}`, parameters };
  }
  if (roll < 0.7)
    return { statement: `UPDATE${orElse()} ${table.name} SET ${sets()}${where()}${returning()}`, parameters };
  if (roll < 0.82) return { statement: `DELETE FROM ${table.name}${where()}${returning()}`, parameters };
  if (roll < 0.88)
    return {
      statement: `REPLACE INTO ${table.name}(${table.columns.join(", ")}) VALUES (${table.columns.map(valueOf).join(", ")})${returning()}`,
      parameters,
    };
  if (roll < 0.92)
    return {
      statement: `WITH w(x) AS (SELECT ${value()}) UPDATE ${table.name} SET ${dice.one(table.columns)} = (SELECT x FROM w)${where()}`,
      parameters,
    };
  return { statement: `SELECT * FROM ${table.name}${where()} ORDER BY ${table.columns.join(", ")}`, parameters };
}
