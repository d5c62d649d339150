/**
 * Checks participants after a coordinator has restarted. Once they know its new incarnation, they must not begin
 * anything that an earlier one asked for, since nobody would end it. And an id that a participant has reported as not
 * open must never be open there again, because the coordinator closes it.
 */

import {
  parseTransactionId,
  type LogRecord,
  type NodeId,
  type Step,
  type TransactionId,
} from "../../../protocols/index.ts";
import { IdRanges, rangeOf, type Envelope } from "../../../runtime/engine/index.ts";
import type { Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";

/** Messages that arrived this short a time before may still be in the queue, in milliseconds. */
const PROMPT_MS = 25;

export class RestartRules implements Probe {
  private readonly world: World;
  private readonly report: (what: string) => void;
  /**
   * `node id` of requests for work that arrived after their coordinator was known to have restarted, and for which
   * there was no branch.
   */
  private readonly late = new Set<string>();
  /** By participant: the ids that it has reported as not open. */
  private readonly over = new Map<NodeId, { readonly coordinator: NodeId; readonly ids: IdRanges }[]>();

  constructor(world: World, report: (what: string) => void) {
    this.world = world;
    this.report = report;
  }

  saidOver(node: NodeId, coordinator: NodeId, ranges: readonly string[]): void {
    const said = this.over.get(node) ?? [];
    this.over.set(node, [...said, { coordinator, ids: IdRanges.of(ranges.map(rangeOf)) }]);
  }

  /** Branches that the node restores from its journal are not new. */
  started(node: NodeId): void {
    for (const each of this.late) if (each.startsWith(`${node} `)) this.late.delete(each);
  }

  delivered(from: NodeId, to: NodeId, { transaction, body }: Envelope): void {
    if (!("work" in body) || !transaction.startsWith(`${from}.`)) return;
    const { engine, heldUpUntilMs, rate } = this.world.host(to);
    const known = engine.cluster.peer(from)?.incarnation ?? 1;
    if (known === 1 || engine.isLive(transaction) || (parseTransactionId(transaction)?.incarnation ?? 1) >= known)
      return;
    if (heldUpUntilMs < (this.world.timeline.nowMs - PROMPT_MS) * rate) this.late.add(`${to} ${transaction}`);
  }

  stepped(node: NodeId, id: TransactionId, { state }: Step<unknown, LogRecord>): void {
    const isLate = state !== null && this.late.size > 0 && this.late.delete(`${node} ${id}`);
    if (isLate) this.report(`${node} begins ${id}, and knows that its coordinator has restarted since`);
    const said = this.over.get(node);
    if (said === undefined || state === null) return;
    for (const { coordinator, ids } of said)
      if (id.startsWith(`${coordinator}.`) && ids.has(id))
        this.report(`${node} has told ${coordinator} that ${id} is over there, and goes on with it`);
  }
}
