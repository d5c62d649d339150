/** Converts what a coordinator knows of a transaction to the status that users see. */

import {
  READ_DETAIL,
  type Answer,
  type OutcomeRow,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { TransactionStatus } from "../../runtime/api/index.ts";
import type { OpenTransaction } from "./open-transactions.ts";

/** How a transaction ends that a coordinator began for itself, to read in a branch. */
export const READ = { reason: "CANCELLED", detail: READ_DETAIL, participant: null } as const;

/** @param ms calendar milliseconds; 0: not known */
export function dateOf(ms: number): Date | null {
  return ms === 0 ? null : new Date(ms);
}

export function unknownTransaction(id: TransactionId): NemconError {
  return new NemconError("UNKNOWN_TRANSACTION", `No transaction ${id} was ever begun here.`);
}

export function statusOfOpen({ id, protocol, sinceMs, branches }: OpenTransaction): TransactionStatus {
  return {
    transaction: id,
    protocol,
    state: "active",
    reason: "",
    detail: "",
    participants: [...branches.keys()],
    startedAt: dateOf(sinceMs),
    endedAt: null,
    settled: false,
  };
}

export function statusOfClosed(
  id: TransactionId,
  protocol: ProtocolName,
  closed: OutcomeRow,
  atMs: number,
): TransactionStatus {
  const state = closed.outcome === "read-only" ? "committed" : closed.outcome;
  return {
    transaction: id,
    protocol,
    state,
    reason: closed.reason ?? "",
    detail: closed.detail,
    participants: closed.participants,
    startedAt: null,
    endedAt: dateOf(atMs),
    settled: closed.outcome === "heuristic" && closed.until !== "acknowledged",
  };
}

export function statusOfAnswer(id: TransactionId, answer: Answer): TransactionStatus {
  const base = {
    transaction: id,
    protocol: "",
    reason: "",
    detail: "",
    participants: [],
    startedAt: null,
    endedAt: null,
    settled: false,
  } as const;
  switch (answer.outcome) {
    case "committed":
      return { ...base, state: answer.heuristic ? "heuristic" : "committed" };
    case "aborted":
      return { ...base, state: "aborted", reason: answer.reason, detail: answer.detail };
    case "pending":
      return { ...base, state: answer.state, participants: answer.participants, detail: answer.waitingFor ?? "" };
    case "forgotten":
      return { ...base, state: "forgotten" };
    case "not-mine":
    case "unknown":
      throw unknownTransaction(id);
    default:
      throw new NemconError("INTERNAL", `no answer is called ${JSON.stringify(answer satisfies never)}`);
  }
}
