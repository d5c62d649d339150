/** The decision on a branch of a journal that is lost, from what coordinators say about its transaction. */

import {
  isForced,
  isLost,
  isProtocolName,
  parseTransactionId,
  protocols,
  type Decision,
  type TransactionId,
} from "../protocols/index.ts";
import { CoordinatorStub } from "../runtime/net/grpc/index.ts";
import type { Security } from "../runtime/net/index.ts";

/** The part of a transaction's status that tells its decision. */
export interface ToldStatus {
  readonly state: string;
  readonly reason: string;
  readonly detail: string;
  readonly protocol: string;
  readonly participants: readonly string[];
}

/** How long a coordinator's answer may take, in milliseconds. */
const ANSWER_MS = 5_000;

/**
 * Returns null where the transaction is not decided yet, no longer known, or belongs to another coordinator.
 *
 * @param nodes the restored nodes of the service that may have prepared the branch. A coordinator that was restored
 * itself may not know their service, and then lists them by these names.
 */
export function decisionIn(
  told: ToldStatus | null,
  transaction: TransactionId,
  service: string,
  nodes: readonly string[] = [],
): Decision | null {
  if (told === null) return null;
  const { state, participants, reason, detail, protocol } = told;
  // An abort may wait for the acknowledgement of the very node that is lost.
  if (state === "aborted" || state === "aborting") return "abort";
  // The record of a heuristic outcome has the decision, unless an operator answered the clients before there was one, or
  // the result of a one-phase commit was lost.
  if (state === "heuristic") {
    const row = { outcome: state, detail } as const;
    return isForced(row) || isLost(row) ? null : reason === "" ? "commit" : "abort";
  }
  if (state !== "committed" && state !== "committing") return null;
  // A branch that voted read-only takes no part in the decision, whatever a late copy of its request left behind. Where
  // acceptors decide there is no such vote, and a coordinator that asked them may not know all participants.
  const isDecidedByAcceptors =
    (parseTransactionId(transaction)?.group ?? "") !== "" ||
    (isProtocolName(protocol) && protocols[protocol].acceptor !== null);
  const hasTakenPart = participants.some((name) => name === service || nodes.includes(name));
  return isDecidedByAcceptors || hasTakenPart ? "commit" : "abort";
}

/**
 * Asks as a client does. An inquiry over the link would be answered "abort": the node that asks has a new name, which
 * is not among the transaction's participants.
 *
 * @param coordinators their addresses
 * @returns null: none of them tells a decision
 */
export async function askDecision(
  { coordinators, security }: { readonly coordinators: readonly string[]; readonly security: Security },
  transaction: TransactionId,
  read: (told: ToldStatus | null) => Decision | null,
): Promise<Decision | null> {
  for (const address of coordinators) {
    const stub = new CoordinatorStub(address, security);
    const told = await new Promise<ToldStatus | null>((resolve) => {
      const deadline = Date.now() + ANSWER_MS;
      stub.GetTransaction({ transaction }, { deadline }, (_error, answer) => resolve(answer?.transaction ?? null));
    }).finally(() => stub.close());
    const decision = read(told);
    if (decision !== null) return decision;
  }
  return null;
}
