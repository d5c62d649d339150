/**
 * Transfers over SQLite, PostgreSQL and MariaDB at once, while each process and each database server is killed in turn.
 * MARIADB_KILLS=100 kills MariaDB more often.
 */

import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { Cluster, eventually, NEVER_MS, Server } from "../../support/processes/processes.ts";
import { inSoak } from "../../support/counts.ts";

const MARIADB_KILLS = Number(process.env["MARIADB_KILLS"] ?? (inSoak ? 10 : 1));
const WORKERS = 12;
const BOUND_MS = 60_000;
const SCHEMA = [
  "CREATE TABLE pot (id INT PRIMARY KEY, coins INT NOT NULL)",
  `INSERT INTO pot VALUES ${Array.from({ length: WORKERS }, (_, id) => `(${id}, 0)`).join()}`,
  "CREATE TABLE transfer (number INT PRIMARY KEY)",
];
const NAMES = ["bank-a", ...serverKinds];

/** Two-phase commit commits transfers with one branch in one phase, and those over the two servers in convoys. */
const membersOf = (number: number): readonly string[] =>
  number % 4 === 0 ? [serverKinds[(number / 4) % 2] ?? ""] : number % 4 === 1 ? NAMES : serverKinds;

describe.skipIf(serverKinds.some(isMissing))("three kinds of database", () => {
  let servers: readonly DatabaseServer[] = [];
  beforeAll(async () => void (servers = await Promise.all(serverKinds.map((kind) => startServer(kind)))));
  afterAll(() => Promise.all(servers.map((server) => server.close())));

  test.each([["2pc", 0, MARIADB_KILLS] as const, ...(inSoak ? [["paxos-commit", 3, 1] as const] : [])])(
    "%s loses and invents nothing",
    async (protocol, acceptors, kills) => {
      const cluster = await Cluster.open({ banks: 1, acceptors, coordinatorArgs: ["--convoy-after", "1"] });
      onTestFinished(() => cluster.close());
      const [database, ports] = [`with_${acceptors}`, await freePorts(2)];
      const sqlite = new Database(cluster.banks[0]?.file).exec(SCHEMA.join(";"));
      onTestFinished(() => void sqlite.close());
      const external = serverKinds.map((name, at) => {
        const where = ["--database", servers[at]?.urlOf(database) ?? "", "--directory", join(cluster.directory, name)];
        const args = ["participant", "--node", name, ...where, "--coordinators", cluster.coordinator.address];
        // On a busy machine every convoy would take too long, and its members would run alone.
        return new Server(name, `127.0.0.1:${ports[at]}`, [...args, "--times-convoy-ms", String(NEVER_MS)]);
      });
      onTestFinished(async () => void (await Promise.all(external.map((server) => server.kill()))));
      await Promise.all(servers.map((server) => server.create(database, ...SCHEMA)));
      await Promise.all([cluster.start(), ...external.map((server) => server.start())]);
      for (const name of serverKinds)
        await eventually(
          `${name} answers`,
          () =>
            cluster.client.query(name, "SELECT 1").then(
              () => true,
              () => false,
            ),
          BOUND_MS,
        );

      const load = new Load(cluster, protocol);
      onTestFinished(() => void load.stop());
      const moreOfMariadb = Array.from({ length: kills - 1 }, () => servers.slice(1)).flat();
      const prepared = async () => (await Promise.all(servers.map((server) => server.prepared()))).flat();
      let longestMs = 0;
      const deciding = cluster.servers.slice(0, 3);
      for (const victim of [...external, ...servers, ...deciding, ...moreOfMariadb]) {
        await load.commits();
        await victim.kill();
        await victim.start();
        const [backMs, left] = [performance.now(), new Set(await prepared())];
        await eventually(
          () =>
            `what was prepared at the start of ${"name" in victim ? victim.name : "a server"} has ended: ${[...left].join()}`,
          async () => !(await prepared()).some((name) => left.has(name)),
        );
        longestMs = Math.max(longestMs, performance.now() - backMs);
      }
      await load.commits();
      await load.stop();
      await cluster.settled();
      await eventually("nothing is prepared", async () => (await prepared()).length === 0);

      const read = async (at: number, sql: string): Promise<number[]> =>
        (at === 0 ? sqlite.prepare(sql).pluck().all() : ((await servers[at - 1]?.sql(database, sql)) ?? []).flat()).map(
          Number,
        );
      for (const [at, name] of NAMES.entries()) {
        const expected = load.committed.filter((number) => membersOf(number).includes(name)).toSorted((a, b) => a - b);
        expect(await read(at, "SELECT number FROM transfer ORDER BY number"), name).toEqual(expected);
        expect(await read(at, "SELECT sum(coins) FROM pot"), name).toEqual([expected.length]);
      }
      const statuses = [];
      for (const id of load.ids.slice(0, 500)) statuses.push(await cluster.client.transaction(id));
      const inConvoys = statuses.filter(({ detail }) => detail.includes("convoy")).length;
      process.stdout.write(
        `${protocol}: ${load.committed.length} commits, ${inConvoys} of the first ${statuses.length} in convoys, ${kills} kills of MariaDB, prepared for at most ${Math.round(longestMs)} ms after a start\n`,
      );
      expect(inConvoys).toBeGreaterThan(0);

      expect(load.unknown).toEqual([]);
      expect(external.map(({ stderr }) => stderr).join()).not.toContain("alarm");
    },
  );

  test("examples/databases ends with a valid verdict, and leaves no table", async () => {
    await Promise.all(servers.map((server) => server.create("example")));
    const example = fileURLToPath(new URL("../../../examples/databases/run.mts", import.meta.url));
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [example, ...servers.map((server) => server.urlOf("example"))],
      { env: { ...process.env, NODE_OPTIONS: "--conditions=nemcon-source" }, timeout: 100_000 },
    );
    expect(stdout.match(/was killed/g)).toHaveLength(4);
    expect(stdout).toContain("VALID: each committed transfer");
    for (const server of servers)
      await expect(server.sql("example", "SELECT 1 FROM example_transfer")).rejects.toThrow(/exist/);
  });
});

class Load {
  readonly committed: number[] = [];
  readonly ids: string[] = [];
  readonly unknown: unknown[] = [];
  private next = 0;
  private isOver = false;
  private readonly workers: readonly Promise<void>[];

  constructor({ client }: Cluster, protocol: "2pc" | "paxos-commit") {
    const transfer = async (pot: number): Promise<boolean> => {
      const number = (this.next += 1);
      const branches = membersOf(number).map((participant) => ({
        participant,
        operations: [
          // SQLite refuses every fifth transfer, so that the servers roll back what they have prepared.
          {
            sql: "UPDATE pot SET coins = coins + 1 WHERE id = ?",
            parameters: [participant === "bank-a" && number % 5 === 0 ? -1 : pot],
            expect: { rows: 1 },
          },
          { sql: "INSERT INTO transfer VALUES (?)", parameters: [number] },
        ],
      }));
      // `submit` throws only where nothing was begun.
      const outcome = await client.submit({ protocol, branches, timeoutMs: BOUND_MS }).catch(() => null);
      if (outcome?.kind === "committed") {
        this.committed.push(number);
        this.ids.push(outcome.transaction);
      } else if (outcome !== null && outcome.kind !== "aborted") this.unknown.push(outcome);
      return this.isOver;
    };
    this.workers = Array.from({ length: WORKERS }, (_, pot) =>
      eventually("the load ends", () => transfer(pot), Number.POSITIVE_INFINITY),
    );
  }

  /** Waits for some new transfers over all three databases. */
  commits(): Promise<void> {
    const { next } = this;
    const count = (): number => this.committed.filter((number) => number > next && membersOf(number) === NAMES).length;
    return eventually("transfers commit", async () => count() >= WORKERS / 2, BOUND_MS);
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.workers);
  }
}
