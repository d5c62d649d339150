/**
 * Checks what happens to open transactions when a link ends. Lost statements are sent again. A participant aborts its
 * branch only after a while without a link to the coordinator, but then it must, since other transactions want its
 * locks. And a coordinator keeps its links with all acceptors that decide a running transaction.
 */

import type { LogRecord, NodeId, Step, TransactionId } from "../../../protocols/index.ts";
import type { DiskRow } from "../world/disk.ts";
import type { Envelope } from "../../../runtime/engine/index.ts";
import type { Host } from "../world/host.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { World } from "../world/world.ts";

/**
 * How long a branch stays open without a link to its coordinator, in milliseconds of the node's clock
 * (participant/participant.ts).
 */
const UNLINKED_MS = 3_000;
/** How soon a lost statement must be sent again, in milliseconds. */
const AGAIN_MS = 1_000;
/** How long a turn and a tick of timers may take, in milliseconds. */
const PROMPT_MS = 25;

type Report = (rule: "progress" | "abort validity" | "closed ids", what: string) => void;

export class LinkRules implements Probe {
  private readonly world: World;
  private readonly report: Report;
  /** By `node other`: since when the first node has had no link with the second, as far as it has noticed. */
  private readonly unlinkedMs = new Map<string, number>();
  /** By `id participant`: when work was last sent. */
  private readonly sentMs = new Map<string, number>();
  /** Only the transactions that acceptors decide. */
  private readonly plans: SchedulePlan[] = [];

  constructor(world: World, report: Report) {
    this.world = world;
    this.report = report;
  }

  begun(plan: SchedulePlan): void {
    if (plan.acceptors.length > 0) this.plans.push(plan);
  }

  wrote(node: NodeId, { entries }: DiskRow): void {
    for (const entry of entries)
      if (entry.kind === "group" && entry.isOver) this.letGo(node, new Set(entry.acceptors.map((each) => each.node)));
  }

  linked(node: NodeId, other: NodeId): void {
    this.unlinkedMs.delete(`${node} ${other}`);
  }

  started(node: NodeId): void {
    for (const key of this.unlinkedMs.keys()) if (key.startsWith(`${node} `)) this.unlinkedMs.delete(key);
  }

  unlinked(node: NodeId, other: NodeId): void {
    const host = this.world.host(node);
    const { nowMs } = this.world.timeline;
    this.unlinkedMs.set(`${node} ${other}`, nowMs);
    if (host.role !== "participant" || this.world.host(other).role !== "coordinator") return;
    const open = openOf(host, other);
    if (open.length === 0) return;
    const { incarnation } = host;
    this.later(host, UNLINKED_MS, () => {
      if (host.incarnation !== incarnation || this.unlinkedMs.get(`${node} ${other}`) !== nowMs) return;
      for (const id of openOf(host, other).filter((each) => open.includes(each)))
        this.report("progress", `${node} keeps ${id} open, and has had no link with ${other} for ${UNLINKED_MS} ms`);
    });
  }

  stepped(node: NodeId, id: TransactionId, { closed }: Step<unknown, LogRecord>): void {
    if (closed?.outcome.reason !== "CANCELLED") return;
    const coordinator = this.world.coordinatorOf(id);
    if (!coordinator.isOpenForWork(id)) return;
    const { nowMs } = this.world.timeline;
    const unlinkedMs = this.unlinkedMs.get(`${node} ${coordinator.name}`) ?? nowMs;
    if ((nowMs - unlinkedMs) * this.world.host(node).rate < UNLINKED_MS - PROMPT_MS)
      this.report("abort validity", `${node} takes ${id} for cancelled, and its client still works on it`);
  }

  sent(_from: NodeId, to: NodeId, { transaction, body }: Envelope): void {
    if (body.kind === "work") this.sentMs.set(`${transaction} ${to}`, this.world.timeline.nowMs);
  }

  lost(from: NodeId, to: NodeId, { transaction: id, body }: Envelope): void {
    if (body.kind !== "work") return;
    const host = this.world.coordinatorOf(id);
    const { coordinator } = host;
    const { nowMs } = this.world.timeline;
    this.later(host, AGAIN_MS, () => {
      const isDue =
        host.coordinator === coordinator &&
        coordinator.openTransactions.get(id)?.branches.get(to)?.waiting[0]?.number === body.item;
      if (isDue && (this.sentMs.get(`${id} ${to}`) ?? 0) <= nowMs)
        this.report("progress", `work of ${id} for ${to} was lost, and ${from} does not send it again`);
    });
  }

  /** Called when a coordinator needs these acceptors no more. */
  private letGo(node: NodeId, members: ReadonlySet<NodeId>): void {
    for (const { id, acceptors } of this.plans) {
      const host = this.world.coordinatorOf(id);
      const isTheirs = acceptors.length === members.size && acceptors.every((each) => members.has(each));
      if (host.name === node && isTheirs && (host.isOpenForWork(id) || host.engine.isLive(id)))
        this.report("closed ids", `${node} lets ${[...members].join(", ")} go, which decide ${id}`);
    }
  }

  /** Runs a check after so long by the node's clock, and later if the node was paused or busy then. */
  private later(host: Host, afterMs: number, judge: () => void): void {
    const { timeline } = this.world;
    timeline.after(afterMs / host.rate + PROMPT_MS, () => {
      if (!host.isAlive) return;
      if (host.heldUpUntilMs > (timeline.nowMs - PROMPT_MS) * host.rate) this.later(host, PROMPT_MS, judge);
      else judge();
    });
  }
}

/** @returns the coordinator's transactions that have a branch here which was not asked to vote yet */
function openOf({ engine }: Host, coordinator: NodeId): TransactionId[] {
  return [...engine.liveIds()].filter(
    (id) => id.startsWith(`${coordinator}.`) && engine.live(id)?.view.state === "active",
  );
}
