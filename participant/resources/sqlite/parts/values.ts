/** Values on their way between the participant and an application's connection, whose driver passes only text unchanged. */

import { isUtf8 } from "node:buffer";
import type { SqlValue } from "../../../../runtime/base/values/index.ts";
import { refused } from "../../../sql/refusal.ts";
import type { Affinity } from "../statements/schema.ts";

/** Only a math function shows the sign of a zero: the angle of 0.0 is pi, and that of -0.0 is -pi. */
const ANGLE = "/*sign*/atan2";

/**
 * SQL for the text of a real zero in a column. A column without a type keeps its sign, and since SQLite 3.55 all others do.
 *
 * @param hasAngle whether the query passes `withKnownFunctions`. If not, the zero is read as 0.0
 */
function zeroSql(value: string, affinity: Affinity | undefined, hasAngle: boolean): string | null {
  // These turn 0.0 into an integer.
  if (affinity === "integer" || affinity === "numeric") return "',z-3'";
  if (!hasAngle || (affinity !== "blob" && affinity !== "real")) return null;
  const angle = `CAST(${ANGLE}(${value},-1) AS INTEGER)`;
  // An unknown sign is refused only without a type. In a REAL column it is taken for 0.0, as it is before SQLite 3.55.
  return affinity === "blob" ? `',z'||${angle}` : `iif(${angle}<0,',z-3',',z3')`;
}

/**
 * SQL for the text of these values, each after a comma. SQLite's `quote` would cut a text at a NUL, and round doubles.
 *
 * @param affinities those of the columns whose zeros are read with their signs
 */
export function valuesSql(
  expressions: readonly string[],
  affinities: readonly Affinity[] = [],
  hasAngle = false,
): string {
  const textOf = (value: string, at: number): string => {
    const digits = `printf(',r%!.20e',${value})`;
    const zero = zeroSql(value, affinities[at], hasAngle);
    const real = zero === null ? digits : `iif(${value}=0,${zero},${digits})`;
    return `CASE typeof(${value}) WHEN 'integer' THEN ',i'||${value} WHEN 'null' THEN ',n' WHEN 'real' THEN ${real} WHEN 'text' THEN ',t'||hex(${value}) ELSE ',b'||hex(${value}) END`;
  };
  return expressions.map(textOf).join("||");
}

/** SQL for the text of a query that also compiles in an SQLite without math functions. Each zero has the angle 0 there. */
export function withKnownFunctions(query: string): string {
  return `replace(${query}, '${ANGLE}', iif(sqlite_compileoption_used('ENABLE_MATH_FUNCTIONS'), 'atan2', 'nullif'))`;
}

/** Reads what `valuesSql` has produced. @throws Refusal */
export function parseValues(text: string): SqlValue[] {
  return text.split(",").slice(1).map(parseValue);
}

/** Whether two values of `valuesSql` are the same. Versions of SQLite print the last digits of a real differently. */
export function areSameValues(a = "", b = ""): boolean {
  return a === b || (a.startsWith("r") && b.startsWith("r") && parseValue(a) === parseValue(b));
}

export function unreadableRows(): Error {
  return refused("The part's rows can't be read. Send the text that its last statement has returned, unchanged.");
}

function parseValue(text: string): SqlValue {
  const digits = text.slice(1);
  if (text === "n") return null;
  if (text === "z3" || text === "z-3") return text === "z3" ? 0 : -0;
  if (text === "z0")
    throw refused(
      "The request wrote a row with 0.0 in a column without a type, and its SQLite lacks the math functions that tell 0.0 from -0.0. Give the column the type REAL.",
    );
  if (/^i-?\d{1,19}$/.test(text)) return BigInt.asIntN(64, BigInt(digits));
  if (/^r-?(Inf|\d\.\d+e[+-]\d+)$/.test(text)) return Number(digits.replace("Inf", "Infinity"));
  const bytes = Buffer.from(digits, "hex");
  if (!/^[bt]/.test(text) || 2 * bytes.length !== digits.length) throw unreadableRows();
  if (text.startsWith("b")) return bytes;
  if (!isUtf8(bytes)) throw refused("The request wrote text that is not UTF-8, which nemcon can't record. Use a BLOB.");
  return bytes.toString();
}

/** SQL for exactly this value. */
export function literalOf(value: SqlValue): string {
  if (value === null) return "NULL";
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number") return realLiteral(value);
  const blob = `x'${Buffer.from(value).toString("hex")}'`;
  return typeof value === "string" ? `CAST(${blob} AS TEXT)` : blob;
}

/** SQLite's parser may round decimal digits wrongly, while an integer times powers of two is exact. */
function realLiteral(value: number): string {
  if (!Number.isFinite(value)) return value < 0 ? "-9e999" : "9e999";
  if (Object.is(value, -0)) return "0.0*-1";
  let mantissa = value;
  let exponent = 0;
  for (; !Number.isInteger(mantissa); exponent -= 1) mantissa *= 2;
  for (; !Number.isSafeInteger(mantissa); exponent += 1) mantissa /= 2;
  let sql = `CAST(${mantissa} AS REAL)`;
  for (let bits = Math.abs(exponent); bits > 0; bits -= 62)
    sql += `${exponent < 0 ? "/" : "*"}${2n ** BigInt(Math.min(bits, 62))}`;
  return sql;
}
