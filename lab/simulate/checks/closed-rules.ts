/**
 * Checks that ids stay closed (protocols §0.3). Once a coordinator says that an id is closed, it must never need that
 * id again, even if it crashes in the next moment: other nodes drop their records of closed ids, and clients are told
 * that the transaction will never happen.
 */

import { parseTransactionId, type MessageKind, type NodeId, type TransactionId } from "../../../protocols/index.ts";
import { IdRanges, rangeOf } from "../../../runtime/engine/index.ts";
import type { Disk } from "../world/disk.ts";

/**
 * Messages that ask a branch for new work. This list does not come from the participant's code, so that a mistake there
 * is found.
 */
const opening: ReadonlySet<MessageKind> = new Set([
  "work",
  "prepare",
  "last-work",
  "commit-one-phase",
  "paxos-prepare",
  "paxos-last-work",
]);

interface Word {
  readonly below: TransactionId;
  /** The open ids, as they were sent. All nodes are sent the same array. */
  readonly except: readonly string[];
  readonly open: IdRanges;
}

/** What a coordinator's journal durably says. */
export interface Durable {
  readonly open: Iterable<TransactionId>;
  /** The watermark in its journal; null: the coordinator decides alone and needs none there. */
  readonly below: TransactionId | null;
}

export class ClosedRules {
  private readonly report: (what: string) => void;
  /** The last watermark that was sent, by the sender's data directory. */
  private readonly words = new WeakMap<Disk, Word>();

  constructor(report: (what: string) => void) {
    this.report = report;
  }

  /** Checks a watermark that a coordinator sends. */
  told(node: NodeId, disk: Disk, below: TransactionId, except: readonly string[], durable: Durable): void {
    // A watermark about another coordinator, which this one has replaced: all its ids are closed.
    if (parseTransactionId(below)?.coordinator !== node) return;
    if (this.words.get(disk)?.except === except) return;
    const word = { below, except, open: IdRanges.of(except.map(rangeOf)) };
    this.words.set(disk, word);
    for (const id of durable.open)
      if (closes(word, node, id)) this.report(`${node} says that ${id} is closed, and by its journal it is open`);
    if (durable.below !== null && durable.below < below)
      this.report(
        `${node} says that all below ${below} is closed, and its journal says so below ${durable.below} only`,
      );
  }

  sent(node: NodeId, disk: Disk, id: TransactionId, message: MessageKind): void {
    if (!opening.has(message)) return;
    const word = this.words.get(disk);
    if (word !== undefined && closes(word, node, id))
      this.report(`${node} has said that ${id} is closed, and sends ${message}`);
  }
}

function closes({ below, open }: Word, node: NodeId, id: TransactionId): boolean {
  return id < below && parseTransactionId(id)?.coordinator === node && !open.has(id);
}
