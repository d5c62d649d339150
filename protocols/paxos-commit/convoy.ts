/** What a promise for a convoy's member means to a leader, once it knows the convoy's decision (protocols §C.10). */

import type { Message } from "../message.ts";
import type { Decision } from "../transaction.ts";

export type ConvoyPromise = Message & { readonly kind: "convoy-promise" };

/** @returns the message that the member's machine gets in its place */
export function promiseAfter({ ballot }: ConvoyPromise, ofConvoy: Decision): Message {
  if (ofConvoy === "commit") return { kind: "forgotten", decision: "commit" };
  return { kind: "phase-1b", ballot, membership: null, casts: [], star: null, words: [] };
}
