/**
 * What a missing record means, and which records each presumption needs: the table of protocols §A.2, one constant for
 * each column. The machines of this folder differ in nothing else.
 *
 * All three make a branch durable before YES, do not force the abort record before NO, and force a commit at the
 * coordinator before anyone hears of it. Beyond that table, the outcome row is forced where all branches voted
 * read-only, since a presumption is for prepared participants, never for clients.
 */

import type { Decision } from "../transaction.ts";

export interface Presumption {
  /** What a participant calls the protocol when it refuses it because of `needsSharedLog`. */
  readonly protocol: string;
  /** The coordinator forces `collecting` before PREPARE leaves. */
  readonly forcesCollecting: boolean;
  /** The coordinator forces `abort` before ABORT leaves. */
  readonly forcesAbort: boolean;
  /**
   * Whether all participants concerned must acknowledge the decision before the coordinator forgets it. If so, a
   * participant forces its own record before it acknowledges. If not, the coordinator forgets at once, and the
   * participant's record is not forced.
   */
  readonly acknowledged: Readonly<Record<Decision, boolean>>;
  /**
   * Whether a branch without a prepare record forces its tombstone when ABORT arrives: `active` for one that has begun,
   * `unknown` for one that this node does not know. Presumed commit needs it before the ACK (§A.2 c), one-shot mode
   * because the work may still arrive (§0.3).
   */
  readonly forcesTombstone: { readonly active: boolean; readonly unknown: boolean };
  /** The answer to a prepared participant about an id that this coordinator gave out and has no record of. */
  readonly silence: Decision;
  /**
   * oneShot: work may travel inside PREPARE. unsolicited: a branch may prepare without a PREPARE. Both are excluded
   * where `collecting` must be durable first (§A.2 a, §0.3).
   */
  readonly oneShot: boolean;
  readonly unsolicited: boolean;
  /**
   * Whether the resource's redo must be in the participant's own journal. Otherwise a prepared branch whose record was
   * lost could be told to commit (§A.2 b, §A.11-m7).
   */
  readonly needsSharedLog: boolean;
}

export const presumedNothing: Presumption = {
  protocol: "2pc-presumed-nothing",
  forcesCollecting: false,
  forcesAbort: true,
  acknowledged: { commit: true, abort: true },
  forcesTombstone: { active: false, unknown: false },
  // Despite the name there is one presumption: after a crash before the decision, participants are told "abort".
  silence: "abort",
  oneShot: false,
  unsolicited: true,
  needsSharedLog: false,
};

export const presumedAbort: Presumption = {
  protocol: "2pc",
  forcesCollecting: false,
  forcesAbort: false,
  acknowledged: { commit: true, abort: false },
  forcesTombstone: { active: false, unknown: true },
  silence: "abort",
  oneShot: true,
  unsolicited: true,
  needsSharedLog: false,
};

/** Safe only where the prepare record and the redo share one log (§A.2 b). */
export const presumedCommit: Presumption = {
  protocol: "2pc-presumed-commit",
  forcesCollecting: true,
  forcesAbort: false,
  acknowledged: { commit: false, abort: true },
  forcesTombstone: { active: true, unknown: true },
  silence: "commit",
  oneShot: false,
  unsolicited: false,
  needsSharedLog: true,
};
