/** Today's servers and library together with those of the release before, which is built from the history (docs/operate/upgrading.md). */

import Database from "better-sqlite3";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Client, Outcome } from "../../node/client/index.ts";
import type * as Orm from "../../node/enlist/index.ts";
import { sharedOrms, sharedServer, type Untyped } from "../support/enlist/servers.ts";
import { ReleaseCluster, type Layout } from "../released/data/cluster.ts";
import { releaseOf, type Release } from "../released/data/release.ts";
import { temporaryDirectory } from "../runtime/journal/journals.ts";
import { isMissing, serverKinds, startServer } from "../support/database-servers.ts";
import { progresses, type Server } from "../support/processes/processes.ts";

const TABLE = "CREATE TABLE entry (number INTEGER NOT NULL)";
/** Ends a test that hangs, and bounds no time. */
const LONG_MS = 3_600_000;
/** The commit of 0.27.0. */
const RELEASE_BEFORE = "8f1035dc";
const today = await releaseOf(null);

async function clusterOf(layout: Omit<Layout, "directory">): Promise<ReleaseCluster> {
  const cluster = await ReleaseCluster.open({ ...layout, directory: temporaryDirectory() });
  onTestFinished(() => cluster.kill());
  for (const [name, url] of Object.entries(layout.databases))
    if (url === null) new Database(cluster.fileOf(name)).exec(TABLE).close();
  return cluster;
}

function clientOf({ connect }: Release, cluster: ReleaseCluster): Client {
  const client = connect(cluster.addresses, { defaultTimeoutMs: 20_000, retryBudget: { ratio: 1, reserve: 10_000 } });
  onTestFinished(() => client.close());
  return client;
}

async function linked(cluster: ReleaseCluster, client: Client): Promise<void> {
  for (const { name } of cluster.participants)
    await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
}

const entry = (participant: string, number: number) => ({
  participant,
  operations: [{ sql: "INSERT INTO entry VALUES (?)", parameters: [number] }],
});
/** With a boolean and a result, for which the library writes notes. */
const noted = (participant: string, number: number) => ({
  participant,
  operations: [...entry(participant, number).operations, { sql: "SELECT ? = (1 = 1)", parameters: [true] }],
});

test.skipIf(serverKinds.some(isMissing))(
  "a cluster of the release before is upgraded node by node under load, and taken back: every answer is true",
  async () => {
    const released = await releaseOf(RELEASE_BEFORE);
    const servers = await Promise.all(serverKinds.map((kind) => startServer(kind)));
    onTestFinished(async () => void (await Promise.all(servers.map((server) => server.close()))));
    for (const server of servers) await server.create("bank", TABLE);
    const [postgres = "", mariadb = ""] = servers.map((server) => server.urlOf("bank"));
    const cluster = await clusterOf({ coordinators: ["c1", "c2"], databases: { sqlite: null, postgres, mariadb } });
    await cluster.start(cluster.servers, released.command);
    const clients = [released, today].map((release) => clientOf(release, cluster));
    await linked(cluster, clients[0]!);

    // Of each eight requests, four have a key, four run under 2pc, and four come from each library.
    const protocolOf = (number: number) => (number & 1 ? "2pc" : "paxos-commit");
    const hasKey = (number: number) => (number & 2) !== 0;
    const send = (number: number, library = (number >> 2) & 1) =>
      clients[library]!.submit({
        protocol: protocolOf(number),
        branches: cluster.participants.map(({ name }) => noted(name, number)),
        ...(hasKey(number) && { key: `request-${number}` }),
      }).catch(() => null);
    /** By request; null: it was refused. */
    const answers = new Map<number, Outcome | null>();
    const stop = new AbortController();
    let [sent, committed] = [0, 0];
    const workers = Array.from({ length: 16 }, async (_, worker) => {
      while (!stop.signal.aborted) {
        // A worker keeps its protocol, so that both are under way when all workers wait.
        const number = 8 * (sent += 1) + (worker % 8);
        const answer = await send(number);
        answers.set(number, answer);
        if (answer?.kind === "committed") committed += 1;
      }
    });

    const inDoubt: string[] = [];
    async function replace(server: Server, { command }: Release): Promise<void> {
      // A suspended participant keeps the branches of the others in doubt. Only ids of Paxos Commit have a hyphen.
      const [slow, witness = server] = cluster.participants.filter((each) => each !== server);
      const at = cluster.participants.includes(server) ? server : witness;
      slow!.signal("SIGSTOP");
      await cluster.until(`${at.name} has branches in doubt under both protocols`, async () => {
        const branches = (await cluster.branches(at.name)) ?? [];
        const ids = branches.filter(({ state }) => state === "in-doubt").map(({ transaction }) => transaction);
        inDoubt.push(...ids);
        return new Set(ids.map((id) => id.includes("-"))).size === 2;
      });
      await server.kill("SIGKILL");
      slow!.signal("SIGCONT");
      await cluster.start([server], command);
      await progresses(
        () => `commits\n${cluster.said()}`,
        () => committed,
        committed + 200,
        60_000,
      );
    }
    try {
      await progresses("commits", () => committed, 200, 60_000);
      for (const server of cluster.servers) await replace(server, today);
      for (const server of cluster.servers.toReversed()) await replace(server, released);
    } finally {
      stop.abort();
    }
    await Promise.all(workers);
    await cluster.settled();

    const numbersAt = async (name: string) => {
      const sql = "SELECT number FROM entry ORDER BY number";
      const server = servers[serverKinds.findIndex((kind) => kind === name)];
      return ((await server?.sql("bank", sql)) ?? cluster.read(name, sql)).flat().map(Number);
    };
    const applied = await numbersAt("sqlite");
    const isApplied = new Set(applied);
    expect(applied.length, "nothing was done twice").toBe(isApplied.size);
    for (const name of serverKinds) expect(await numbersAt(name), name).toEqual(applied);
    for (const [number, answer] of answers) {
      const isOpen = answer?.kind === "unknown" || (hasKey(number) && answer?.kind !== "committed");
      if (!isOpen) expect(isApplied.has(number), JSON.stringify(answer)).toBe(answer?.kind === "committed");
      if (answer?.kind === "aborted") expect(answer.reason).not.toBe("KEY_REUSED");
      if (answer?.kind === "unknown" && answer.transaction !== null && !hasKey(number))
        expect((await clients[1]!.transaction(answer.transaction)).state).toBe(
          isApplied.has(number) ? "committed" : "aborted",
        );
    }
    // Keys that either version has stored, asked for by the other library at today's servers.
    await cluster.kill();
    await cluster.start(cluster.servers, today.command);
    await linked(cluster, clients[1]!);
    const keyed = applied.filter(hasKey);
    for (const number of keyed) {
      const [first, again] = [answers.get(number), await send(number, 1 - ((number >> 2) & 1))];
      expect(again).toMatchObject({
        kind: "committed",
        ...(first?.kind === "committed" && { transaction: first.transaction }),
      });
    }
    await cluster.settled();
    expect(await numbersAt("postgres")).toEqual(applied);
    for (const server of servers) expect(await server.prepared()).toEqual([]);
    process.stdout.write(
      `${answers.size} requests, ${applied.length} committed, ${new Set(inDoubt).size} in doubt at ${2 * cluster.servers.length} kills, ${keyed.length} keys asked again\n`,
    );
  },
  LONG_MS,
);

const SCHEMA = ["CREATE TABLE stock (id int PRIMARY KEY, sold int)", "INSERT INTO stock VALUES (1, 0)"];
const PARTICIPANTS = ["own", "branch", "maria"] as const;

async function sell(pool: Untyped): Promise<void> {
  const db = await (pool instanceof Pool ? pool.connect() : pool.getConnection());
  try {
    await db.query("BEGIN");
    const result = await db.query("SELECT sold FROM stock");
    await db.query(`UPDATE stock SET sold = ${(result.rows ?? result[0])[0].sold + 1}`);
    await db.query("COMMIT");
  } finally {
    db.release();
  }
}

describe.skipIf(isMissing("postgres") || isMissing("mariadb"))("on every route", () => {
  const [postgres, mariadb, need] = [sharedServer("postgres"), sharedServer("mariadb"), sharedOrms("mysql2/promise")];
  const serverOf = (name: string) => (name === "maria" ? mariadb() : postgres());

  test("libraries of both releases commit and abort, through an upgrade and a downgrade", async () => {
    const [released, today] = [await releaseOf(RELEASE_BEFORE), await releaseOf(null)];
    for (const name of PARTICIPANTS) await serverOf(name).create(name, ...SCHEMA);
    const databases = {
      own: postgres().urlOf("own"),
      branch: postgres().urlOf("branch"),
      maria: `${mariadb().urlOf("maria")}?collation=utf8mb4_unicode_ci`,
    };
    const cluster = await ReleaseCluster.open({ directory: temporaryDirectory(), coordinators: ["c"], databases });
    onTestFinished(() => cluster.kill());
    let sold = 0;
    for (const servers of [released, today, released]) {
      await cluster.start(cluster.servers, servers.command);
      for (const library of [released, today]) {
        const { enlist } = (await import(library.sourceOf("./orm"))) as typeof Orm;
        const client = library.connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
        onTestFinished(() => client.close());
        const callees = PARTICIPANTS.map((participant) => {
          const url = serverOf(participant).urlOf(participant);
          const pool =
            participant === "maria" ? need("mysql2/promise").createPool(url) : new Pool({ connectionString: url });
          onTestFinished(() => pool.end());
          const service = enlist(pool, { client, participant, route: participant === "own" ? "own" : "branch" });
          return { participant, call: (ticket: string) => service.join(ticket, () => sell(pool)) };
        });
        for (const name of PARTICIPANTS)
          await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
        const order = (isCancelled: boolean) =>
          client.transact(async (tx) => {
            for (const { participant, call } of callees) await tx.on(participant).invite(call);
            if (isCancelled) throw new Error("cancelled");
          });
        await expect(order(true)).rejects.toThrow("cancelled");
        expect(await order(false)).toMatchObject({ kind: "committed" });
        sold += 1;
        for (const name of PARTICIPANTS)
          expect(await serverOf(name).sql(name, "SELECT sold FROM stock FOR UPDATE"), name).toEqual([[String(sold)]]);
      }
      await Promise.all(cluster.servers.map((server) => server.kill()));
    }
  });

  test("libraries of both releases find each other's keys, through an upgrade and a downgrade", async () => {
    const [released, today] = [await releaseOf(RELEASE_BEFORE), await releaseOf(null)];
    const databases = { home: postgres().urlOf("home"), other: postgres().urlOf("other") };
    for (const name of Object.keys(databases)) await postgres().create(name, ...SCHEMA);
    const cluster = await ReleaseCluster.open({ directory: temporaryDirectory(), coordinators: ["c"], databases });
    onTestFinished(() => cluster.kill());
    let steps = 0;
    for (const [coordinator, participants] of [
      [released, released],
      [today, released],
      [today, today],
      [released, today],
    ] as const) {
      for (const server of cluster.servers)
        await cluster.start([server], (server.name === "c" ? coordinator : participants).command);
      for (const library of [released, today]) {
        const { enlist } = (await import(library.sourceOf("./orm"))) as typeof Orm;
        const client = library.connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
        const home = new Pool({ connectionString: databases.home });
        const other = new Pool({ connectionString: databases.other });
        const { transact } = enlist(home, { client, participant: "home" });
        const { join } = enlist(other);
        const works: Parameters<typeof transact>[0][] = [
          () => sell(home),
          (tx) => tx.on("other").invite((ticket) => join(ticket, () => sell(other))),
          (tx) => tx.on("other").sql("UPDATE stock SET sold = sold + 1"),
        ];
        for (const name of Object.keys(databases))
          await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
        steps += 1;
        for (let step = 1; step <= steps; step += 1)
          for (const [at, work] of works.entries()) {
            const outcome = await transact((tx) => Promise.resolve(work(tx)).then(() => steps), {
              key: `${step}-${at}`,
            });
            expect(outcome, `work ${at} in step ${steps}`).toMatchObject({ kind: "committed", value: step });
          }
        await Promise.all([home.end(), other.end()]);
        client.close();
      }
      expect(await postgres().sql("home", "SELECT sold FROM stock")).toEqual([[String(steps)]]);
      expect(await postgres().sql("other", "SELECT sold FROM stock")).toEqual([[String(2 * steps)]]);
      await Promise.all(cluster.servers.map((server) => server.kill()));
    }
  });
});
