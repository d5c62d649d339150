/** The error class for everything that can go wrong in operation. Aborts are values, and defects are assertions. */

import type { Code, ExitCode } from "./codes.ts";
import { isError, shareAcrossCopies } from "./identity.ts";
import { isReason, reasons, type Reason } from "./reasons.ts";

export interface ErrorOptions {
  /** After how many milliseconds to try again; only for retryable reasons. */
  readonly retryAfterMs?: number;
  readonly cause?: unknown;
  /** Facts for programs that are also in the message: an address, a path, an id. */
  readonly details?: Readonly<Record<string, string>>;
}

/** The domain of `google.rpc.ErrorInfo` for all reasons. */
export const errorDomain = "nemcon";

export class NemconError extends Error {
  static {
    shareAcrossCopies(this, "NemconError");
  }

  override readonly name = "NemconError";
  readonly reason: Reason;
  readonly retryAfterMs: number | null;
  readonly details: Readonly<Record<string, string>>;

  /** @param message says what happened, why, and what to do */
  constructor(reason: Reason, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.reason = reason;
    this.retryAfterMs = options.retryAfterMs ?? null;
    this.details = options.details ?? {};
  }

  /** The gRPC status code. */
  get code(): Code {
    return reasons[this.reason].code;
  }

  get exitCode(): ExitCode {
    return reasons[this.reason].exit;
  }

  /** true: the same request may succeed later. Nothing of it was begun, unless a connection was lost meanwhile. */
  get retryable(): boolean {
    return reasons[this.reason].retryable;
  }

  static is(thrown: unknown, reason?: Reason): thrown is NemconError {
    return thrown instanceof NemconError && (reason === undefined || thrown.reason === reason);
  }

  /** Converts any exception. An unexpected one becomes INTERNAL, with the original as its cause. */
  static from(thrown: unknown): NemconError {
    if (thrown instanceof NemconError) return thrown;
    const what = isError(thrown) ? `${thrown.name}: ${thrown.message}` : String(thrown);
    return new NemconError("INTERNAL", `${what}. This is a defect of nemcon; please report it.`, { cause: thrown });
  }

  /** Rebuilds an error that another node sent. A reason that this version does not know becomes INTERNAL. */
  static fromWire(reason: string, message: string, options: ErrorOptions = {}): NemconError {
    if (isReason(reason)) return new NemconError(reason, message, options);
    return new NemconError("INTERNAL", `${message} (${reason}, a reason that this version does not know)`, options);
  }
}
