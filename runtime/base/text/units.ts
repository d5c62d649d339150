/** Durations and sizes with their units: `5s`, `1m30s`, `32MB`. */

const MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION = /(\d+(?:\.\d+)?) ?(ms|min|[smhd]) ?/gy;
/** A kilobyte has 1024 bytes, as in the configurations of PostgreSQL and MariaDB. */
const SIZE = /^(\d+(?:\.\d+)?) ?(?:B|([KMGT])(?:i?B|i)?)$/i;

/** @returns null: the text is neither digits alone nor a duration, or gives no whole number */
export function millisecondsIn(text: string): number | null {
  if (/^\d+$/.test(text)) return Number(text);
  const parts = [...text.matchAll(DURATION)];
  if (text === "" || parts.map(([part]) => part).join("") !== text) return null;
  const sum = parts.reduce((before, [, number, unit = ""]) => before + Number(number) * (MS[unit] ?? 0), 0);
  // As doubles, 1.1 * 1000 is not quite 1100.
  return Math.abs(sum - Math.round(sum)) < 0.0001 ? Math.round(sum) : null;
}

/** @returns null: the text is neither digits alone nor a size */
export function bytesIn(text: string): number | null {
  if (/^\d+$/.test(text)) return Number(text);
  const [, number, prefix = "B"] = SIZE.exec(text) ?? [];
  return number === undefined ? null : Math.round(Number(number) * 1024 ** "BKMGT".indexOf(prefix.toUpperCase()));
}
