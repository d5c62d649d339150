/** Every message between nodes that a machine sends or receives, as a closed union (protocols §A.1). */

import type { Ballot, AcceptedProposal, Proposal } from "./ballot.ts";
import type { Membership } from "./quorum.ts";
import type { AbortReason, BranchToken, Decision, Election, NodeId, TransactionId } from "./transaction.ts";

/**
 * Details that a branch sends with its vote under Paxos Commit: its rows, or why it votes no. Not part of the value
 * that acceptors choose, and never stored.
 */
export interface VoteDetail {
  readonly participant: NodeId;
  readonly result: Uint8Array;
  /** null: the branch did not vote no. */
  readonly reason: AbortReason | null;
  readonly detail: string;
}

/** The waits of a branch at one look of its participant. It replaces the branch's earlier report (§A.22). */
export interface LockReport {
  readonly kind: "lock-report";
  /** The transactions at the far ends of its waits that have not voted. */
  readonly waitsFor: readonly TransactionId[];
  /** It waits for a branch whose prepare brought its work, and whose transaction may be waiting elsewhere. */
  readonly waitsForSubmit: boolean;
  /** An older transaction that waits for a service's work in this branch; null: none does. */
  readonly blocks: TransactionId | null;
}

/** From a participant to the coordinator, before the commit. `conflict`: the branch has lost one, and would vote no. */
export type ConflictMessage = LockReport | { readonly kind: "conflict"; readonly detail: string };

export type Message =
  | ConflictMessage
  // From the coordinator to a participant: work of an interactive transaction (§0.3).
  | {
      readonly kind: "work";
      /** null: enlist the branch */ readonly token: BranchToken | null;
      readonly item: number;
      readonly work: Uint8Array;
    }
  | { readonly kind: "worked"; readonly token: BranchToken; readonly item: number; readonly result: Uint8Array }
  | {
      readonly kind: "work-failed";
      readonly token: BranchToken | null;
      readonly item: number;
      readonly reason: AbortReason;
      readonly detail: string;
      readonly usable: boolean;
    }
  // Two-phase commit.
  | {
      readonly kind: "prepare";
      readonly participants: readonly NodeId[];
      readonly token: BranchToken | null;
      readonly workCount: number;
      readonly work: Uint8Array | null;
    }
  /** last: the work is done, but the database can't prepare. The branch's commit has to be the decision (§A.16). */
  | { readonly kind: "vote"; readonly vote: "yes" | "read-only" | "last"; readonly result: Uint8Array }
  | { readonly kind: "vote"; readonly vote: "no"; readonly reason: AbortReason; readonly detail: string }
  | { readonly kind: "decision"; readonly decision: Decision }
  | {
      readonly kind: "ack";
      readonly decision: Decision;
      /** what the branch did instead; null: it followed */ readonly heuristic: string | null;
    }
  /** The branch's database has committed it, and the ACK follows with the participant's next write (§A.15-2). */
  | { readonly kind: "applied" }
  | { readonly kind: "inquire" }
  | { readonly kind: "pending" }
  | { readonly kind: "not-mine" }
  /**
   * To the initiator, the branch that begins the commit (§A.7-4): the last item of its work. After it the branch
   * prepares and votes without a PREPARE. The fields are those of `prepare`; `workCount` does not count the last item.
   */
  | {
      readonly kind: "last-work";
      readonly participants: readonly NodeId[];
      readonly token: BranchToken | null;
      readonly workCount: number;
      readonly work: Uint8Array | null;
    }
  // Cooperative termination, from participant to participant (§A.8).
  | { readonly kind: "decision-request" }
  | { readonly kind: "decision-reply"; readonly answer: Decision | "uncertain" | "unknown" }
  /** An operator has acknowledged the heuristic outcome: the branch may delete its record (§A.10). */
  | { readonly kind: "forget" }
  // One-phase commit (§A.7-2). There is no acknowledgement of the result: the participant keeps it until the
  // coordinator's closed watermark covers the id.
  | {
      readonly kind: "commit-one-phase";
      readonly token: BranchToken | null;
      readonly workCount: number;
      readonly work: Uint8Array | null;
    }
  | { readonly kind: "resolve-one-phase" }
  | { readonly kind: "one-phase-result"; readonly outcome: "committed"; readonly result: Uint8Array }
  | {
      readonly kind: "one-phase-result";
      readonly outcome: "aborted";
      readonly reason: AbortReason;
      readonly detail: string;
      /**
       * Why this abort proves nothing: a restored copy of the database answers, and the branch may have committed after
       * the copy was made. Set within a node only, never sent on a link.
       */
      readonly doubt?: string;
    }
  /** Nobody can tell any more whether the branch committed. `report`: why (`reportText`). */
  | { readonly kind: "one-phase-result"; readonly outcome: "unknown"; readonly report: string }
  // Paxos Commit (§C.2). One message of a leader's ballot covers all branches of the transaction.
  | {
      readonly kind: "paxos-prepare";
      readonly membership: Membership;
      readonly token: BranchToken | null;
      readonly workCount: number;
      readonly work: Uint8Array | null;
    }
  /**
   * To the initiator, the branch that begins the commit: the last item of its work. After it the branch prepares and
   * proposes its value without being asked (§C.6-4).
   */
  | {
      readonly kind: "paxos-last-work";
      readonly membership: Membership;
      readonly token: BranchToken | null;
      /** Does not count the last item. */ readonly workCount: number;
      readonly work: Uint8Array | null;
    }
  /** From the first acceptor to the leader: the initiator has prepared. */
  | { readonly kind: "begin-commit"; readonly membership: Membership }
  | {
      readonly kind: "phase-1a";
      readonly ballot: Ballot;
      /**
       * true: a client only wants to know the outcome, and no branch is in doubt. Then acceptors refuse the ballot
       * while they have a link to the transaction's own coordinator.
       */
      readonly yields: boolean;
    }
  | {
      readonly kind: "phase-1b";
      readonly ballot: Ballot;
      readonly membership: Membership | null;
      readonly casts: readonly AcceptedProposal[];
      /** The ballot in which the acceptor accepted `*`; null: it did not. */ readonly star: Ballot | null;
      readonly words: readonly VoteDetail[];
    }
  | {
      readonly kind: "phase-2a";
      readonly ballot: Ballot;
      /** null: `*`, "aborted" for every branch, known or not (§C.4) */ readonly membership: Membership | null;
      readonly proposals: readonly Proposal[];
      readonly words: readonly VoteDetail[];
      /** true: from the initiator to the first acceptor, which then tells the leader. */ readonly begins: boolean;
    }
  | {
      readonly kind: "phase-2b";
      readonly ballot: Ballot;
      /** null: `*`, that is "aborted" for every branch. */ readonly membership: Membership | null;
      readonly accepted: readonly Proposal[];
      readonly words: readonly VoteDetail[];
    }
  /** Refusal: this acceptor has promised a higher ballot, `ballot`. */
  | { readonly kind: "nack"; readonly ballot: Ballot }
  /** From a branch in doubt, or an acceptor that has held a transaction for long, to any coordinator. */
  | { readonly kind: "outcome-request"; readonly membership: Membership | null }
  | { readonly kind: "close"; readonly decision: Decision }
  /** An acceptor's answer about a closed transaction. One such answer is enough to know the outcome (§C.5). */
  | { readonly kind: "forgotten"; readonly decision: Decision | null }
  // Convoys under Paxos Commit (§C.10). These messages have the id of a member.
  /** To an acceptor: this transaction may commit as a part of `convoy`. */
  | { readonly kind: "convoy-notice"; readonly convoy: TransactionId }
  | { readonly kind: "convoy-noted" }
  /** In place of a phase 1b without any value. It is a promise only for a leader that knows that `convoy` has aborted. */
  | { readonly kind: "convoy-promise"; readonly ballot: Ballot; readonly convoy: TransactionId }
  // Three-phase commit (§B.1, §B.3, §B.8, §B.9). PRECOMMIT and PREABORT are called attempts.
  | { readonly kind: "precommit"; readonly election: Election }
  | { readonly kind: "preabort"; readonly election: Election }
  | { readonly kind: "attempt-ack"; readonly election: Election }
  /** NACK: the sender has promised to follow only the election `elected` or later ones. */
  | { readonly kind: "refused"; readonly elected: Election }
  /** Asks a site for its state. Round 0 only asks whether there is a decision, and elects nobody. */
  | { readonly kind: "state-request"; readonly election: Election }
  | {
      readonly kind: "state-report";
      /** The election of the request. */ readonly election: Election;
      readonly state: SiteState;
      /** The election of the last PRECOMMIT or PREABORT that the site accepted. */ readonly attempt: Election;
      /** The site has restarted since it voted. */ readonly restarted: boolean;
    };

/**
 * The state of a site in three-phase commit: w, p, pa, c and a of §B.1. unknown: the site has no record of the
 * transaction and can't prove that it never voted YES.
 */
export type SiteState = "waiting" | "precommitted" | "preaborted" | "committed" | "aborted" | "unknown";

export type MessageKind = Message["kind"];
