/**
 * Keeps the messages of one topic and key in the order in which their branches voted here. Decisions arrive in any order,
 * but a transaction that follows another one's commit also votes later. A committed message is held back, without a
 * position, while a branch that voted earlier with the same key is undecided.
 */

import type { TransactionId } from "../../protocols/index.ts";
import type { NewMessage, TableChange } from "./tables.ts";

export type OrderKey = Pick<NewMessage, "topic" | "key">;

/** The branches that send messages with one topic and key, and have not ended. */
interface Queue extends OrderKey {
  readonly ranks: Map<TransactionId, number>;
  /** The highest rank of a branch or of a held message. */
  last: number;
  /** No message of a higher rank is held; null: none is. */
  lastHeld: number | null;
}

/** The held messages of this key up to this rank get their positions. */
export interface Release extends OrderKey {
  readonly through: number;
}

export class MessageOrder {
  private readonly queues = new Map<string, Queue>();
  private readonly branches = new Map<TransactionId, { readonly rank: number; readonly queues: readonly Queue[] }>();
  /** Branches that end with the current journal transaction. */
  private readonly ending = new Set<TransactionId>();
  private readonly dueQueues = new Set<Queue>();
  private isRestored = false;

  /** The lowest rank for a branch that votes now. It has to be stored with the vote, unless it is 0. */
  nextRank(changes: readonly TableChange[]): number {
    if (this.queues.size === 0) return 0;
    return orderedIn(changes).reduce((rank, each) => Math.max(rank, (this.queueOf(each)?.last ?? -1) + 1), 0);
  }

  /** A branch has voted yes, now or before a restart. */
  voted(transaction: TransactionId, changes: readonly TableChange[], rank: number): void {
    const messages = orderedIn(changes);
    if (messages.length === 0) return;
    const queues = [...new Set(messages.map((message) => this.join(message, rank)))];
    for (const { ranks } of queues) ranks.set(transaction, rank);
    this.branches.set(transaction, { rank, queues });
  }

  /** Messages up to this rank were held before a restart. */
  wasHeld(key: OrderKey, rank: number): void {
    const queue = this.join(key, rank);
    queue.lastHeld = rank;
    this.dueQueues.add(queue);
  }

  /** All branches from before a restart are known. */
  restored(): void {
    this.isRestored = true;
  }

  /** Whether the branch sends messages that have an order. */
  has(transaction: TransactionId): boolean {
    return this.branches.size > 0 && this.branches.has(transaction);
  }

  /** A branch ends with the current journal transaction, which also releases what was held behind it. @returns its rank */
  end(transaction: TransactionId): number {
    const branch = this.branches.get(transaction);
    if (branch !== undefined) this.ending.add(transaction);
    return branch?.rank ?? 0;
  }

  /** Whether a message of a branch that ends now has to be held. */
  holds(message: NewMessage, rank: number): boolean {
    const queue = isOrdered(message) ? this.queueOf(message) : undefined;
    if (queue === undefined || (queue.lastHeld === null && this.firstRankOf(queue) >= rank)) return false;
    queue.lastHeld = Math.max(queue.lastHeld ?? 0, rank);
    return true;
  }

  /** What need not be held any more, once the messages of the ending branches are stored. */
  releases(): Release[] {
    const queues = new Set(this.ending.values().flatMap((each) => this.branches.get(each)?.queues ?? []));
    const holding = [...queues].filter(({ lastHeld }) => lastHeld !== null);
    for (const queue of holding) this.noteReleased(queue);
    return holding.map((queue) => this.releaseOf(queue));
  }

  /**
   * A branch has aborted, or its yes was taken back. An abort writes nothing, so what was held behind it becomes due.
   */
  aborted(transaction: TransactionId): void {
    if (!this.has(transaction)) return;
    for (const queue of this.branches.get(transaction)?.queues ?? [])
      if (queue.lastHeld !== null) this.dueQueues.add(queue);
    this.forget(transaction);
  }

  get hasDue(): boolean {
    return this.isRestored && this.dueQueues.size > 0;
  }

  /** What may need no holding any more, after an abort or a restart. `placedDue` follows its journal transaction. */
  due(): Release[] {
    return this.hasDue ? [...this.dueQueues].map((queue) => this.releaseOf(queue)) : [];
  }

  placedDue(): void {
    if (!this.hasDue) return;
    for (const queue of this.dueQueues) {
      this.noteReleased(queue);
      this.dropIfEmpty(queue);
    }
    this.dueQueues.clear();
  }

  /** The journal transaction has not committed: its branches are still there, and so is what it has released. */
  rolledBack(): void {
    this.ending.clear();
    for (const queue of this.queues.values()) queue.lastHeld = queue.last;
  }

  /** The journal transaction has committed. */
  committed(): void {
    for (const transaction of this.ending) this.forget(transaction);
    this.ending.clear();
  }

  private forget(transaction: TransactionId): void {
    for (const queue of this.branches.get(transaction)?.queues ?? []) {
      queue.ranks.delete(transaction);
      this.dropIfEmpty(queue);
    }
    this.branches.delete(transaction);
  }

  private dropIfEmpty(queue: Queue): void {
    if (queue.ranks.size > 0 || queue.lastHeld !== null) return;
    this.queues.delete(nameOf(queue));
    this.dueQueues.delete(queue);
  }

  private releaseOf(queue: Queue): Release {
    return { topic: queue.topic, key: queue.key, through: this.firstRankOf(queue) };
  }

  private noteReleased(queue: Queue): void {
    if (this.firstRankOf(queue) >= (queue.lastHeld ?? 0)) queue.lastHeld = null;
  }

  /** Of the branches that stay. */
  private firstRankOf({ ranks }: Queue): number {
    let first = Number.POSITIVE_INFINITY;
    for (const [transaction, rank] of ranks) if (rank < first && !this.ending.has(transaction)) first = rank;
    return first;
  }

  private queueOf(key: OrderKey): Queue | undefined {
    return this.queues.get(nameOf(key));
  }

  private join({ topic, key }: OrderKey, rank: number): Queue {
    const queue = this.queueOf({ topic, key }) ?? { topic, key, ranks: new Map(), last: rank, lastHeld: null };
    queue.last = Math.max(queue.last, rank);
    this.queues.set(nameOf(queue), queue);
    return queue;
  }
}

/** A message with a delay gets its place by its time. */
function isOrdered({ key, delayMs }: NewMessage): boolean {
  return key !== "" && delayMs === 0;
}

function orderedIn(changes: readonly TableChange[]): NewMessage[] {
  return changes.flatMap((change) => (change.table === "messages" && isOrdered(change.message) ? change.message : []));
}

function nameOf({ topic, key }: OrderKey): string {
  return `${topic.length} ${topic}${key}`;
}
