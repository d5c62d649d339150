/** Two services that send each other messages, and their operator, who follows docs/operate/recovery.md. */

import { attend } from "../../../../lab/simulate/actors/operator.ts";
import { capabilitiesOf, namesIn } from "../../../../lab/simulate/capabilities.ts";
import type { SimulatedApplication } from "../../../../lab/simulate/run.ts";
import { CHAOS_MS } from "../../../../lab/simulate/schedule/schedule.ts";
import type { World } from "../../../../lab/simulate/world/world.ts";
import type { ConnectedClient } from "../../../../node/client/client.ts";
import type { HandlingFailure, ReceivedMessage, Transaction } from "../../../../node/client/index.ts";
import { decisionIn, restoreParticipant } from "../../../../participant/index.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { portOf, withPort, type TableOperation } from "../../../../runtime/base/values/index.ts";
import { readCopy } from "../../../../runtime/journal/index.ts";
import { uniqueId } from "../../../../sidecar/relay/event.ts";
import type { PlannedConsumer, Restore, RestoresPlan, Service } from "./draw.ts";
import type { Body, Ledger } from "./ledger.ts";
import { clientOf, type ServiceStore } from "./nodes.ts";

/** After how long a failed command is repeated, and a consumer that has ended is started again. */
const AGAIN_MS = 500;
/** A consumer goes back within 20 seconds, and a lost worker keeps its lane for 60. */
const IDLE_MS = 65_000;

export class Services implements SimulatedApplication {
  private readonly world: World;
  private readonly plan: RestoresPlan;
  private readonly stores: ReadonlyMap<string, ServiceStore>;
  private readonly ledger: Ledger;
  private readonly client: ConnectedClient;
  /** By service: the nodes that have served it, the latest last. */
  private readonly nodes = { P1: ["P1"], P2: ["P2"] };
  private readonly backups = new Map<Restore, Buffer>();
  /** There is one operator, who runs one command after the other. */
  private commands = Promise.resolve();
  private commandCount = 0;
  private busyAtMs = CHAOS_MS;
  private sinceMs = 0;
  /** What no program here should have thrown. */
  private readonly errors: unknown[] = [];

  constructor(world: World, plan: RestoresPlan, stores: ReadonlyMap<string, ServiceStore>, ledger: Ledger) {
    this.world = world;
    this.plan = plan;
    this.stores = stores;
    this.ledger = ledger;
    this.client = clientOf(world, stores);
    for (const [number, { atMs, at, key }] of plan.orders.entries())
      this.spawn(atMs, () => this.attempt((tx) => send(tx, at, "orders", key, { name: `order ${number + 1}` })));
    for (const consumer of plan.consumers)
      for (let worker = 0; worker < consumer.workers; worker += 1) this.spawn(50, () => this.consume(consumer));
    this.spawn(0, () => this.watch());
  }

  get isIdle(): boolean {
    return this.commandCount === 0 && this.world.timeline.nowMs > this.busyAtMs + IDLE_MS;
  }

  final(): void {
    if (this.errors.length > 0) throw this.errors[0];
    this.ledger.final((service) => this.storeOf(service));
  }

  backUp(fault: Restore): void {
    const store = this.storeOf(this.plan.successors.get(fault.by)!);
    this.backups.set(
      fault,
      store.inFile((file) => file.serialize()),
    );
  }

  restore(fault: Restore): void {
    this.command(async () => {
      const service = this.plan.successors.get(fault.by)!;
      const [before, store] = [this.world.host(fault.node), this.stores.get(fault.by)!];
      while (this.needsAllSites) await this.sleep(5);
      before.lose();
      store.load(this.backups.get(fault)!);
      const copy = readCopy(store.sqlite.file);
      const nodes = this.nodes[service];
      const commits = new Set<string>();
      for (const { transaction } of copy.prepared)
        if ((await this.decisionOn(transaction, service)) === "commit") commits.add(transaction);
      const renewal = { cluster: "simulated", node: service, reason: "lost", before: { nodes, sinceMs: this.sinceMs } };
      const restored = restoreParticipant(copy, renewal, commits, () => "{}");
      this.ledger.restored(restored, store);
      store.drawnName = restored.node;
      this.sinceMs = readCopy(store.sqlite.file).meta!.succession!.sinceMs;
      nodes.push(fault.by);
      this.world.host(fault.by).succeed(before, service, this.sinceMs);
      this.world.host(fault.by).start();
    });
  }

  /** An election of 3PC that loses a site may never end, and an operator's guess would be what is judged. */
  private get needsAllSites(): boolean {
    if (namesIn(this.plan.schedule.protocol).every((name) => capabilitiesOf(name).lostParticipants)) return false;
    return [...this.world.coordinators, ...this.world.participants].some(
      (host) =>
        !host.isGone &&
        (!host.isAlive || [...host.engine.liveIds()].some((id) => host.engine.live(id)?.protocol === "3pc")),
    );
  }

  private async decisionOn(transaction: string, service: Service) {
    for (; ; await this.sleep(AGAIN_MS)) {
      const told = await this.client.transaction(transaction).catch(unlessBug);
      const decision = decisionIn(told, transaction, service, this.nodes[service]);
      if (decision !== null) return decision;
      this.world.note(`${transaction} is ${told?.state ?? "not told"}, so the restore waits`);
    }
  }

  private async consume(consumer: PlannedConsumer): Promise<void> {
    const { sender, topic, name, does, homes, lanes, most, protocol } = consumer;
    const quiet = {
      onFailure: ({ reason }: HandlingFailure) => this.world.note(`${name} fails: ${reason}`),
      onNotice: () => {},
    };
    const options = { at: sender, as: name, lanes, most, protocol, attempts: 2, timeoutMs: 3_000, ...quiet };
    const ported = does === "inbox" ? withPort(options, { inbox: homes[0]! }) : options;
    for (; ; await this.sleep(AGAIN_MS)) {
      // A rewind makes older backups useless, so the operator waits for the last restore.
      const mayRewind = this.plan.successors
        .keys()
        .every((node) => !this.world.host(node).isGone || this.world.host(node).isReplaced);
      try {
        await this.client.consume<Body>(topic, ported, async (messages, tx, _signal, { lane }) => {
          for (const message of messages) await this.handle(consumer, message, lane, tx);
        });
      } catch (thrown) {
        if (!NemconError.is(thrown)) throw thrown;
        if (thrown.reason !== "CONSUMER_STOPPED") continue;
        this.busyAtMs = this.world.timeline.nowMs;
        if (!mayRewind || thrown.message.includes("start it again before you rewind")) continue;
        this.ledger.stopped(consumer, thrown.message);
        const rewind = { kind: "rewind", topic, consumer: name, after: Number.MAX_SAFE_INTEGER } as const;
        this.command(() => this.operate(sender, [rewind]));
      }
    }
  }

  private async handle(consumer: PlannedConsumer, message: ReceivedMessage<Body>, lane: number, tx: Transaction) {
    const { sender, topic, name, does, homes } = consumer;
    const id = uniqueId({ participant: sender, topic }, message);
    const effect = [name, message.body.name];
    this.busyAtMs = this.world.timeline.nowMs;
    this.ledger.delivered(consumer, message, lane, id);
    for (const home of homes)
      if (does === "inbox")
        this.storeOf(home).inFile((file) =>
          file.prepare("INSERT OR IGNORE INTO inbox VALUES (?, ?, ?)").run(effect, id),
        );
      else await tx.on(home).sql("INSERT INTO effect VALUES (?, ?)", effect);
    if (does !== "replies") return;
    const reply = `reply to ${message.body.name}`;
    await send(tx, homes[0]!, "replies", message.key, { name: reply, nemconId: reply });
  }

  /** The operator acknowledges heuristic outcomes, and decides on parked messages by their consumer's tables. */
  private async watch(): Promise<void> {
    const { world, plan, ledger } = this;
    for (; ; await this.sleep(2 * AGAIN_MS)) {
      attend(
        world,
        world.all().filter(({ isAlive, isPaused }) => isAlive && !isPaused),
      );
      if (this.commandCount > 0 || !world.isQuiet) continue;
      for (const consumer of plan.consumers) {
        const place = { topic: consumer.topic, consumer: consumer.name };
        const parked = this.storeOf(consumer.sender).sqlite.messaging!.parked(place);
        const operations = parked.flatMap(({ position, body, isAgain }): TableOperation[] => {
          if (isAgain) return [];
          const isDropped = ledger.isToBeDropped(consumer, JSON.parse(body) as Body, (home) => this.storeOf(home));
          return [{ kind: "parked", ...place, position, state: isDropped ? "done" : "again", reason: "" }];
        });
        if (operations.length > 0) this.command(() => this.operate(consumer.sender, operations));
      }
    }
  }

  private operate(at: Service, operations: readonly TableOperation[]): Promise<void> {
    return this.attempt((tx) => portOf(tx.on(at)).sendAll(operations));
  }

  private async attempt(work: (tx: Transaction) => Promise<unknown>): Promise<void> {
    await this.client.transact(work, { timeoutMs: 3_000 }).catch(unlessBug);
  }

  private command(run: () => Promise<void>): void {
    this.commandCount += 1;
    this.commands = this.commands
      .then(run)
      .catch((thrown: unknown) => void this.errors.push(thrown))
      .finally(() => {
        this.commandCount -= 1;
        this.busyAtMs = this.world.timeline.nowMs;
      });
  }

  private spawn(atMs: number, run: () => Promise<void>): void {
    this.world.timeline.after(atMs, () => void run().catch((thrown: unknown) => this.errors.push(thrown)));
  }

  private sleep(forMs: number): Promise<void> {
    return new Promise((resolve) => void this.world.timeline.after(forMs, resolve));
  }

  private storeOf(service: Service): ServiceStore {
    return this.stores.get(this.nodes[service].at(-1)!)!;
  }
}

async function send(tx: Transaction, at: Service, topic: string, key: string, body: Body): Promise<void> {
  await tx.on(at).sql("INSERT INTO sent VALUES (?, ?)", [topic, body.name]);
  await tx.on(at).send(topic, body, { key });
}

function unlessBug(thrown: unknown): null {
  if (NemconError.is(thrown)) return null;
  throw thrown;
}
