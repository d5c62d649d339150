/** `nemcon relay`: other systems get a topic's messages, in order, whatever dies on the way. */

import type { ChildProcess } from "node:child_process";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { connect, type Client } from "../../../../node/client/index.ts";
import { RemoteCoordinator } from "../../../../node/client/connection/coordinator.ts";
import { defaultConsumer, openTarget } from "../../../../sidecar/relay/index.ts";
import { launch } from "../../../support/launch.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { natsProgram, NatsServer } from "../../../support/nats.ts";
import { Cluster, progresses } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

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

/** Returns when it has begun to carry. */
async function relay(topic: string, to: string): Promise<ChildProcess> {
  const args = ["relay", topic, "--at", "bank-a", "--to", to, "--coordinator", cluster.coordinator.address];
  const { child: started, printed } = launch(args);
  onTestFinished(() => void started.kill("SIGKILL"));
  await new Promise<void>((resolve, reject) => {
    started.stderr.on("data", () => printed.stderr.includes("Carrying") && resolve());
    started.once("close", () => reject(new Error(`The relay has ended: ${printed.stderr}`)));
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

test("a 410 ends the command, which has sent the secrets of its environment and shows none", async () => {
  const got: IncomingHttpHeaders[] = [];
  const server = createServer(({ headers }, response) => (got.push(headers), response.writeHead(410).end()));
  const [port] = await freePorts(1);
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  await send("retired", 1, 2);
  const place = ["retired", "--at", "bank-a", "--coordinator", cluster.coordinator.address];
  const flags = ["--token-env", "TOKEN", "--header-env", "X-Key=KEY", "--secret-env", "SECRET"];
  const environment = { TOKEN: "hush-1", KEY: "hush-2", SECRET: `whsec_${"hush".repeat(8)}` };
  const to = `http://127.0.0.1:${port}/in?code=hush-3`;
  const { code, stdout, stderr } = await nemcon(["relay", ...place, "--to", to, ...flags], { environment });
  expect({ code, stderr }).toEqual({ code: 78, stderr: expect.stringContaining("answered 410 Gone") });
  expect(stdout + stderr).not.toContain("hush");
  expect(got).toMatchObject([
    { authorization: "Bearer hush-1", "x-key": "hush-2", "webhook-signature": expect.stringMatching(/^v1,/) },
  ]);
});

function defaultNames(topic: string) {
  const remote = new RemoteCoordinator(cluster.coordinator.address);
  onTestFinished(() => remote.close());
  const { signal } = new AbortController();
  const source = { participant: "bank-a", topic };
  const consumers = async () => {
    const [status] = await remote.messages.topics({ leftMs: QUIET_MS, signal }, "bank-a", topic);
    return status?.consumers.map(({ consumer }) => consumer) ?? [];
  };
  return (url: string) => defaultConsumer(openTarget(url, { source }), consumers, signal);
}

test("addresses that differ in query, user or a far end get consumers of their own", async () => {
  const nameOf = defaultNames("tenants");
  const long = ["a", "b"].map((end) => `127.0.0.1:9/${"x".repeat(300)}${end}`);
  const urls = [
    "hush-c:hush@127.0.0.1/in",
    "127.0.0.1/in",
    "127.0.0.1/in?key=hush-a",
    "127.0.0.1/in?key=hush-b",
    ...long,
  ];
  const names = await Promise.all(urls.map((url) => nameOf(`http://${url}`)));
  expect(new Set(names).size).toBe(urls.length);
  expect(names.filter((name) => name.includes("hush") || name.length > 256)).toEqual([]);
  expect(await nameOf("http://hush-c:another@127.0.0.1/in")).toBe(names[0]);
});

test("a token in the path is in no new name, and a consumer that has one keeps its position", async () => {
  const nameOf = defaultNames("tokens");
  const at = (end: string): string => `http://127.0.0.1/in/hush0hush1hush2hush3-${end}`;
  await send("tokens", 1, 1);
  const take = { topic: "tokens", consumer: `relay to ${at("old")}`, lane: 0, lanes: 1, after: 0, through: 0 };
  await client.submit({ branches: [{ participant: "bank-a", operations: [{ take }] }] });
  await expect.poll(() => nameOf(at("old"))).toBe(take.consumer);
  const names = [await nameOf(at("a")), await nameOf(at("b"))];
  expect(names[0]).toMatch(/^relay to http:\/\/127.0.0.1\/in\/… #\w{12}$/);
  expect(names[0]).not.toBe(names[1]);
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
