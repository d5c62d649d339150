/** Tracks nodes whose disks lack space for new transactions, and refuses transactions that need one of them. */

import { quorumOf, type AcceptorGroup, type NodeId } from "../../protocols/index.ts";
import { shortageText, type Clock, type Shortage } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";

/** How long a report counts, in milliseconds. Nodes repeat it each second; the one that ends a shortage may be lost. */
const REPORT_MS = 3_000;
const RETRY_MS = 1_000;

interface Report {
  readonly shortage: Shortage;
  readonly untilMs: number;
}

export interface FullDisksOptions {
  /** The coordinator's own disk. */
  readonly own: () => Shortage | null;
  readonly self: NodeId;
  readonly clock: Pick<Clock, "nowMs">;
  readonly isUp: (node: NodeId) => boolean;
  /** The name by which clients know a node. */
  readonly nameOf: (node: NodeId) => string;
}

export class FullDisks {
  private readonly options: FullDisksOptions;
  private readonly reports = new Map<NodeId, Report>();

  constructor(options: FullDisksOptions) {
    this.options = options;
  }

  /** @param shortage null: the disk has space again */
  report(node: NodeId, shortage: Shortage | null): void {
    if (shortage === null) this.reports.delete(node);
    else this.reports.set(node, { shortage, untilMs: this.options.clock.nowMs() + REPORT_MS });
  }

  isFull(node: NodeId): boolean {
    return this.shortageOf(node) !== null;
  }

  /**
   * Checks whether a transaction with these participants may begin.
   *
   * @param groupOf the acceptors that decide it, of which a quorum needs space; null: none
   * @throws NemconError DISK_FULL
   */
  check(participants: readonly NodeId[], groupOf: () => AcceptorGroup | null): void {
    const { self, own, nameOf } = this.options;
    if (this.reports.size === 0 && own() === null) return;
    const full = [self, ...participants].find((node) => this.isFull(node)) ?? this.missingAcceptor(groupOf);
    const shortage = full === undefined ? null : this.shortageOf(full);
    if (full === undefined || shortage === null) return;
    throw new NemconError("DISK_FULL", `${shortageText(nameOf(full), shortage)} Nothing was begun.`, {
      retryAfterMs: RETRY_MS,
    });
  }

  /** An acceptor whose full disk prevents a quorum. */
  private missingAcceptor(groupOf: () => AcceptorGroup | null): NodeId | undefined {
    const group = groupOf();
    if (group === null) return undefined;
    const usable = group.acceptors.filter((node) => this.options.isUp(node) && !this.isFull(node));
    return usable.length < quorumOf(group) ? group.acceptors.find((node) => this.isFull(node)) : undefined;
  }

  private shortageOf(node: NodeId): Shortage | null {
    const { self, own, clock } = this.options;
    if (node === self) return own();
    const report = this.reports.get(node);
    return report === undefined || report.untilMs <= clock.nowMs() ? null : report.shortage;
  }
}
