/** The cluster builder of all benchmarks: nemcon's servers with default settings, each in a process of its own. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { ConnectOptions } from "../../../client/index.ts";
import type { ReachRequest } from "../load/turns.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { Stage } from "./stage.ts";

type Role = "coordinator" | "participant" | "acceptor";

export interface BenchClusterPlan {
  /** The name of the cluster's directory. */
  readonly name: string;
  /** By participant: a SQLite file, or the URL of a PostgreSQL database. */
  readonly databases: Readonly<Record<string, string>>;
  /** The coordinators' names. Default: one, "coordinator". */
  readonly coordinators?: readonly string[];
  /** Coordinators that are replicas, and the URL of the database with their journals. They come first in the cluster. */
  readonly replicas?: { readonly count: number; readonly store: string };
  /** With acceptors the default protocol is Paxos Commit. */
  readonly hasAcceptors?: boolean;
  /** Returns further flags for a server. */
  readonly flags?: (role: Role, name: string) => readonly string[];
  /** Variables for the environment of every server. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** 2F + 1 acceptors with F = 1. */
const ACCEPTORS = ["acceptor-1", "acceptor-2", "acceptor-3"];

export class BenchCluster {
  readonly directory: string;
  readonly coordinators: StartedServer[] = [];
  readonly participants: StartedServer[] = [];
  private readonly acceptors: StartedServer[] = [];
  private readonly stage: Stage;
  private readonly plan: BenchClusterPlan;
  private readonly starts = new Map<string, number>();

  private constructor(stage: Stage, plan: BenchClusterPlan) {
    [this.stage, this.plan, this.directory] = [stage, plan, join(stage.directory, plan.name)];
    mkdirSync(this.directory, { recursive: true });
  }

  /** Resolves when every server listens. */
  static async start(stage: Stage, plan: BenchClusterPlan): Promise<BenchCluster> {
    const {
      databases,
      coordinators = ["coordinator"],
      replicas = { count: 0, store: "" },
      hasAcceptors = false,
    } = plan;
    const cluster = new BenchCluster(stage, plan);
    const acceptors = (hasAcceptors ? ACCEPTORS : []).map((name) => cluster.run("acceptor", name, ["--node", name]));
    cluster.acceptors.push(...(await Promise.all(acceptors)));
    const group = hasAcceptors
      ? ["--acceptors", cluster.acceptors.map(({ name, address }) => `${name}@${address}`).join()]
      : [];
    while (cluster.coordinators.length < replicas.count)
      cluster.coordinators.push(
        await cluster.run("coordinator", "coordinator", ["--journal", replicas.store, ...group]),
      );
    for (const name of coordinators)
      cluster.coordinators.push(await cluster.run("coordinator", name, ["--node", name, ...group]));
    const participants = Object.entries(databases).map(([name, database]) => cluster.startParticipant(name, database));
    cluster.participants.push(...(await Promise.all(participants)));
    return cluster;
  }

  /** The address of the first coordinator. */
  get address(): string {
    return this.coordinators[0]?.address ?? "";
  }

  /** The servers of the plan, without those that were started later. */
  get servers(): StartedServer[] {
    return [...this.coordinators, ...this.participants, ...this.acceptors];
  }

  /** Waits until each coordinator commits at all participants. */
  async reach(options: ConnectOptions = {}, participants = Object.keys(this.plan.databases)): Promise<void> {
    for (const { address } of this.coordinators)
      await this.stage.load.call("reach", { address, options, participants } satisfies ReachRequest);
  }

  /** Resolves when the participant serves, or as a standby has read the whole log. */
  startParticipant(node: string, database: string, coordinators = this.coordinators): Promise<StartedServer> {
    return this.run("participant", node, participantFlags(node, database, coordinators));
  }

  /** A sidecar that is started again keeps its directory. */
  startSidecar(node: string, database: string): Promise<StartedServer> {
    const flags = participantFlags(node, database, this.coordinators);
    return this.stage.processes.sidecar("sidecar", [...this.commonFlags("participant", node), ...flags]);
  }

  /** Each process gets an empty directory, so a name that is used again gets a number. */
  private run(role: Role, label: string, flags: readonly string[]): Promise<StartedServer> {
    const count = (this.starts.get(label) ?? 0) + 1;
    this.starts.set(label, count);
    const name = count === 1 ? label : `${label}.${count}`;
    const args = [role, ...this.commonFlags(role, name), ...flags, ...(this.plan.flags?.(role, label) ?? [])];
    return this.stage.processes.server(this.directory, name, args, this.plan.environment);
  }

  private commonFlags(role: Role, name: string): string[] {
    const isPostgres = Object.values(this.plan.databases).some((database) => database.startsWith("postgres://"));
    // Clusters that share a PostgreSQL server need different names. A SQLite participant's journal is in its database.
    return [
      "--listen",
      "127.0.0.1:0",
      ...(isPostgres ? ["--cluster", this.plan.name] : []),
      ...(isPostgres || role !== "participant" ? ["--directory", join(this.directory, name)] : []),
    ];
  }
}

function participantFlags(node: string, database: string, coordinators: readonly StartedServer[]): string[] {
  return ["--node", node, "--database", database, "--coordinators", coordinators.map(({ address }) => address).join()];
}
