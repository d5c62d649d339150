/**
 * The inputs that wait for a machine: those for the next turn, and postponed ones. An input is postponed while its id
 * is reserved, or while its branch's commit is under way in an external resource.
 */

import type { Input, MessageKind, ProtocolName, TransactionId } from "../../../protocols/index.ts";
import { SequenceMap } from "../../base/packing/index.ts";

export interface InboxJob {
  readonly id: TransactionId;
  readonly protocol: ProtocolName;
  readonly input: Input;
  /** Monotonic milliseconds. The input is marked as expired when it is handled later than this. */
  readonly expiresAtMs: number;
  /** true: this is the first request ever for this id. */
  readonly fresh: boolean;
  /** When the transaction began (runtime/engine/locks/start-order.ts); 0: unknown from this input. */
  readonly began: number;
  /** Whether the input still applies when its turn comes. Absent: it always does. */
  readonly applies?: () => boolean;
}

/** The values of a `SequenceMap` are objects. */
const RESERVED = {};

export class Inbox {
  private queue: InboxJob[] = [];
  private readonly postponed = new Map<TransactionId, InboxJob[]>();
  /** Ids whose inputs are postponed until the transaction starts or ends. */
  private readonly reserved = new SequenceMap<TransactionId, typeof RESERVED>();
  private readonly onQueued: () => void;

  constructor(onQueued: () => void) {
    this.onQueued = onQueued;
  }

  get queuedCount(): number {
    return this.queue.length;
  }

  queuedIds(): TransactionId[] {
    return this.queue.map(({ id }) => id);
  }

  /** Ids that are reserved or about to start. */
  openIds(): TransactionId[] {
    return [...this.reserved.keys(), ...this.queue.filter((job) => job.fresh).map((job) => job.id)];
  }

  add(job: InboxJob): void {
    this.queue.push(job);
    this.onQueued();
  }

  take(): readonly InboxJob[] {
    const jobs = this.queue;
    this.queue = [];
    return jobs;
  }

  /** Jobs that a turn had no time for stay ahead of those that came meanwhile. */
  putBack(jobs: readonly InboxJob[]): void {
    this.queue = [...jobs, ...this.queue];
  }

  /**
   * Keeps a job until `release`. Senders repeat their messages for as long as they get no answer, so a repetition
   * replaces the earlier job. Every protocol allows for that loss.
   */
  postpone(job: InboxJob): void {
    const jobs = this.postponed.get(job.id) ?? [];
    this.postponed.set(job.id, jobs);
    const at = jobs.findIndex((each) => each.protocol === job.protocol && isRepetition(each.input, job.input));
    jobs[at === -1 ? jobs.length : at] = job;
  }

  /** Queues a transaction's postponed jobs again. */
  release(id: TransactionId): void {
    // Even a lookup in an empty `Map` makes V8 add the id to its table of strings.
    const jobs = this.postponed.size === 0 ? undefined : this.postponed.get(id);
    if (jobs === undefined) return;
    this.postponed.delete(id);
    for (const job of jobs) this.add(job);
  }

  /** Postpones a taken job if its id is reserved; a fresh start ends the reservation. @returns whether it runs now */
  admit(job: InboxJob): boolean {
    if (job.applies?.() === false) return false;
    if (!this.reserved.has(job.id)) return true;
    if (job.fresh) this.endReservation(job.id);
    else this.postpone(job);
    return job.fresh;
  }

  reserve(id: TransactionId): void {
    this.reserved.set(id, RESERVED);
  }

  /** @returns false: the id was not reserved */
  endReservation(id: TransactionId): boolean {
    if (!this.reserved.delete(id)) return false;
    this.release(id);
    return true;
  }

  /** Drops queued and postponed messages. */
  dropMessages(isDropped: (id: TransactionId, kind: MessageKind) => boolean): void {
    const stays = ({ id, input }: InboxJob): boolean => input.kind !== "message" || !isDropped(id, input.body.kind);
    this.queue = this.queue.filter(stays);
    for (const [id, jobs] of this.postponed) this.postponed.set(id, jobs.filter(stays));
  }
}

/** Whether the later input makes the earlier one needless. */
function isRepetition(earlier: Input, later: Input): boolean {
  if (earlier.kind === "message" && later.kind === "message")
    return earlier.from === later.from && earlier.body.kind === later.body.kind;
  if (earlier.kind === "suspicion" && later.kind === "suspicion") return earlier.node === later.node;
  return earlier.kind === "closed" && later.kind === "closed";
}
