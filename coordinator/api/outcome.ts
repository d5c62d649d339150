/** Converts the engine's answers to outcomes for callers. Participants packed the results, which may be unreadable. */

import type { Answer, NodeId, TransactionId } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { UnreadableBytes } from "../../runtime/base/packing/index.ts";
import { limits, unpackResults, type OperationResult } from "../../runtime/base/values/index.ts";
import { aborted, unknown, type TransactionOutcome } from "../../runtime/api/index.ts";

export const UNDECIDED = "not decided yet; ask for the outcome by the transaction's id";

/** Results are not stored, and with acceptors only one of them gets large ones: it may have died with them. */
const LOST = "it committed, and what its operations returned is no longer known: read the data again";

/**
 * The outcome with packed results.
 *
 * @param branches how many branches were submitted, each of which returns something: the caller gets all or nothing
 */
export function outcomeOf(
  transaction: TransactionId,
  answer: Answer,
  branches: number = 0,
): TransactionOutcome<Uint8Array> {
  switch (answer.outcome) {
    case "committed": {
      const { heuristic } = answer;
      const [results, sizeBytes] = [Object.fromEntries(answer.results), sizeBytesOf(answer.results)];
      const missing = answer.results.size < branches ? LOST : excessOf(sizeBytes);
      const outcome = { kind: "committed", transaction, results: missing === null ? results : {}, heuristic } as const;
      if (missing === null && answer.detail === undefined) return outcome;
      return { ...outcome, detail: [missing, answer.detail].filter(Boolean).join("; ") };
    }
    case "aborted":
      return aborted(transaction, answer.reason, answer.detail, answer.participant);
    case "forgotten":
      return { kind: "forgotten", transaction };
    case "pending":
      return unknown(transaction, (answer.state === "heuristic" ? answer.waitingFor : undefined) ?? UNDECIDED);
    case "unknown":
    case "not-mine":
      return unknown(transaction, UNDECIDED);
    default:
      return answer satisfies never;
  }
}

/**
 * Unpacks the results. If those of a branch can't be read, they are left out and the detail names the branch: the
 * transaction is committed all the same.
 */
export function unpacked(outcome: TransactionOutcome<Uint8Array>): TransactionOutcome {
  if (outcome.kind !== "committed") return outcome;
  const results: Record<NodeId, readonly OperationResult[]> = {};
  const unread: NodeId[] = [];
  for (const [participant, packed] of Object.entries(outcome.results)) {
    const own = read(packed);
    results[participant] = own ?? [];
    if (own === null) unread.push(participant);
  }
  if (unread.length === 0) return { ...outcome, results };
  const details = [`what ${unread.join(", ")} returned can't be read`, outcome.detail];
  return { ...outcome, results, detail: details.filter(Boolean).join("; ") };
}

/** @throws NemconError INTERNAL */
export function resultsOf(participant: NodeId, packed: Uint8Array): readonly OperationResult[] {
  const results = read(packed);
  if (results !== null) return results;
  throw new NemconError(
    "INTERNAL",
    `${participant} ran the operations, but their results can't be read. Abort the transaction, and check which software ${participant} runs.`,
  );
}

export function sizeBytesOf(packed: ReadonlyMap<NodeId, Uint8Array>): number {
  let sizeBytes = 0;
  for (const result of packed.values()) sizeBytes += result.length;
  return sizeBytes;
}

/** The text that replaces results too large for a message; null: they fit. */
function excessOf(bytes: number): string | null {
  const most = limits.resultBytesPerTransaction;
  if (bytes <= most) return null;
  return `the results were left out: they have ${bytes} bytes, and those of all branches together may have at most ${most}`;
}

function read(packed: Uint8Array): readonly OperationResult[] | null {
  try {
    return unpackResults(packed);
  } catch (thrown) {
    if (thrown instanceof UnreadableBytes) return null;
    throw thrown;
  }
}
