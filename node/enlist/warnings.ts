/** Warnings for a service's log, where no caller would show them. docs/use/aborts.md#warnings lists their codes. */

import { withoutTickets } from "../../runtime/base/values/index.ts";

const ID = /^[a-z][\w-]{0,62}\.[\da-z]{4,8}\.[\da-z]{8,11}(?:-[\da-z]{8})?$/i;

/** Texts with data in them must not fill the log, or the memory. */
const MOST_PER_MINUTE = 10;
const MINUTE_MS = 60_000;

interface Minute {
  readonly startMs: number;
  readonly texts: Set<string>;
}

const minutes = new Map<string, Minute>();

/**
 * Emits each text once a minute, and only a few texts of each code.
 *
 * @param cause one of a fixed set. Each cause has its own limit, so that a frequent cause does not hide a rare one
 * @param transaction the id of the one that the text is about. It does not make the text a new one
 */
export function warnOnce(code: string, text: string, cause = "", transaction = ""): void {
  const { texts } = currentMinute(`${code} ${cause}`);
  if (texts.size === MOST_PER_MINUTE || texts.has(text)) return;
  texts.add(text);
  const notice = texts.size === MOST_PER_MINUTE ? " (Further such warnings are dropped for up to a minute.)" : "";
  const named = idForLog(transaction) === null ? "" : ` (transaction ${transaction})`;
  process.emitWarning(withoutTickets(text) + named + notice, { type: "NemconWarning", code });
}

/** Anybody can send a ticket, so a log gets only what has the form of an id. */
export function idForLog(transaction = ""): string | null {
  return ID.test(transaction) ? transaction : null;
}

function currentMinute(key: string): Minute {
  const nowMs = performance.now();
  const known = minutes.get(key);
  if (known !== undefined && nowMs - known.startMs < MINUTE_MS) return known;
  const minute = { startMs: nowMs, texts: new Set<string>() };
  minutes.set(key, minute);
  return minute;
}

/** For tests, which share their process. */
export function forgetWarnings(): void {
  minutes.clear();
}
