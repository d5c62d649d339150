/**
 * Three coordinators behind HAProxy and two services with three replicas each, over a PostgreSQL with a synchronous
 * standby, under load with keys, messages, locks and tickets. Whatever is killed, paused, cut off or failed over: every
 * answer is true, each effect is there once, and nothing stays prepared.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../client/index.ts";
import { randomFor } from "../../../lab/random.ts";
import { joinPg } from "../../../orm/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { haproxy, isHaproxyMissing } from "../../support/haproxy.ts";
import { wayTo } from "./network.ts";
import { primaryAndStandby } from "./postgres.ts";
import { replicas, type ReplicaProcess } from "./replicas.ts";

const FAULTS = Number(process.env["FAULTS"] ?? byTier({ quick: 10, ci: 10, soak: 60 }));
const SERVICES = ["orders", "stock"];
/** Without keys, so that an effect which is there twice shows. */
const SCHEMA = [
  "CREATE TABLE entry (id text)",
  "CREATE TABLE taken (id text)",
  "CREATE TABLE fenced (at serial, token bigint)",
];
const entry = (id: string) => ({ sql: "INSERT INTO entry VALUES (?)", parameters: [id] });

async function startAll() {
  const [group, postgres] = [replicas(), await primaryAndStandby()];
  for (const database of ["journals", ...SERVICES]) await postgres.primary.create(database, ...SCHEMA);
  const ways = new Map<ReplicaProcess, Awaited<ReturnType<typeof wayTo>>>();
  const three = async (name: string, database: string, args: (url: string) => string[]) => {
    const some: ReplicaProcess[] = [];
    for (const letter of "abc") {
      const way = await wayTo(() => postgres.primary.port);
      some.push(await group.add(`${name}-${letter}`, ...args(`postgres://postgres@127.0.0.1:${way.port}/${database}`)));
      ways.set(some.at(-1)!, way);
    }
    return some;
  };
  const coordinators = await three("coordinator", "journals", (url) => ["coordinator", "--journal", url]);
  const address = await haproxy(
    group.directory,
    coordinators.map((each) => each.address),
  );
  const services: ReplicaProcess[][] = [];
  for (const name of SERVICES)
    services.push(
      await three(name, name, (url) => [
        "participant",
        "--node",
        name,
        "--database",
        url,
        "--journal",
        "database",
        "--coordinators",
        address,
        "--connections",
        "6",
      ]),
    );
  await Promise.all(group.all.map((each) => each.start()));
  const own = await wayTo(() => postgres.primary.port);
  const pool = new Pool({ connectionString: `postgres://postgres@127.0.0.1:${own.port}/stock` }).on(
    "error",
    () => undefined,
  );
  onTestFinished(() => pool.end());
  return { group, postgres, ways, coordinators, services, address, pool };
}

test.skipIf(isMissing("postgres") || isHaproxyMissing)(
  "every answer is true, and each effect is there once",
  async () => {
    const { group, postgres, ways, coordinators, services, address, pool } = await startAll();
    const stop = new AbortController();
    // Each has a connection of its own, and so a coordinator of its own.
    const clients = [1, 2, 3].map(() =>
      connect(address, { defaultTimeoutMs: 10_000, retryBudget: { ratio: 1, reserve: 10_000 } }),
    );
    onTestFinished(() => (stop.abort(), clients.forEach((client) => client.close())));
    const told = new Map<string, { kind: string; transaction?: string | null }>();
    const commits = new Map<string, number>();
    let [lastCommitMs, longestPauseMs] = [0, 0];

    const message = (id: string) => ({ message: { topic: "placed", body: id } });
    const branches = (id: string) => [
      { participant: "orders", operations: [entry(id), message(id)] },
      { participant: "stock", operations: [entry(id)] },
    ];
    const post = async (path: string, body: object = {}) => {
      // Each step on a connection of its own, so at another coordinator.
      const headers = { connection: "close", "content-type": "application/json" };
      const options = { method: "POST", headers, body: JSON.stringify(body), signal: AbortSignal.timeout(10_000) };
      const response = await fetch(`http://${address}/v1/transactions/${path}`, options);
      const answer = (await response.json()) as { transaction: string; outcome?: string; reason?: string };
      if (!response.ok) throw new Error(answer.reason);
      return answer;
    };
    const work: Record<string, (id: string) => Promise<{ kind: string; transaction?: string | null }>> = {
      submit: (id) => clients[0]!.submit({ branches: branches(id) }),
      keyed: async (id) => {
        for (; ; await sleep(50)) {
          const outcome = await clients[1]!.submit({ key: id, branches: branches(id) }).catch(() => null);
          if (outcome?.kind === "committed") return outcome;
        }
      },
      ticket: (id) =>
        clients[2]!.transact(async (tx) => {
          await tx.on("orders").run(entry(id));
          await tx.on("orders").send("placed", id);
          await tx
            .on("stock")
            .invite((ticket) => joinPg(pool, ticket, (db) => db.query("INSERT INTO entry VALUES ($1)", [id])));
        }),
      http: async (id) => {
        const { transaction } = await post("begin");
        try {
          for (const { participant, operations } of branches(id))
            await post(`${transaction}/branches/${participant}`, { operations });
        } catch (error) {
          await post(`${transaction}/abort`).catch(() => undefined);
          throw error;
        }
        const { outcome = "unknown" } = await post(`${transaction}/commit`).catch(() => ({ outcome: "unknown" }));
        return { kind: outcome, transaction };
      },
    };
    const refusals = new Set<string>();
    const load = Object.entries(work).map(async ([way, run]) => {
      for (let number = 0; !stop.signal.aborted; number += 1) {
        const id = `${way}-${number}`;
        // What throws has not asked for a commit.
        const outcome = await run(id).catch(
          (error: Error & { reason?: string }) => (refusals.add(error.reason ?? error.message), { kind: "aborted" }),
        );
        told.set(id, outcome);
        if (outcome.kind === "committed") {
          commits.set(way, (commits.get(way) ?? 0) + 1);
          [longestPauseMs, lastCommitMs] = [
            Math.max(longestPauseMs, performance.now() - lastCommitMs),
            performance.now(),
          ];
        }
        await sleep(outcome.kind === "committed" ? 20 : 50);
      }
    });
    const lockers = clients.slice(0, 2).map(async (client) => {
      while (!stop.signal.aborted) {
        await client
          .lock("leader", { at: "orders", keepMs: 2_000, timeoutMs: 3_000 }, (lock) =>
            client.transact(async (tx) => {
              await tx.on("stock").fence(lock);
              await tx.on("stock").sql("INSERT INTO fenced (token) VALUES (?)", [lock.token]);
            }),
          )
          .catch(() => undefined);
        await sleep(100);
      }
    });
    const goesOn = async (after: string): Promise<void> => {
      const goals = Object.keys(work).map((way) => [way, (commits.get(way) ?? 0) + 3] as const);
      const isReached = () => goals.every(([way, goal]) => (commits.get(way) ?? 0) >= goal);
      await group.until(`each way commits after ${after}`, isReached).catch((error: Error) => {
        throw new Error(`${JSON.stringify([goals, [...commits], [...refusals]])} ${error.message}`);
      });
    };
    const random = randomFor(firstSeed);
    const any = <Each>(some: readonly Each[]): Each => some[Math.floor(random.next() * some.length)]!;
    const victims = { coordinator: async () => any(coordinators), participant: () => group.activeOf(any(services)) };
    const faults: [string, () => Promise<unknown>][] = Object.entries(victims).flatMap(([role, choose]) => {
      const fault = (
        name: string,
        begin: (victim: ReplicaProcess) => unknown,
        end: (victim: ReplicaProcess) => unknown,
      ): (typeof faults)[number] => [
        `${name} of a ${role}`,
        async () => {
          const victim = await choose();
          await begin(victim);
          await goesOn(`the ${name} of ${victim.name}`);
          await end(victim);
        },
      ];
      return [
        fault(
          "loss",
          (victim) => victim.lose(),
          (victim) => victim.start(),
        ),
        fault(
          "pause",
          (victim) => (victim.signal("SIGSTOP"), sleep(3_500)),
          (victim) => victim.signal("SIGCONT"),
        ),
        fault(
          "cut",
          (victim) => ways.get(victim)!.cut(),
          (victim) => ways.get(victim)!.mend(),
        ),
        [
          `rolling restart of ${role}s`,
          async () => {
            for (const each of role === "coordinator" ? coordinators : any(services)) {
              await each.kill("SIGTERM");
              expect((await each.ended).code).toBe(0);
              await each.start();
            }
          },
        ],
      ];
    });
    faults.push(["failover", () => postgres.failOver()]);

    await goesOn("the start");
    const consuming = new AbortController();
    onTestFinished(() => consuming.abort());
    const consumer = clients[0]!.consume<string>(
      "placed",
      { at: "orders", as: "counter", signal: consuming.signal },
      async (messages, tx) => {
        await tx
          .on("stock")
          .sql("INSERT INTO taken SELECT json_array_elements_text(?::json)", [
            JSON.stringify(messages.map(({ body }) => body)),
          ]);
      },
    );

    const pauses = new Map<string, number[]>();
    for (let [count, left] = [0, [] as typeof faults]; count < FAULTS; count += 1) {
      if (left.length === 0) left = [...faults];
      const [name, run] = left.splice(Math.floor(random.next() * left.length), 1)[0]!;
      longestPauseMs = 0;
      process.stdout.write(`fault ${count + 1} of ${FAULTS}: ${name}\n`);
      await run();
      await goesOn(name);
      pauses.set(name, [...(pauses.get(name) ?? []), Math.round(longestPauseMs)]);
      expect(
        group.all.filter(({ isAlive }) => !isAlive).map(({ name: dead, stderr }) => `${dead}: ${stderr.slice(-3_000)}`),
      ).toEqual([]);
    }
    stop.abort();
    await Promise.all([...load, ...lockers]);

    const column = async (database: string, query: string) => (await postgres.primary.sql(database, query)).flat();
    const ids = (database: string, table: string) =>
      column(database, `SELECT id FROM ${table} ORDER BY id COLLATE "C"`);
    const isAllTaken = async () => (await ids("stock", "taken")).length >= (await ids("orders", "entry")).length;
    await group.until("every message is taken", isAllTaken).catch(async (error: Error) => {
      const topics = await (await fetch(`http://${address}/v1/messages?at=orders`)).text();
      const counts = [(await ids("stock", "taken")).length, (await ids("orders", "entry")).length];
      throw new Error(
        `${counts.join(" of ")}: ${topics} ${(await postgres.primary.prepared()).join()} ${error.message}`,
      );
    });
    consuming.abort();
    await consumer;
    await group.until("nothing is prepared", async () => (await postgres.primary.prepared()).length === 0);
    const orders = await ids("orders", "entry");
    expect([await ids("stock", "entry"), await ids("stock", "taken")]).toEqual([orders, orders]);
    for (const [id, { kind, transaction }] of told)
      if (kind === "unknown" && transaction)
        await group.until(`${transaction} has an outcome`, async () => {
          const { state } = await clients[1]!.transaction(transaction);
          told.set(id, { kind: state });
          return state === "committed" || state === "aborted";
        });
    expect(orders).toEqual([...told].flatMap(([id, { kind }]) => (kind === "committed" ? id : [])).toSorted());
    const tokens = (await column("stock", "SELECT token FROM fenced ORDER BY at")).map(Number);
    expect(tokens.length).toBeGreaterThan(0);
    expect(tokens).toEqual([...new Set(tokens)].toSorted((one, other) => one - other));
    expect([...refusals]).not.toContain("NOT_MINE");
    expect(await column("journals", "SELECT name FROM nemcon.names")).toHaveLength(3);
    expect(group.all.flatMap(({ stderr }) => stderr.split("\n").filter((line) => line.includes('"alarm"')))).toEqual(
      [],
    );
    process.stdout.write(
      `${FAULTS} faults, ${orders.length} of ${told.size} committed, ${tokens.length} fenced writes. Longest pauses in ms: ${JSON.stringify(Object.fromEntries(pauses))}\n`,
    );
  },
);
