/**
 * The header beside a ticket, by which a busy callee orders its queue, and learns whether it may answer early, and whether
 * the transaction has a key (docs/reference/tickets.md).
 */

export const CALL_HEADER = "Nemcon-Call";
export const PART_HEADER = "Nemcon-Part";
/** The value of that header by which a callee says that it has invited nobody. */
export const ALONE = "alone";

export interface CallProgress {
  /** How far the transaction has got: 1 for its first call, and one more for each later or nested call. */
  readonly step: number;
  /** The time after which the caller gives up; Infinity: it is not known. */
  readonly leftMs: number;
  /** `asked`: the caller reads the header Nemcon-Part. `early`: the callee may also answer while its PREPARE is under way. */
  readonly part?: "asked" | "early" | undefined;
  /** Whether the transaction commits once however often it is asked for, so that a call's Idempotency-Key may be ignored. */
  readonly isKeyed?: boolean;
}

/** Each step gets a share of a callee's pool, so their number is limited. */
const LAST_STEP = 16;
const LONGEST_MS = 999_999_999;

export function callHeader({ step, leftMs, part, isKeyed }: CallProgress): string {
  const progress = leftMs > LONGEST_MS ? `step=${step}` : `step=${step}, left-ms=${Math.ceil(leftMs)}`;
  return `${progress}${part === undefined ? "" : `, part=${part}`}${isKeyed ? ", keyed=1" : ""}`;
}

/** A missing or malformed field has its default, and unknown fields are left to later releases. */
export function progressIn(header: unknown): CallProgress {
  const text = typeof header === "string" ? header : "";
  const step = /(?:^|, *)step=([1-9]\d{0,8})(?:,|$)/.exec(text)?.[1] ?? 1;
  const leftMs = /(?:^|, *)left-ms=(\d{1,9})(?:,|$)/.exec(text)?.[1] ?? Number.POSITIVE_INFINITY;
  const part = /(?:^|, *)part=(asked|early)(?:,|$)/.exec(text)?.[1] as CallProgress["part"];
  const isKeyed = /(?:^|, *)keyed=1(?:,|$)/.test(text);
  return {
    step: Math.min(Number(step), LAST_STEP),
    leftMs: Number(leftMs),
    ...(part && { part }),
    ...(isKeyed && { isKeyed }),
  };
}
