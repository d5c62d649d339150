/**
 * The types of a schedule: one run of a simulated cluster as data. schedule.ts draws it, shrink.ts makes it smaller,
 * run.ts runs it.
 */

import type { NodeId, ProtocolName } from "../../../protocols/index.ts";
import type { ByHandAct } from "../actors/operator.ts";
import type { Protocols } from "../capabilities.ts";
import type { Manner } from "../actors/dialogue.ts";
import type { Fault } from "../world/faults.ts";
import type { SimulatedWork, StorageKind } from "../setting.ts";

/** The simulated cluster. Times are in milliseconds. */
export interface Setup {
  /** Default: local. */
  readonly storage?: StorageKind;
  /** Participants whose external database has no prepared transactions. */
  readonly withoutPrepare?: readonly NodeId[];
  /** Whether services can join in external databases. Default: false. */
  readonly hasTickets?: boolean;
  /** Participants where they can join only through the coordinator, as with MariaDB. */
  readonly withoutJoin?: readonly NodeId[];
  /** Participants whose server lists a part as prepared before it has left its session, as MySQL does. */
  readonly withHandover?: readonly NodeId[];
  readonly participants: number;
  readonly coordinators: number;
  readonly acceptors: number;
  /** Acceptors that are in no coordinator's configuration yet. */
  readonly spares: number;
  /** How often a participant that no transaction needs is replaced; null: there is no such participant. */
  readonly successors: number | null;
  readonly lockWaitMs: number;
  /** How many transactions a coordinator accepts at once. */
  readonly queue: number;
  readonly idleMs: number;
  readonly decisionMs: number;
  /** The size of each journal in bytes, so small that old rows are dropped all the time; null: it never fills. */
  readonly journalBytes: number | null;
  /** The shortest time for which outcomes are kept, also after their rows were dropped. */
  readonly keepMs: number;
  /** The longest time for which a turn collects messages before it runs. */
  readonly turnMs: number;
  /** The longest time until a node notices that a link has ended. */
  readonly noticeMs: number;
  /** How long a message takes that is neither lost nor delayed. */
  readonly latencyMs: { readonly min: number; readonly max: number };
  /** The protocol under which a coordinator answers for an id that it does not know. */
  readonly defaultProtocol: ProtocolName;
}

export interface PlannedTransaction {
  readonly protocol: ProtocolName;
  readonly atMs: number;
  /** The index of its coordinator. */
  readonly coordinator: number;
  /**
   * "at once": the client sends all work in one request. "item by item": it sends the work first, and then the commit.
   */
  readonly how: "at once" | "item by item";
  readonly work: SimulatedWork;
  /**
   * Who chooses the transaction's id. null: the coordinator. "own": the client, from a block of ids that it has.
   * "unread": as "own", but the client's stream ends before the request is read, and the client asks again with that
   * id.
   */
  readonly id: "own" | "unread" | null;
  /** The participant whose last item begins the commit; null: the client asks for it. */
  readonly initiator: NodeId | null;
  /** How the client works item by item; null: one item after the other, without delay. */
  readonly manner: Manner | null;
  /** The time limit of the commit; 0: the coordinator's default. */
  readonly timeoutMs: number;
}

/** A client sends a request with an idempotency key. Those with one key and equal work are the same request. */
export interface KeyedRequest {
  readonly atMs: number;
  /** The index of the coordinator. */
  readonly coordinator: number;
  /** Empty, in the workload "convoys" only: the request has none. */
  readonly key: string;
  readonly protocol: ProtocolName;
  /** The time limit; 0: the coordinator's default. */
  readonly timeoutMs: number;
  /**
   * Who chooses the transaction's id. null: the coordinator. "own": the client. "again": the client, which takes the id
   * that it has sent to this coordinator before.
   */
  readonly id: "own" | "again" | null;
  readonly work: SimulatedWork;
  /** The participant that holds the key, wherever the work is; absent: each one that has work does. */
  readonly keyAt?: NodeId;
  /** The client runs the work statement by statement, as `transact` does; absent: it submits it. */
  readonly isFunction?: true;
}

/** A relay, and the messages that it gets (relay.ts). */
export interface PlannedRelay {
  readonly lanes: number;
  /** The most messages in one transaction. */
  readonly batch: number;
  /** Between two batches of a lane. */
  readonly pauseMs: number;
  readonly sentAtMs: readonly number[];
}

/** A process that works on messages, or under a lock, from a time on. */
export interface PlannedWorker {
  readonly atMs: number;
  /** The index of the coordinator that it uses first. */
  readonly coordinator: number;
  readonly protocol: ProtocolName;
  /** The participant that has the topic or the lock. */
  readonly home: NodeId;
  /** The participant where its work has effects. */
  readonly effectAt: NodeId;
  /** How long it needs from one step to the next, in milliseconds: others may have taken its place by then. */
  readonly thinkMs: number;
  readonly does: Consuming | Locking;
}

/** Workers with one name share the consumer's messages. */
export interface Consuming {
  readonly kind: "consume";
  readonly topic: string;
  readonly consumer: string;
  readonly lanes: number;
  /** The most messages in one transaction. */
  readonly batch: number;
  /** For how long others do not get the messages that it was given, in milliseconds. */
  readonly holdMs: number;
}

export interface Locking {
  readonly kind: "lock";
  readonly lock: string;
  /** How long it keeps the lock, in milliseconds. */
  readonly keepMs: number;
}

/** A client asks for the outcome, sends its request again, or cancels. */
export interface ClientRetry {
  readonly atMs: number;
  readonly what: "ask" | "retry" | "cancel";
  /** The index of the transaction. */
  readonly of: number;
}

/**
 * How often messages are lost, copied or late. Drawn once for each run, so that some runs are calm and some are not.
 */
export interface NetworkConditions {
  readonly lossRate: number;
  readonly copyRate: number;
  readonly slowRate: number;
  /** The scale of the delay of slow messages, in milliseconds. The delays have a heavy tail. */
  readonly slowMs: number;
}

export interface Schedule {
  readonly protocol: Protocols;
  readonly workload: WorkloadKind;
  readonly seed: number;
  readonly setup: Setup;
  readonly transactions: readonly PlannedTransaction[];
  readonly clientRetries: readonly ClientRetry[];
  readonly keyed: readonly KeyedRequest[];
  readonly workers: readonly PlannedWorker[];
  readonly relay?: PlannedRelay | undefined;
  readonly acts: readonly ByHandAct[];
  /** All faults except those of single messages. */
  readonly faults: readonly Fault[];
  readonly network: NetworkConditions;
  /**
   * Faults of single messages; null: they are drawn from `network`. Otherwise every message that is not listed arrives
   * in time.
   */
  readonly messages: readonly (Fault & { kind: "message" })[] | null;
}

/**
 * What the transactions do. "operations": anything that may conflict. "money": they move money between accounts, and
 * some read all of them (transfers.ts). "messages": as "operations", with requests that have idempotency keys, and workers
 * (keyed-requests.ts, planned-workers.ts), which only a share of the other schedules have. "tickets": as "operations", with
 * calls to services that join (invitations.ts), and always over external databases. "convoys": as
 * "operations" over external databases, with bursts of submits in `keyed` (bursts.ts).
 */
export type WorkloadKind = "operations" | "money" | "messages" | "tickets" | "convoys";

/**
 * Which faults may happen. "all": all except a power cut. "crashes": only crashes and lost tails of journals, and every
 * message arrives in time. "power-cut": a power cut under load, after which one node has an older copy of its
 * directory.
 */
export type FaultClass = "all" | "crashes" | "power-cut";
