/** SQL values and results as JavaScript programs write and read them. */

import { isDate } from "node:util/types";
import { checkName, NemconError, shareAcrossCopies } from "../errors/index.ts";
import { jsonOfProgram } from "./json/digits.ts";
import { isList } from "./notes.ts";
import { mistakeInText, timestampOf } from "./typed.ts";
import {
  limits,
  type NativeCommand,
  type OperationResult,
  type ParameterValue,
  type SqlOperation,
  type SqlValue,
} from "./values.ts";

/** A number that is stored as REAL even if it is whole: `real(1)`. */
export class Real {
  static {
    shareAcrossCopies(this, "Real");
  }

  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** Marks a number as REAL. JavaScript does not distinguish 1 and 1.0, so a whole number would become INTEGER. */
export function real(value: number): Real {
  return new Real(value);
}

/** A number with exactly these digits: `decimal("12.50")`. */
export class Decimal {
  static {
    shareAcrossCopies(this, "Decimal");
  }

  readonly digits: string;

  constructor(digits: string) {
    this.digits = digits;
  }
}

/** Marks a text as a number. MariaDB and SQLite would calculate with a text as a floating-point number, or not at all. */
export function decimal(digits: string): Decimal {
  return new Decimal(digits);
}

/** A value that every database takes. A safe integer becomes INTEGER, other numbers REAL; a bigint fits 64 bits. */
export type PlainParameter = null | boolean | number | bigint | string | Uint8Array | Real;

/** A parameter's value. Dates, arrays and other objects mean what they mean to the database's driver (docs/use/databases.md). */
export type Parameter = PlainParameter | Decimal | Date | object;

/** A list for `?`, or an object for `:name`, whose keys have no colon. */
export type Parameters = readonly Parameter[] | Readonly<Record<string, Parameter>>;

/** A value in a result. INTEGER is a number if that is exact; otherwise, or with the option `bigint`, a bigint. */
export type Value = null | number | bigint | string | Uint8Array;

export interface Expectation {
  /** The statement must change or return exactly this many rows; otherwise the branch votes no. */
  readonly rows: number;
}

/** One SQL statement of a branch. */
export interface SqlStatement {
  readonly sql: string;
  readonly parameters?: Parameters;
  readonly expect?: Expectation;
  /**
   * Whether a SELECT locks the rows that it reads as if it wrote them, like `FOR UPDATE` in other databases. Use it for
   * rows that the transaction will change, and that many transactions change.
   */
  readonly forUpdate?: boolean;
}

/** What a statement returned. */
export class Result {
  static {
    shareAcrossCopies(this, "Result");
  }

  /** The number of rows that the statement changed, or that a query returned. */
  readonly rowsAffected: number;
  readonly columns: readonly string[];
  /** Values in the order of `columns`. */
  readonly rows: readonly (readonly Value[])[];
  /** The type of each column, as PostgreSQL, MariaDB or MySQL names it. SQLite and applications name none. */
  declare readonly types?: readonly string[];
  /** The statement was to lock what it reads, and the database had no such lock to give, as for a sum. */
  declare readonly unlocked?: true;

  constructor(
    rowsAffected: number,
    columns: readonly string[],
    rows: readonly (readonly Value[])[],
    more: Pick<Result, "types" | "unlocked"> = {},
  ) {
    this.rowsAffected = rowsAffected;
    this.columns = columns;
    this.rows = rows;
    if (more.types !== undefined) this.types = more.types;
    if (more.unlocked === true) this.unlocked = true;
  }

  /** The rows as objects. If two columns have the same name, the last one counts. */
  objects(): Record<string, Value>[];
  /** @typeParam Row what the caller knows of them; it is not checked */
  objects<Row extends object>(): Row[];
  objects(): object[] {
    return this.rows.map((row) => Object.fromEntries(this.columns.map((column, at) => [column, row[at] ?? null])));
  }
}

/** @throws NemconError INVALID_REQUEST for what is no SQL value */
export function toSqlOperation({ sql, parameters = [], expect, forUpdate = false }: SqlStatement): SqlOperation {
  checkName(sql, "A statement");
  const expectRows = expect?.rows ?? null;
  const values = toSqlParameters(sql, parameters);
  return forUpdate
    ? { kind: "sql", statement: sql, parameters: values, expectRows, forUpdate }
    : { kind: "sql", statement: sql, parameters: values, expectRows };
}

/** Only for the drivers of `nemcon/orm`. */
export interface NativeOption {
  /** The result has the database's own reply. Parameters are a list, in which only a bigint is an INTEGER. */
  readonly native?: NativeCommand;
}

/** @throws NemconError INVALID_REQUEST */
export function toNativeOperation(statement: SqlStatement, native: NativeCommand): SqlOperation {
  const given = Object.values(statement.parameters ?? []);
  const parameters = given.map((value) => (typeof value === "number" ? real(value) : value));
  return { ...toSqlOperation({ ...statement, parameters }), native };
}

export function resultFrom(result: OperationResult, bigints: boolean): Result {
  const { rowsAffected, columns, rows } = result;
  // No new array for the many statements that return no rows.
  const own = rows.length === 0 ? rows : rows.map((row) => row.map((value) => valueFrom(value, bigints)));
  return new Result(rowsAffected, columns, own, result);
}

function toSqlParameters(sql: string, parameters: Parameters): SqlOperation["parameters"] {
  if (isList(parameters)) {
    const values = Array<ParameterValue>(parameters.length);
    for (let at = 0; at < values.length; at += 1)
      values[at] = toParameterValue(parameters[at] as Parameter, at + 1, sql);
    return values;
  }
  const named = Object.entries(parameters);
  return Object.fromEntries(named.map(([name, value]) => [name, toParameterValue(value, name, sql)]));
}

/**
 * @param which the parameter's number, from 1, or its name
 * @param depth how many arrays are around it
 * @throws NemconError INVALID_REQUEST
 */
export function toParameterValue(value: Parameter, which: number | string, sql: string, depth = 0): ParameterValue {
  if (typeof value === "boolean") return value;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array || value instanceof Real)
    return toSqlValue(value, which, sql);
  if (Array.isArray(value)) {
    if (depth === limits.arrayDepth) throw noValue(which, sql, `an array that is nested more than ${depth} deep`);
    const items = Array.from(value as (Parameter | undefined)[], (item = null) =>
      toParameterValue(item, which, sql, depth + 1),
    );
    return { type: "array", items };
  }
  if (isDate(value)) {
    if (Number.isNaN(value.getTime())) throw noValue(which, sql, "an invalid date");
    return { type: "timestamp", text: timestampOf(value) };
  }
  // node-postgres lets a class say how it is sent, as that of its intervals does.
  if ("toPostgres" in value && typeof value.toPostgres === "function")
    return toSqlValue((value as { toPostgres(): PlainParameter }).toPostgres(), which, sql);
  // The MariaDB driver would put what it returns into the statement as SQL.
  if ("toSqlString" in value) throw noValue(which, sql, "an object with toSqlString");
  const typed =
    value instanceof Decimal
      ? ({ type: "decimal", text: value.digits } as const)
      : ({ type: "json", text: jsonOf(value, which, sql) } as const);
  const mistake = mistakeInText(typed);
  if (mistake === null) return typed;
  throw new NemconError("INVALID_REQUEST", `Parameter ${which} of "${sql}": ${mistake}.`);
}

function jsonOf(value: object, which: number | string, sql: string): string {
  // JSON would be {} for a Map, a promise, an ArrayBuffer and the like.
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (kind !== "Object" && !("toJSON" in value)) throw noValue(which, sql, `an object of the class ${kind}`);
  try {
    return jsonOfProgram(value) ?? "null";
  } catch (cause) {
    throw new NemconError("INVALID_REQUEST", `Parameter ${which} of "${sql}" can't be written as JSON.`, { cause });
  }
}

/** A boolean becomes 0 or 1. @param which the parameter's number, from 1, or its name */
export function toSqlValue(value: PlainParameter, which: number | string, sql: string): SqlValue {
  if (typeof value === "number" && Number.isSafeInteger(value)) return BigInt(value);
  const plain = value instanceof Real ? value.value : value;
  if (typeof plain === "boolean") return plain ? 1n : 0n;
  if (typeof plain === "bigint" && BigInt.asIntN(64, plain) !== plain)
    throw new NemconError(
      "INVALID_REQUEST",
      `Parameter ${which} of "${sql}" is ${plain}, which has more than 64 bits. Send it as decimal("${plain}").`,
    );
  const known = plain === null || plain instanceof Uint8Array || ["number", "bigint", "string"].includes(typeof plain);
  if (known && !Number.isNaN(plain)) return plain;
  throw noValue(which, sql, known ? "NaN" : typeof plain);
}

function noValue(which: number | string, sql: string, what: string): NemconError {
  return new NemconError("INVALID_REQUEST", `Parameter ${which} of "${sql}" is ${what}, which is not an SQL value.`);
}

export function valueFrom(value: SqlValue, bigints: boolean): Value {
  if (typeof value === "bigint") {
    const number = Number(value);
    return bigints || !Number.isSafeInteger(number) ? value : number;
  }
  // A copy, since protobuf returns a view that would keep the whole message in memory.
  return value instanceof Uint8Array ? new Uint8Array(value) : value;
}
