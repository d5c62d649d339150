/**
 * The production set-up: two processes of `nemcon serve` with TLS and shared journals, and sidecars without a database.
 * Only an SQLite file is served by its sidecar.
 */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { main } from "../command.ts";
import type { DatabaseServer } from "../database-servers.ts";
import { Server } from "../processes/processes.ts";
import { Sidecars, type Place } from "../processes/sidecars.ts";

export class ServedSidecars extends Sidecars {
  readonly servers: Server[] = [];
  private readonly databases = new Map<string, string>();
  private readonly withFile: string[] = [];
  private addresses: readonly string[] = [];

  override async start(): Promise<void> {
    this.addresses = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  }

  override async serveDatabases(postgres: DatabaseServer): Promise<void> {
    const names = [...this.databases.keys()].join();
    const certificates = ["certificates", "--directory", this.fileOf(""), "--serve", names, "--hosts", "127.0.0.1"];
    execFileSync(process.execPath, [main, ...certificates, "--callers", names.replaceAll(/[^,]+/g, "app-$&")]);
    for (const name of this.withFile)
      execFileSync(process.execPath, [main, ...certificates.slice(0, 3), "--participants", `${name}@127.0.0.1`]);
    await postgres.create("journal");
    const served = [...this.databases].map(([name, database]) => `${name}=${database}`);
    const args = ["serve", ...served, "--journal", postgres.urlOf("journal"), "--tls", this.fileOf("")];
    if (served.some((each) => each.includes("=mysql:"))) args.push("--parts", "allowed");
    for (const address of this.addresses) {
      const server = new Server(address, address, [
        ...args,
        "--connections",
        "4",
        "--directory",
        join(this.directory, address),
      ]);
      this.servers.push(server);
      if (!(await server.start())) throw new Error(server.stderr);
    }
  }

  /** The application needs no certificate, since it reaches the cluster through its sidecar. */
  override coordinatorsFor({ local }: Place): string {
    return `127.0.0.1:${local}`;
  }

  /** For an application that asks both servers itself. */
  override variablesFor({ name }: Place): Record<string, string> {
    return {
      NEMCON_URL: this.addresses.map((address) => `https://${address}`).join(),
      NEMCON_TLS_AUTHORITY: this.fileOf("authority.pem"),
      NEMCON_TLS_CERTIFICATE: this.fileOf(`app-${name}.pem`),
      NEMCON_TLS_KEY: this.fileOf(`app-${name}.key`),
    };
  }

  override async close(): Promise<void> {
    await Promise.all(this.servers.map((each) => each.kill()));
    await super.close();
  }

  protected override clusterFlags(name: string, database: string): string[] {
    const isFile = !database.includes("://");
    if (isFile) this.withFile.push(name);
    else this.databases.set(name, database);
    const holder = isFile ? name : `app-${name}`;
    const files = { authority: "authority.pem", certificate: `${holder}.pem`, key: `${holder}.key` };
    const tls = Object.entries(files).flatMap(([kind, file]) => [`--tls-${kind}`, this.fileOf(file)]);
    return [
      "--coordinators",
      this.addresses.join(),
      ...tls,
      ...(isFile ? ["--database", database, "--parts", "allowed"] : []),
    ];
  }

  private fileOf(name: string): string {
    return join(this.directory, "certs", name);
  }
}
