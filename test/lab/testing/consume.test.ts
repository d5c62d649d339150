/** Consumers in virtual time: what they do when messages fail, when they are several, and when nodes die. */

import { afterEach, beforeEach, expect, test } from "vitest";
import {
  NemconError,
  type ConsumerNotice,
  type HandlingFailure,
  type Operation,
  type ReceivedMessage,
  type Transaction,
} from "../../../node/client/index.ts";
import { atEveryCrash, simulatedCluster, type SimulatedCluster } from "../../../lab/testing/index.ts";

let cluster: SimulatedCluster;
let stop: AbortController;
beforeEach(async () => {
  stop = new AbortController();
  cluster = await simulatedCluster({
    participants: {
      shop: "CREATE TABLE orders(id INTEGER PRIMARY KEY)",
      warehouse: "CREATE TABLE parcels(position INTEGER PRIMARY KEY, worker TEXT)",
    },
    coordinators: 2,
  });
});
afterEach(() => cluster.close());

type Work = (messages: readonly ReceivedMessage<number>[], worker: string) => void;

/** A worker that makes a parcel of each message. */
function worker(
  name: string,
  { lanes = 1, attempts = 3, work = () => undefined }: { lanes?: number; attempts?: number; work?: Work } = {},
): Promise<void> {
  const options = { at: "shop", as: "shipping", lanes, attempts, signal: stop.signal };
  return cluster.client.consume<number>("orders", options, async (messages, transaction) => {
    work(messages, name);
    for (const { position } of messages)
      await transaction.on("warehouse").sql("INSERT INTO parcels VALUES (?, ?)", [position, name]);
  });
}

async function send(bodies: readonly number[]): Promise<void> {
  const operations = bodies.map((body) => ({ message: { topic: "orders", body, key: String(body) } }));
  const outcome = await cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations }] }));
  expect(outcome.kind).toBe("committed");
}

const parcels = (): number[] =>
  cluster
    .query("warehouse", "SELECT position FROM parcels ORDER BY position")
    .rows.map(([position]) => Number(position));
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

/** Lets time pass until there are so many parcels, then stops the workers. */
async function finish(count: number, workers: readonly Promise<void>[]): Promise<void> {
  for (let times = 0; parcels().length < count && times < 600; times += 1) await cluster.run(100);
  stop.abort();
  await cluster.until(Promise.all(workers));
  expect(parcels()).toEqual(numbers(count));
}

test.each(["2pc", "3pc", "paxos-commit"] as const)(
  "a new consumer under %s gets its first message",
  async (protocol) => {
    const acceptors = protocol === "paxos-commit" ? 3 : 0;
    const own = await simulatedCluster({ participants: { shop: "CREATE TABLE a(b)" }, protocol, acceptors });
    const stopped = new AbortController();
    const options = { at: "shop", as: "shipping", signal: stopped.signal };
    const working = own.client.consume("orders", options, async () => stopped.abort());
    const message = { topic: "orders", body: 1 };
    await own.until(own.client.submit({ branches: [{ participant: "shop", operations: [{ message }] }] }));
    await expect(own.until(working)).resolves.toBeUndefined();
    own.close();
  },
);

test("each message has its effect once, with several workers that share the lanes", async () => {
  const calls = new Map<string, number>();
  const work: Work = (_, name) => void calls.set(name, (calls.get(name) ?? 0) + 1);
  const workers = ["a", "b", "c"].map((name) => worker(name, { lanes: 8, work }));
  for (let times = 0; times < 10; times += 1) await send(numbers(10));
  await finish(100, workers);
  expect(calls.size).toBeGreaterThan(1);
});

test("a cancellation waits behind its parked order, which a retry delivers first, and other orders go on", async () => {
  const handled: string[] = [];
  let isDown = true;
  const submit = (...operations: Operation[]) =>
    cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations }] }));
  const events = ["1 placed", "2 placed", "1 cancelled", "2 cancelled"];
  await submit(...events.map((body) => ({ message: { topic: "orders", key: body.slice(0, 1), body } })));
  const options = { at: "shop", as: "stock", attempts: 2, signal: stop.signal, onFailure: String, onNotice: String };
  const working = cluster.client.consume<string>("orders", options, async (messages) => {
    const bodies = messages.map(({ body }) => body);
    if (isDown && bodies.includes("1 placed")) throw new Error("The tax service is down.");
    handled.push(...bodies);
  });
  await cluster.run(10_000);
  expect(handled.splice(0)).toEqual(["2 placed", "2 cancelled"]);
  isDown = false;
  await submit({ parked: { topic: "orders", consumer: "stock", position: 1, state: "again" } });
  await cluster.run(10_000);
  expect(handled).toEqual(["1 placed", "1 cancelled"]);
  stop.abort();
  await cluster.until(working);
});

test("a message that always fails is parked, and the others of its batch have their effect", async () => {
  await send(numbers(5));
  const seen: number[] = [];
  const work: Work = (messages) => {
    seen.push(messages.length);
    if (messages.some(({ body }) => body === 3)) throw new Error("no such street");
  };
  const working = worker("a", { work });
  for (let times = 0; parcels().length < 4 && times < 100; times += 1) await cluster.run(100);
  stop.abort();
  await cluster.until(working);
  expect(parcels()).toEqual([1, 2, 4, 5]);
  // All, one by one, three attempts for the third, and the rest.
  expect(seen.slice(0, 7)).toEqual([5, 1, 1, 1, 1, 1, 2]);
});

test("workers go on after each node was killed", async () => {
  const workers = ["a", "b"].map((name) => worker(name, { lanes: 4 }));
  for (const node of ["shop", "coordinator-1", "warehouse", "coordinator-2"]) {
    await send(numbers(10));
    cluster.kill(node, "after write", { downMs: 2_000 });
    await cluster.run(5_000);
  }
  await finish(40, workers);
  expect(cluster.violations).toEqual([]);
});

test("a worker that was busy while all nodes died gets what was sent meanwhile", async () => {
  const [begun, busy] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await send([1]);
  const options = { at: "shop", as: "shipping", signal: stop.signal };
  const working = cluster.client.consume<number>("orders", options, async (messages, transaction) => {
    begun.resolve();
    await busy.promise;
    for (const { position } of messages)
      await transaction.on("warehouse").sql("INSERT INTO parcels VALUES (?, 'a')", [position]);
  });
  await cluster.until(begun.promise);
  await send([2]);
  for (const node of ["shop", "warehouse", "coordinator-1", "coordinator-2"])
    cluster.kill(node, "now", { downMs: 1_000 });
  await cluster.run(20_000);
  busy.resolve();
  await finish(2, [working]);
  expect(cluster.violations).toEqual([]);
});

test("a call of the handler that is not answered in time is no fault of the message", async () => {
  await send([1]);
  let calls = 0;
  const work = (): void => {
    calls += 1;
    if (calls === 1) throw new NemconError("DEADLINE_EXCEEDED", "bank did not answer within 500 ms.");
  };
  await finish(1, [worker("a", { attempts: 1, work })]);
  expect(calls).toBe(2);
});

test.each([
  ["DISK_FULL", 2],
  ["STORE_FULL", 2],
  ["CONSTRAINT", 1],
])("a statement that fails with %s: with one attempt, the function runs %i times", async (abortReason, expected) => {
  await send([1]);
  let calls = 0;
  const work = (): void => {
    calls += 1;
    if (calls === 1) throw new NemconError("OPERATION_FAILED", "warehouse: no.", { details: { abortReason } });
  };
  const options = { at: "shop", as: "shipping", attempts: 1, signal: stop.signal, onFailure: () => undefined };
  const working = cluster.client.consume("orders", options, async () => work());
  await cluster.run(10_000);
  stop.abort();
  await cluster.until(working);
  expect(calls).toBe(expected);
});

test("a worker that has waited for long still gets the next message", async () => {
  const working = worker("a");
  await cluster.run(120_000);
  await send([1]);
  await finish(1, [working]);
  expect(cluster.violations).toEqual([]);
});

test("a handler that takes too long is told so, and does not run beside the next try", async () => {
  const first = Promise.withResolvers<void>();
  const signals: AbortSignal[] = [];
  const failures: string[] = [];
  await send([1]);
  const onFailure = ({ reason }: HandlingFailure): void => void failures.push(reason);
  const options = { at: "shop", as: "shipping", signal: stop.signal, timeoutMs: 5_000, onFailure };
  const working = cluster.client.consume<number>("orders", options, async (messages, transaction, signal) => {
    signals.push(signal);
    if (signals.length === 1) return first.promise;
    const [message] = messages;
    return transaction.on("warehouse").sql("INSERT INTO parcels VALUES (?, 'a')", [message?.position ?? 0]);
  });
  await cluster.run(8_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  first.resolve();
  await finish(1, [working]);
  expect(signals).toHaveLength(2);
  expect(failures).toEqual([expect.stringContaining("not handled within 5000 ms")]);
});

/** A worker with one attempt and five seconds. @returns what it has told */
function impatient(handler: (transaction: Transaction) => Promise<unknown>): string[] {
  const told: string[] = [];
  const options = {
    at: "shop",
    as: "shipping",
    attempts: 1,
    timeoutMs: 5_000,
    signal: stop.signal,
    onFailure: ({ reason }: HandlingFailure) => void told.push(reason),
    onNotice: ({ kind }: ConsumerNotice) => void told.push(kind),
  };
  void cluster.client.consume("orders", options, (_messages, transaction) => handler(transaction));
  return told;
}

test("time that runs out during an outage is no fault of the message, and the wait is told once", async () => {
  await send([1]);
  cluster.kill("warehouse");
  let thought = (): void => undefined;
  const told = impatient(async (transaction) => {
    await new Promise<void>((resolve) => (thought = resolve));
    await transaction.on("warehouse").sql("INSERT INTO parcels VALUES (1, 'a')");
  });
  const pass = async (steps: number): Promise<void> => {
    for (let step = 0; step < steps; step += 1) await cluster.run(900).then(() => thought());
  };
  await pass(100);
  cluster.start("warehouse");
  await pass(20);
  expect([parcels(), told]).toEqual([[1], ["waits", "goes on"]]);
});

test("a message whose quick statements never fit into the time is parked", async () => {
  await send([1]);
  const told = impatient(async (transaction) => {
    for (;;) await transaction.on("warehouse").sql("SELECT 1");
  });
  await cluster.run(12_000);
  expect(told).toEqual([expect.stringContaining("not handled within 5000 ms"), "parked"]);
});

test("a message is parked whatever its handler throws", async () => {
  await send([1]);
  const told = impatient(() => Promise.reject(Object.create(null) as Error));
  await cluster.run(2_000);
  expect(told).toEqual([expect.stringContaining("not an Error"), "parked"]);
});

test("a worker without a coordinator says so, and that it goes on", async () => {
  const told = impatient(() => Promise.resolve());
  await cluster.run(1_000);
  for (const name of ["coordinator-1", "coordinator-2"]) cluster.kill(name);
  await cluster.run(30_000);
  expect(told).toEqual(["waits"]);
  for (const name of ["coordinator-1", "coordinator-2"]) cluster.start(name);
  await cluster.run(30_000);
  expect(told).toEqual(["waits", "goes on"]);
});

test("a 64-bit id in a message comes as it was sent", async () => {
  const body = { id: 9_007_199_254_740_993n, small: 1, double: 1e20 };
  const got: unknown[] = [];
  const message = { topic: "orders", body };
  await cluster.until(cluster.client.submit({ branches: [{ participant: "shop", operations: [{ message }] }] }));
  const options = { at: "shop", as: "shipping", signal: stop.signal };
  void cluster.client.consume("orders", options, async ([first]) => void got.push(first?.body));
  await cluster.run(2_000);
  expect(got).toEqual([body]);
});

test("a worker that is stopped finishes its transaction, and nobody else begins it meanwhile", async () => {
  await send([1]);
  let calls = 0;
  const working = worker("a", {
    work: () => {
      calls += 1;
      stop.abort();
    },
  });
  await cluster.until(working);
  await cluster.settled();
  expect(parcels()).toEqual([1]);
  expect(calls).toBe(1);
});

test("a topic at a participant that does not exist is an error", async () => {
  const consuming = cluster.client.consume("orders", { at: "nowhere", as: "shipping" }, () => Promise.resolve());
  await expect(cluster.until(consuming)).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
});

test("an order is booked once in each database, whatever dies at whatever write", () =>
  atEveryCrash(async (open) => {
    const schema = "CREATE TABLE booked(id INTEGER)";
    const own = await open({ participants: { shop: schema, warehouse: schema } });
    const insert = { sql: "INSERT INTO booked VALUES (1)" };
    const message = { topic: "orders", body: 1 };
    const submit = () =>
      own.client.submit({ key: "1", branches: [{ participant: "shop", operations: [insert, { message }] }] });
    while ((await own.until(submit())).kind !== "committed");
    const stopped = new AbortController();
    const options = { at: "shop", as: "shipping", signal: stopped.signal };
    const working = own.client.consume("orders", options, (_messages, transaction) =>
      transaction.on("warehouse").sql(insert.sql),
    );
    const count = (name: string): unknown =>
      own.isUp(name) && own.query(name, "SELECT count(*) FROM booked").rows[0]?.[0];
    while (count("warehouse") !== 1) await own.run(100);
    await own.run(5_000);
    stopped.abort();
    await own.until(working);
    await own.settled();
    expect([count("shop"), count("warehouse")]).toEqual([1, 1]);
  }));
