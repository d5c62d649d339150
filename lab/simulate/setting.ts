/** The options of a simulated cluster, and what its nodes can use of it. */

import type { AcceptorGroup, Env, NodeId, ProtocolName, Times, TransactionId } from "../../protocols/index.ts";
import type {
  Clock,
  Entry,
  Journal,
  JournalPosition,
  Network,
  Random,
  Resource,
  RetentionTimes,
  IncarnationStart,
  Scheduler,
} from "../../runtime/engine/index.ts";
import type { Coordinator } from "../../coordinator/coordinator.ts";
import type { Deliveries } from "../../participant/messaging/deliveries.ts";
import type { isInStream } from "../../sidecar/relay/positions.ts";
import type { DiskImage } from "./world/disk.ts";
import type { TraceEvent } from "../../protocols/trace/index.ts";
import type { Receiver } from "./world/network.ts";
import type { Probe } from "./world/probe.ts";
import type { FakeResource, ResourceHooks } from "./world/resource.ts";
import type { SimulatedTables } from "./world/tables.ts";
import type { SimulatedTickets } from "./world/tickets.ts";
import type { Timeline } from "./world/timeline.ts";

/**
 * Bugs that a test plants in the simulated ports. Bugs in state machines are planted in the registry of protocols
 * (lab/bugs/machines.ts).
 */
export interface PlantedInPorts {
  /** Which rows are reported as durable but are not. */
  readonly lies?: (entries: readonly Entry[]) => boolean;
  /** How many rows a journal drops in addition to those that may be dropped. */
  readonly dropsTooMany?: number;
  /** Reads take no lock. */
  readonly unlockedReads?: boolean;
  /** A read returns the value from before it waited for its lock. */
  readonly staleReads?: boolean;
  /** The resource of participants, with a mistake in how it keeps nemcon's own tables. */
  readonly resource?: typeof FakeResource;
  /** The tickets in external databases, with a mistake. */
  readonly tickets?: typeof SimulatedTickets;
  /** Changes the tickets of each coordinator that starts. */
  readonly changeTickets?: (tickets: Coordinator["interactive"]["tickets"]) => void;
  /** Changes how each coordinator that starts handles reports of conflicts. */
  readonly changeDeadlocks?: (deadlocks: Coordinator["deadlocks"]) => void;
  /** Changes how each coordinator that starts handles the keys of interactive transactions. */
  readonly changeKeys?: (keys: Coordinator["interactiveCalls"]["keys"]) => void;
  /** Changes each coordinator that starts, in the workload "convoys". */
  readonly changeCoordinator?: (coordinator: Coordinator) => void;
  /** Changes the branches of a request with a key, knowing to whom its coordinator has a link. */
  readonly keyedBranches?: <B extends { readonly participant: NodeId; readonly work: () => Uint8Array }>(
    branches: readonly B[],
    isLinked: (node: NodeId) => boolean,
  ) => readonly B[];
  /** How a relay tells that a stream has a message already. */
  readonly isInStream?: typeof isInStream;
  /** Every start of a process draws the same random number, so that a copy of a journal looks like the original. */
  readonly boots?: "alike";
  /** Changes the open ids that a watermark names. */
  readonly except?: (open: readonly TransactionId[]) => readonly TransactionId[];
}

/** What the storage of a node can use of its process: the node's time, and hooks for judges of the resource's reads and writes. */
export interface StoreProcess extends Pick<ResourceHooks, "voted" | "applied" | "held"> {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

/** The storage of a node, used instead of the simulated disk and resource: for example, a real journal and database. */
export interface Store {
  /** A process starts on what the last one left. */
  open(process: StoreProcess): {
    readonly journal: Journal;
    /** Only a participant has one. */
    readonly resource: (Resource & { readonly lockCount?: number }) | null;
    readonly rows: Iterable<{ readonly sequence: number; readonly entries: readonly Entry[] }>;
  };
  /** The process dies, and loses what is not on the disk. */
  crash(): void;
  /** The data in its tables, for judges; absent: no judge needs it. */
  readonly image?: DiskImage;
  /** Messages, consumers and locks; absent: nobody uses them. */
  readonly tables?: SimulatedTables;
  /** Gives messages to consumers; null or absent: nobody reads any. */
  readonly deliveries?: Deliveries | null;
  /** The sequence of the journal's last durable row, and the starts of its incarnations. */
  readonly sequence: number;
  readonly starts: readonly IncarnationStart[];
}

/**
 * local: each node has one disk for journal and data. external-databases: participants keep their data in a database
 * server (database.ts). later-journals: the journals of coordinators answer later (later-journal.ts).
 * shared-journals: both of these, and the journals of participants answer later, too.
 */
export const storageKinds = ["local", "external-databases", "later-journals", "shared-journals"] as const;
export type StorageKind = (typeof storageKinds)[number];

export function hasExternalDatabases(storage: StorageKind): boolean {
  return storage === "external-databases" || storage === "shared-journals";
}

export interface WorldOptions {
  readonly storage: StorageKind;
  /** Participants whose external database has no prepared transactions. */
  readonly withoutPrepare?: readonly NodeId[];
  /** Whether services can join in external databases. Default: false. */
  readonly hasTickets?: boolean;
  /** Participants where they can join only through the coordinator, as with MariaDB. */
  readonly withoutJoin?: readonly NodeId[];
  /** Participants whose server lists a part as prepared before it has left its session, as MySQL does. */
  readonly withHandover?: readonly NodeId[];
  /** The nodes' names by role; absent: C, C2 …, P1 …, A1 …. */
  readonly names?: Readonly<Record<"coordinators" | "participants" | "acceptors", readonly NodeId[]>>;
  /** The storage of a node; null or absent: the simulated disk and resource. */
  readonly store?: (node: NodeId) => Store | null;
  /** The protocol of transactions that name none. */
  readonly protocol: ProtocolName;
  readonly participants: number;
  /** They are called C, C2 … */
  readonly coordinators: number;
  /** They are called A1 … and form one group; 0: there are none. */
  readonly acceptors: number;
  /** They are called S1 …: acceptors that are in no group until an operator adds them. */
  readonly spares: number;
  /** How often the participant R1, which no transaction needs, is replaced: by R2, R3 …; null: there is no R1. */
  readonly successors: number | null;
  readonly random: Random;
  /**
   * A random source for each node, so that what one node draws changes nothing for another; absent: all use `random`.
   */
  readonly randomOf?: (node: NodeId) => Random;
  /**
   * Called with every event of the run, in the format of real processes (protocols/trace/event.ts); absent: no trace is written.
   */
  readonly trace?: (event: TraceEvent) => void;
  readonly times: Times;
  readonly retention: RetentionTimes;
  readonly lockWaitMs: number;
  /** How many transactions a coordinator accepts at once. */
  readonly queue: number;
  /** Whether ids have a real server's check. Without it they count from 1, which is easier to read. */
  readonly hasCheckedIds?: boolean;
  /** How many branches a coordinator accepts in a transaction. */
  readonly branches: number;
  readonly latencyMs: number;
}

export type { SimulatedWork } from "./schedule/plan.ts";

export const defaultTimes: Times = {
  voteMs: 2_000,
  acknowledgementMs: 400,
  decisionMs: 600,
  retryCapMs: 3_000,
  idleMs: 4_000,
};

export const C = "C";

/** @returns the names of the nodes, without participants that are replaced and their successors */
export function namesIn({
  names,
  coordinators,
  participants,
  acceptors,
}: WorldOptions): NonNullable<WorldOptions["names"]> {
  if (names !== undefined) return names;
  return {
    coordinators: [C, ...lettered(C, coordinators).slice(1)],
    participants: lettered("P", participants),
    acceptors: lettered("A", acceptors),
  };
}

export function lettered(letter: string, count: number): NodeId[] {
  return Array.from({ length: count }, (_, at) => `${letter}${at + 1}`);
}

/** @returns what a state machine knows about its node; by default, of a node that knows no other */
export function envOf(self: NodeId, known: Partial<Env> = {}): Env {
  return {
    self,
    incarnation: 1,
    times: defaultTimes,
    sharesLog: true,
    coordinators: () => [C],
    group: () => null,
    isLinked: () => true,
    ...known,
  };
}

/** What a node can use of the simulated cluster. */
export interface SimulatedSurroundings {
  readonly options: WorldOptions;
  readonly planted: PlantedInPorts;
  readonly timeline: Timeline;
  readonly random: Random;
  readonly probes: readonly Probe[];
  readonly network: {
    /** @param afterMs how much later the frame leaves, in milliseconds */
    send(
      from: NodeId,
      to: NodeId,
      envelopes: Parameters<Network["send"]>[1],
      heard: readonly JournalPosition[],
      afterMs: number,
    ): void;
    sendWatermark(
      from: NodeId,
      to: NodeId,
      watermark: { readonly below: TransactionId; readonly except: readonly TransactionId[] },
      heard: readonly JournalPosition[],
    ): void;
    sendControl(from: NodeId, to: NodeId, deliver: (receiver: Receiver) => void): void;
  };
  readonly turnMs: () => number;
  readonly losesDatabase: () => boolean;
  /** One group with all acceptors except the spare ones; empty: there are no acceptors. */
  readonly groups: readonly AcceptorGroup[];
  isUp(a: NodeId, b: NodeId): boolean;
  /** Whether a node believes that its link to another one is up. It may notice late that the link has ended. */
  seemsUp(to: NodeId, other: NodeId): boolean;
  /** The node was started, or has crashed. */
  linksChanged(node: NodeId): void;
}
