/** The content of a submit, packed once in the form that participants read. */

import { packWork } from "../../../runtime/base/values/index.ts";
import type { AnswerWhen, BranchRequest } from "../../../runtime/api/index.ts";

export interface Work {
  readonly protocol: string;
  readonly branches: readonly BranchRequest<Uint8Array>[];
  /** How long votes may take, in milliseconds; null: the time left until the deadline. */
  readonly timeoutMs: number | null;
  /** An id that the coordinator gave out before, under which the transaction may have begun; null: a new id. */
  readonly transaction: string | null;
  /** The idempotency key; empty: none. */
  readonly key: string;
  readonly answerWhen: AnswerWhen | undefined;
  /** An upper bound for the size of the request in a message. */
  readonly sizeBytes: number;
}

/** Upper bounds for the ids, times, tags and lengths in a request, and in a branch. */
const REQUEST_BYTES = 128;
const BRANCH_BYTES = 16;
/** The most bytes of a character in UTF-8 for one JavaScript code unit. */
const CHARACTER_BYTES = 3;

export function workOf(
  protocol: string,
  branches: readonly BranchRequest[],
  {
    timeoutMs = null,
    transaction = null,
    key = "",
    answerWhen,
  }: Partial<Pick<Work, "timeoutMs" | "transaction" | "key" | "answerWhen">> = {},
): Work {
  let sizeBytes = REQUEST_BYTES + (protocol.length + key.length) * CHARACTER_BYTES;
  const packed = branches.map(({ participant, operations }) => {
    const work = packWork(operations);
    sizeBytes += BRANCH_BYTES + participant.length * CHARACTER_BYTES + work.length;
    return { participant, operations: work };
  });
  return { protocol, branches: packed, sizeBytes, timeoutMs, transaction, key, answerWhen };
}
