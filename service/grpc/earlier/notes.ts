/**
 * Coordinators before 0.3.0 hash the notes of packed work with a keyed request, and later ones do not, so that each would
 * refuse the other's as KEY_REUSED. A request that comes as a protobuf message has the same hash at all of them.
 */

import type * as proto from "../../../proto/gen/index.ts";
import { NemconError } from "../../../runtime/errors/index.ts";
import { operationToProto } from "../operations.ts";
import { packWithoutNotes, unpackWork } from "../../../runtime/values/index.ts";
import { outcomeFrom } from "../messages.ts";
import type { TaggedAnswer, TaggedSubmit } from "../packed.ts";

/** @returns null: it has no key or no notes, and may be sent packed */
export function asPlainMessage({ tag, request }: TaggedSubmit): proto.SubmitStreamRequest | null {
  if (request.key === "") return null;
  const works = request.branches.map((branch) => ({ ...branch, read: unpackWork(branch.operations).operations }));
  if (works.every(({ operations, read }) => packWithoutNotes(read).length === operations.length)) return null;
  const branches = works.map(({ participant, read }) => ({ participant, operations: read.map(operationToProto) }));
  const submit = { ...request, transaction: request.transaction ?? "", answerWhen: request.answerWhen ?? "", branches };
  return { submits: [{ tag, submit }] };
}

/** After such a message a coordinator answers all submits of the stream in this form. */
export function plainAnswerFrom({ tag, outcome, refusal }: proto.TaggedAnswer__Output): TaggedAnswer {
  if (outcome) return { tag, answer: outcomeFrom(outcome) };
  const { reason = "", message = "The answer is empty.", retryAfterMs = 0 } = refusal ?? {};
  return { tag, answer: NemconError.fromWire(reason, message, retryAfterMs > 0 ? { retryAfterMs } : {}) };
}
