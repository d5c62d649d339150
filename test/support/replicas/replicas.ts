/** Replicas as real processes, without anything that lasts in their directories. All of them end with the test. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { eventually, Server } from "../processes/processes.ts";
import { Access } from "./access.ts";

export class ReplicaProcess extends Server {
  readonly directory: string;
  private readonly access: Access;

  constructor(name: string, address: string, directory: string, args: readonly string[], access = new Access()) {
    super(name, address, [...args, "--directory", directory]);
    this.directory = directory;
    this.access = access;
  }

  /** As when its machine is gone. */
  async lose(): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** The value of the first sample that matches a pattern; NaN: it does not answer. */
  async metric(name: string): Promise<number> {
    const answer = await this.access.request(this.address, "/metrics", 2_000).catch(() => null);
    return Number(new RegExp(`^${name} (.*)$`, "m").exec(answer?.text ?? "")?.[1]);
  }
}

/** @param caller whose certificate in the group's directory the test uses; null: the servers have no TLS */
export function replicas(caller: string | null = null) {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-replicas-"));
  const access = caller === null ? new Access() : Access.of(caller, directory);
  const all: ReplicaProcess[] = [];
  onTestFinished(async () => {
    await Promise.all(all.map((each) => each.kill()));
    rmSync(directory, { recursive: true, force: true });
  });
  const said = (): string => all.map(({ name, stderr }) => `--- ${name}\n${stderr.slice(-3_000)}`).join("\n");
  return {
    directory,
    access,
    all,
    said,
    async add(name: string, ...args: string[]): Promise<ReplicaProcess> {
      const [port] = await freePorts(1);
      const replica = new ReplicaProcess(name, `127.0.0.1:${port}`, join(directory, name), args, access);
      all.push(replica);
      return replica;
    },
    until: (what: string, holds: () => boolean | Promise<boolean>): Promise<void> =>
      eventually(
        () => `${what}\n${said()}`,
        async () => holds(),
      ),
    /** Inserts a key into the table `entry`, however many tries that takes. @returns the transaction that has done it */
    async commit(address: string, key: string, participant = "shop"): Promise<string> {
      const client = access.connect(address, { defaultTimeoutMs: 2_000, retryBudget: { ratio: 1, reserve: 10_000 } });
      const branches = [{ participant, operations: [{ sql: "INSERT INTO entry VALUES (?)", parameters: [key] }] }];
      let transaction = "";
      await this.until(`${key} commits`, async () => {
        const outcome = await client.submit({ key, branches }).catch(() => null);
        return outcome?.kind === "committed" && (transaction = outcome.transaction) !== "";
      }).finally(() => client.close());
      return transaction;
    },
    /** The one of a participant's replicas that holds its journal. */
    async activeOf(some: readonly ReplicaProcess[]): Promise<ReplicaProcess> {
      let active: ReplicaProcess | undefined;
      await this.until("one is active", async () => {
        const held = await Promise.all(
          some.map((each) => each.metric(String.raw`nemcon_info\{.*role="participant".*\}`)),
        );
        return (active = some[held.indexOf(1)]) !== undefined;
      });
      return active!;
    },
  };
}
