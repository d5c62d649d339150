/** The protocols of this build. A new one is a folder and an entry here (docs/internals/adding-a-protocol.md). */

import { fastPaxosCommit, paxosCommit } from "./paxos-commit/index.ts";
import type { Protocol } from "./protocol.ts";
import { plainThreePhase, threePhase } from "./three-phase/index.ts";
import { presumedAbort, presumedCommit, presumedNothing, twoPhaseBy } from "./two-phase/index.ts";

interface RegisteredProtocol extends Protocol {
  /** The byte that stands for the protocol in journals and frames. It never changes, and is never used again. */
  readonly number: number;
}

const entries = {
  "2pc": { ...twoPhaseBy(presumedAbort), number: 1 },
  "2pc-presumed-nothing": { ...twoPhaseBy(presumedNothing), variant: "presumed nothing", number: 2 },
  "2pc-presumed-commit": { ...twoPhaseBy(presumedCommit), variant: "presumed commit", number: 3 },
  "paxos-commit": { ...paxosCommit, number: 6 },
  "paxos-commit-fast": { ...fastPaxosCommit, number: 7 },
  "3pc": { ...threePhase, number: 4 },
  "3pc-plain": { ...plainThreePhase, number: 5 },
};

export type ProtocolName = keyof typeof entries;

export const protocols: Readonly<Record<ProtocolName, RegisteredProtocol>> = entries;

/** Whether messages of one protocol can reach a transaction of the other: both have acceptors, or neither has. */
export function areAlike(one: ProtocolName, other: ProtocolName): boolean {
  return one === other || (protocols[one].acceptor === null) === (protocols[other].acceptor === null);
}

export function isProtocolName(name: string): name is ProtocolName {
  return Object.hasOwn(protocols, name);
}

/** Looks up a name from a trace or from another node. @returns undefined: this build has no such protocol */
export function protocolNamed(name: string): Protocol | undefined {
  return isProtocolName(name) ? protocols[name] : undefined;
}
