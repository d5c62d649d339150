/** What a relay with several requests at once asks of its participant, and what it does if an answer is late or a refusal. */

import { expect, test } from "vitest";
import type { ReceivedMessage } from "../../../node/client/index.ts";
import type { Answer } from "../../../sidecar/relay/index.ts";
import { END_OF_TOPIC } from "../../../sidecar/relay/remote-consumer.ts";
import { WINDOW_WEIGHT } from "../../../sidecar/relay/window.ts";
import { accepted, openTopic, threw, upTo } from "./topic.ts";

const UNAVAILABLE = { kind: "unavailable", why: "503" } as const;

/** A topic whose relays' requests are recorded, and can be delayed or refused on their way. */
async function openWatchedTopic() {
  const topic = await openTopic();
  const { client, cluster } = topic;
  const { messages } = client;
  const wire = {
    reads: [] as { after: number; worker: string }[],
    takes: [] as [after: number, through: number][],
    answerDelayMs: 0,
    /** The next reread finds the topic shorter than it was. */
    isShortened: false,
    /** The kind of the next operation that the participant refuses. */
    refused: "",
  };
  const read: typeof messages.read = async (caller, request) => {
    wire.reads.push(request);
    const page = await messages.read(caller, request);
    if (wire.answerDelayMs > 0) await new Promise<void>((resolve) => client.time.after(wire.answerDelayMs, resolve));
    if (request.worker !== "" || !wire.isShortened || request.allLanes !== true) return page;
    wire.isShortened = false;
    return { ...page, messages: [], through: request.after };
  };
  const watched = Object.assign(Object.create(messages) as typeof messages, { read });
  Object.defineProperty(client, "messages", { value: watched });
  const submit = client.submit.bind(client);
  client.submit = ((request: Parameters<typeof submit>[0]) => {
    const operation = request.branches[0]!.operations[0]!;
    if ("take" in operation) wire.takes.push([operation.take.after, operation.take.through]);
    if (!(wire.refused in operation)) return submit(request);
    wire.refused = "";
    return Promise.resolve({ kind: "aborted", reason: "CURSOR_MOVED" });
  }) as typeof submit;
  const reservations = () => new Set(wire.reads.map(({ worker }) => worker).filter((worker) => worker !== "")).size;
  const rereads = () => wire.reads.filter((each) => each.worker === "" && "allLanes" in each).length;
  const requestsOf = (position: number) => topic.receiver.requests.filter((each) => each === position).length;
  /** Sends a message with a new key twice a second. */
  const stream = async (seconds: number) => {
    for (const _ of upTo(2 * seconds)) {
      await topic.send([""]);
      await cluster.run(500);
    }
  };
  return { ...topic, wire, reservations, rereads, requestsOf, stream };
}

test("each position is stored once, from the cursor on, and the receiver sees one lane", async () => {
  const topic = await openWatchedTopic();
  await topic.send(["a", "a"]);
  await topic.skip(2);
  topic.wire.takes.length = 0;
  const relay = topic.start();
  await topic.stream(1);
  await relay.stop();
  expect([topic.wire.takes.join(" "), topic.reservations(), [...topic.receiver.lanes]]).toEqual([
    "2,3 3,4",
    1,
    ["0 of 1"],
  ]);
});

test("a slow receiver keeps the relay from reading beyond its window, and nothing is read twice", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.takesMs = () => 1_000;
  await topic.send(upTo(WINDOW_WEIGHT + 1_500).map(() => "a"));
  topic.start();
  await topic.cluster.run(8_000);
  const positions = topic.wire.reads.map(({ after }) => after).filter((after) => after !== END_OF_TOPIC);
  expect(Math.max(...positions)).toBeLessThanOrEqual(WINDOW_WEIGHT);
  expect(topic.rereads()).toBe(0);
});

test.each([false, true])("a reread ends the reservation only if the topic has become shorter: %s", async (is) => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = () => threw;
  topic.receiver.takesMs = () => 1_000;
  await topic.send(upTo(WINDOW_WEIGHT).map(() => "a"));
  topic.start();
  await topic.cluster.run(3_000);
  topic.wire.isShortened = is;
  topic.receiver.answer = () => accepted;
  await topic.cluster.run(10_000);
  expect([topic.rereads() > 0, topic.reservations()]).toEqual([true, is ? 2 : 1]);
  expect(topic.effects().slice(0, 3)).toEqual([1, 2, 3]);
});

test("a relay that waits for another one keeps its name", async () => {
  const topic = await openWatchedTopic();
  topic.start();
  topic.start();
  await topic.cluster.run(10_000);
  expect(topic.reservations()).toBe(2);
});

test("a refused position ends the reservation, and the next one stores it", async () => {
  const topic = await openWatchedTopic();
  await topic.send(["a"]);
  topic.wire.refused = "take";
  topic.start();
  await topic.cluster.run(5_000);
  expect([topic.reservations(), await topic.status()]).toMatchObject([2, { behind: 0 }]);
});

test("a message whose parking is refused is not passed, and is called parked only once it is", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  await topic.send(["a"]);
  topic.wire.refused = "fail";
  const { notes } = topic.start({ attempts: 1 });
  await topic.stream(5);
  expect([await topic.parked(), notes.filter((note) => note.includes("has parked")).length]).toEqual([[1], 1]);
});

test("a parked message is not sent again while the participant's answers are late", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  // The second message is accepted later, and so shows that the first one fails by itself.
  topic.receiver.takesMs = ({ position }) => (position === 1 ? 10 : 50);
  await topic.send(["a", "b", "b", "b", "b"]);
  topic.wire.answerDelayMs = 4_000;
  const { notes } = topic.start({ attempts: 1 });
  const isParked = () => notes.some((note) => note.includes("has parked"));
  for (let left = 1_000; left > 0 && !isParked(); left -= 1) await topic.cluster.run(10);
  const before = topic.requestsOf(1);
  await topic.cluster.run(5_000);
  expect([isParked(), topic.requestsOf(1)]).toEqual([true, before]);
});

test("a message that an operator parks while it is under way is not sent again, though no later page says so", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? UNAVAILABLE : accepted);
  topic.receiver.takesMs = ({ position }) => (position === 1 ? 6_000 : 50);
  await topic.send(["a", "a"]);
  topic.start();
  await topic.cluster.run(1_000);
  await topic.park(1);
  await topic.cluster.run(4_000);
  topic.wire.answerDelayMs = 20_000;
  await topic.cluster.run(4_000);
  expect(topic.receiver.requests).toEqual([1]);
});

test("a retry is found while new messages keep arriving, and is not called parked once it is accepted", async () => {
  const topic = await openWatchedTopic();
  await topic.send(["a"]);
  await topic.park(1);
  const { notes } = topic.start();
  await topic.stream(1);
  await topic.retry(1);
  await topic.stream(4);
  expect([topic.requestsOf(1), await topic.parked(), notes.slice(1)]).toEqual([1, [], []]);
});

test("a late answer that still lists a settled retry does not deliver it again", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.takesMs = () => 500;
  await topic.send(["a"]);
  await topic.park(1);
  await topic.retry(1);
  topic.wire.answerDelayMs = 1_000;
  topic.start();
  await topic.cluster.run(15_000);
  expect([topic.receiver.requests, await topic.parked()]).toEqual([[1], []]);
});

test("a failing retry keeps its backoff from page to page, and is not reported as the cursor's message", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? UNAVAILABLE : accepted);
  await topic.send(["a"]);
  await topic.park(1);
  await topic.retry(1);
  const { notes } = topic.start();
  await topic.stream(10);
  const early = topic.requestsOf(1);
  await topic.stream(10);
  expect(topic.requestsOf(1) - early).toSatisfy((later: number) => later > 0 && later <= 20);
  expect(notes.slice(1)).toEqual([]);
});

test("the earliest failing message is named within three seconds, and so is the end of the failures", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? accepted : UNAVAILABLE);
  await topic.send(["a", "b", "a"]);
  const { notes } = topic.start();
  await topic.cluster.run(3_000);
  expect(notes.slice(1)).toEqual([expect.stringContaining("--park 2")]);
  topic.receiver.answer = () => accepted;
  await topic.cluster.run(10_000);
  expect(notes.at(-1)).toContain("any more");
});

test.each(["a stop", "a final answer"])("%s ends the relay while its participant is down", async (cause) => {
  const topic = await openWatchedTopic();
  topic.receiver.takesMs = () => 1_000;
  topic.receiver.answer = ({ position }) =>
    position === 2 && cause === "a final answer" ? { kind: "final", why: "It is gone" } : accepted;
  await topic.send(["a", "a"]);
  const relay = topic.start();
  await topic.cluster.run(500);
  topic.cluster.kill("shop", "now", { downMs: 600_000 });
  await topic.cluster.run(1_000);
  await (cause === "a stop" ? relay.stop() : topic.cluster.until(relay.ended)).catch(() => undefined);
  expect(topic.cluster.isUp("shop")).toBe(false);
});

/** Starts a relay whose receiver answers so, and then one with a sound receiver, which waits for the consumer. */
async function openTwoRelays(answer: (message: ReceivedMessage) => Answer) {
  const topic = await openTopic();
  const active = topic.start({}, (message) => Promise.resolve(answer(message)));
  await topic.cluster.run(100);
  topic.start();
  return { ...topic, active };
}

test.each([UNAVAILABLE, threw])("a relay that gets only $why hands the consumer to one that waits", async (answer) => {
  const topic = await openTwoRelays(() => answer);
  await topic.send(["a", "a", "b"]);
  await topic.cluster.run(9_000);
  expect(topic.effects()).toEqual([]);
  await topic.cluster.run(5_000);
  expect([topic.effects().toSorted((a, b) => a - b), await topic.active.stop()]).toEqual([[1, 2, 3], 0]);
  topic.expectKeyOrder();
});

test.each<[string, (message: ReceivedMessage) => Answer]>([
  ["fails for one message", ({ position }) => (position === 1 ? threw : accepted)],
  ["refuses messages", () => ({ kind: "refused", why: "422" })],
  ["limits the rate", () => ({ ...UNAVAILABLE, isRateLimit: true })],
])("a relay whose receiver %s keeps the consumer", async (_, answer) => {
  const topic = await openTwoRelays(answer);
  await topic.send(["a", "b"]);
  await topic.cluster.run(60_000);
  expect(topic.receiver.requests).toEqual([]);
});

test("a receiver that accepts a message now and then keeps its relay's reservation", async () => {
  const topic = await openTwoRelays(({ position }) => (position === 1 ? UNAVAILABLE : accepted));
  for (const key of upTo(8)) {
    await topic.send([String(key)]);
    await topic.cluster.run(8_000);
  }
  expect(topic.receiver.requests).toEqual([]);
});

test("a relay for which none waits keeps its reservation while its receiver is down", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = () => UNAVAILABLE;
  await topic.send(["a"]);
  topic.start();
  await topic.cluster.run(60_000);
  expect(topic.reservations()).toBe(1);
});

test("a Retry-After for one key lets the others pass, and that key waits for as long as it asks", async () => {
  const topic = await openWatchedTopic();
  const later = { ...UNAVAILABLE, retryAfterMs: 20_000, holdsOnlyKey: true };
  topic.receiver.answer = ({ position }) => (position === 1 ? later : accepted);
  await topic.send(upTo(300).map(String));
  topic.start();
  await topic.cluster.run(19_000);
  expect([topic.effects().length, topic.requestsOf(1)]).toEqual([299, 1]);
  await topic.cluster.run(2_000);
  expect(topic.requestsOf(1)).toBe(2);
});

test("large messages that are refused do not fill the window, and are sent whole again", async () => {
  const topic = await openWatchedTopic();
  const large = "x".repeat(200_000);
  const sizes = new Set<number>();
  topic.receiver.answer = ({ json }) => (
    sizes.add(json.length),
    json.length > 9 ? { kind: "refused", why: "413" } : accepted
  );
  await topic.send(upTo(90).map(String), large);
  topic.start({ attempts: 1 });
  await topic.stream(6);
  expect([topic.effects().length, (await topic.status()).parked, [...sizes]]).toEqual([12, 90, [large.length + 2, 1]]);
});

test("without parking, a key keeps its order through the outage of its shard, and the other keys go on", async () => {
  const topic = await openWatchedTopic();
  topic.receiver.answer = ({ key }) => (key === "" ? accepted : threw);
  await topic.send(["a", "b", "a", "b"]);
  topic.start({ attempts: Number.POSITIVE_INFINITY });
  await topic.stream(150);
  expect([topic.effects().length, await topic.parked()]).toEqual([300, []]);
  topic.receiver.answer = () => accepted;
  await topic.cluster.run(31_000);
  expect(topic.effects()).toHaveLength(304);
  topic.expectKeyOrder();
});
