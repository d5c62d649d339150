/** A cluster of `nemcon bench --replicas`: coordinators, and a bank on each of two PostgreSQL servers. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { journalFile } from "../../../runtime/journal/index.ts";
import type { Processes, StartedServer, StartedWorker } from "../processes.ts";
import type { BenchOptions } from "../run.ts";
import { accountsSchema, BANKS } from "./accounts.ts";
import type { BenchDatabase, BenchDatabases } from "./databases.ts";
import type { ReplicaWork, TurnRequest, TurnResult } from "./load.ts";

/** What a part of the benchmark works with. Its processes end with it. */
export interface ReplicaStage extends Pick<BenchOptions, "rounds" | "seconds" | "warmUpSeconds"> {
  readonly processes: Processes;
  readonly load: StartedWorker;
  readonly databases: BenchDatabases;
  readonly directory: string;
  readonly rows: number;
  readonly progress: (what: string) => void;
}

export interface ClusterShape {
  /** Where the journals of all nodes are: in their directories, or in PostgreSQL. */
  readonly journals: "local" | "shared";
  readonly coordinators: number;
}

export interface BenchBank {
  readonly name: string;
  readonly database: BenchDatabase;
  /** The active replica. */
  process: StartedServer;
}

/** How many requests wait for their answers while a journal is filled. */
const FILLING = 256;

export class BenchCluster {
  readonly shape: ClusterShape;
  /** The coordinators' journals: a database of their own on the first bank's server. */
  readonly store: BenchDatabase;
  readonly coordinators: StartedServer[] = [];
  readonly banks: BenchBank[] = [];
  private readonly stage: ReplicaStage;
  private readonly name: string;
  private readonly directory: string;
  /** The coordinators that banks dial. */
  private readonly dialled: string[] = [];
  private startedCount = 0;

  private constructor(stage: ReplicaStage, name: string, shape: ClusterShape, store: BenchDatabase) {
    [this.stage, this.name, this.shape, this.store] = [stage, name, shape, store];
    this.directory = join(stage.directory, name);
    mkdirSync(this.directory);
  }

  /**
   * Resolves when each coordinator commits at both banks.
   *
   * @param more starts further coordinators for the banks to dial
   */
  static async start(
    stage: ReplicaStage,
    name: string,
    shape: ClusterShape,
    more: (cluster: BenchCluster) => Promise<readonly StartedServer[]> = () => Promise.resolve([]),
  ): Promise<BenchCluster> {
    const { databases, load, rows } = stage;
    stage.progress("starting");
    const cluster = new BenchCluster(stage, name, shape, await databases.create(0, `${name}-journals`, []));
    const journal = shape.journals === "shared" ? ["--journal", cluster.store.url] : ["--node", "coordinator"];
    while (cluster.coordinators.length < shape.coordinators)
      cluster.coordinators.push(await cluster.run("coordinator", "coordinator", journal));
    cluster.dialled.push(...[...cluster.coordinators, ...(await more(cluster))].map(({ address }) => address));
    for (const [at, bank] of BANKS.entries()) {
      const database = await databases.create(at, `${name}-${bank}`, accountsSchema(rows));
      cluster.banks.push({ name: bank, database, process: await cluster.replicaOf({ name: bank, database }) });
    }
    for (const { address } of cluster.coordinators) await load.call("reach", address);
    return cluster;
  }

  /** Starts a server of this cluster, with an empty directory. */
  run(role: "coordinator" | "participant", label: string, flags: readonly string[]): Promise<StartedServer> {
    const name = `${label}.${(this.startedCount += 1)}`;
    const common = ["--cluster", this.name, "--listen", "127.0.0.1:0", "--directory", join(this.directory, name)];
    return this.stage.processes.replica(this.directory, name, [role, ...common, ...flags]);
  }

  /** Resolves when it serves, or as a standby has read the whole log. */
  replicaOf({ name, database }: Omit<BenchBank, "process">): Promise<StartedServer> {
    const journal = this.shape.journals === "shared" ? ["--journal", "database"] : [];
    const flags = ["--node", name, "--database", database.url, "--coordinators", this.dialled.join()];
    return this.run("participant", name, [...flags, ...journal]);
  }

  turn(request: Omit<TurnRequest, "coordinators" | "rows">): Promise<TurnResult> {
    const [{ load, rows }, coordinators] = [this.stage, this.coordinators.map(({ address }) => address)];
    return load.call("turn", { ...request, coordinators, rows } satisfies TurnRequest);
  }

  /**
   * Sends requests until at least so many have committed, in some pieces.
   *
   * @param afterPiece is given the number of commits so far
   * @throws Error if nothing of a piece commits
   */
  async fill(
    work: ReplicaWork,
    count: number,
    pieces: number,
    afterPiece: (committed: number) => Promise<void> | void,
  ): Promise<TurnResult["told"]> {
    const all: TurnResult["told"][number][] = [];
    for (let committed = 0; committed < count;) {
      const answers = Math.min(count - committed, Math.max(FILLING, Math.ceil(count / pieces)));
      const concurrency = Math.min(FILLING, this.stage.rows, answers);
      // When the last measured answer comes, all other requests are still under way.
      const loop = { concurrency, first: answers - concurrency + 1, warmUpMs: 0, measureMs: 0 };
      const { told } = await this.turn({ ...loop, work, measurement: `${this.name} ${committed}` });
      const more = told.reduce((sum, each) => sum + each.committed, 0);
      if (more === 0) throw new Error(`none of ${answers} requests has committed`);
      all.push(...told);
      await afterPiece((committed += more));
    }
    return all;
  }

  /** By bank: the cents that have left the first, and reached the second. */
  moved(): Promise<number[]> {
    return Promise.all(
      this.banks.map(({ database }) => database.number("SELECT abs(sum(balance))::float8 FROM account")),
    );
  }

  /** Answers a query about the SQLite file that a replica has built of a shared journal. */
  askCache({ name }: StartedServer, node: string, sql: string): number {
    const file = journalFile(join(this.directory, name, "cache", "1", node));
    const database = new Database(file, { readonly: true });
    try {
      return Number(database.prepare(sql).pluck().get());
    } finally {
      database.close();
    }
  }
}
