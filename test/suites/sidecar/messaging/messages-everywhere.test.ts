/** Messages from two coordinators to a database, a webhook and NATS, while processes and the database die in turn. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { connect, type Client } from "../../../../node/client/index.ts";
import { ReleaseCluster } from "../../../released/data/cluster.ts";
import { temporaryDirectory } from "../../../runtime/journal/journals.ts";
import { byTier } from "../../../support/counts.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { natsProgram, NatsServer } from "../../../support/nats.ts";
import { eventually, main, progresses } from "../../../support/processes/processes.ts";

const MESSAGES = byTier({ quick: 150, ci: 150, soak: 5_000 });
const KEYS = 10;
/** The longest time without a new message, in milliseconds. */
const QUIET_MS = 120_000;
const program = natsProgram();

interface Event {
  readonly id: string;
  readonly data: number;
}

/** Each key's messages, in the order of their arrival. */
const byKey = (numbers: readonly number[]) => Object.groupBy(numbers, (number) => number % KEYS);
const all = Array.from({ length: MESSAGES }, (_, at) => at);

/** Sends a key's messages one after the other, at each coordinator in turn. */
async function produce(clients: readonly Client[], key: number, onSent: () => void): Promise<void> {
  let tries = 0;
  for (const number of all.filter((each) => each % KEYS === key)) {
    const branches = [
      { participant: "shop", operations: [{ message: { topic: "orders", key: String(key), body: number } }] },
      { participant: "books", operations: [{ sql: "INSERT INTO sent VALUES (?)", parameters: [number] }] },
    ];
    const request = { key: `order-${number}`, keyAt: "shop", protocol: "2pc", branches };
    const commits = async () =>
      (await clients[(tries += 1) % clients.length]!.submit(request).catch(() => null))?.kind === "committed";
    await eventually(`${number} is sent`, commits, QUIET_MS);
    onSent();
  }
}

/** Refuses every seventh request. @returns its events by id, in the order of their first arrival */
async function throttlingWebhook(port: number): Promise<Map<string, number>> {
  const events = new Map<string, number>();
  let requests = 0;
  const server = createServer((request, response) => {
    const answer = (event: unknown): void => {
      if ((requests += 1) % 7 === 0) response.writeHead(429, { "retry-after": "0" });
      else events.set((event as Event).id, (event as Event).data);
      response.end();
    };
    json(request).then(answer, () => response.destroy());
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return events;
}

test.skipIf(isMissing("postgres") || program === null)(
  "each message is once in the database and in the stream, reaches the webhook, and keeps the order of its key",
  async () => {
    const [postgres, [natsPort = 0, hookPort = 0]] = await Promise.all([startServer("postgres"), freePorts(2)]);
    onTestFinished(() => postgres.close());
    await postgres.create("books", "CREATE TABLE sent (n INT)", "CREATE TABLE handled (id SERIAL, n INT)");
    const nats = new NatsServer(program!, natsPort);
    onTestFinished(() => nats.close());
    await nats.start();
    const connection = await connectNats({ servers: nats.address });
    onTestFinished(() => connection.close());
    const { streams } = await jetstreamManager(connection);
    await streams.add({ name: "ORDERS", subjects: ["orders"] });
    const events = await throttlingWebhook(hookPort);

    const databases = { shop: null, books: postgres.urlOf("books") };
    const cluster = await ReleaseCluster.open({
      directory: temporaryDirectory(),
      coordinators: ["c1", "c2"],
      hasAcceptors: false,
      databases,
    });
    onTestFinished(() => cluster.kill());
    new Database(cluster.fileOf("shop")).exec("CREATE TABLE unused (n INTEGER)").close();
    await cluster.start();
    const clients = cluster.addresses.map((address) => connect(address));
    const workers = [1, 2].map(() => connect(cluster.addresses));
    onTestFinished(() => [...clients, ...workers].forEach((client) => client.close()));
    const targets = [`http://127.0.0.1:${hookPort}/in`, `nats://${nats.address}/orders`];
    const relay = (to: string): ChildProcess => {
      const args = [main, "relay", "orders", "--at", "shop", "--to", to, "--coordinator", cluster.addresses.join()];
      const child = spawn(process.execPath, args, { stdio: "ignore" });
      onTestFinished(() => void child.kill("SIGKILL"));
      return child;
    };
    for (const client of clients)
      await cluster.until("the shop answers", () => client.query("shop", "SELECT 1").then(Boolean, () => false));
    const relays = targets.map(relay);
    const failures: unknown[] = [];
    const consuming = {
      at: "shop",
      as: "books",
      lanes: 4,
      protocol: "2pc",
      attempts: 1,
      onFailure: (each: unknown) => failures.push(each),
    };
    for (const worker of workers)
      worker
        .consume<number>("orders", consuming, async (messages, transaction) => {
          for (const { body } of messages)
            await transaction.on("books").sql("INSERT INTO handled (n) VALUES (?)", [body]);
        })
        .catch((error: unknown) => failures.push(error));
    // A consumer that comes later begins with the oldest message that is kept.
    await cluster.until("all consumers are known", () =>
      Promise.resolve(cluster.read("shop", "SELECT 1 FROM nemcon_consumers").length === 3),
    );

    let sent = 0;
    const producing = Promise.all(Array.from({ length: KEYS }, (_, key) => produce(clients, key, () => (sent += 1))));
    const faults = [
      ...["c1", "shop", "c2"].map((name) => async () => {
        await cluster.named(name).kill();
        await cluster.start([cluster.named(name)]);
      }),
      () => postgres.kill().then(() => postgres.start()),
      ...targets.map((to, at) => () => (relays[at]!.kill("SIGKILL"), relay(to))),
    ];
    for (const [at, fault] of faults.entries()) {
      await progresses("messages are sent", () => sent, (MESSAGES * (at + 1)) / (faults.length + 2), QUIET_MS);
      await fault();
    }
    await producing;

    const handled = async () => (await postgres.sql("books", "SELECT n FROM handled ORDER BY id")).flat().map(Number);
    const stored = async () => (await streams.info("ORDERS")).state.messages;
    await progresses("the webhook gets messages", () => events.size, MESSAGES, QUIET_MS);
    const hasAll = async () => (await handled()).length >= MESSAGES && (await stored()) >= MESSAGES;
    await eventually("the database and the stream have all", hasAll, QUIET_MS);
    await cluster.settled();
    const streamed: number[] = [];
    for (let seq = 1, last = await stored(); seq <= last; seq += 1)
      streamed.push((await streams.getMessage("ORDERS", { seq }))!.json<Event>().data);
    for (const arrived of [await handled(), streamed, [...events.values()]]) expect(byKey(arrived)).toEqual(byKey(all));
    expect(await postgres.sql("books", "SELECT count(*) FROM sent")).toEqual([[String(MESSAGES)]]);
    expect([failures, cluster.read("shop", "SELECT 1 FROM nemcon_parked")]).toEqual([[], []]);
  },
);
