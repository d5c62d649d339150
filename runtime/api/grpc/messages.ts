/** Conversion between outcomes, states and work, and the messages of proto/nemcon/v1. */

import type * as proto from "../../../proto/gen/index.ts";
import type { AbortReason } from "../../../protocols/index.ts";
import type { OperationResult } from "../../base/values/index.ts";
import { aborted, unknown, type TransactionOutcome, type TransactionStatus } from "../index.ts";
import { resultFromProto, resultToProto } from "./operations.ts";

export function outcomeMessage(outcome: TransactionOutcome): proto.Outcome {
  const { transaction, kind } = outcome;
  switch (kind) {
    case "committed": {
      const { heuristic, detail = "", returned: value = "" } = outcome;
      return {
        transaction: outcome.transaction,
        kind: "OUTCOME_KIND_COMMITTED",
        heuristic,
        detail,
        value,
        branches: branchesOf(outcome.results),
      };
    }
    case "aborted": {
      const { reason, detail, participant, sqlState, errorNumber = 0, constraint = "" } = outcome;
      return {
        transaction: outcome.transaction,
        kind: "OUTCOME_KIND_ABORTED",
        reason,
        detail,
        participant: participant ?? "",
        ...(sqlState !== undefined && { sqlState, errorNumber, constraint }),
      };
    }
    case "forgotten": {
      const detail = "finished so long ago that the outcome is no longer kept";
      return { transaction: outcome.transaction, kind: "OUTCOME_KIND_FORGOTTEN", detail };
    }
    case "unknown":
      return { transaction: transaction ?? "", kind: "OUTCOME_KIND_PENDING", detail: outcome.detail };
    default:
      return kind satisfies never;
  }
}

function branchesOf(results: Readonly<Record<string, readonly OperationResult[]>>): proto.BranchResult[] {
  return Object.entries(results).map(([participant, own]) => ({ participant, results: own.map(resultToProto) }));
}

export function outcomeFrom(message: proto.Outcome__Output): TransactionOutcome {
  const { transaction, detail, heuristic, kind } = message;
  switch (kind) {
    case "OUTCOME_KIND_COMMITTED": {
      const results: Record<string, readonly OperationResult[]> = {};
      for (const branch of message.branches) results[branch.participant] = branch.results.map(resultFromProto);
      const { value } = message;
      const committed = { kind: "committed", transaction, results, heuristic } as const;
      return { ...committed, ...(detail === "" ? {} : { detail }), ...(value === "" ? {} : { returned: value }) };
    }
    case "OUTCOME_KIND_ABORTED":
      // A later version of the coordinator may send reasons that this version does not list.
      return aborted(transaction, message.reason as AbortReason, detail, message.participant || null);
    case "OUTCOME_KIND_FORGOTTEN":
      return { kind: "forgotten", transaction };
    case "OUTCOME_KIND_PENDING":
    case "OUTCOME_KIND_UNSPECIFIED":
      return unknown(transaction, detail);
    default:
      return kind satisfies never;
  }
}

export function transactionMessage({
  startedAt,
  endedAt,
  participants,
  ...status
}: TransactionStatus): proto.Transaction {
  return {
    ...status,
    participants: [...participants],
    startedAtMs: startedAt?.getTime() ?? 0,
    endedAtMs: endedAt?.getTime() ?? 0,
  };
}

export function statusFrom({ startedAtMs, endedAtMs, ...message }: proto.Transaction__Output): TransactionStatus {
  const { state, reason, key, caller, ...rest } = message;
  return {
    ...rest,
    ...(key !== "" && { key }),
    ...(caller !== "" && { caller }),
    // A later version of the coordinator may send states and reasons that this version does not list.
    state: state as TransactionStatus["state"],
    reason: reason as TransactionStatus["reason"],
    startedAt: dateOf(startedAtMs),
    endedAt: dateOf(endedAtMs),
  };
}

function dateOf(ms: string): Date | null {
  return ms === "0" ? null : new Date(Number(ms));
}
