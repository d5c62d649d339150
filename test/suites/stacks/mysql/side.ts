/** A service on a MySQL server of its own, which has a semisynchronous replica. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { startPuppet, type Puppet } from "../../../contract/puppet.ts";
import { startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { pythonOrms, type CommandLine } from "../../../support/orms.ts";
import { buildGo } from "../../../support/stacks/go/build.ts";
import { Wire } from "./wire.ts";

export const ITEMS = 12;
/** Without a unique key, so that an order which took effect twice shows. */
const SCHEMA = [
  "CREATE TABLE line (id int PRIMARY KEY AUTO_INCREMENT, ref varchar(20), KEY (ref))",
  "CREATE TABLE item (id int PRIMARY KEY, sold int DEFAULT 0)",
  "CREATE TABLE plain (ref varchar(20) PRIMARY KEY)",
  `INSERT INTO item (id) VALUES ${Array.from({ length: ITEMS }, (_, id) => `(${id})`).join()}`,
];
/** Without TLS the wires can read the statements. */
export const REPLICATING = {
  "gtid-mode": "ON",
  "enforce-gtid-consistency": "ON",
  "auto-generate-certs": "OFF",
  "ssl-cert": "none",
};

export type Stack = "go" | "django";

export class Side {
  readonly name: Stack;
  primary!: DatabaseServer;
  /** null: it has been promoted. */
  replica: DatabaseServer | null = null;
  wires!: Readonly<Record<"service" | "participant", Wire>>;
  origin = "";
  private readonly folder: string;
  private command!: CommandLine;
  private service: Puppet | null = null;

  constructor(name: Stack, directory: string) {
    this.name = name;
    this.folder = join(directory, `${name}-service`);
    mkdirSync(this.folder);
  }

  urlOf(wire: "service" | "participant"): string {
    return `mysql://root@127.0.0.1:${this.wires[wire].port}/shop`;
  }

  async start(): Promise<void> {
    const building = this.programOf();
    const servers = [1, 2].map((id) => startServer("mysql", { ...REPLICATING, "server-id": id }));
    [this.primary, this.replica] = (await Promise.all(servers)) as [DatabaseServer, DatabaseServer];
    await this.replicate(this.replica);
    await this.primary.create("shop", ...SCHEMA);
    this.wires = { service: await Wire.to(this.primary.port), participant: await Wire.to(this.primary.port) };
    const [port] = await freePorts(1);
    this.command = [...(await building), this.urlOf("service"), String(port), "{}"];
    await this.startService();
  }

  async startService(): Promise<void> {
    const PYTHONPATH = join(import.meta.dirname, "../../../../python/src");
    this.service = await startPuppet(this.command, this.folder, { PYTHONPATH });
    this.origin = this.service.origin;
  }

  async killService(): Promise<void> {
    await this.service?.close();
  }

  /** The primary is dead, and its replica gets its address once it has applied all that it has received. */
  async promote(): Promise<void> {
    const received = "SELECT received_transaction_set FROM performance_schema.replication_connection_status";
    await this.replica!.sql(
      "",
      "STOP REPLICA IO_THREAD",
      `DO WAIT_FOR_EXECUTED_GTID_SET((${received}))`,
      "STOP REPLICA",
    );
    await this.primary.close();
    [this.primary, this.replica] = [this.replica!, null];
    for (const wire of Object.values(this.wires)) wire.target = this.primary.port;
  }

  /** Checks the rows of a quiet server against each other and its replica's. @returns the references of its lines */
  async audit(): Promise<string[]> {
    const sql = (text: string) => this.primary.sql("shop", text);
    const open = "SELECT id FROM nemcon_tickets WHERE hash = '' AND state IN ('unused', 'joined')";
    const unfinished = async () => [...(await this.primary.prepared()), ...(await sql(open))];
    await expect.poll(unfinished, { timeout: 120_000 }).toEqual([]);
    // A part that the server has lost would still lock its item.
    await expect.poll(() => sql("SELECT id FROM item FOR UPDATE SKIP LOCKED")).toHaveLength(ITEMS);
    const refs = (await sql("SELECT ref FROM line")).flat();
    expect(await sql("SELECT sum(sold) FROM item")).toEqual([[String(refs.length)]]);
    if (this.replica !== null) await this.expectSameAt(this.replica);
    return refs.toSorted();
  }

  async expectSameAt(replica: DatabaseServer): Promise<void> {
    const errors = "SELECT last_error_message FROM replication_applier_status_by_worker WHERE last_error_number > 0";
    const stateOf = async (server: DatabaseServer) => [
      await server.sql("shop", "CHECKSUM TABLE item, line"),
      await server.prepared(),
      await server.sql("performance_schema", errors),
    ];
    await expect.poll(() => stateOf(replica), { timeout: 120_000 }).toEqual(await stateOf(this.primary));
  }

  async follow(replica: DatabaseServer): Promise<void> {
    await replica.sql(
      "",
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${this.primary.port}, SOURCE_USER = 'root',
        SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, SOURCE_RETRY_COUNT = 100000, GET_SOURCE_PUBLIC_KEY = 1`,
      "START REPLICA",
    );
  }

  async close(): Promise<void> {
    for (const wire of Object.values(this.wires ?? {})) wire.close();
    await Promise.all([this.killService(), this.primary?.close(), this.replica?.close()]);
  }

  private async programOf(): Promise<CommandLine> {
    if (this.name === "go") return buildGo(this.folder);
    return [...(await pythonOrms()), "-B", join(import.meta.dirname, "../../../support/stacks/python/steps.py")];
  }

  private async replicate(replica: DatabaseServer): Promise<void> {
    await this.primary.sql(
      "",
      "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
      "SET PERSIST rpl_semi_sync_source_timeout = 86400000, PERSIST rpl_semi_sync_source_enabled = 1",
    );
    await replica.sql(
      "",
      "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'",
      "SET GLOBAL rpl_semi_sync_replica_enabled = 1",
    );
    await this.follow(replica);
  }
}
