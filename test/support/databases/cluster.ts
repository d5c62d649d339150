/** A coordinator and participants with external databases in this process. All of it ends with the test. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { pino } from "pino";
import { expect, onTestFinished } from "vitest";
import { connect, type Client } from "../../../node/client/index.ts";
import { serveCoordinator, type RunningCoordinator } from "../../../coordinator/index.ts";
import { serveParticipant, type RunningParticipant } from "../../../participant/index.ts";
import { loadConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { ParticipantStub } from "../../../runtime/net/grpc/index.ts";
import type { DatabaseServer } from "../database-servers.ts";
import { eventually } from "../processes/processes.ts";
import type { Transport } from "./application-transports.ts";
import { Application } from "./application.ts";

type Flags = Readonly<Record<string, string>>;
type Branches = Parameters<Client["submit"]>[0]["branches"];

const ACCOUNTS = [
  "CREATE TABLE account (id INT PRIMARY KEY, balance BIGINT NOT NULL CHECK (balance >= 0))",
  "INSERT INTO account VALUES (1, 100), (2, 100)",
];
export const ADD = "UPDATE account SET balance = balance + ? WHERE id = ?";

export function add(participant: string, amount: number, id = 1) {
  return { participant, operations: [{ sql: ADD, parameters: [amount, id], expect: { rows: 1 } }] };
}

export const until = (what: string, holds: () => boolean | Promise<boolean>): Promise<void> =>
  eventually(what, async () => holds());

let databases = 0;

export class ExternalCluster {
  readonly directory: string;
  readonly client: Client;
  readonly coordinator: RunningCoordinator;
  /** What its participants have logged. */
  said = "";
  readonly running = new Map<string, RunningParticipant>();
  private readonly flags = new Map<string, Flags>();

  private constructor(directory: string, coordinator: RunningCoordinator) {
    this.directory = directory;
    this.coordinator = coordinator;
    this.client = connect(coordinator.address, { defaultTimeoutMs: 20_000 });
    onTestFinished(async () => {
      this.client.close();
      await Promise.all([coordinator, ...this.running.values()].map((server) => server.close()));
      rmSync(directory, { recursive: true, force: true });
    });
  }

  static async start(): Promise<ExternalCluster> {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-databases-"));
    const flags = { node: "c", directory: join(directory, "c"), "times.voteMs": "20000", convoyAfter: "4", ...USUAL };
    const config = loadConfig("coordinator", { file: null, environment: {}, flags });
    return new ExternalCluster(directory, await serveCoordinator(config, { log: silentLog() }));
  }

  /** Starts a participant, or starts it again, and waits for its link. */
  async serve(node: string, more: Flags = {}): Promise<void> {
    // A restored participant links under a name of its own.
    const { node: name } = await this.launch(node, more, {});
    await until(`${node} is linked`, () => this.coordinator.coordinator.linkedParticipants().includes(name));
  }

  /** Starts a participant that finds no coordinator. */
  serveUnlinked(node: string, more: Flags = {}): Promise<RunningParticipant> {
    return this.launch(node, more, { coordinators: "127.0.0.1:9" });
  }

  /** Returns when the participant at this address has read its database. */
  async queryAt(address: string): Promise<void> {
    const stub = new ParticipantStub(address);
    await promisify(stub.Query.bind(stub))({ sql: { statement: "SELECT 1" } }).finally(() => stub.close());
  }

  /** Submits statements. @returns the rows of the last one @throws if the transaction does not commit */
  async rows(participant: string, ...statements: readonly string[]) {
    const outcome = await this.client.submit({
      branches: [{ participant, operations: statements.map((sql) => ({ sql })) }],
    });
    if (outcome.kind !== "committed") throw new Error(JSON.stringify(outcome));
    return outcome.results[participant]?.at(-1)?.rows;
  }

  private async launch(node: string, more: Flags, once: Flags): Promise<RunningParticipant> {
    const flags = {
      node,
      directory: join(this.directory, node),
      coordinators: this.coordinator.address,
      ...USUAL,
      ...this.flags.get(node),
      ...more,
    };
    this.flags.set(node, flags);
    const log = pino({ level: "warn" }, { write: (line) => void (this.said += line) });
    const onFatal = (error: Error): never => {
      throw new Error(`fatal: ${error.message}`);
    };
    const config = loadConfig("participant", { file: null, environment: {}, flags: { ...flags, ...once } });
    const running = await serveParticipant(config, { log, onFatal });
    this.running.set(node, running);
    return running;
  }

  async stop(node: string): Promise<void> {
    await this.running.get(node)?.close();
    this.running.delete(node);
  }

  /** A participant on a new database with two accounts. */
  async bank(server: DatabaseServer, node: string, more: Flags | ((database: string) => Flags) = {}) {
    const database = `bank_${(databases += 1)}`;
    await server.create(database, ...ACCOUNTS);
    await this.serve(node, {
      database: server.urlOf(database),
      ...(typeof more === "function" ? more(database) : more),
    });
    await this.client.query(node, "SELECT 1");
    const sql = (...statements: readonly string[]) => server.sql(database, ...statements);
    const balances = async (): Promise<number[]> => {
      await this.settled();
      return (await sql("SELECT balance FROM account ORDER BY id")).flat().map(Number);
    };
    return { database, url: server.urlOf(database), sql, balances };
  }

  async application(node: string, transport?: Transport): Promise<Application> {
    const application = new Application();
    onTestFinished(() => application.close());
    await this.serve(node, { database: await application.listen(transport) });
    return application;
  }

  /** Leaves the branches in doubt, until `decide` lets a further participant vote. */
  async inDoubt(branches: Branches, key?: string) {
    const [name, vote] = [`slow-${this.flags.size}`, Promise.withResolvers<{ vote: string }>()];
    const asked = Promise.withResolvers<string>();
    (await this.application(name)).vote = ({ transaction }) => (asked.resolve(transaction), vote.promise);
    const outcome = this.client.submit({
      branches: [...branches, { participant: name, operations: [{ call: "wait" }] }],
      ...(key && { key }),
    });
    const id = await asked.promise;
    await until("all are prepared", () =>
      branches.every(({ participant }) => this.stateOf(participant, id) === "in-doubt"),
    );
    const decide = async (answer: "yes" | "no"): Promise<void> => {
      vote.resolve({ vote: answer });
      expect((await outcome).kind).toBe(answer === "yes" ? "committed" : "aborted");
    };
    return { id, decide };
  }

  stateOf(node: string, id: string): string | undefined {
    return this.running.get(node)?.participant.engine.live(id)?.view.state;
  }

  settled(): Promise<void> {
    return until("no branch is open", () =>
      this.running.values().every(({ participant }) => participant.branches().length === 0),
    );
  }

  logs(text: string): Promise<void> {
    return eventually(
      () => `"${text}" is in the log:\n${this.said}`,
      async () => this.said.includes(text),
    );
  }

  /** The bodies of a topic's messages. */
  async messages(node: string, topic: string): Promise<unknown[]> {
    const response = await fetch(`http://${this.coordinator.address}/v1/messages/${topic}?at=${node}&waitMs=0`);
    return ((await response.json()) as { messages: { body: unknown }[] }).messages.map(({ body }) => body);
  }
}

const USUAL = { listen: "127.0.0.1:0", "wal.extendBytes": "1048576", "times.stopMs": "50" };
