/** Packing 1, in which the library of release 55c67ae sends a branch's statements and gets their results. */

import type * as proto from "../../../proto/gen/index.ts";
import { NemconError, newerFormatText } from "../../../runtime/errors/index.ts";
import { Reader, UnreadableBytes } from "../../../runtime/packing/index.ts";
import { packResults, readValue, type SqlOperation } from "../../../runtime/values/index.ts";
import { unknown, type TransactionOutcome } from "../../index.ts";
import { outcomeMessage } from "../messages.ts";

const PACKING = 1;

/**
 * @param packing what the request says
 * @returns null if the branch's operations are not packed
 * @throws NemconError VERSION_MISMATCH, INVALID_REQUEST
 */
export function packedOperationsOf(
  branch: proto.SubmitRequest__Output["branches"][number],
  packing: number,
): SqlOperation[] | null {
  const { participant, operations, packedOperations } = branch;
  if (packing > PACKING)
    throw new NemconError("VERSION_MISMATCH", newerFormatText("The request's packing", packing, PACKING));
  if ((packing === PACKING ? operations : packedOperations).length > 0)
    throw invalid(participant, "packing 1 goes with packed_operations, and 0 with operations");
  if (packing !== PACKING) return null;
  const from = new Reader(packedOperations);
  try {
    return from.list(() => readStatement(from));
  } catch (thrown) {
    throw thrown instanceof UnreadableBytes ? invalid(participant, thrown.message) : thrown;
  }
}

/** The outcome of a submit, with its results in the form that the request had. */
export function outcomeMessageIn(packing: number, outcome: TransactionOutcome): proto.Outcome {
  if (packing !== PACKING || outcome.kind !== "committed") return outcomeMessage(outcome);
  const branches = Object.entries(outcome.results).map(([participant, results]) => ({
    participant,
    packedResults: packResults(results),
  }));
  return { ...outcomeMessage({ ...outcome, results: {} }), branches };
}

/** That library gives up at a reason that it does not know. After an outcome that is pending, it asks again. */
export function refusalIn(
  packing: number | undefined,
  transaction: string | null,
  error: NemconError,
): NemconError | TransactionOutcome<never> {
  return packing === PACKING && error.reason === "NOT_CONFIRMED" ? unknown(transaction, error.message) : error;
}

function readStatement(from: Reader): SqlOperation {
  const [statement, expect, isNamed] = [from.text(), from.varint(), from.byte() === 1];
  const parameters = isNamed
    ? Object.fromEntries(from.list(() => [from.text(), readValue(from)] as const))
    : from.list(() => readValue(from));
  return { kind: "sql", statement, parameters, expectRows: expect === 0 ? null : expect - 1 };
}

function invalid(participant: string, why: string): NemconError {
  return new NemconError("INVALID_REQUEST", `The operations of ${participant} can't be read: ${why}.`);
}
