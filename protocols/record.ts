/** Every record that a machine writes, as a closed union (protocols §A.2). `runtime/journal` packs them. */

import type { Ballot, Proposal } from "./ballot.ts";
import type { Membership } from "./quorum.ts";
import type { AbortReason, BranchToken, Decision, Election, NodeId, TransactionId } from "./transaction.ts";

export type CoordinatorRecord =
  /** Presumed commit: forced before PREPARE. Without it, a crash before the decision would be answered "commit". */
  | { readonly kind: "collecting"; readonly participants: readonly NodeId[] }
  /** Presumed nothing: an abort too must be acknowledged by all. */
  | {
      readonly kind: "abort";
      readonly participants: readonly NodeId[];
      readonly reason: AbortReason;
      readonly detail: string;
    }
  /** The decision, with all who must hear it: after a crash nobody else knows them. */
  | { readonly kind: "commit"; readonly participants: readonly NodeId[] }
  /** Forced before COMMIT_1P. Without it, a crash here would presume the abort of a committed branch (§A.7-2). */
  | { readonly kind: "one-phase"; readonly participant: NodeId }
  /** Forced before COMMIT_1P to the last resource, `participant`. `participants` also has the yes voters (§A.16). */
  | { readonly kind: "last-resource"; readonly participant: NodeId; readonly participants: readonly NodeId[] }
  | TerminationRecord;

export type ParticipantRecord =
  | {
      readonly kind: "prepare";
      readonly coordinator: NodeId;
      readonly participants: readonly NodeId[];
      readonly token: BranchToken | null;
      /** The resource's data for commit and recovery: the new rows and the locks. Machines do not read it. */
      readonly redo: Uint8Array;
      /** What the statements returned, kept for a vote that is sent again. */
      readonly result: Uint8Array;
    }
  /** Commit was decided and could not be applied, because somebody outside nemcon wrote to a locked row (§A.10). */
  | { readonly kind: "damaged"; readonly decision: "commit"; readonly detail: string }
  /** An operator ended a prepared branch without the decision; `reason` is the operator's text (§A.10). */
  | { readonly kind: "heuristic"; readonly did: Decision; readonly reason: string }
  /** The decision, which arrived after an operator had ended the branch and contradicts what the operator did. */
  | { readonly kind: "told"; readonly decision: Decision }
  /**
   * Written with a `prepare` if this node restarted since the id was given out: the branch may have voted read-only
   * before, and the crash lost that row.
   */
  | { readonly kind: "prepared-after-restart" }
  /** A branch of Paxos Commit that may have proposed "prepared" (§C.3). */
  | {
      readonly kind: "paxos-prepare";
      readonly membership: Membership;
      readonly token: BranchToken | null;
      /** null: the branch wrote nothing and holds no locks. */
      readonly redo: Uint8Array | null;
      readonly result: Uint8Array;
    }
  | TerminationRecord;

/** Records of coordinator and participants of three-phase commit: any of them may lead the termination (§B). */
export type TerminationRecord =
  /** The site accepted PRECOMMIT (state p) in this election. A coordinator has no other record of the participants. */
  | { readonly kind: "precommit"; readonly election: Election; readonly participants: readonly NodeId[] }
  /** The site accepted PREABORT (state pa) in this election. */
  | { readonly kind: "preabort"; readonly election: Election; readonly participants: readonly NodeId[] }
  /** The site follows no earlier election. Forced before it reports its state (§B.9-2). */
  | { readonly kind: "elected"; readonly election: Election }
  /** Written by the leader, which sends the decision until every site has acknowledged it (§B.10). */
  | {
      readonly kind: "decided";
      readonly decision: Decision;
      readonly participants: readonly NodeId[];
      /** null if the decision is commit. */
      readonly reason: AbortReason | null;
      /** Detail of the reason, or the operator's text if the decision was forced. */
      readonly detail: string;
    };

/** What an acceptor stores: the highest promised ballot, and each branch's value of the highest accepted one (§C.4). */
export type AcceptorRecord =
  | { readonly kind: "promise"; readonly ballot: Ballot }
  /** The transaction may commit as a part of this convoy (§C.10). */
  | { readonly kind: "in-convoy"; readonly convoy: TransactionId }
  | {
      readonly kind: "accept";
      readonly ballot: Ballot;
      /** null: `*`, that is "aborted" for every branch, also for unknown ones. */
      readonly membership: Membership | null;
      readonly proposals: readonly Proposal[];
    };

export type LogRecord = CoordinatorRecord | ParticipantRecord | AcceptorRecord;
