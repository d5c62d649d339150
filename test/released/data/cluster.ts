/** The servers of a cluster over any kinds of database, each of which may run another release. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { ParticipantStub } from "../../../runtime/net/grpc/index.ts";
import { eventually, Server } from "../../support/processes/processes.ts";

const WAIT_MS = 60_000;

export interface Layout {
  readonly directory: string;
  readonly coordinators: readonly string[];
  /** By participant: the address of its database; null: the SQLite file of its name in the directory. */
  readonly databases: Readonly<Record<string, string | null>>;
  /** false: there are none, and so no Paxos Commit. */
  readonly hasAcceptors?: boolean;
  readonly flags?: { readonly coordinator?: readonly string[]; readonly participant?: readonly string[] };
}

export class ReleaseCluster {
  readonly coordinators: readonly Server[];
  readonly acceptors: readonly Server[];
  readonly participants: readonly Server[];
  readonly directory: string;

  static async open(layout: Layout): Promise<ReleaseCluster> {
    return new ReleaseCluster(
      layout,
      await freePorts(3 + layout.coordinators.length + Object.keys(layout.databases).length),
    );
  }

  private constructor(
    { directory, coordinators, databases, hasAcceptors = true, flags = {} }: Layout,
    ports: readonly number[],
  ) {
    const free = [...ports];
    const server = (role: string, name: string, ...args: string[]) =>
      new Server(name, `127.0.0.1:${free.pop()}`, [role, "--node", name, "--wal-extend-bytes", "1048576", ...args]);
    const own = (name: string) => ["--directory", join(directory, name)];
    this.directory = directory;
    this.acceptors = (hasAcceptors ? ["a1", "a2", "a3"] : []).map((name) => server("acceptor", name, ...own(name)));
    const group = this.acceptors.map(({ name, address }) => `${name}@${address}`).join();
    const accepting = hasAcceptors ? ["--acceptors", group] : [];
    this.coordinators = coordinators.map((name) =>
      server("coordinator", name, ...own(name), ...accepting, ...(flags.coordinator ?? [])),
    );
    const linked = ["--coordinators", this.addresses.join(), ...(flags.participant ?? [])];
    this.participants = Object.entries(databases).map(([name, url]) =>
      url === null
        ? server("participant", name, "--database", this.fileOf(name), ...linked)
        : server("participant", name, "--database", url, ...own(name), "--connections", "48", ...linked),
    );
  }

  get addresses(): string[] {
    return this.coordinators.map(({ address }) => address);
  }

  get servers(): Server[] {
    return [...this.acceptors, ...this.coordinators, ...this.participants];
  }

  named(name: string): Server {
    return this.servers.find((server) => server.name === name)!;
  }

  fileOf(name: string): string {
    return join(this.directory, `${name}.db`);
  }

  /** The rows of a query in an SQLite participant's file, each value as text. */
  read(name: string, sql: string): string[][] {
    const database = new Database(this.fileOf(name), { readonly: true });
    try {
      return (database.prepare(sql).raw().all() as unknown[][]).map((row) => row.map(String));
    } finally {
      database.close();
    }
  }

  /** @param command default: the one that each ran before, and at first today's */
  async start(servers: readonly Server[] = this.servers, command?: string): Promise<void> {
    for (const server of servers) server.command = command ?? server.command;
    const served = await Promise.all(servers.map((server) => server.start()));
    if (served.includes(false))
      throw new Error(`a server did not start: ${servers.map(({ stdout }) => stdout).join("")}\n${this.said()}`);
  }

  /** A participant's open branches, asked at the participant itself; null: it does not answer. */
  branches(name: string): Promise<{ transaction: string; state: string; protocol: string }[] | null> {
    const stub = new ParticipantStub(this.named(name).address);
    return new Promise((resolve) =>
      stub.listBranches({ participant: name }, { deadline: Date.now() + WAIT_MS }, (_, answer) => {
        stub.close();
        resolve(answer?.branches ?? null);
      }),
    );
  }

  until(what: string, holds: () => Promise<boolean>): Promise<void> {
    return eventually(() => `${what}\n${this.said()}`, holds, WAIT_MS);
  }

  /** No branch is open, except those that wait for an operator. */
  async settled(): Promise<void> {
    for (const { name } of this.participants)
      await this.until(
        `${name} has no open branch`,
        async () => (await this.branches(name))?.every(({ state }) => state === "heuristic") === true,
      );
  }

  said(): string {
    return this.servers.map(({ name, stderr }) => `${name}: ${stderr.slice(-1_500)}`).join("\n");
  }

  async kill(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.kill()));
  }
}
