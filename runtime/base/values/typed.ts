/** The texts of parameters that are sent with their type. They come from callers, and some are written into statements. */

import { isTooDeep, TOO_DEEP } from "./json/values.ts";
import type { TypedText } from "./values.ts";

const DECIMAL = /^-?\d{1,1000}(\.\d{1,1000})?$/;
/** RFC 3339, which may lack the offset; and as PostgreSQL writes years before 1 and after 9999. */
const TIMESTAMP = /^(?<day>\d{4,6}-\d\d-\d\d)[T ](?<time>\d\d:\d\d:\d\d(\.\d{1,9})?)(Z|[+-]\d\d:\d\d)?(?<era> BC)?$/;

/** What was expected in place of the text; null: it is of its type. */
export function mistakeInText({ type, text }: TypedText): string | null {
  switch (type) {
    case "decimal":
      return DECIMAL.test(text) ? null : "expected a decimal like -12.50";
    case "timestamp":
      return TIMESTAMP.test(text) ? null : "expected a timestamp like 2026-01-31T12:00:00.000+01:00";
    case "json":
      if (isTooDeep(text)) return TOO_DEEP;
      try {
        JSON.parse(text);
        return null;
      } catch {
        return "expected JSON";
      }
    default:
      return type satisfies never;
  }
}

/** A timestamp as its clock shows it, without the offset: `2026-01-31 12:00:00.000`. null: it is before the year 1. */
export function wallClockOf(timestamp: string): string | null {
  const { day, time, era } = TIMESTAMP.exec(timestamp)?.groups ?? {};
  return day === undefined || era !== undefined ? null : `${day} ${time}`;
}

/** A date in this process's time zone, as node-postgres and the MariaDB driver send it. */
export function timestampOf(date: Date): string {
  const digits = (number: number, width = 2): string => String(number).padStart(width, "0");
  const [year, offset] = [date.getFullYear(), -Math.trunc(date.getTimezoneOffset())];
  const day = `${digits(year < 1 ? 1 - year : year, 4)}-${digits(date.getMonth() + 1)}-${digits(date.getDate())}`;
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map((each) => digits(each)).join(":");
  const zone = `${offset < 0 ? "-" : "+"}${digits(Math.trunc(Math.abs(offset) / 60))}:${digits(Math.abs(offset) % 60)}`;
  return `${day}T${time}.${digits(date.getMilliseconds(), 3)}${zone}${year < 1 ? " BC" : ""}`;
}
