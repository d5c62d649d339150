/**
 * A simulated cluster in one process and in virtual time, for tests of code that uses nemcon: the shipped coordinators,
 * participants and acceptors, real SQLite databases at the participants, and faults when the test asks for them.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  judgeTrace,
  randomFor,
  type SeededRandom,
  simulatedTimes,
  World,
  type CoordinatorHost,
  type Host,
} from "../index.ts";
import type { ProtocolName } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { diagramOf, diagramText, mergeTraces, type TraceEvent } from "../../protocols/trace/index.ts";
import { ConnectedClient, type Client } from "../../node/client/client.ts";
import { Time } from "../../node/client/time.ts";
import {
  resultFrom,
  toSqlOperation,
  type OperationResult,
  type Parameters,
  type Result,
  type SqlOperation,
} from "../../runtime/base/values/index.ts";
import type { Messaging } from "../../participant/messaging/messaging.ts";
import { dialSimulated } from "./connection.ts";
import { SqliteStore } from "./store.ts";

export interface SimulatedClusterOptions {
  /** For each participant's name, the SQL that creates and fills its tables. */
  readonly participants: Readonly<Record<string, string>>;
  /** The protocol of transactions that name none. Default: `paxos-commit` if there are acceptors, otherwise `2pc`. */
  readonly protocol?: ProtocolName;
  /** How many coordinators there are. They are called coordinator-1, coordinator-2, … Default 1. */
  readonly coordinators?: number;
  /** How many acceptors there are: 0 or an odd number. They are called acceptor-1, acceptor-2, … Default 0. */
  readonly acceptors?: number;
  /** How many branches a transaction may have: `limits.participants` of your coordinators. Default 64. */
  readonly limits?: { readonly participants: number };
  /** The seed of all random choices: the same seed gives the same run. Default 1. */
  readonly seed?: number;
}

/**
 * When a process is killed. `now`: at once. `before write`: at its next write to disk, before that is durable. `after
 * write`: right after that write, before the process does anything else.
 */
export type KilledAt = "now" | "before write" | "after write";

export interface KillOptions {
  /** How many writes of the node are made before the one at which it is killed. Default 0. */
  readonly skip?: number;
  /** After so many milliseconds the process is started again. Default: only `start` does that. */
  readonly downMs?: number;
}

/** What happens to a message between two nodes: it arrives, is lost, or is late by so many milliseconds. */
export type Delivery = "arrives" | "is lost" | { readonly lateMs: number };

export interface SentMessage {
  readonly from: string;
  readonly to: string;
  /** For example `prepare`, `vote` or `decision` (docs/internals/protocols.md). "": a message that belongs to no transaction. */
  readonly kind: string;
}

/** The default of `until`, in virtual milliseconds: much longer than anything takes. */
const LONGEST_MS = 600_000;
const LATENCY_MS = { min: 1, max: 5 };

/** The directories of all clusters that are open. */
const directories = new Set<string>();

function makeDirectory(): string {
  // A process may end without closing its clusters, for example at Ctrl-C.
  if (directories.size === 0) process.once("exit", removeAll);
  const directory = mkdtempSync(join(tmpdir(), "nemcon-testing-"));
  directories.add(directory);
  return directory;
}

function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  directories.delete(directory);
  if (directories.size === 0) process.off("exit", removeAll);
}

function removeAll(): void {
  for (const directory of directories) removeDirectory(directory);
}

/** What tests get of a simulated cluster. A member that is not named here is no API. */
export type SimulatedCluster = Pick<
  VirtualCluster,
  | ("client" | "nowMs" | "run" | "until" | "settled" | "query" | "close")
  | ("kill" | "start" | "isUp" | "partition" | "heal")
  | ("writes" | "messages" | "violations" | "diagram")
>;

export class VirtualCluster {
  /** A client of the library. Code under test can use it like the one that `connect` returns. */
  readonly client: Client;
  private readonly world: World;
  private readonly stores: ReadonlyMap<string, SqliteStore>;
  private readonly directory: string;
  private readonly events: TraceEvent[] = [];
  /** Rules that the simulated cluster itself found broken. */
  private readonly broken: string[] = [];
  private readonly deaths = new Map<CoordinatorHost, Set<() => void>>();
  private rule: (message: SentMessage) => Delivery = () => "arrives";
  /** The texts of the test's rules for messages that have not changed any delivery yet. */
  private readonly idleRules = new Set<string>();
  private readonly restarts = new Map<string, number>();
  private closed = false;

  /** @throws NemconError INVALID_REQUEST; an SqliteError if a schema is wrong */
  constructor(options: SimulatedClusterOptions, times = simulatedTimes) {
    const { participants, coordinators = 1, acceptors = 0, seed = 1 } = options;
    const names = Object.keys(participants);
    if (names.length === 0 || coordinators < 1 || (acceptors !== 0 && acceptors % 2 === 0))
      throw new NemconError(
        "INVALID_REQUEST",
        "A cluster has at least one participant and one coordinator, and an odd number of acceptors or none.",
      );
    const protocol = options.protocol ?? (acceptors > 0 ? "paxos-commit" : "2pc");
    this.directory = makeDirectory();
    const stores = new Map<string, SqliteStore>();
    this.stores = stores;
    const after = (delayMs: number, run: () => void) => this.world.timeline.after(Math.max(0, delayMs), run);
    const nowMs = (): number => this.world.timeline.nowMs;
    const messaging = {
      clock: { nowMs, calendarMs: nowMs },
      scheduler: { after, soon: (run: () => void) => void after(0, run) },
      messageBytes: Number.POSITIVE_INFINITY,
      keyBytes: Number.POSITIVE_INFINITY,
      nameBytes: Number.POSITIVE_INFINITY,
    };
    try {
      for (const [name, schema] of Object.entries(participants))
        stores.set(name, new SqliteStore(join(this.directory, `${name}.db`), name, schema, messaging));
    } catch (thrown) {
      removeDirectory(this.directory);
      throw thrown;
    }
    const random = randomFor(seed);
    this.world = new World(
      {
        protocol,
        random,
        names: {
          coordinators: numbered("coordinator", coordinators),
          participants: names,
          acceptors: numbered("acceptor", acceptors),
        },
        store: (name) => stores.get(name) ?? null,
        times,
        ...(options.limits && { branches: options.limits.participants }),
        trace: (event) => this.events.push(event),
      },
      [{ crashed: (node) => this.died(node), violated: (rule, what) => this.broken.push(`${rule}: ${what}`) }],
    );
    const { world } = this;
    // Applications may wait for longer chains of promises than the lab's own clients.
    world.timeline.settle = () => new Promise((resolve) => setImmediate(resolve));
    world.network.rule = ({ from, to, envelope }) => {
      const delivery = this.rule({ from, to, kind: envelope?.body.kind ?? "" });
      const { min, max } = LATENCY_MS;
      const latencyMs = random.between(min, max);
      if (delivery === "is lost") return [];
      return [delivery === "arrives" ? latencyMs : latencyMs + delivery.lateMs];
    };
    this.client = this.newClient(protocol, random);
    // Client code must run before virtual time goes on.
    world.timeline.promises = 1;
    world.startAll();
  }

  /** Virtual milliseconds since the cluster was created. */
  get nowMs(): number {
    return this.world.timeline.nowMs;
  }

  /** Lets so many milliseconds of virtual time pass. */
  async run(forMs: number): Promise<void> {
    await this.world.run(forMs);
  }

  /**
   * Lets virtual time pass until the promise has settled. @returns the promise's value
   *
   * @param withinMs the longest time to wait, in virtual milliseconds
   * @throws what the promise rejects with; NemconError DEADLINE_EXCEEDED if it has not settled by then
   */
  async until<T>(promise: Promise<T>, withinMs = LONGEST_MS): Promise<T> {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    settled.catch(() => undefined);
    // The promise may settle without any time passing.
    await this.world.timeline.settle();
    if (!isSettled) await this.world.run(withinMs, () => isSettled);
    if (!isSettled)
      throw new NemconError("DEADLINE_EXCEEDED", `The cluster has not settled within ${withinMs} ms of virtual time.`);
    return settled;
  }

  /**
   * Lets virtual time pass until no transaction is running at any node. @returns false if some still are after
   * `withinMs`: a branch in doubt may wait for ever
   */
  settled(withinMs = 60_000): Promise<boolean> {
    return this.world.run(withinMs, () => this.world.isQuiet);
  }

  /**
   * Kills a process, like `kill -9`.
   *
   * @throws NemconError INVALID_REQUEST if the process is down, or is already to be killed at a write
   */
  kill(node: string, at: KilledAt = "now", { skip = 0, downMs }: KillOptions = {}): void {
    const host = this.known(node);
    if (!host.isAlive || host.planned !== null)
      throw new NemconError(
        "INVALID_REQUEST",
        `${node} can't be killed: it ${host.isAlive ? "is to be killed at a write already" : "is down"}.`,
      );
    if (downMs !== undefined) this.restarts.set(node, downMs);
    if (at === "now") host.crash("lost");
    else host.planned = { when: at === "before write" ? "before" : "after", tail: "lost", skip };
  }

  /** Starts a process that was killed, with what it had written to its disk. */
  start(node: string): void {
    this.known(node).start();
  }

  isUp(node: string): boolean {
    return this.known(node).isAlive;
  }

  /** By node: how many writes to disk it has begun. `kill` can stop a node at each of them. */
  get writes(): ReadonlyMap<string, number> {
    return new Map(this.world.all().map(({ name, writes }) => [name, writes]));
  }

  /**
   * Cuts all links between these nodes and the others until `heal`. The nodes at both ends notice that the links are
   * down.
   *
   * @throws NemconError INVALID_REQUEST if one side has no nodes
   */
  partition(...side: readonly string[]): void {
    const hosts = new Set(side.map((node) => this.known(node)));
    const others = this.world.all().filter((host) => !hosts.has(host));
    if (hosts.size === 0 || others.length === 0)
      throw new NemconError("INVALID_REQUEST", "A partition has nodes on both sides.");
    for (const { name: a } of hosts) for (const { name: b } of others) this.world.cut(a, b, true);
  }

  /** Ends all partitions and the rule of `messages`. Nodes link again when time passes (`run`). */
  heal(): void {
    this.rule = () => "arrives";
    this.world.healLinks();
  }

  /** Sets a rule that decides for each message whether it arrives, until `heal`. */
  messages(rule: (message: SentMessage) => Delivery): void {
    const text = rule.toString();
    this.idleRules.add(text);
    this.rule = (message) => {
      const delivery = rule(message);
      if (delivery !== "arrives") this.idleRules.delete(text);
      return delivery;
    };
  }

  /**
   * Runs a query on the committed data of a participant. @throws NemconError PARTICIPANT_UNREACHABLE if its process is
   * down
   */
  query(participant: string, sql: string, parameters: Parameters = []): Result {
    return resultFrom(this.read(participant, toSqlOperation({ sql, parameters })), false);
  }

  /** The rules of atomic commitment that were broken so far (docs/internals/lab.md). If there are any, nemcon has a bug. */
  get violations(): readonly string[] {
    const { violations } = judgeTrace(mergeTraces([this.events]));
    return [...this.broken, ...violations.map(({ rule, what }) => `${rule}: ${what}`)];
  }

  /** @returns the events of a transaction as a sequence diagram in text */
  diagram(transaction: string): string {
    return diagramText(diagramOf(mergeTraces([this.events]), { transaction }));
  }

  /**
   * Stops the cluster and removes its files.
   *
   * @throws Error if a fault that the test asked for has never happened, so that the test would prove nothing
   */
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.client.close();
    for (const store of this.stores.values()) store.close();
    removeDirectory(this.directory);
    const kills = this.world.all().filter(({ planned }) => planned !== null);
    const idle = [
      ...kills.map(
        ({ name }) => `${name} was to be killed at a write, and made too few writes after the kill was planned`,
      ),
      ...[...this.idleRules].map((rule) => `every message arrived under the rule ${rule}`),
    ];
    if (idle.length > 0) throw new Error(`A fault that the test asked for has never happened: ${idle.join("; ")}.`);
  }

  private read(participant: string, operation: SqlOperation): OperationResult {
    const resource = this.stores.get(participant)?.resource;
    if (resource === undefined || resource === null)
      throw new NemconError("PARTICIPANT_UNREACHABLE", `${participant} is no participant here, or it is down.`);
    return resource.query(operation);
  }

  private messagingOf(participant: string): Messaging {
    const messaging = this.stores.get(participant)?.messaging ?? null;
    if (messaging !== null) return messaging;
    throw new NemconError("PARTICIPANT_UNREACHABLE", `${participant} is down.`, { retryAfterMs: 1_000 });
  }

  private known(node: string): Host {
    const host = this.world.all().find(({ name }) => name === node);
    if (host !== undefined) return host;
    const names = this.world.all().map(({ name }) => name);
    throw new NemconError("INVALID_REQUEST", `There is no node ${node}, but ${names.join(", ")}.`);
  }

  private newClient(protocol: ProtocolName, random: SeededRandom): Client {
    const { world } = this;
    const nowMs = (): number => world.timeline.nowMs;
    const after = (delayMs: number, run: () => void) => world.timeline.after(Math.max(0, delayMs), run);
    const dial = dialSimulated({
      nowMs,
      after,
      coordinator: (name) => world.coordinators.find((host) => host.name === name && host.isAlive) ?? null,
      onDeath: (host, run) => {
        const deaths = this.deathsOf(host);
        deaths.add(run);
        return () => deaths.delete(run);
      },
      query: async (_node, participant, operation) => this.read(participant, operation),
      awaitLock: (node, { lock, waitedMs, timeoutMs }) => this.messagingOf(node).leases.wait(lock, waitedMs, timeoutMs),
      lockHolder: (node, { lock, afterToken, timeoutMs }) =>
        this.messagingOf(node).leases.holder(lock, afterToken, timeoutMs),
      participants: (coordinator) => ({
        read: async (node, request) => this.messagingOf(node).deliveries.read(request, coordinator),
        free: async (node, request) => this.messagingOf(node).deliveries.free(request, coordinator),
        topics: async (node, topic, _client, page) => this.messagingOf(node).topics(topic, page),
        receipts: async (node, request) => this.messagingOf(node).receipts(request),
        parked: async (node, topic, consumer, _client, after) =>
          this.messagingOf(node).parked({ topic, consumer }, after),
      }),
    });
    const time = new Time({ nowMs, after, soon: (run) => process.nextTick(run), random: () => random.next() });
    const names = world.coordinators.map(({ name }) => name);
    return new ConnectedClient(names, { protocol }, { dial, time });
  }

  private deathsOf(host: CoordinatorHost): Set<() => void> {
    const known = this.deaths.get(host);
    if (known !== undefined) return known;
    const deaths = new Set<() => void>();
    this.deaths.set(host, deaths);
    return deaths;
  }

  private died(node: string): void {
    const downMs = this.restarts.get(node);
    this.restarts.delete(node);
    if (downMs !== undefined) this.world.timeline.after(downMs, () => this.start(node));
    const host = this.world.coordinators.find(({ name }) => name === node);
    if (host === undefined) return;
    for (const { messaging } of this.stores.values()) messaging?.deliveries.disconnected(node);
    const deaths = [...this.deathsOf(host)];
    this.deaths.delete(host);
    for (const run of deaths) run();
  }
}

function numbered(role: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${role}-${at + 1}`);
}
