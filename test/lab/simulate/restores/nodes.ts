/** Participants on real files that can be backed up and restored, and the shipped client that reaches them. */

import { writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import type { Store, StoreProcess } from "../../../../lab/simulate/setting.ts";
import type { Host } from "../../../../lab/simulate/world/host.ts";
import type { World } from "../../../../lab/simulate/world/world.ts";
import { dialSimulated } from "../../../../lab/testing/connection.ts";
import { SqliteStore } from "../../../../lab/testing/store.ts";
import { ConnectedClient } from "../../../../node/client/client.ts";
import { Time } from "../../../../node/client/time.ts";
import type { Messaging } from "../../../../participant/messaging/messaging.ts";
import type { Entry } from "../../../../runtime/engine/index.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";

const SCHEMA = `CREATE TABLE sent(topic TEXT, message TEXT);
  CREATE TABLE effect(consumer TEXT, message TEXT);
  CREATE TABLE inbox(consumer TEXT, message TEXT, id TEXT, PRIMARY KEY (consumer, id))`;

export class ServiceStore implements Store {
  readonly sqlite: SqliteStore;
  /** The name that a restore has drawn for this node, which has its own name in a schedule. */
  drawnName = "";
  private readonly name: string;
  private process: StoreProcess | null = null;

  constructor(file: string, name: string, service: string, messageKeepMs: number | undefined) {
    const room = Number.POSITIVE_INFINITY;
    this.name = name;
    this.sqlite = new SqliteStore(file, service, SCHEMA, {
      clock: { nowMs: () => this.process!.clock.nowMs(), calendarMs: () => Date.now() },
      scheduler: {
        soon: (run) => this.process!.scheduler.soon(run),
        after: (delayMs, run) => this.process!.scheduler.after(delayMs, run),
      },
      messageBytes: room,
      keyBytes: room,
      nameBytes: room,
      messageKeepMs,
    });
  }

  open(process: StoreProcess): ReturnType<Store["open"]> {
    this.process = process;
    const opened = this.sqlite.open();
    const rows = Array.from(opened.rows, ({ sequence, entries }) => ({
      sequence,
      entries: entries.map((each) => this.asSimulated(each)),
    }));
    return { ...opened, rows };
  }

  /** The judges compare outcomes with those that were written, whose results were buffers. */
  private asSimulated(entry: Entry): Entry {
    if (entry.kind === "service" && entry.node === this.drawnName) return { ...entry, node: this.name };
    if (entry.kind !== "closed" || entry.outcome.result === null) return entry;
    return { ...entry, outcome: { ...entry.outcome, result: Buffer.from(entry.outcome.result) } };
  }

  crash(): void {
    this.sqlite.crash();
  }

  get sequence(): number {
    return this.sqlite.sequence;
  }

  get starts(): Store["starts"] {
    return this.sqlite.starts;
  }

  /** Uses the file as another program does, also while the participant is down. */
  inFile<T>(use: (database: Database.Database) => T): T {
    const database = new Database(this.sqlite.file);
    try {
      database.pragma("synchronous = OFF");
      return use(database);
    } finally {
      database.close();
    }
  }

  load(backup: Buffer): void {
    writeFileSync(this.sqlite.file, backup);
  }
}

/** A coordinator's question to a participant takes time, and fails without their link. */
export function clientOf(world: World, stores: ReadonlyMap<string, ServiceStore>): ConnectedClient {
  const { timeline, random } = world;
  const nowMs = (): number => timeline.nowMs;
  const after = (delayMs: number, run: () => void) => timeline.after(Math.max(0, delayMs), run);
  /** By the name of a coordinator, or those of a link's ends: what ends with it. */
  const endings = new Map<string, Set<() => void>>();
  const onEnd = (name: string, run: () => void): (() => void) => {
    const runs = endings.getOrInsertComputed(name, () => new Set()).add(run);
    return () => void runs.delete(run);
  };
  const end = (name: string): void => {
    const runs = [...(endings.get(name) ?? [])];
    endings.delete(name);
    for (const run of runs) run();
  };
  world.probes.push({
    crashed: end,
    unlinked: (node, other) => {
      end(`${node} ${other}`);
      stores.get(node)?.sqlite.messaging?.deliveries.disconnected(other);
    },
  });
  const askingOf = (asking: Host, { name: from, incarnation } = asking) =>
    async function ask<T>(node: string, use: (messaging: Messaging) => T | Promise<T>): Promise<T> {
      const { promise, resolve, reject } = Promise.withResolvers<T>();
      const fail = () => reject(new NemconError("PARTICIPANT_UNREACHABLE", `${node} is down.`, { retryAfterMs: 200 }));
      const isDead = () => !asking.isAlive || asking.incarnation !== incarnation;
      const cancel = onEnd(`${from} ${node}`, fail);
      const answer = (): void => {
        const messaging = stores.get(node)?.sqlite.messaging;
        if (!messaging || isDead() || !world.isUp(from, node)) fail();
        else Promise.try(use, messaging).then((told) => after(random.next() * 10, () => resolve(told)), reject);
      };
      after(random.next() * 10, () => world.host(node).inTime(answer));
      // A process that has died does not go on.
      return promise.finally(() => (cancel(), isDead() ? new Promise(() => {}) : null));
    };
  const unused = () => Promise.reject(new Error("no service here queries or locks"));
  const dial = dialSimulated({
    nowMs,
    after,
    query: unused,
    awaitLock: unused,
    lockHolder: unused,
    coordinator: (name) => world.coordinators.find((host) => host.name === name && host.isAlive) ?? null,
    onDeath: ({ name }, run) => onEnd(name, run),
    participants: (from, ask = askingOf(world.host(from))) => ({
      read: (node, request) => ask(node, ({ deliveries }) => deliveries.read(request, from)),
      free: (node, request) => ask(node, ({ deliveries }) => deliveries.free(request, from)),
      receipts: (node, request) => ask(node, (messaging) => messaging.receipts(request)),
      topics: unused,
      parked: unused,
    }),
  });
  // The client's chains of promises are longer than those of the simulator's own clients.
  timeline.settle = () => new Promise((resolve) => setImmediate(resolve));
  timeline.promises += 1;
  const time = new Time({ nowMs, after, soon: (run) => process.nextTick(run), random: () => random.next() });
  const addresses = world.coordinators.map(({ name }) => name);
  return new ConnectedClient(addresses, { protocol: world.options.protocol }, { dial, time });
}
