/**
 * Checks topics, consumers and locks, by what participants hold. Positions of a topic are in the order of the commits,
 * without gaps, and none is ever given twice. Messages with one key are in the order of the votes, however late a decision
 * comes. Each message has its effect once for each consumer, in order within its lane. And a participant that has seen a lock's token takes no work with an older one.
 */

import { slotOf } from "../../../participant/tables/index.ts";
import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import type { StoredMessage } from "../../../runtime/base/values/index.ts";
import type { SchedulePlan } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { Consuming, PlannedWorker } from "../schedule/scheduled.ts";
import { hasExternalDatabases } from "../setting.ts";
import { rowIn } from "../world/tables.ts";
import { operations, text } from "../world/work.ts";
import { effectOf, isOdd } from "../actors/workers.ts";
import type { World } from "../world/world.ts";

type Placed = Parameters<typeof isOdd>[0];

export type WorkerRule = "message positions" | "message order" | "taken once" | "fencing";

/** A transaction, and its work at a participant that has applied it. */
type Applied = readonly [id: TransactionId, works: readonly string[]];

export class WorkerRules implements Probe {
  private readonly world: World;
  private readonly planned: readonly PlannedWorker[];
  private readonly report: (rule: WorkerRule, what: string) => void;
  /** By participant and topic: the messages that it ever had, by position. */
  private readonly known = new Map<string, StoredMessage[]>();
  private readonly leases = new Map<
    TransactionId,
    { readonly node: NodeId; readonly lock: string; readonly holder: string }
  >();
  /** By token: who has it. */
  private readonly tokens = new Map<string, string>();
  /** By participant and consumer: how many messages were deleted before it was there. */
  private readonly skipped = new Map<string, number>();
  /** By participant: what it has applied, in that order. */
  private readonly order = new Map<NodeId, Set<TransactionId>>();
  /** The same, in a row that is not durable yet. */
  private readonly applying = new Map<NodeId, TransactionId[]>();
  /** By participant and transaction: the number of its vote. */
  private readonly votes = new Map<string, number>();
  private voteCount = 0;
  /** The participants and transactions whose messages have waited for another one. */
  private readonly wereHeld = new Set<string>();

  constructor(world: World, planned: readonly PlannedWorker[], report: (rule: WorkerRule, what: string) => void) {
    this.world = world;
    this.planned = planned;
    this.report = report;
  }

  begun({ id, work }: SchedulePlan): void {
    for (const [node, items] of work)
      for (const operation of items.flatMap(operations))
        if (operation.kind === "lease") this.leases.set(id, { node, lock: operation.lock, holder: operation.holder });
  }

  answered(id: TransactionId, answer: Answer): void {
    const lease = this.leases.get(id);
    if (lease === undefined || answer.outcome !== "committed") return;
    const [, token] = /=(\d+)/u.exec(text(answer.results.get(lease.node) ?? new Uint8Array(0))) ?? [];
    if (token === undefined) return;
    const name = `${token} of ${lease.lock} at ${lease.node}`;
    const holder = this.tokens.get(name) ?? lease.holder;
    this.tokens.set(name, holder);
    if (holder !== lease.holder)
      this.report("fencing", `the token ${name} is given to ${holder} and to ${lease.holder}`);
  }

  applied(node: NodeId, id: TransactionId): void {
    this.applying.set(node, [...(this.applying.get(node) ?? []), id]);
  }

  read(node: NodeId, id: TransactionId): void {
    this.votes.set(`${node} ${id}`, (this.voteCount += 1));
  }

  held(node: NodeId, id: TransactionId): void {
    this.wereHeld.add(`${node} ${id}`);
  }

  crashed(node: NodeId): void {
    // A database server keeps what it has committed, whether or not the participant has written a row since.
    if (hasExternalDatabases(this.world.options.storage)) return;
    this.applying.delete(node);
  }

  /** Called when a row is durable, and with it what its transactions changed. */
  wrote(node: NodeId): void {
    const order = this.order.get(node) ?? new Set<TransactionId>();
    this.order.set(node, order);
    for (const id of this.applying.get(node) ?? []) order.add(id);
    this.applying.delete(node);
    const host = this.world.participants.find(({ name }) => name === node);
    // Such a node is refused before anybody reads there.
    if (host === undefined || host.runsStaleDirectory || !this.planned.some(({ home }) => home === node)) return;
    const { tables } = host;
    for (const [topic, { last, messages }] of tables.topics) {
      const name = `${topic} at ${node}`;
      const known = this.known.get(name) ?? [];
      this.known.set(name, known);
      if (last < known.length)
        this.report(
          "message positions",
          `the last position of ${name} is ${last}, and ${known.length} was given before`,
        );
      for (const message of messages.values()) {
        const { position, transaction } = message;
        const before = known[position - 1];
        if (before === undefined && position === known.length + 1) this.take(node, known, message);
        else if (before === undefined)
          this.report("message positions", `${name} has a message at ${position}, and none at ${known.length + 1}`);
        else if (before.transaction !== transaction || before.key !== message.key)
          this.report(
            "message positions",
            `${position} of ${name} is of ${transaction}, and it was given to ${before.transaction}`,
          );
      }
    }
    for (const { home, does } of this.planned) {
      if (home !== node || does.kind !== "consume") continue;
      const { topic, consumer } = does;
      const name = `${home} ${consumer}`;
      if (this.skipped.has(name) || rowIn(tables, "consumers", { topic, consumer }) === null) continue;
      const { last = 0, messages = null } = tables.topics.get(topic) ?? {};
      this.skipped.set(name, Math.min(last, ...(messages?.keys().map((position) => position - 1) ?? [])));
    }
  }

  private take(node: NodeId, known: StoredMessage[], message: StoredMessage): void {
    const voteOf = ({ transaction }: StoredMessage): number => this.votes.get(`${node} ${transaction}`) ?? 0;
    const later = known.find((each) => each.key === message.key && voteOf(each) > voteOf(message));
    if (later !== undefined)
      this.report(
        "message order",
        `${node} has a message of ${later.transaction} before one with the same key of ${message.transaction}, which voted earlier`,
      );
    known.push(message);
  }

  /** Called when everything has ended. */
  final(world: World): void {
    const images = world.participants.map(({ name, image }) => ({ name, image }));
    for (const { name, image } of images) {
      const applied = [...(this.order.get(name) ?? [])].map((id) => [id, image.applied.get(id) ?? []] as const);
      this.inOrder(name, applied);
      this.fenced(name, applied);
    }
    const consumers = new Map(
      this.planned.flatMap(({ home, does }) =>
        does.kind === "consume" ? [[`${home} ${does.consumer}`, { home, does }]] : [],
      ),
    );
    for (const { home, does } of consumers.values())
      for (const message of this.known.get(`${does.topic} at ${home}`) ?? []) {
        const { position } = message;
        if (position <= (this.skipped.get(`${home} ${does.consumer}`) ?? 0)) continue;
        const effects = images.reduce((sum, { image }) => sum + (image.values.get(effectOf(does, position)) ?? 0), 0);
        const due = isOdd(message) || this.waitsBehindParked(world, home, does, message) ? 0 : 1;
        if (effects !== due)
          this.report(
            "taken once",
            `message ${position} of ${does.topic} had ${effects} effects for ${does.consumer}, not ${due}`,
          );
      }
  }

  /** A lane stops before a message whose key has a parked one, and no worker ever takes that one back. */
  private waitsBehindParked(world: World, home: NodeId, does: Consuming, message: Placed): boolean {
    const { topic, consumer, lanes } = does;
    const laneOf = ({ key, position }: Placed): number => slotOf(key, position) % lanes;
    const lane = laneOf(message);
    const taken = rowIn(world.participant(home).tables, "cursors", { topic, consumer, lane })?.position ?? 0;
    const inLane = (this.known.get(`${topic} at ${home}`) ?? []).filter((each) => laneOf(each) === lane);
    const next = inLane.find(({ position }) => position > taken);
    return (
      message.position > taken && inLane.some((each) => isOdd(each) && each.position <= taken && each.key === next?.key)
    );
  }

  /** What a participant has applied, in that order: messages as they are in the topic, and effects by lane. */
  private inOrder(node: NodeId, applied: readonly Applied[]): void {
    const sent = this.planned.flatMap(({ home, does }) =>
      does.kind === "consume" && home === node ? [does.topic] : [],
    );
    for (const topic of new Set(sent)) {
      const senders = applied.filter(([, works]) => works.some((work) => work.includes(`message ${topic} `)));
      const order = [...new Set((this.known.get(`${topic} at ${node}`) ?? []).map(({ transaction }) => transaction))];
      const ids = senders.map(([id]) => id);
      const direct = (all: readonly TransactionId[]): string =>
        all.filter((id) => !this.wereHeld.has(`${node} ${id}`)).join();
      if (order.toSorted().join() !== ids.toSorted().join() || direct(order) !== direct(ids))
        this.report(
          "message positions",
          `${topic} has the messages of ${order.join(", ")}, and they committed in another order`,
        );
    }
    const latest = new Map<string, { readonly position: number; readonly id: TransactionId }>();
    for (const [id, works] of applied)
      for (const [, topic = "", consumer = "", number = ""] of works
        .join("; ")
        .matchAll(/add (\w+)\/(\w+)\/(\d+) 1/gu)) {
        const position = Number(number);
        const lane = `${topic}/${consumer}/lane${this.laneOf(topic, consumer, position)}`;
        const before = latest.get(lane);
        if (before !== undefined && before.position >= position)
          this.report("taken once", `${node} has the effect of ${lane}/${position} after that of ${before.position}`);
        latest.set(lane, { position, id });
      }
  }

  private laneOf(topic: string, consumer: string, position: number): number {
    for (const { home, does } of this.planned)
      if (does.kind === "consume" && does.topic === topic && does.consumer === consumer) {
        const key = this.known.get(`${topic} at ${home}`)?.[position - 1]?.key ?? "";
        return slotOf(key, position) % does.lanes;
      }
    return 0;
  }

  private fenced(node: NodeId, applied: readonly Applied[]): void {
    const seen = new Map<string, number>();
    for (const [id, works] of applied)
      for (const operation of works.flatMap(operations)) {
        if (operation.kind !== "fence") continue;
        const { lock, token } = operation;
        const before = seen.get(lock) ?? 0;
        if (token < before)
          this.report(
            "fencing",
            `${node} has applied ${id} with the token ${token} of ${lock}, after one with ${before}`,
          );
        seen.set(lock, Math.max(token, before));
      }
  }
}
