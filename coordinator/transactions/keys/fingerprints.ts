/** What the home of an interactive transaction's key stores in place of the hash of a submit's request. */

import { hash } from "node:crypto";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { limits, type TransactionKey } from "../../../runtime/base/values/index.ts";

/** A key with a payload is stored even if its branch changes nothing. A fingerprint follows this byte. */
export const AT_HOME = Uint8Array.of(1);
const FINGERPRINT_BYTES = 16;

/** @param text empty: none @throws NemconError INVALID_REQUEST */
export function withFingerprint(key: TransactionKey | null, text: string): TransactionKey | null {
  if (text === "") return key;
  if (key === null) throw new NemconError("INVALID_REQUEST", "A fingerprint needs an idempotency key.");
  if (text.length > limits.keyValueLength)
    throw new NemconError(
      "INVALID_REQUEST",
      `The fingerprint has ${text.length} characters, and it may have at most ${limits.keyValueLength}. Send a hash of it.`,
    );
  return { ...key, fingerprint: hash("sha256", text, "buffer").subarray(0, FINGERPRINT_BYTES) };
}

export function payloadAtHome({ fingerprint }: TransactionKey): Uint8Array {
  return fingerprint === undefined ? AT_HOME : Uint8Array.of(...AT_HOME, ...fingerprint);
}

/** The hash of a submit has another length. @returns null: it is such a hash */
export function storedAtHome(payload: Uint8Array): Pick<TransactionKey, "fingerprint"> | null {
  if (payload.length === AT_HOME.length + FINGERPRINT_BYTES) return { fingerprint: payload.subarray(AT_HOME.length) };
  return Buffer.compare(payload, AT_HOME) === 0 ? {} : null;
}

/** A key without a fingerprint matches every request, so that an application can begin to send them at any time. */
export function differ(one: Uint8Array | undefined, other: Uint8Array | undefined): boolean {
  return one !== undefined && other !== undefined && Buffer.compare(one, other) !== 0;
}
