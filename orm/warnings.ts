/** Warnings for a service's log, where no caller would show them. docs/use/aborts.md#warnings lists their codes. */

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
 */
export function warnOnce(code: string, text: string, cause = ""): void {
  const { texts } = currentMinute(`${code} ${cause}`);
  if (texts.size === MOST_PER_MINUTE || texts.has(text)) return;
  texts.add(text);
  const notice = texts.size === MOST_PER_MINUTE ? " (Further such warnings are dropped for up to a minute.)" : "";
  process.emitWarning(text + notice, { type: "NemconWarning", code });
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
