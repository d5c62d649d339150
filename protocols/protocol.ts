/**
 * All that nemcon knows of a protocol. Code outside this folder reads these members, and never decides by a protocol's
 * name. docs/internals/adding-a-protocol.md has an example.
 */

import type { ClaimedCosts } from "./costs.ts";
import type { FaultReasons } from "./explanations.ts";
import type { Machine } from "./machine.ts";
import type { MessageKind } from "./message.ts";
import type { AcceptorRecord, CoordinatorRecord, ParticipantRecord } from "./record.ts";

/** The type of a machine's state is `unknown`, since only the machine may read it: the engine stores it and passes it back. */
export interface Protocol extends ProtocolTraits, ProtocolDescription {
  readonly coordinator: Machine<unknown, CoordinatorRecord>;
  readonly participant: Machine<unknown, ParticipantRecord>;
  /** null: the protocol has no acceptors. */
  readonly acceptor: Machine<unknown, AcceptorRecord> | null;
}

/** Facts about the machines, on which the servers and the lab rely. Changing a trait does not change the machines. */
interface ProtocolTraits {
  /** Whether the work may travel inside PREPARE (protocols §0.3). If not, it is done before, under branch tokens. */
  readonly oneShot: boolean;
  /** Whether a branch that wrote nothing may vote read-only and take no further part (§A.7-1). */
  readonly readOnlyVotes: boolean;
  /** Whether a branch may prepare without a PREPARE and so begin the commit (§A.7-4). */
  readonly unsolicitedVotes: boolean;
  /** Whether a transaction may include one database that can't prepare (§A.16). */
  readonly lastResource: boolean;
  /** Whether participants refuse the protocol unless their redo is in their own journal, as SQLite's is (§A.2 b). */
  readonly needsSharedLog: boolean;
  /** Whether the coordinator keeps a commit until each participant has acknowledged it. */
  readonly acknowledgesCommits: boolean;
  /** Whether participants can elect one of themselves, in the order of their names, which then sends the decision. */
  readonly electsParticipants: boolean;
  /** Whether participants learn the decision from the acceptors' phase 2b, without the coordinator. */
  readonly learnsFromAcceptors: boolean;
  /**
   * The coordinator's messages after which it matters most which nodes have received them, beginning with the message
   * that follows the last yes vote. The lab aims its faults at them.
   */
  readonly turningPoints: readonly [MessageKind, ...MessageKind[]];
  /**
   * Why the protocol runs only if the configuration allows unsafe protocols; null: it is safe. The lab assumes that an
   * unsafe protocol is correct as long as every message arrives in time.
   */
  readonly unsafe: string | null;
}

/** What reports say about a protocol. */
interface ProtocolDescription {
  /** The name that the protocol shares with its variants, as written within a sentence. */
  readonly family: string;
  /** The words that tell it from the others of its family; absent: it is the family's usual protocol. */
  readonly variant?: string;
  readonly costs: ClaimedCosts;
  readonly explanations: FaultReasons;
  /** Explains the messages in a sequence diagram, if their names don't. */
  readonly legend?: string;
}
