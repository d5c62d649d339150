/** The inputs that no machine has seen yet: those for the next turn, and those that are held for a reserved id. */

import type { Input, MessageKind, ProtocolName, TransactionId } from "../../../protocols/index.ts";
import { SequenceMap } from "../../packing/index.ts";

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
}

/** The deadline of a request that was refused without a record: it starts no work, and leaves a tombstone. */
export const REFUSED_MS = Number.NEGATIVE_INFINITY;

export class Inbox {
  private queue: InboxJob[] = [];
  /** Ids that are neither begun nor ended here, each with the inputs that wait until it is one of both. */
  private readonly reserved = new SequenceMap<TransactionId, InboxJob[]>();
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

  /** Holds a taken job if its id is reserved; a fresh start ends the reservation. @returns whether the job runs now */
  admit(job: InboxJob): boolean {
    const held = this.reserved.get(job.id);
    if (held === undefined) return true;
    if (job.fresh) this.endReservation(job.id);
    else hold(held, job);
    return job.fresh;
  }

  reserve(id: TransactionId): void {
    this.reserved.set(id, []);
  }

  /** @returns false: the id was not reserved */
  endReservation(id: TransactionId): boolean {
    const held = this.reserved.get(id);
    if (held === undefined) return false;
    this.reserved.delete(id);
    for (const job of held) this.add(job);
    return true;
  }

  /** Drops queued and held messages. Refused ones stay, for their tombstones. */
  dropMessages(isDropped: (id: TransactionId, kind: MessageKind) => boolean): void {
    const stays = ({ id, input, expiresAtMs }: InboxJob): boolean =>
      expiresAtMs === REFUSED_MS || input.kind !== "message" || !isDropped(id, input.body.kind);
    this.queue = this.queue.filter(stays);
    for (const [id, held] of this.reserved) this.reserved.set(id, held.filter(stays));
  }
}

/**
 * Senders repeat their messages for as long as a reservation lasts, so only a sender's last one of each kind is held.
 * Every protocol allows for the loss of the others.
 */
function hold(held: InboxJob[], job: InboxJob): void {
  const at = held.findIndex((each) => each.protocol === job.protocol && isRepeat(each.input, job.input));
  if (at === -1) held.push(job);
  else if (held[at]?.expiresAtMs !== REFUSED_MS) held[at] = job;
}

function isRepeat(a: Input, b: Input): boolean {
  return a.kind === "message" && b.kind === "message" && a.from === b.from && a.body.kind === b.body.kind;
}
