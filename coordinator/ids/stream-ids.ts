/**
 * The ids of one SubmitStream. An id counts as spent when a submit names it, whatever becomes of that submit, so the
 * stream gets its next block in time. Not every submit begins a transaction under its id: it may be refused, or share
 * the answer of a request with the same idempotency key. Such ids are ended here, since each unused id keeps its block
 * in memory and is an exception in the report of closed ids.
 */

import type { TransactionId } from "../../protocols/index.ts";
import { offsetIn, type Block, type Ids } from "./ids.ts";

/**
 * An id that is kept for reuse stays until so many further blocks were given. The client has had its answer by then,
 * and has preferred new ids.
 */
const REUSE_BLOCKS = 4;

export class StreamIds {
  private readonly ids: Ids;
  /** The blocks that may have unused ids, oldest first. */
  private blocks: Block[] = [];
  /** The blocks that may have unspent ids. */
  private supply: Block[] = [];
  private blocksGiven = 0;
  /** Half a block: the fewest unspent ids that the client should have. */
  private reserve = 1;
  /** The sequence numbers that are kept for reuse, oldest first, each with `blocksGiven` at the time of its answer. */
  private readonly reusable = new Map<number, number>();

  constructor(ids: Ids) {
    this.ids = ids;
  }

  /** Whether the client needs another block. */
  isLow(): boolean {
    this.supply = this.supply.filter((block) => this.ids.unspentIn(block) > 0);
    return this.supply.reduce((sum, block) => sum + this.ids.unspentIn(block), 0) < this.reserve;
  }

  add(block: Block): void {
    this.blocksGiven += 1;
    this.reserve = block.count / 2;
    this.finishAbandoned();
    this.blocks = [...this.blocks.filter((each) => this.ids.unusedIn(each) > 0), block];
    this.supply.push(block);
  }

  /** Counts the id of a submit that has arrived. @returns the sequence number of its place; null: it is not of this stream's blocks */
  spend(id: TransactionId): number | null {
    const named = this.ids.sequenceOf(id);
    if (named === null) return null;
    const block = this.blocks.findLast(({ first }) => first <= named);
    if (block === undefined || offsetIn(block, named) >= block.count) return null;
    const sequence = block.first + offsetIn(block, named) * block.step;
    this.ids.spend(sequence);
    this.reusable.delete(sequence);
    return sequence;
  }

  /** The id's submit has its outcome, so no transaction begins under the id from now on. */
  finish(sequence: number): void {
    this.ids.useSequence(sequence);
  }

  /** The id's submit was refused or has no outcome yet, so the client may send the id again. */
  keepForReuse(sequence: number): void {
    this.reusable.set(sequence, this.blocksGiven);
  }

  /** The stream has ended. @returns the blocks to retire */
  release(): readonly Block[] {
    return this.blocks.splice(0);
  }

  /** A client that has stopped waiting for a submit never sends its id again. */
  private finishAbandoned(): void {
    for (const [sequence, blocksGiven] of this.reusable) {
      if (this.blocksGiven - blocksGiven < REUSE_BLOCKS) return;
      this.reusable.delete(sequence);
      this.finish(sequence);
    }
  }
}
