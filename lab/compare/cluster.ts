/** A cluster for comparisons: its servers write traces, and connect to each other through proxies that can be cut. */

import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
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
import { usage } from "../../runtime/errors/index.ts";
import type { JournalKind } from "./contenders.ts";
import { SharedStore, STORE } from "./journal-store.ts";
import { splitAtTakeovers } from "./takeovers.ts";

export interface ComparedClusterOptions {
  readonly directory: string | null;
  readonly acceptors: number;
  readonly journal: JournalKind;
  readonly allowUnsafe: boolean;
  /** Whether the coordinator that faults strike has its files on a small disk of its own. */
  readonly hasSmallDisk: boolean;
  /** Creates the tables, before the participants start. */
  readonly prepare: (banks: readonly Bank[]) => void;
  /** Called when a server ends that no fault has killed. */
  readonly died: (name: string, how: string) => void;
}

/**
 * Timeouts of the servers, in milliseconds. They are shorter than the defaults, so that an outage of some seconds shows what
 * each protocol does after them.
 */
export const settings = {
  /** How long votes may take. */
  voteMs: 1_000,
  /** How long a participant in doubt waits before it asks others. */
  decisionMs: 500,
  /** A link without data is checked after this time, and is broken if there is no answer in as much. */
  pingMs: 1_000,
  /** A silent replica loses its name after as long as a silent link takes to break. */
  leaseMs: 2_000,
} as const;

const COORDINATORS = 2;
const PARTICIPANTS = 3;

export class ComparedCluster {
  readonly layout: DevLayout;
  readonly supervisor: Supervisor;
  readonly proxies: LinkProxies;
  readonly branches: DevBranches;
  /** null: there is none. */
  readonly disk: SmallDisk | null;

  /** null: each coordinator has its journal on its own disk. */
  private readonly store: SharedStore | null;
  /** Removes the directory, if it is a temporary one. */
  private readonly discard: () => void;

  constructor(
    layout: DevLayout,
    supervisor: Supervisor,
    proxies: LinkProxies,
    disk: SmallDisk | null,
    discard: () => void,
    store: SharedStore | null = null,
  ) {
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
    await this.supervisor.stop();
    this.proxies.close();
    await this.store?.close();
    this.disk?.unmount();
    process.off("exit", this.release);
  }
}

const SLOW_WRITES = "slow-writes";
/** Enough for a coordinator's journal, with what it reserves for a full disk. */
const SMALL_DISK_MIB = 128;

/** @throws NemconError NOT_AVAILABLE */
function smallDiskFor(directory: string, name: string): SmallDisk {
  const path = join(directory, name);
  mkdirSync(path);
  const disk = SmallDisk.mount(SMALL_DISK_MIB, path);
  if (disk !== null) return disk;
  throw usage("The fault full-disk needs the right to mount a small disk: run it as root on Linux, or leave it out.");
}

export async function openCluster(options: ComparedClusterOptions, signal: AbortSignal): Promise<ComparedCluster> {
  const { directory, acceptors, journal, allowUnsafe, hasSmallDisk, prepare, died } = options;
  const layout = await layOut({
    directory,
    coordinators: COORDINATORS,
    participants: PARTICIPANTS,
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
  const proxies = new LinkProxies();
  const participants = new Set(layout.participants.map(({ name }) => name));
  const isAcceptor = new Set(layout.acceptors.map(({ name }) => name));
  const through = await proxies.forServers([...layout.coordinators, ...layout.participants, ...layout.acceptors]);
  const replicas = journal === "shared" ? layout.coordinators.map(({ name }) => name) : [];
  const argumentsFor = (name: string): string[] => [
    // A replica goes on with the trace of each name that it takes over.
    `--trace=${traceFile(layout.directory, replicas.includes(name) ? "{node}" : name)}`,
    ...(replicas.includes(name) ? [`--times-lease-ms=${settings.leaseMs}`] : []),
    `--fault-links-through=${through.get(name)}`,
    ...(name === struck ? [`--fault-slow-writes=${join(layout.directory, SLOW_WRITES)}`] : []),
    `--links-ping-ms=${settings.pingMs}`,
    `--links-ping-timeout-ms=${settings.pingMs}`,
    ...(isAcceptor.has(name) ? [] : [`--times-vote-ms=${settings.voteMs}`]),
    ...(participants.has(name) ? [`--times-decision-ms=${settings.decisionMs}`] : []),
  ];
  const abandon = (): void => {
    disk?.unmount();
    discard();
  };
  process.once("exit", abandon);
  let store: SharedStore | null = null;
  try {
    if (journal === "shared") store = await SharedStore.start(dirname(layout.directory));
    const journals = (await store?.addressesFor(replicas, proxies)) ?? null;
    const events = { died, back: () => undefined };
    const supervisor = await startCluster(layout, allowUnsafe, events, signal, argumentsFor, journals);
    await linked(layout, signal);
    return new ComparedCluster(layout, supervisor, proxies, disk, discard, store);
  } catch (thrown) {
    disk?.unmount();
    proxies.close();
    await store?.close();
    // After Ctrl-C nobody looks for the reason in the logs, and without a store no server has written one.
    if (signal.aborted || (journal === "shared" && store === null)) discard();
    throw thrown;
  } finally {
    process.off("exit", abandon);
  }
}
