/**
 * Tracks which participants and acceptors are down. A broken link is usually dialled again within a moment and has no
 * effect. A participant without a link for longer is down: transactions that need its vote abort, and no new ones begin.
 * None begin either that would need an acceptor that is down.
 */

import { unlinked, type Cause, type NodeId } from "../../protocols/index.ts";
import type { Scheduler } from "../../runtime/engine/index.ts";

/** Limit for a node without a link, in milliseconds: enough to dial again, also after a quick restart. */
export const DOWN_AFTER_MS = 1_000;
/** The limit after this coordinator's restart: they may dial a second later (runtime/base/timers/backoff.ts). */
export const RETURN_MS = 2_000;

export class DownNodes {
  private readonly scheduler: Pick<Scheduler, "after">;
  /** Called once for each node that is down. */
  private readonly onDown: (node: NodeId) => void;
  /** The running timer of each node without a link; null: it is down. */
  private readonly absent = new Map<NodeId, { cancel(): void } | null>();
  /** Why nodes have ended their links, in their own words. */
  private readonly farewells = new Map<NodeId, string>();

  constructor(scheduler: Pick<Scheduler, "after">, onDown: (node: NodeId) => void) {
    this.scheduler = scheduler;
    this.onDown = onDown;
  }

  /** A node has lost its link. @param waitMs how long until it counts as down */
  begin(node: NodeId, waitMs: number): void {
    this.end(node);
    const timer = this.scheduler.after(waitMs, () => {
      this.absent.set(node, null);
      this.onDown(node);
    });
    this.absent.set(node, timer);
  }

  /** A node has a link again, or is needed no longer. */
  end(node: NodeId): void {
    this.absent.get(node)?.cancel();
    this.absent.delete(node);
    this.farewells.delete(node);
  }

  /** A node without a link has said why. */
  explain(node: NodeId, why: string): void {
    if (this.absent.has(node)) this.farewells.set(node, why);
  }

  /** What a node said when it ended its link; empty: nothing. */
  farewellOf(node: NodeId): string {
    return this.farewells.get(node) ?? "";
  }

  /** Why a transaction aborts that needs these nodes, which are down. */
  causeOf(nodes: readonly NodeId[]): Cause {
    const cause = unlinked(nodes);
    return { ...cause, detail: [cause.detail, ...nodes.flatMap((node) => this.farewells.get(node) ?? [])].join(". ") };
  }

  /** Ends the watch of nodes that no transaction needs any more. */
  keep(isNeeded: (node: NodeId) => boolean): void {
    for (const node of this.absent.keys()) if (!isNeeded(node)) this.end(node);
  }

  /** Whether any node has no link: then some may be down. */
  get areAnyAbsent(): boolean {
    return this.absent.size > 0;
  }

  isDown(node: NodeId): boolean {
    return this.absent.get(node) === null;
  }

  close(): void {
    for (const node of this.absent.keys()) this.end(node);
  }
}
