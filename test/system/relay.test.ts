/** `nemcon relay`: other systems get a topic's messages, in order, whatever dies on the way. */

import { spawn, type ChildProcess } from "node:child_process";
import { createServer } from "node:http";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../cli/ports.ts";
import { connect, type Client } from "../../client/index.ts";
import { natsProgram, NatsServer } from "../support/nats.ts";
import { main } from "./dev.ts";
import { Cluster, progresses } from "./processes.ts";
import { inSoak } from "../support/counts.ts";

const MESSAGES = inSoak ? 2_000 : 300;
/** The longest time without a new message, in milliseconds: relays start, and pause after each fault of the receiver. */
const QUIET_MS = 60_000;

let cluster: Cluster;
let client: Client;
beforeAll(async () => {
  cluster = await Cluster.open({ banks: 1 });
  await cluster.start();
  client = connect(cluster.coordinator.address);
});
afterAll(async () => {
  client.close();
  await cluster.close();
});

interface Event {
  readonly id: string;
  readonly source: string;
  readonly data: { readonly number: number };
}

async function send(topic: string, from: number, to: number): Promise<void> {
  for (let number = from; number <= to; number += 50) {
    const numbers = Array.from({ length: Math.min(50, to - number + 1) }, (_, at) => number + at);
    const operations = numbers.map((each) => ({ message: { topic, body: { number: each } } }));
    const { kind } = await client.submit({ branches: [{ participant: "bank-a", operations }] });
    expect(kind).toBe("committed");
  }
}

/** Returns when it has reached the receiver: a relay that finds none at its start exits. */
async function relay(topic: string, to: string): Promise<ChildProcess> {
  const args = [main, "relay", topic, "--at", "bank-a", "--to", to, "--coordinator", cluster.coordinator.address];
  const started = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "pipe"] });
  onTestFinished(() => void started.kill("SIGKILL"));
  await new Promise<void>((resolve, reject) => {
    let said = "";
    started.stderr.on("data", (part: Buffer) => (said += String(part)).includes("Carrying") && resolve());
    started.once("close", () => reject(new Error(`The relay has ended: ${said}`)));
  });
  return started;
}

async function died(process: ChildProcess): Promise<void> {
  expect(process.exitCode, "it has not ended by itself").toBeNull();
  const ended = new Promise((resolve) => process.once("exit", resolve));
  process.kill("SIGKILL");
  await ended;
}

const all = Array.from({ length: MESSAGES }, (_, at) => at + 1);

test("a webhook gets every message in order, over its own faults and the relay's death", async () => {
  // A receiver recognizes what comes again by its id.
  const events = new Map<string, number>();
  let refusals = 3;
  const server = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on("data", (part: Buffer) => parts.push(part));
    request.on("end", () => {
      refusals -= 1;
      if (refusals >= 0) response.statusCode = 503;
      else {
        const { source, id, data } = JSON.parse(Buffer.concat(parts).toString()) as Event;
        events.set(`${source} ${id}`, data.number);
      }
      response.end();
    });
  });
  const [port] = await freePorts(1);
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  await send("orders", 1, MESSAGES / 2);
  const url = `http://127.0.0.1:${port}/orders`;
  const first = await relay("orders", url);
  await progresses("messages have arrived", () => events.size, 21, QUIET_MS);
  await died(first);
  await relay("orders", url);
  await send("orders", MESSAGES / 2 + 1, MESSAGES);
  await progresses("messages have arrived", () => events.size, MESSAGES, QUIET_MS);
  expect([...events.values()]).toEqual(all);
});

const program = natsProgram();

test.skipIf(program === null)(
  "a JetStream stream has every message once, with two relays and kills of all",
  async () => {
    const nats = new NatsServer(program ?? "", (await freePorts(1))[0] ?? 0);
    onTestFinished(() => nats.close());
    await nats.start();
    const connection = await connectNats({ servers: nats.address, maxReconnectAttempts: -1 });
    onTestFinished(() => connection.close());
    const manager = await jetstreamManager(connection);
    await manager.streams.add({ name: "SHOP", subjects: ["shop.>"] });
    const count = async () => {
      try {
        return (await manager.streams.info("SHOP")).state.messages;
      } catch {
        // The server restarts.
        return 0;
      }
    };

    const url = `nats://${nats.address}/shop.orders`;
    await send("sales", 1, MESSAGES / 2);
    const relays = await Promise.all([relay("sales", url), relay("sales", url)]);
    await progresses("messages have arrived", count, 21, QUIET_MS);
    await died(relays[0]);
    await relay("sales", url);
    await nats.kill();
    await nats.start();
    await died(relays[1]);
    await send("sales", MESSAGES / 2 + 1, MESSAGES);
    await relay("sales", url);
    await progresses("messages have arrived", count, MESSAGES, QUIET_MS);

    const consumer = await jetstream(connection).consumers.get("SHOP");
    const numbers: number[] = [];
    while (numbers.length < (await count()))
      for await (const message of await consumer.fetch({ max_messages: 500, expires: 1_000 }))
        numbers.push(message.json<Event>().data.number);
    expect(numbers).toEqual(all);
  },
);
