/** The protocols of this build. A new one is a folder and an entry here; tests, engine and command use this list. */

import type { Machine } from "./machine.ts";
import * as paxosCommit from "./paxos-commit/index.ts";
import type { AcceptorRecord, CoordinatorRecord, ParticipantRecord } from "./record.ts";
import type { ProtocolName } from "./transaction.ts";
import * as threePhase from "./three-phase/index.ts";
import * as twoPhase from "./two-phase/index.ts";

/**
 * The machines of a protocol. The type of their states is `unknown`, since only the machine itself may read them: the
 * engine stores a state and passes it back.
 */
export interface Protocol {
  readonly coordinator: Machine<unknown, CoordinatorRecord>;
  readonly participant: Machine<unknown, ParticipantRecord>;
  /** null: the protocol has no acceptors. */
  readonly acceptor: Machine<unknown, AcceptorRecord> | null;
  /** Whether the work may travel inside PREPARE (protocols §0.3). If not, it is done before, under branch tokens. */
  readonly oneShot: boolean;
  /** Whether a branch that wrote nothing may vote read-only and take no further part (§A.7-1). */
  readonly readOnlyVotes: boolean;
  /** Whether a branch may prepare without a PREPARE and so begin the commit (§A.7-4). */
  readonly unsolicitedVotes: boolean;
  /** Why the protocol runs only if the configuration allows unsafe protocols; null: it is safe. */
  readonly unsafe: string | null;
}

export const protocols: Readonly<Record<ProtocolName, Protocol>> = {
  "2pc": twoPhaseBy(twoPhase.presumedAbort),
  "2pc-presumed-nothing": twoPhaseBy(twoPhase.presumedNothing),
  "2pc-presumed-commit": twoPhaseBy(twoPhase.presumedCommit),
  "paxos-commit": {
    coordinator: paxosCommit.coordinator,
    participant: paxosCommit.participant,
    acceptor: paxosCommit.acceptor,
    oneShot: true,
    readOnlyVotes: false,
    unsolicitedVotes: true,
    unsafe: null,
  },
  "paxos-commit-fast": {
    coordinator: paxosCommit.fastCoordinator,
    participant: paxosCommit.participant,
    acceptor: paxosCommit.fastAcceptor,
    oneShot: true,
    readOnlyVotes: false,
    unsolicitedVotes: true,
    unsafe: null,
  },
  "3pc": {
    coordinator: threePhase.coordinator,
    participant: threePhase.participant,
    acceptor: null,
    oneShot: false,
    readOnlyVotes: false,
    unsolicitedVotes: true,
    unsafe: null,
  },
  "3pc-plain": {
    coordinator: threePhase.plainCoordinator,
    participant: threePhase.plainParticipant,
    acceptor: null,
    oneShot: false,
    readOnlyVotes: false,
    unsolicitedVotes: true,
    unsafe: "atomicity breaks when a slow node is taken for a dead one",
  },
};

/** Whether messages of one protocol can reach a transaction of the other: both have acceptors, or neither has. */
export function areAlike(one: ProtocolName, other: ProtocolName): boolean {
  return one === other || (protocols[one].acceptor === null) === (protocols[other].acceptor === null);
}

function twoPhaseBy(presumption: twoPhase.Presumption): Protocol {
  const participant = twoPhase.participantBy(presumption);
  return {
    coordinator: twoPhase.coordinatorBy(presumption),
    participant: presumption.forcesListed ? participant : twoPhase.withUnforcedVotes(participant),
    acceptor: null,
    oneShot: presumption.oneShot,
    readOnlyVotes: true,
    unsolicitedVotes: presumption.unsolicited,
    unsafe: null,
  };
}

export function isProtocolName(name: string): name is ProtocolName {
  return Object.hasOwn(protocols, name);
}
