/**
 * What a coordinator remembers of open and recent transactions for people: start, caller, key, origin and votes. No protocol needs
 * these, so they are in memory only. Records are used again, since new ones would all outlive the young generation.
 */

import type { NodeId, TransactionId } from "../../protocols/index.ts";
import { SequenceMap } from "../../runtime/base/packing/index.ts";
import { NO_ORIGIN, traceIdIn, type RequestOrigin } from "../../runtime/base/values/index.ts";

export interface HeardVote {
  readonly participant: NodeId;
  readonly vote: "yes" | "no" | "read-only";
  readonly atMs: number;
}

export interface RecentTransaction {
  /** In calendar milliseconds. */
  readonly startedMs: number;
  readonly caller: string;
  readonly key: string;
  readonly origin: RequestOrigin;
}

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };

interface Slot extends Mutable<RecentTransaction> {
  id: TransactionId;
  readonly votes: Mutable<HeardVote>[];
  /** How many of `votes` are this transaction's. */
  voteCount: number;
  /** The one that began next. */
  next: Slot | null;
}

export interface RecentOptions {
  /** How many are remembered, beside those that have to stay. */
  readonly capacity: number;
  readonly calendarMs: () => number;
  readonly hasToStay: (id: TransactionId) => boolean;
}

/** How many of the oldest are looked at for a record to use again. */
const LOOKS = 2;

export class RecentTransactions {
  private readonly options: RecentOptions;
  private readonly slots = new SequenceMap<TransactionId, Slot>();
  private oldest: Slot | null = null;
  private newest: Slot | null = null;

  constructor(options: RecentOptions) {
    this.options = options;
  }

  begun(id: TransactionId, caller: string, key: string, origin = NO_ORIGIN): void {
    if (this.options.capacity === 0) return;
    const slot = this.freed() ?? { id, startedMs: 0, caller, key, origin, votes: [], voteCount: 0, next: null };
    slot.id = id;
    slot.startedMs = this.options.calendarMs();
    slot.caller = caller;
    slot.key = key;
    slot.origin = origin;
    slot.voteCount = 0;
    this.slots.set(id, slot);
    this.append(slot);
  }

  /** The first vote of a participant counts: acceptors repeat it. */
  voted(id: TransactionId, participant: NodeId, vote: HeardVote["vote"], atMs: number): void {
    const slot = this.slots.get(id);
    if (slot === undefined) return;
    const { votes, voteCount } = slot;
    for (let at = 0; at < voteCount; at += 1) if (votes[at]?.participant === participant) return;
    const heard = (votes[voteCount] ??= { participant, vote, atMs });
    heard.participant = participant;
    heard.vote = vote;
    heard.atMs = atMs;
    slot.voteCount += 1;
  }

  get(id: TransactionId): RecentTransaction | undefined {
    return this.slots.get(id);
  }

  votesOf(id: TransactionId): HeardVote[] {
    const { votes = [], voteCount = 0 } = this.slots.get(id) ?? {};
    return votes.slice(0, voteCount).map((vote) => ({ ...vote }));
  }

  /** @param text a key, as it is stored or as a request's client has sent it, or a trace id */
  foundBy(text: string): TransactionId[] {
    const traceId = traceIdIn(text) || text;
    const fits = ({ key, origin }: Slot): boolean => key === text || origin.key === text || origin.traceId === traceId;
    return [...this.slots.values()].filter(fits).map(({ id }) => id);
  }

  private freed(): Slot | null {
    if (this.slots.size < this.options.capacity) return null;
    for (let left = LOOKS; left > 0 && this.oldest !== null; left -= 1) {
      const slot = this.oldest;
      this.oldest = slot.next;
      if (!this.options.hasToStay(slot.id)) {
        this.slots.delete(slot.id);
        return slot;
      }
      this.append(slot);
    }
    return null;
  }

  private append(slot: Slot): void {
    slot.next = null;
    if (this.oldest === null || this.newest === null) this.oldest = slot;
    else this.newest.next = slot;
    this.newest = slot;
  }
}
