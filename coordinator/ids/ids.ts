/**
 * The transaction ids that this incarnation gives out: one at a time, or in blocks to clients, which can then ask again
 * with the same id if they get no answer. Each id is used once; a second use is a retry (protocols §A.3: votes are
 * never collected twice).
 */

import {
  LAST_GROUP,
  parseTransactionId,
  SEQUENCE_WIDTH,
  transactionId,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import type { IdRange } from "../../runtime/engine/index.ts";
import { distanceToChecked, stepAt } from "./check.ts";

export interface Block {
  readonly first: number;
  readonly count: number;
  /** The distance between its sequence numbers. Above 1, an id with a group has the number after that of its place. */
  readonly step: number;
  /** The part of an id before the eight base-36 digits of its sequence number. */
  readonly prefix: string;
}

interface OpenBlock {
  readonly first: number;
  readonly count: number;
  readonly step: number;
  /** The name of the caller who has the ids; empty: none is known. */
  readonly caller: string;
  readonly used: Uint8Array;
  /** All offsets below this one are used. */
  low: number;
  /** How many ids are unused. */
  left: number;
  /** An id is spent once a request has named it. Every used id is spent, while a spent one may stay unused. */
  readonly spent: Uint8Array;
  /** How many ids are not spent. */
  unspent: number;
}

export class Ids {
  private nextSequence: number;
  /** Blocks with an unused id, in the order of their ids. */
  private readonly blocks: OpenBlock[] = [];
  private readonly self: NodeId;
  private readonly incarnation: number;
  private readonly first: number;
  /** What all ids begin with, before the digits of their sequence number. */
  private readonly prefix: string;

  /** @param first the first sequence number: an older copy of the journal may have used others of this incarnation */
  constructor(self: NodeId, incarnation: number, first = 1) {
    this.self = self;
    this.incarnation = incarnation;
    this.first = first + (stepAt(first) === 1 ? 0 : distanceToChecked(self, incarnation, first));
    this.nextSequence = this.first;
    this.prefix = this.idOf(0).slice(0, -SEQUENCE_WIDTH);
  }

  /**
   * A new id, which counts as used.
   *
   * @param group name of the acceptors' group; "": the protocol has no acceptors
   */
  next(group = ""): TransactionId {
    const step = stepAt(this.nextSequence);
    return this.idOf(this.take(1, step) + (step > 1 && group !== "" ? 1 : 0), group);
  }

  /** @param caller who may use the ids @param takesSteps whether that caller can form ids with a check */
  openBlock(count: number, caller = "", takesSteps = true): Block {
    const step = takesSteps ? stepAt(this.nextSequence) : 1;
    const first = this.take(count, step);
    const [used, spent] = [new Uint8Array(count), new Uint8Array(count)];
    this.blocks.push({ first, count, step, caller, used, low: 0, left: count, spent, unspent: count });
    return { first, count, step, prefix: this.prefix };
  }

  /** Leaves the next number at one that passes the check. @returns the first of these */
  private take(count: number, step: number): number {
    const first = this.nextSequence;
    const between = stepAt(first);
    this.nextSequence += Math.ceil((count * step) / between) * between;
    return first;
  }

  /** Unused ids of this block can't be used any more. */
  retire({ first }: Block): void {
    const at = this.indexOf(first);
    if (this.blocks[at]?.first === first) this.blocks.splice(at, 1);
  }

  /** How many ids of a block are unused. */
  unusedIn({ first }: Block): number {
    const block = this.blocks[this.indexOf(first)];
    return block?.first === first ? block.left : 0;
  }

  /** How many ids of a block no request has named. */
  unspentIn({ first }: Block): number {
    const block = this.blocks[this.indexOf(first)];
    return block?.first === first ? block.unspent : 0;
  }

  /** Notes that a request has named the id with this sequence number. The id stays usable. */
  spend(sequence: number): void {
    const block = this.blocks[this.indexOf(sequence)];
    if (block !== undefined) spendIn(block, sequence);
  }

  /** Marks an id as used. @returns whether it was given out and unused */
  use(id: TransactionId): boolean {
    const sequence = this.sequenceOf(id);
    return sequence !== null && this.useSequence(sequence);
  }

  /** As `use`, by the id's sequence number. */
  useSequence(sequence: number): boolean {
    const at = this.indexOf(sequence);
    const block = this.blocks[at];
    if (block === undefined || !isUnusedIn(block, sequence)) return false;
    spendIn(block, sequence);
    block.used[offsetIn(block, sequence)] = 1;
    block.left -= 1;
    while (block.low < block.count && block.used[block.low] === 1) block.low += 1;
    // A stream may live as long as the process, so used blocks are removed.
    if (block.left === 0) this.blocks.splice(at, 1);
    return true;
  }

  /** Whether an id was given out in a block and is unused. */
  isUnused(id: TransactionId): boolean {
    return this.holderOf(id) !== null;
  }

  /** The caller to whom an id was given that is unused; null: it is used, or was not given out. */
  holderOf(id: TransactionId): string | null {
    const sequence = this.sequenceOf(id);
    if (sequence === null) return null;
    const block = this.blocks[this.indexOf(sequence)];
    return block !== undefined && isUnusedIn(block, sequence) ? block.caller : null;
  }

  /** Whether this incarnation has given out the id. */
  wasGiven(id: TransactionId): boolean {
    const sequence = this.sequenceOf(id);
    return sequence !== null && sequence >= this.first && sequence < this.nextSequence;
  }

  /** The first id that was not given out. */
  get end(): TransactionId {
    return this.idOf(this.nextSequence);
  }

  /** Exactly the unused ids: a range that also covers used ones would keep those from being closed. */
  unused(): IdRange[] {
    const ranges: IdRange[] = [];
    for (const { first, count, step, used, low } of this.blocks)
      for (let from = low; from < count;) {
        const to = placeOf(1, used, from);
        ranges.push({ first: this.idOf(first + from * step), last: this.idOf(first + to * step - 1, LAST_GROUP) });
        from = placeOf(0, used, to);
      }
    return ranges;
  }

  /** null: the id is not of this incarnation. */
  sequenceOf(id: TransactionId): number | null {
    const parts = parseTransactionId(id);
    return parts !== null && parts.coordinator === this.self && parts.incarnation === this.incarnation
      ? parts.sequence
      : null;
  }

  private idOf(sequence: number, group = ""): TransactionId {
    return transactionId(this.self, this.incarnation, sequence, group);
  }

  /** The index of the first block that ends after the sequence number: only this one can contain it. */
  private indexOf(sequence: number): number {
    let [low, high] = [0, this.blocks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const block = this.blocks[middle];
      if (block !== undefined && offsetIn(block, sequence) >= block.count) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The place of a sequence number in a block. It is negative before the block. */
export function offsetIn({ first, step }: Pick<Block, "first" | "step">, sequence: number): number {
  return Math.floor((sequence - first) / step);
}

function isUnusedIn(block: OpenBlock, sequence: number): boolean {
  return sequence >= block.first && block.used[offsetIn(block, sequence)] === 0;
}

function spendIn(block: OpenBlock, sequence: number): void {
  const offset = offsetIn(block, sequence);
  if (block.spent[offset] !== 0) return;
  block.spent[offset] = 1;
  block.unspent -= 1;
}

/** The next index with this value, from `from` on; the length if there is none. */
function placeOf(value: 0 | 1, used: Uint8Array, from: number): number {
  const place = used.indexOf(value, from);
  return place < 0 ? used.length : place;
}
