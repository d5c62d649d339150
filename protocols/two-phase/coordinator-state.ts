/** The coordinator's state of a transaction that is under way. */

import type { ReplyId, Step } from "../machine.ts";
import type { CoordinatorRecord } from "../record.ts";
import type { Cause, Descriptor, NodeId, TransactionId } from "../transaction.ts";
import type { HeuristicReport } from "../stored-texts.ts";

/** A branch's vote, with what its statements returned. */
interface Vote {
  readonly from: NodeId;
  readonly vote: "yes" | "read-only" | "last";
  readonly result: Uint8Array;
}

/** The branch that can't prepare, and whose commit is the decision (§A.16). */
export interface LastResource {
  readonly participant: NodeId;
  /** Why the participant can't tell any more whether it has committed (`reportText`); null: it can. */
  readonly doubt: string | null;
}

export interface State {
  readonly transaction: TransactionId;
  /** beginning: the initiator was sent its last work and has not voted yet. */
  readonly phase: "init" | "beginning" | "collecting" | "committing" | "aborting" | "one-phase";
  /** null before the start and after a restart. */
  readonly descriptor: Descriptor | null;
  /** In order of arrival; one for each branch. */
  readonly votes: readonly Vote[];
  /**
   * committing: those who voted yes or last. aborting: those who may have voted yes. one-phase: the only participant,
   * or those who voted yes or last.
   */
  readonly members: readonly NodeId[];
  /** Set in phase one-phase if a branch has voted last. Otherwise null. */
  readonly last: LastResource | null;
  readonly unacknowledged: readonly NodeId[];
  /** Branches that did not follow the decision. */
  readonly reports: readonly HeuristicReport[];
  /** In phase aborting: why. Otherwise null. */
  readonly cause: Cause | null;
  readonly replies: readonly ReplyId[];
  readonly attempt: number;
}

export type CoordinatorStep = Step<State, CoordinatorRecord>;
