/** A cluster of `nemcon bench --replicas` with its databases: the journal store, and a bank on each server. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { journalFile } from "../../../runtime/journal/index.ts";
import { accountsSchema, BANKS } from "../databases/accounts.ts";
import type { BenchDatabase, BenchDatabases } from "../databases/connections.ts";
import { BenchCluster } from "../harness/cluster.ts";
import { beginIn, runCount } from "../harness/rounds.ts";
import type { Stage } from "../harness/stage.ts";
import type { TurnAnswers, TurnTaker } from "../load/turns.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { ReplicaLoad, ReplicaRequest, ReplicaWork } from "./load.ts";

export interface ReplicaStage extends Stage {
  readonly databases: BenchDatabases;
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

export class BankCluster {
  readonly shape: ClusterShape;
  readonly servers: BenchCluster;
  /** The coordinators' journals: a database of their own on the first bank's server. */
  readonly store: BenchDatabase;
  /** The coordinators that get the load. */
  readonly coordinators: readonly StartedServer[];
  readonly banks: BenchBank[] = [];
  private readonly stage: Stage;

  private constructor(stage: Stage, shape: ClusterShape, servers: BenchCluster, store: BenchDatabase) {
    [this.stage, this.shape, this.servers, this.store] = [stage, shape, servers, store];
    this.coordinators = servers.coordinators.slice(0, shape.coordinators);
  }

  /**
   * Resolves when each coordinator commits at both banks.
   *
   * @param others names of coordinators beside the replicas, with local journals and without load
   */
  static async start(
    stage: ReplicaStage,
    name: string,
    shape: ClusterShape,
    others: readonly string[] = [],
  ): Promise<BankCluster> {
    const store = await stage.databases.create(0, `${name}-journals`, []);
    const schema = accountsSchema(stage.workload.records);
    const banks = await Promise.all(
      BANKS.map(async (bank, at) => ({
        name: bank,
        database: await stage.databases.create(at, `${name}-${bank}`, schema),
      })),
    );
    const databases = Object.fromEntries(banks.map((bank) => [bank.name, bank.database.url]));
    const shared = {
      replicas: { count: shape.coordinators, store: store.url },
      coordinators: others,
    };
    const ofParticipant = shape.journals === "shared" ? ["--journal", "database"] : [];
    const servers = await BenchCluster.start(stage, {
      name,
      databases,
      flags: (role, node) =>
        role === "coordinator" ? ["--convoy-after", "4"] : node in databases ? ofParticipant : [],
      ...(shape.journals === "shared" ? shared : {}),
    });
    await servers.reach();
    const cluster = new BankCluster(stage, shape, servers, store);
    cluster.banks.push(...banks.map((bank, at) => ({ ...bank, process: servers.participants[at] as StartedServer })));
    return cluster;
  }

  begin(work: ReplicaWork): Promise<TurnTaker<ReplicaLoad>> {
    const [{ load, workload }, coordinators] = [this.stage, this.coordinators.map(({ address }) => address)];
    return beginIn(load, { work, coordinators, rows: workload.records } satisfies ReplicaRequest);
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
  ): Promise<TurnAnswers[]> {
    const all: TurnAnswers[] = [];
    for (let committed = 0; committed < count;) {
      const answers = Math.min(count - committed, Math.max(FILLING, Math.ceil(count / pieces)));
      const concurrency = Math.min(FILLING, this.stage.workload.records, answers);
      // When the last measured answer comes, all other requests are still in flight.
      const told = (await runCount(await this.begin(work), concurrency, answers - concurrency + 1)).answers.flat();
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
    const file = journalFile(join(this.servers.directory, name, "cache", "1", node));
    const database = new Database(file, { readonly: true });
    try {
      return Number(database.prepare(sql).pluck().get());
    } finally {
      database.close();
    }
  }
}
