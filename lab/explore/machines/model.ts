/** What is explored: the shipped state machines with one transaction, its nodes, and how much may go wrong. */

import {
  protocols,
  transactionId,
  type AcceptorGroup,
  type Descriptor,
  type NodeId,
  type Protocol,
  type ProtocolName,
} from "../../../protocols/index.ts";

/** How often each kind of fault may happen in one run. */
export interface FaultBudgets {
  /** Crashes of nodes. A node that is down may start again at any time, which is not counted. */
  readonly crashes: number;
  readonly losses: number | null;
  /**
   * Messages that are duplicated while they are in flight. null, which `losses` must then be as well: without limit.
   * Every message then stays in flight for ever.
   */
  readonly duplicates: number | null;
  /** A node is told that its link to a running node is down. The link may come back at any time. */
  readonly suspicions: number;
  /** How many timers fire; null: without limit. */
  readonly timers: number | null;
}

export interface Model {
  readonly protocol: ProtocolName;
  /** The state machines of the registry, or modified ones of a test. */
  readonly machines: Protocol;
  readonly participants: number;
  /** 0: the protocol has no acceptors. */
  readonly acceptors: number;
  /** With acceptors, a second coordinator may finish what the first one began. */
  readonly coordinators: number;
  /** The highest ballot or election that a node may open. Each one is a new state, so there must be a limit. */
  readonly rounds: number;
  readonly faults: FaultBudgets;
  /** true: the request to prepare contains the work. false: the work was done before, under branch tokens. */
  readonly oneShot: boolean;
  /** Participants have an external database, which answers later and commits outside the journal. */
  readonly isExternal: boolean;
  /** The possible votes of the participants. How each one votes is part of the initial state, in every combination. */
  readonly votes: readonly Vote[];
}

/** last: only with an external database, under two-phase commit (protocols §A.16). */
export type Vote = "yes" | "no" | "read-only" | "last";
export type ExploredRole = "coordinator" | "participant" | "acceptor";

/** The coordinator that gives out the transaction's id. */
export const FIRST = "C";
export const ID = transactionId(FIRST, 1, 1);
/** The first id of this incarnation that was not given out. */
export const END = transactionId(FIRST, 1, 2);

export interface Node {
  readonly name: NodeId;
  readonly role: ExploredRole;
}

export const noFaults: FaultBudgets = { crashes: 0, losses: 0, duplicates: 0, suspicions: 0, timers: null };

/** The protocol as it ships. Everything that `changes` does not name has its default. */
export function modelOf(protocol: ProtocolName, changes: Partial<Model> = {}): Model {
  const machines = changes.machines ?? protocols[protocol];
  return {
    protocol,
    machines,
    participants: 2,
    acceptors: machines.acceptor === null ? 0 : 3,
    coordinators: 1,
    rounds: roundsOf(machines, changes.participants ?? 2),
    faults: noFaults,
    oneShot: machines.oneShot,
    isExternal: false,
    votes: machines.readOnlyVotes ? ["yes", "no", "read-only"] : ["yes", "no"],
    ...changes,
  };
}

export function nodesOf({ coordinators, participants, acceptors }: Model): readonly Node[] {
  const named = (count: number, role: ExploredRole, nameOf: (at: number) => NodeId): Node[] =>
    Array.from({ length: count }, (_, at) => ({ name: nameOf(at), role }));
  return [
    ...named(coordinators, "coordinator", (at) => (at === 0 ? FIRST : `${FIRST}${at + 1}`)),
    ...named(participants, "participant", (at) => `P${at + 1}`),
    ...named(acceptors, "acceptor", (at) => `A${at + 1}`),
  ];
}

export function groupOf(nodes: readonly Node[]): AcceptorGroup | null {
  const acceptors = nodes.filter(({ role }) => role === "acceptor").map(({ name }) => name);
  return acceptors.length === 0 ? null : { version: 1, acceptors };
}

/** What the client asks for: a transaction with one branch for each participant. */
export function descriptorOf(model: Model, nodes: readonly Node[]): Descriptor {
  const { protocol, oneShot } = model;
  return {
    transaction: ID,
    protocol,
    coordinator: FIRST,
    group: groupOf(nodes),
    initiator: null,
    timeoutMs: 1_000,
    branches: nodes
      .filter(({ role }) => role === "participant")
      .map(({ name: participant }) =>
        oneShot
          ? { participant, token: null, workCount: 0, work: new Uint8Array(1) }
          : { participant, token: { incarnation: 1, number: 1 }, workCount: 1, work: null },
      ),
  };
}

/**
 * Whether the protocol takes silence for a crash. Its timers are then correct only if no message is on its way any more
 * (protocols §B.5).
 */
export function isTimed({ machines }: Model): boolean {
  return machines.unsafe !== null;
}

/** Enough for ballot 1 of each leader, or for election 2 of each node. Where nodes lead in turn, each may lead once. */
function roundsOf({ acceptor, unsafe }: Protocol, participants: number): number {
  if (acceptor !== null) return 1;
  return unsafe === null ? 2 : participants + 1;
}
