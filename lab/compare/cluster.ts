/** A cluster for comparisons: its servers write traces, and connect to each other through proxies that can be cut. */

import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { freePorts } from "../../runtime/host/process/index.ts";
import { Processes } from "../bench/shop/pair.ts";
import {
  LinkProxies,
  SmallDisk,
  DevBranches,
  layOut,
  startCluster,
  linked,
  type DevLayout,
  type Supervisor,
  traceFile,
} from "../cluster/index.ts";
import type { Bank } from "../index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { journalAddresses, STORE } from "./journal-store.ts";
import type { ClusterPlan, CompareOptions } from "./plan.ts";
import { WatchedDatabase } from "./postgres/database.ts";
import { ComparedPostgres, requirePostgres } from "./postgres/server.ts";
import { splitAtTakeovers } from "./takeovers.ts";
import { timeoutFlags } from "./timeouts.ts";

export interface ComparedClusterOptions
  extends Pick<CompareOptions, "directory" | "timeouts" | "databases" | "latencyMs">, Omit<ClusterPlan, "faults"> {
  readonly participants: readonly string[];
  readonly allowUnsafe: boolean;
  /** Whether the coordinator that faults strike has its files on a small disk of its own. */
  readonly hasSmallDisk: boolean;
  /** Creates the tables in SQLite, before the participants start. */
  readonly prepare: (banks: readonly Bank[]) => void;
  /** Called when a server ends that no fault has killed. */
  readonly died: (name: string, how: string) => void;
}

const COORDINATORS = 2;
/** The default of a participant. Protocols that run together share its pool, so each adds as many. */
const CONNECTIONS = 16;
const POLL_MS = 250;
/** How long participants may take to record what their databases have done. */
const RECORD_MS = 10_000;

/** The PostgreSQL servers of a cluster. */
interface Stores {
  /** null: each coordinator has its journal on its own disk. */
  readonly store: ComparedPostgres | null;
  /** Empty under SQLite. */
  readonly databases: readonly WatchedDatabase[];
}

export class ComparedCluster {
  readonly layout: DevLayout;
  readonly supervisor: Supervisor;
  readonly proxies: LinkProxies;
  readonly branches: DevBranches;
  /** null: there is none. */
  readonly disk: SmallDisk | null;
  readonly databases: Stores["databases"];
  /** The processes of enlisted services. */
  readonly services: Processes;

  private readonly store: Stores["store"];
  /** Removes the directory, if it is a temporary one. */
  private readonly discard: () => void;

  constructor(
    layout: DevLayout,
    supervisor: Supervisor,
    proxies: LinkProxies,
    disk: SmallDisk | null,
    discard: () => void,
    { store, databases }: Stores,
  ) {
    this.databases = databases;
    this.services = new Processes(layout.directory);
    this.store = store;
    this.disk = disk;
    this.discard = discard;
    this.layout = layout;
    this.supervisor = supervisor;
    this.proxies = proxies;
    this.branches = new DevBranches(layout.participants);
    process.once("exit", this.release);
  }

  get banks(): readonly Bank[] {
    return this.layout.participants.map(({ name, database }) => ({ name, file: database }));
  }

  get servers(): readonly string[] {
    const { coordinators, participants, acceptors } = this.layout;
    return [...coordinators, ...participants, ...acceptors].map(({ name }) => name);
  }

  /** All that the network connects: the servers, and the store of a shared journal. */
  get hosts(): readonly string[] {
    return this.store === null ? this.servers : [...this.servers, STORE];
  }

  /** The trace files of all nodes, when the servers have stopped. */
  async traces(): Promise<string[]> {
    const replicas = this.store === null ? [] : this.layout.coordinators.map(({ name }) => name);
    const files: string[] = [];
    for (const name of this.servers)
      files.push(...(replicas.includes(name) ? await splitAtTakeovers(this.trace(name)) : [this.trace(name)]));
    return files;
  }

  /** While this file exists, forced writes of the coordinator that faults strike take longer by what it says. */
  get slowWrites(): string {
    return join(this.layout.directory, SLOW_WRITES);
  }

  trace(name: string): string {
    return traceFile(this.layout.directory, name);
  }

  /** @returns null under SQLite */
  databaseOf(participant: string): WatchedDatabase | null {
    return this.databases.find(({ name }) => name === participant) ?? null;
  }

  /**
   * Waits until no branch holds locks. One without locks only tells others its decision, and does so for ever if they have
   * decided otherwise.
   */
  async untilUnlocked(boundMs: number): Promise<void> {
    const endMs = Date.now() + boundMs;
    await this.branches.until((open) => open.every(({ locks }) => locks.length === 0), boundMs);
    if (this.databases.length === 0) return;
    for (const database of this.databases)
      while ((await database.hasLocks()) && Date.now() < endMs) await pause(POLL_MS);
    await this.branches.until((open) => open.length === 0, RECORD_MS);
    // The sampling has to see the last lock's end within the run.
    await pause(POLL_MS);
  }

  /**
   * For a process that ends at once, as at a second Ctrl-C: a suspended server would stay for ever, and so would a mounted
   * disk and the directory.
   */
  private readonly release = (): void => {
    for (const name of this.servers) this.supervisor.resume(name);
    this.disk?.unmount();
    this.discard();
  };

  async close(): Promise<void> {
    this.branches.close();
    for (const name of this.servers) this.supervisor.resume(name);
    await this.services.stop();
    await this.supervisor.stop();
    this.proxies.close();
    await closeStores({ store: this.store, databases: this.databases }, this.layout.directory);
    this.disk?.unmount();
    process.off("exit", this.release);
  }
}

const SLOW_WRITES = "slow-writes";
/** Enough for a coordinator's journal, with what it reserves for a full disk. */
const SMALL_DISK_MIB = 128;

/** @throws NemconError USAGE */
function smallDiskFor(directory: string, name: string): SmallDisk {
  const path = join(directory, name);
  mkdirSync(path);
  const disk = SmallDisk.mount(SMALL_DISK_MIB, path);
  if (disk !== null) return disk;
  throw usage(`The fault full-disk can't mount its small disk at ${path}.`);
}

/** Each participant has a server of its own, so that one can crash alone. */
async function startStores(options: ComparedClusterOptions, layout: DevLayout): Promise<Stores> {
  const names = options.databases === "postgres" ? options.participants : [];
  const isShared = options.journal === "shared";
  if (names.length === 0 && !isShared) return { store: null, databases: [] };
  const programs = await requirePostgres("--databases postgres");
  // The ports of the layout are still free, since its servers start later.
  const taken = [...layout.coordinators, ...layout.participants, ...layout.acceptors];
  const free = await freePorts(taken.length + names.length + 1);
  const ports = free.filter((port) => !taken.some(({ address }) => address.endsWith(`:${port}`)));
  const server = (): ComparedPostgres => new ComparedPostgres(programs, ports.pop() ?? 0, dirname(layout.directory));
  const store = isShared ? server() : null;
  const databases = names.map((name) => new WatchedDatabase(name, server()));
  const starts = [
    ...databases.map((each) => each.start(options.protocols)),
    ...(store === null ? [] : [store.start()]),
  ];
  const failed = (await Promise.allSettled(starts)).find((each) => each.status === "rejected");
  if (failed === undefined) return { store, databases };
  await closeStores({ store, databases }, null);
  throw failed.reason;
}

/** @param directory to which the participants' databases move; null: they are deleted */
async function closeStores({ store, databases }: Stores, directory: string | null): Promise<void> {
  await Promise.all(databases.map((each) => each.crash()));
  await store?.close();
  for (const { name, server } of databases)
    await server.close(directory === null ? null : join(directory, `${name}.postgres`));
}

export async function openCluster(options: ComparedClusterOptions, signal: AbortSignal): Promise<ComparedCluster> {
  const { directory, acceptors, journal, allowUnsafe, hasSmallDisk, prepare, died } = options;
  const layout = await layOut({
    directory,
    coordinators: COORDINATORS,
    participants: options.participants,
    own: [],
    acceptors,
    port: 0,
  });
  // Servers end by themselves after this process, and may still make files while the directory is removed.
  const discard = (): void => {
    if (directory === null) rmSync(layout.directory, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  };
  try {
    prepare(layout.participants.map(({ name, database }) => ({ name, file: database })));
  } catch (thrown) {
    // A mistake in the workload, which says itself what is wrong.
    discard();
    throw thrown;
  }
  const struck = layout.coordinators[0]?.name ?? "";
  const disk = hasSmallDisk ? smallDiskFor(layout.directory, struck) : null;
  const proxies = new LinkProxies(options.latencyMs);
  const participants = new Set(layout.participants.map(({ name }) => name));
  const isAcceptor = new Set(layout.acceptors.map(({ name }) => name));
  const through = await proxies.forServers([...layout.coordinators, ...layout.participants, ...layout.acceptors]);
  const replicas = journal === "shared" ? layout.coordinators.map(({ name }) => name) : [];
  const argumentsFor = (name: string): string[] => [
    // A replica goes on with the trace of each name that it takes over.
    `--trace=${traceFile(layout.directory, replicas.includes(name) ? "{node}" : name)}`,
    `--fault-links-through=${through.get(name)}`,
    ...(name === struck ? [`--fault-slow-writes=${join(layout.directory, SLOW_WRITES)}`] : []),
    ...(participants.has(name) ? [`--connections=${CONNECTIONS * options.protocols.length}`] : []),
    // A workload's schema may depend on these, and no application has the files open with other pragmas.
    ...(participants.has(name) ? ["--recursive-triggers=off", "--foreign-keys=on"] : []),
    ...timeoutFlags(
      options.timeouts,
      isAcceptor.has(name) ? "acceptor" : participants.has(name) ? "participant" : "coordinator",
    ),
  ];
  const abandon = (): void => {
    disk?.unmount();
    discard();
  };
  process.once("exit", abandon);
  let stores: Stores | null = null;
  try {
    stores = await startStores(options, layout);
    const { store, databases } = stores;
    const journals = store === null ? null : await journalAddresses(store, replicas, proxies);
    const served = {
      ...layout,
      participants: layout.participants.map((each, at) => ({
        ...each,
        database: databases[at]?.server.url ?? each.database,
      })),
    };
    const events = { died, back: () => undefined };
    const supervisor = await startCluster(served, allowUnsafe, events, signal, argumentsFor, journals);
    await linked(layout, signal);
    return new ComparedCluster(served, supervisor, proxies, disk, discard, stores);
  } catch (thrown) {
    disk?.unmount();
    proxies.close();
    if (stores !== null) await closeStores(stores, null);
    // After Ctrl-C nobody looks for the reason in the logs, and without its PostgreSQL no server has written one.
    if (signal.aborted || stores === null) discard();
    throw thrown;
  } finally {
    process.off("exit", abandon);
  }
}
