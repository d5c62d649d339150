/**
 * RabbitMQ and Kafka → the manual's Node service → its messages → an enlisted Python consumer, and both brokers again.
 * A quarter of the events is published twice, and each process is killed while events flow. EVENTS sets their number.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ReleaseCluster } from "../released/data/cluster.ts";
import { startKafka, startRabbitMq } from "../support/brokers.ts";
import { startServer, type DatabaseServer } from "../support/database-servers.ts";
import { nodeQueues, pythonQueues } from "../support/queues.ts";
import { examplesOf } from "../support/manual/page.ts";
import { eventually, main, progresses } from "../support/processes/processes.ts";
import { kafkaClient, rabbitClient } from "./broker-clients.ts";
import { Supervised } from "./supervised.ts";
import * as manual from "../support/manual/sections.ts";

const EVENTS = Number(process.env["EVENTS"] ?? 10_000);
const ORDERS = Array.from({ length: EVENTS }, (_, order) => order);
/** A standstill of this length fails the test. */
const STALLED_MS = 120_000;
const CONSUMERS = ["billing", "rabbitmq", "kafka"];
const EXACTLY_ONCE = { missing: [], surplus: [] };

const SERVICE = `
import pg from "pg";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";

const pool = new pg.Pool({ connectionString: process.env.DATABASE, max: 24 }).on("error", console.error);
const service = enlist(pool, { client: connect(process.env.COORDINATOR), participant: "shop" });
${examplesOf(manual.brokersRecipe).join("\n")}`;

function judge(effects: readonly number[]) {
  const missing = new Set(ORDERS);
  const surplus = effects.filter((order) => !missing.delete(order));
  return { missing: [...missing], surplus };
}

async function startDatabase(): Promise<DatabaseServer> {
  const server = await startServer("postgres");
  onTestFinished(() => server.close());
  // The table has no key, so that a second effect shows.
  await server.create("app", "CREATE TABLE orders (id integer)");
  return server;
}

async function startAll() {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-brokers-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const node = await nodeQueues(directory);
  const python = await pythonQueues();
  const program = join(directory, "shop.mjs");
  writeFileSync(program, SERVICE);
  const rabbitMq = await startRabbitMq(join(directory, "rabbitmq"));
  const kafka = await startKafka(join(directory, "kafka"));
  const need = createRequire(program);
  const brokers = [rabbitClient(need("amqplib"), rabbitMq.address), await kafkaClient(need("kafkajs"), kafka.address)];
  const servers = [await startDatabase(), await startDatabase()] as const;
  const databases = { shop: servers[0].urlOf("app"), billing: servers[1].urlOf("app") };
  const cluster = await ReleaseCluster.open({ directory, coordinators: ["coordinator"], databases });
  onTestFinished(() => cluster.kill());
  await cluster.start(cluster.servers, main);
  // Messages are kept only for consumers that have asked for some, and the workers start at different times.
  for (const name of CONSUMERS) {
    const url = `http://${cluster.addresses[0]}/v1/messages/placed?at=shop&consumer=${name}&waitMs=0`;
    await cluster.until(`${name} is registered`, async () => (await fetch(url)).ok);
  }
  const addresses = {
    COORDINATOR: cluster.addresses[0],
    AMQP_URL: `amqp://${rabbitMq.address}`,
    KAFKA_BROKERS: kafka.address,
  };
  const shop = new Supervised([...node, program], { ...addresses, DATABASE: databases.shop });
  const consumer = join(import.meta.dirname, "services", "billing.py");
  const billing = new Supervised([...python, consumer], { ...addresses, DATABASE: databases.billing });
  const victims = [rabbitMq, kafka, shop, billing, ...cluster.servers, ...servers];
  return { brokers, servers, cluster, shop, billing, victims };
}

async function consumersAt({ addresses }: ReleaseCluster): Promise<{ readonly behind: number }[]> {
  const answer = await fetch(`http://${addresses[0]}/v1/messages?at=shop`);
  const { topics } = (await answer.json()) as { topics?: { consumers: { behind: number }[] }[] };
  return topics?.[0]?.consumers ?? [];
}

async function ordersIn(server: DatabaseServer): Promise<number[]> {
  return (await server.sql("app", "TABLE orders")).flat().map(Number);
}

test("each event has one effect in each database, and one id in each broker", async () => {
  const { brokers, servers, cluster, shop, billing, victims } = await startAll();
  const said = (what: string) => () => `${what}\n${shop.said}\n${billing.said}\n${cluster.said()}`;
  const until = (what: string, holds: () => Promise<boolean>) => eventually(said(what), holds, STALLED_MS);
  const billed = (count: number) =>
    progresses(said(`${count} are billed`), async () => (await ordersIn(servers[1])).length, count, STALLED_MS);
  let published = 0;
  /** Even orders go to one broker, and odd ones to the other. A crossing order goes to both. */
  const publish = async (orders: readonly number[], isCrossing = (_order: number) => false): Promise<void> => {
    for (const [at, broker] of brokers.entries()) {
      const own = orders.filter((order) => order % 2 === at || isCrossing(order));
      await broker.publish(own);
      published += own.length;
    }
  };
  const drained = async (): Promise<void> => {
    for (const broker of brokers) await until("the broker is drained", () => broker.isDrained());
    await until("all messages are handled", async () => {
      return (await consumersAt(cluster)).filter(({ behind }) => behind === 0).length === CONSUMERS.length;
    });
  };

  const share = Math.ceil(EVENTS / victims.length);
  const billedAtKills: number[] = [];
  for (const [round, victim] of victims.entries()) {
    const orders = ORDERS.slice(round * share, (round + 1) * share);
    // An eighth comes through both brokers at once, and another eighth comes again after the kill.
    await publish(orders, (order) => order % 16 < 2);
    await billed(round * share + share / 5);
    billedAtKills.push((await ordersIn(servers[1])).length);
    await victim.kill();
    await victim.start();
    await publish(orders.filter((order) => order % 16 >= 14));
    await billed(round * share + orders.length);
  }
  await drained();
  await cluster.settled();
  for (const server of servers) {
    await until("nothing is prepared", async () => (await server.prepared()).length === 0);
    expect(judge(await ordersIn(server))).toEqual(EXACTLY_ONCE);
  }
  for (const broker of brokers) expect(judge(await broker.placed())).toEqual(EXACTLY_ONCE);
  expect(billing.exits, billing.said).toBe(0);
  process.stdout.write(
    `${EVENTS} events, published ${published} times, have one effect each. ${victims.length} kills came after ${billedAtKills.join(", ")} effects. The service ended ${shop.exits} times by itself.\n`,
  );

  // Under another id an event escapes its key, and so has a real second effect.
  await brokers[0]!.publish([7], "planted");
  await billed(EVENTS + 1);
  await cluster.settled();
  for (const server of servers) expect(judge(await ordersIn(server))).toEqual({ missing: [], surplus: [7] });
  process.stdout.write("The judge has caught the planted double in both databases.\n");
});
