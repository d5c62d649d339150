/** The interfaces that the engine needs from outside: only the methods that it calls. */

import type {
  ConflictMessage,
  Alarm,
  IgnoredMessage,
  LogRecord,
  Message,
  NodeId,
  ProtocolName,
  ResourceRequest,
  ResourceResult,
  Step,
  TransactionId,
} from "../../protocols/index.ts";
import type { TraceContext } from "../base/telemetry/trace-context/index.ts";
import type { Entry, StoredOutcome } from "./entry.ts";
import type { Shortage } from "./shortage.ts";

export interface Clock {
  /** Monotonic, milliseconds. */
  nowMs(): number;
  /** Calendar time, milliseconds since 1970: for people to read and for retention, never for a decision. */
  calendarMs(): number;
}

export interface Scheduler {
  /** Runs `turn` soon, after the input that has arrived by then was queued. Not called again before `turn` has run. */
  soon(turn: () => void): void;
  /** Runs `fire` after `delayMs`. */
  after(delayMs: number, fire: () => void): { cancel(): void };
}

export interface Random {
  /** In [0, 1). */
  next(): number;
}

/** What one turn writes in its journal transaction. */
export interface TurnWrite {
  readonly entries: readonly Entry[];
  /**
   * true: the protocol requires the write (for statistics and fault points). false: only the resource does. Both are
   * durable when `transact` returns.
   */
  readonly force: boolean;
  /** If set, rows with a lower sequence are deleted in the same transaction. */
  readonly dropBelow?: number;
  /** If set, changes to the archive in the same transaction. */
  readonly archive?: ArchiveChange;
}

export interface ArchiveChange {
  readonly add: readonly (readonly [TransactionId, StoredOutcome])[];
  /** The archive's age at this write. */
  readonly ageMs: number;
  /** Pages that `expired` returned. */
  readonly drop: readonly ExpiredPage[];
}

/** A group of outcomes that were archived together and are dropped together. */
export interface ExpiredPage {
  readonly number: number;
  /** The highest id in the page. */
  readonly last: TransactionId;
}

/**
 * Outcomes that are kept only for the retention time: on disk, looked up by id. Their age counts only time in which the
 * node runs, so that a wrong calendar never drops them early.
 */
export interface Archive {
  /** "unreadable": there may have been an outcome, and it is lost. */
  get(id: TransactionId): StoredOutcome | "unreadable" | undefined;
  /** All outcomes, the latest page first. A page that can't be read gives only its last id. */
  entries(): Iterable<readonly [TransactionId, StoredOutcome | "unreadable"]>;
  /** An id of the highest page below this id; "": there is none. */
  lastBefore(id: TransactionId): TransactionId;
  /** The archive's age when outcomes were last added; 0: none were added yet. */
  readonly ageMs: number;
  /** Pages that were added at this age or earlier, the oldest first. If there are many, only some are returned. */
  expired(ageMs: number): readonly ExpiredPage[];
}

export interface Journal {
  /**
   * Runs `inside` in one journal transaction and appends its entries as one row after all earlier rows. An embedded
   * resource applies its redo inside. Returns the row's sequence, or the last row's if there was nothing to write.
   * Never throws on I/O errors: the process exits with code 74, since a failed forced write is neither a commit nor an
   * abort (protocols W1).
   *
   * A full disk does not stop the process: the transaction is rolled back, and `inside` is called again when there may
   * be space. It must then repeat its calls to the resource and return the same value.
   */
  transact(inside: () => TurnWrite): number;
  /**
   * Keeps entries of a turn that forces and applies nothing. They wait in memory, and the next row starts with them, in
   * order. Returns the sequence of that row. A crash before it loses them (protocols W2).
   */
  append(entries: readonly Entry[]): number;
  /** Writes the entries that wait in memory. */
  flush(): void;
  /**
   * Takes the file's write lock for a `transact` or `flush` that follows at once, which would otherwise block the thread
   * while another program has the lock. Absent: no other program writes the file.
   *
   * @param waitMs blocks until the file has been locked for so long. Default: 0
   * @returns false: another program has the lock
   */
  tryLock?(write: "transact" | "flush", waitMs?: number): boolean;
  readonly size: { readonly firstSequence: number; readonly nextSequence: number; readonly bytes: number };
  readonly archive: Archive;
  /** null: the disk has enough space for new transactions. */
  readonly shortage: Shortage | null;
  /** The row where the size of the newest rows first exceeds `bytes`; `firstSequence` if all are smaller. */
  sequenceForBytes(bytes: number): number;
  /** Absent: a row is durable when `transact` or `flush` returns, as in a local file. */
  readonly later?: LaterJournal | undefined;
}

/**
 * A journal on other machines, or one that another thread forces. `transact` and `flush` return at once, and writes become durable in their order. The
 * engine goes on with the next turn, and holds back what each turn sends and answers. The journal never gives up a
 * write: it repeats it, or the node ends.
 */
export interface LaterJournal {
  /** Writes so far. One that changes only a participant's own tables has no row. */
  readonly writtenCount: number;
  readonly durableCount: number;
  /** The last durable row. */
  readonly durableSequence: number;
  /** `listener` is called outside of any turn, each time that `durableCount` has grown. */
  onDurable(listener: () => void): void;
  /** Counts a write of nothing. It becomes durable only if no other process has taken the journal over. */
  confirm(): void;
}

/** A message between two nodes, with what the receiver's engine needs to handle it. */
export interface Envelope {
  readonly transaction: TransactionId;
  readonly protocol: ProtocolName;
  readonly body: Message;
  /** Milliseconds left until its deadline when it was sent; absent: no deadline. */
  readonly timeoutMs?: number | undefined;
  /** When the transaction began (runtime/engine/locks/start-order.ts). Set only on messages with work, which may have to wait for locks. */
  readonly began?: number | undefined;
  /** The sender's Lamport clock; set only if the sender writes a trace (tracer.ts). */
  readonly stamp?: number | undefined;
  /** The trace context of what the message begins; set only if the transaction is sampled (runtime/server/spans.ts). */
  readonly traceContext?: TraceContext | undefined;
}

export interface Network {
  /** Sends all messages of a turn for a peer as one frame. Never blocks or throws; what can't be sent is lost. */
  send(to: NodeId, envelopes: readonly Envelope[]): void;
  /** Absent: every peer counts as linked. */
  isLinked?(to: NodeId): boolean;
}

export interface ResourceCall {
  readonly transaction: TransactionId;
  readonly request: ResourceRequest;
  /** When its transaction began (runtime/engine/locks/start-order.ts). */
  readonly began: number;
  /** false: a lock held by another branch leads to a CONFLICT at once. */
  readonly mayWait: boolean;
}

/** Other transactions hold a lock that the request needs, and it should wait for them (runtime/engine/locks/order.ts). */
export interface Blocked {
  readonly kind: "blocked";
  readonly by: readonly TransactionId[];
  /** true: one of them may itself wait for this request, so it must not wait for long. */
  readonly isBrief: boolean;
}

/** The resource has to ask another process. The engine repeats the call in a turn after `ResourceHost.ready`. */
export interface Later {
  readonly kind: "later";
}

export type ResourceAnswer = ResourceResult | Blocked | Later;

/** The way from a resource to the coordinators of its branches (protocols §A.22). */
export interface ConflictReports {
  /** false: the coordinator has no link, and `send` does nothing. */
  reaches(transaction: TransactionId): boolean;
  send(transaction: TransactionId, message: ConflictMessage): void;
}

/** What a resource that answers later can use of its engine. */
export interface ResourceHost {
  readonly conflicts?: ConflictReports;
  /** The call of this branch that was answered with `Later` has a result now. */
  ready(transaction: TransactionId): void;
  /**
   * As `ready`, for a commit that is complete without the journal: the branch holds no locks any more. The coordinator
   * hears of it at once, and the engine takes the result with its next write (protocols §A.15-2).
   */
  committed(transaction: TransactionId): void;
  /** Whether the journal says that the branch has committed. It says so until the id is closed. */
  hasCommitted(transaction: TransactionId): boolean;
  /**
   * false: when this process started, the id was not closed, and the journal had no record of the branch, or only its
   * abort. Only for a resource with its own log.
   */
  mayHaveCommittedBeforeStart?(transaction: TransactionId): boolean;
  /** false: the journal may be an older copy, so that a missing record proves nothing (journal-confirmation.ts). */
  isJournalConfirmed(): boolean;
  /** The branches that a restart may ask for again. */
  openIds(): readonly TransactionId[];
  /** Runs a function when all that was written so far is durable. Not to be called within a turn, except by `send`. */
  afterDurable(run: () => void): void;
  /** What this turn sends relies on nobody else having written the journal, though the turn may write nothing. */
  confirm(): void;
}

/**
 * All calls are synchronous and happen inside the turn (protocols §0.1). An embedded resource answers them at once. An
 * external one, such as a database server, answers `Later` and sends its requests in `send` (protocols §A.15).
 */
export interface Resource {
  /** true: its redo is in the journal itself, as for an embedded resource. A database server has its own log. */
  readonly sharesLog: boolean;
  /**
   * Runs `work`, `prepare` and `adopt`, in order; changes locks and memory only. One answer for each; null for `adopt`.
   */
  execute(calls: readonly ResourceCall[]): readonly (ResourceAnswer | null)[];
  /**
   * Checks branches that `execute` answered with a yes, inside the journal transaction and before `apply`. Nobody was
   * told of the yes so far, and nobody outside nemcon can write to the database any more. If someone wrote to it
   * before, the yes can become a no.
   *
   * @returns the changed answers, by transaction; all others stand
   */
  confirm?(transactions: readonly TransactionId[]): ReadonlyMap<TransactionId, ResourceResult>;
  /** Runs `commit` and `abort` inside the journal transaction. A commit returns `applied`, an abort null. */
  apply(calls: readonly ResourceCall[]): readonly (ResourceResult | Later | null)[];
  /** Whether `apply` would only send this branch's commit, and answer `Later`. That needs no journal transaction. */
  commitsLater?(transaction: TransactionId): boolean;
  /** Called when the transaction that `apply` ran in has committed: locks of the applied branches are released. */
  applied(): void;
  /** Whether locks were released since the last call. If so, requests that wait for locks are tried again. */
  hasReleased(): boolean;
  /** Called after a restart, when all `adopt` calls were made. Throws if the resource can't serve. */
  restored(): void;
  /** Called once, before all other calls. */
  attach?(host: ResourceHost): void;
  /** Called at the end of each turn: its requests may leave the process `afterDurable`, like messages. */
  send?(): void;
}

/** Receives events of the engine. Optional methods that are absent cost nothing. */
export interface Observer {
  /** @param from the node whose message has raised it; null or absent: no message has */
  alarm(transaction: TransactionId, alarm: Alarm, detail: string, protocol: ProtocolName, from?: NodeId | null): void;
  ignored?(transaction: TransactionId, why: IgnoredMessage): void;
  stepped?(transaction: TransactionId, protocol: ProtocolName, step: Step<unknown, LogRecord>): void;
  /** Called after a turn with the transactions whose state changed. */
  changed?(transactions: readonly TransactionId[]): void;
}
