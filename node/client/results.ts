/** How a client gives results: with the same few kinds of values for all databases, or as the databases' drivers do. */

// package.json has the version of pg-types that pg has, since a later one gives other values than pg does.
import pgTypes from "pg-types";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  Result,
  resultFrom,
  valueFrom,
  type OperationResult,
  type SqlValue,
  type Value,
} from "../../runtime/base/values/index.ts";

export type ResultReader = (result: OperationResult) => Result;

export interface ResultOptions {
  /** true: every INTEGER is returned as a bigint. Default: only those that a number can't hold exactly. */
  readonly bigint?: boolean;
  /**
   * `native`: results of PostgreSQL, MariaDB and MySQL have the values that node-postgres and the MariaDB driver give, such
   * as booleans, dates and parsed JSON. Name their types with `objects<Row>()`. Default: `portable`, the kinds of `Value`.
   */
  readonly values?: "portable" | "native";
}

/** @throws NemconError INVALID_REQUEST */
export function resultReader({ bigint = false, values = "portable" }: ResultOptions): ResultReader {
  if (values === "portable") return (result) => resultFrom(result, bigint);
  if (values !== "native")
    throw new NemconError(
      "INVALID_REQUEST",
      `The option values must be "portable" or "native", not "${String(values)}".`,
    );
  return (result) => {
    const { rowsAffected, columns, types = [] } = result;
    const readers = types.map((type) => mariadbReaders.get(type) ?? postgresReaderOf(type));
    const nativeOf = (value: SqlValue, at: number): unknown => {
      if (value instanceof Uint8Array) return Buffer.from(value);
      return value === null ? null : (readers[at] ?? ((plain) => valueFrom(plain, bigint)))(value);
    };
    return new Result(rowsAffected, columns, result.rows.map((row) => row.map(nativeOf)) as Value[][], result);
  };
}

type ValueReader = (value: bigint | number | string) => unknown;

/** The numbers of the types that node-postgres parses, by name. They are the same in every PostgreSQL. */
const oids: ReadonlyMap<string, number> = new Map([
  ...Object.entries(pgTypes.builtins).map(([name, oid]) => [name.toLowerCase(), oid] as const),
  ...Object.entries({ point: 600, _json: 199, _cidr: 651, _money: 791, _bool: 1000, _bytea: 1001, _int2: 1005 }),
  ...Object.entries({ _int4: 1007, _regproc: 1008, _text: 1009, _bpchar: 1014, _varchar: 1015, _int8: 1016 }),
  ...Object.entries({ _point: 1017, _float4: 1021, _float8: 1022, _oid: 1028, _macaddr: 1040, _inet: 1041 }),
  ...Object.entries({ _timestamp: 1115, _date: 1182, _time: 1183, _timestamptz: 1185, _interval: 1187 }),
  ...Object.entries({ _numeric: 1231, _timetz: 1270, _uuid: 2951, _jsonb: 3807, _numrange: 3907 }),
]);

function postgresReaderOf(type: string): ValueReader | undefined {
  if (type === "bool") return (value) => value !== 0n;
  const oid = oids.get(type);
  if (oid === undefined) return undefined;
  const parse = pgTypes.getTypeParser(oid) as (text: string) => unknown;
  return (value) => parse(Object.is(value, -0) ? "-0" : String(value));
}

/** In the time zone of this process. A date of zeros is null. */
function dateOf(value: bigint | number | string): Date | null {
  const [year = 0, month = 0, day = 0, hours = 0, minutes = 0, seconds = 0] = String(value).split(/\D/).map(Number);
  const milliseconds = Number(String(value).slice(20, 23).padEnd(3, "0"));
  return year + month + day === 0 ? null : new Date(year, month - 1, day, hours, minutes, seconds, milliseconds);
}

const jsonOf: ValueReader = (value) => JSON.parse(String(value)) as unknown;

/** MariaDB's types have names in upper case, and PostgreSQL's in lower case. */
const mariadbReaders: ReadonlyMap<string, ValueReader> = new Map<string, ValueReader>([
  ...["TINYINT", "SMALLINT", "MEDIUMINT", "INT", "YEAR"].map((type) => [type, Number] as const),
  ...["DATE", "DATETIME", "TIMESTAMP"].map((type) => [type, dateOf] as const),
  ["BIGINT", BigInt],
  ["BIT", (value) => value === 1n],
  ["SET", (value) => (value === "" ? [] : String(value).split(","))],
  ["JSON", jsonOf],
  ["GEOMETRY", jsonOf],
]);
