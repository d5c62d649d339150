/**
 * A `@KafkaListener` with the `@Atomic` example of java/README.md, on a real Kafka. It writes its own database and calls
 * a second service. Both are in services/Listener.java.
 */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, request as send } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { startPuppet } from "../contract/puppet.ts";
import { ownFolder, programOf } from "../support/programs.ts";
import { startKafka } from "../support/brokers.ts";
import { startServer } from "../support/database-servers.ts";
import { javaOrms } from "../support/orms.ts";
import { nodeQueues } from "../support/queues.ts";
import { pageOf } from "../support/manual/page.ts";
import { eventually, progresses, Server } from "../support/processes/processes.ts";
import { Supervised } from "./supervised.ts";

/** The listener halts itself at the step after which a message is named, if the folder HALTS has a file of that name. */
const OWN_STEPS = ["before any write", "after its own write", "after the call", "before the offset is committed"];
/** How often Spring Kafka's default error handler delivers a message before it skips it. */
const DEFAULT_DELIVERIES = 10;
/** A standstill of this length fails the test. */
const STALLED_MS = 200_000;

/** Passes requests on to nemcon. No code of the application runs around the report, so the test stops it there. */
async function startTap(address: string) {
  let stop: { readonly isPassedOn: boolean; readonly reached: () => void } | null = null;
  const tap = createServer((request, response) => {
    const own = request.url === "/v1/runs/end" ? stop : null;
    if (own !== null) stop = null;
    if (own?.isPassedOn === false) return own.reached();
    const { method, headers } = request;
    const passed = send(`http://${address}${request.url}`, { method, headers, agent: false }, (answer) => {
      if (own === null) pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), () => undefined);
      else answer.resume().once("end", own.reached);
    });
    request.pipe(passed.on("error", () => response.destroy()));
  });
  await once(tap.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void tap.close().closeAllConnections());
  return {
    address: `127.0.0.1:${(tap.address() as AddressInfo).port}`,
    /** Resolves at the next report, which gets no answer. */
    holdReport: (isPassedOn: boolean) => new Promise<void>((reached) => (stop = { isPassedOn, reached })),
  };
}

/** The topic has one partition, and the listener's group is its only reader. */
async function openTopic(folder: string, address: string) {
  await nodeQueues(folder);
  const { Kafka, logLevel } = createRequire(join(folder, "test.js"))("kafkajs");
  const client = new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    retry: { retries: 120, maxRetryTime: 1_000 },
  });
  const [admin, producer] = [client.admin(), client.producer()];
  onTestFinished(async () => void (await Promise.all([admin.disconnect(), producer.disconnect()])));
  await Promise.all([admin.connect(), producer.connect()]);
  await admin.createTopics({ topics: [{ topic: "checkout", numPartitions: 1 }], waitForLeaders: false });
  let published = 0;
  const publish = async (value: string): Promise<void> => {
    await producer.send({ topic: "checkout", messages: [{ value }] });
    published += 1;
  };
  const consumed = (listener: Supervised) =>
    eventually(
      () => `all offsets are committed\n${listener.said}`,
      async () => {
        // Kafka refuses the question while it loads its groups.
        const topics = await admin.fetchOffsets({ groupId: "shop", topics: ["checkout"] }).catch(() => []);
        return Number(topics[0]?.partitions[0].offset) === published;
      },
      STALLED_MS,
    );
  return { publish, consumed };
}

async function startAll() {
  const [folder, take] = [ownFolder(), pageOf("java/README.md#beginning-a-transaction")];
  writeFileSync(join(folder, "Listener.java"), programOf(new URL("services/Listener.java", import.meta.url), take));
  const [java, postgres, kafka, [port, stockPort]] = await Promise.all([
    javaOrms(folder, ["-parameters", "Listener.java"], true, "boot-kafka"),
    startServer("postgres"),
    startKafka(join(folder, "kafka")),
    freePorts(2),
  ]);
  onTestFinished(() => postgres.close());
  // The tables have no keys, so that a second effect shows.
  await postgres.create("orders", "CREATE TABLE entry (id text)", "CREATE TABLE delivery (id text)");
  await postgres.create("stock", "CREATE TABLE entry (id text)");
  const served = ["orders", "stock"].map((name) => `${name}=${postgres.urlOf(name)}`);
  const server = new Server("serve", `127.0.0.1:${port}`, ["serve", ...served, "--directory", join(folder, "data")]);
  onTestFinished(() => server.kill());
  expect(await server.start(), server.stderr).toBe(true);
  const tap = await startTap(server.address);

  // The listener calls the stock by the name that the page gives it.
  const hosts = join(folder, "hosts");
  writeFileSync(hosts, "127.0.0.1 stock-service localhost");
  const commandOf = (service: string, database: string, properties: readonly string[]) =>
    [
      ...java,
      `-Djdk.net.hosts.file=${hosts}`,
      "listener.Listener",
      service,
      "--logging.level.root=warn",
      `--spring.datasource.url=jdbc:postgresql://127.0.0.1:${postgres.port}/${database}?user=postgres`,
      ...properties.map((property) => `--${property}`),
    ] as const;
  const startStock = async () => {
    const properties = ["server.address=127.0.0.1", `server.port=${stockPort}`, "server.tomcat.basedir=."];
    const stock = await startPuppet(commandOf("Callee", "stock", properties), folder);
    onTestFinished(async () => void (await stock.close()));
    return stock;
  };
  const settings = take("nemcon.url").replace("127.0.0.1:7410", tap.address);
  const startListener = (...more: string[]) => {
    const properties = [
      ...settings.trim().split("\n"),
      `stock=http://stock-service:${stockPort}`,
      "spring.main.web-application-type=none",
      `spring.kafka.bootstrap-servers=${kafka.address}`,
      "spring.kafka.consumer.auto-offset-reset=earliest",
      // With this, a new process gets the partitions at once, while the dead one's transaction still holds its key.
      "spring.kafka.consumer.properties.group.instance.id=listener",
      ...more,
    ];
    return new Supervised(commandOf("Caller", "orders", properties), { HALTS: folder });
  };

  const { publish, consumed } = await openTopic(folder, kafka.address);
  const deliveriesOf = async (id: string) =>
    Number(await postgres.sql("orders", `SELECT count(*) FROM delivery WHERE id = '${id}'`));
  const expectEffects = async (ids: readonly string[]): Promise<void> => {
    await eventually("nothing is prepared", async () => (await postgres.prepared()).length === 0);
    for (const name of ["orders", "stock"])
      expect((await postgres.sql(name, "TABLE entry")).flat().toSorted(), name).toEqual(ids.toSorted());
  };
  return { folder, postgres, server, tap, startStock, startListener, publish, consumed, deliveriesOf, expectEffects };
}

test("a listener that dies at each step takes effect once under its key", async () => {
  const { folder, postgres, tap, startStock, startListener, publish, consumed, deliveriesOf, expectEffects } =
    await startAll();
  const listener = startListener();
  await startStock();
  const handled: string[] = [];
  const expectOnce = async (id: string): Promise<void> => {
    await consumed(listener);
    handled.push(id);
    expect(await deliveriesOf(id), id).toBeGreaterThan(1);
    await expectEffects(handled);
  };

  for (const step of OWN_STEPS) {
    writeFileSync(join(folder, step), "");
    await publish(step);
    await expectOnce(step);
    expect(listener.exits, step).toBe(handled.length);
  }

  const dieAtReport = async (step: string, isPassedOn: boolean, check: () => Promise<void>): Promise<void> => {
    await Promise.all([tap.holdReport(isPassedOn), publish(step)]);
    await listener.kill();
    await check();
    listener.start();
    await expectOnce(step);
  };
  await dieAtReport("before the report", false, async () => expect(await postgres.prepared()).toHaveLength(2));
  await dieAtReport("before the answer", true, () => expectEffects([...handled, "before the answer"]));
});

test("an outage loses a message under Spring Kafka's default error handler, and none under a patient one", async () => {
  const { server, startStock, startListener, publish, consumed, deliveriesOf, expectEffects } = await startAll();
  // The stock service is not running yet.
  const hasty = startListener();
  await publish("skipped");
  await consumed(hasty);
  expect(await deliveriesOf("skipped")).toBe(DEFAULT_DELIVERIES);
  await hasty.kill();

  const patient = startListener("patient=true");
  const delivered = (count: number) =>
    progresses(
      () => `deliveries\n${patient.said}`,
      () => deliveriesOf("kept"),
      count,
      STALLED_MS,
    );
  await publish("kept");
  await delivered(DEFAULT_DELIVERIES + 1);
  await server.kill();
  await startStock();
  // One whole delivery fails for want of nemcon.
  await delivered((await deliveriesOf("kept")) + 2);
  expect(await server.start(), server.stderr).toBe(true);
  await consumed(patient);
  await expectEffects(["kept"]);
});
