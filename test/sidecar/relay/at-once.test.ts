/** A relay with several requests at once, in a simulated cluster. */

import { describe, expect, test } from "vitest";
import { randomFor } from "../../../lab/random.ts";
import { HOLD_MS } from "../../../sidecar/relay/remote-consumer.ts";
import { WINDOW_WEIGHT } from "../../../sidecar/relay/window.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { byTier, firstSeed } from "../../support/counts.ts";
import { accepted, MINUTE_MS, openTopic, threw, upTo } from "./topic.ts";

const keys = (count: number, distinct: number) => upTo(count).map((n) => `k${n % distinct}`);
const sorted = (positions: number[]) => positions.toSorted((a, b) => a - b);

/** Sends a message with a new key each second, which shows that the receiver works. */
async function trickle(topic: Awaited<ReturnType<typeof openTopic>>, seconds: number) {
  for (const _ of upTo(seconds)) {
    await topic.send([""]);
    await topic.cluster.run(1_000);
  }
}

test.each([1, 5])("a backlog of %i lanes is delivered once, eight keys at a time", async (lanes) => {
  const topic = await openTopic(lanes);
  await topic.send(keys(600, 20));
  const relay = topic.start();
  await topic.cluster.run((600 * 50) / 8 + 500);
  expect([sorted(topic.receiver.requests), topic.receiver.mostOpen]).toEqual([upTo(600), 8]);
  topic.expectKeyOrder();
  expect(await topic.status()).toMatchObject({ behind: 0, workers: 1, failures: 0, nextPosition: 0 });
  expect([await relay.stop(), relay.notes.length]).toEqual([600, 1]);
});

test("a failing message holds up only its key, is named, and is parked while others are accepted", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 2 ? threw : accepted);
  await topic.send(["a", "b", "b", "a"]);
  const { notes } = topic.start();
  await topic.cluster.run(MINUTE_MS);
  expect([topic.effects(), await topic.parked()]).toEqual([[1, 4], []]);
  expect(await topic.status()).toMatchObject({ nextPosition: 2, failures: expect.toSatisfy((count) => count > 10) });
  expect(notes.slice(1)).toEqual([expect.stringContaining("nemcon messages orders --at shop --as relay --park 2")]);
  await trickle(topic, 5);
  expect([topic.effects().includes(3), await topic.parked()]).toEqual([false, [2, 3]]);
  expect(await topic.status()).toMatchObject({ behind: 0, failures: 0 });
  expect(notes.slice(2)).toEqual([expect.stringContaining("parked message 2"), expect.stringContaining("any more")]);
});

test.each([threw, { kind: "refused", why: "422" } as const])(
  "an outage with $why parks nothing, costs few requests, and ends at once",
  async (answer) => {
    const topic = await openTopic();
    await topic.send(keys(200, 50));
    topic.start({ attempts: 2 });
    await topic.cluster.run(300);
    topic.receiver.answer = () => answer;
    await topic.cluster.run(2 * MINUTE_MS);
    expect(topic.receiver.requests.length).toBeLessThan(100 + 2 * 65);
    topic.receiver.answer = () => accepted;
    await topic.cluster.run(3_000);
    expect([sorted(topic.effects()), await topic.parked()]).toEqual([upTo(200), []]);
    topic.expectKeyOrder();
  },
);

test("a message is parked behind one that waits for ever, and no later relay delivers it", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) =>
    [{ kind: "unavailable", why: "503" } as const, threw][position - 1] ?? accepted;
  await topic.send(["a", "b", "b"]);
  const first = topic.start();
  await trickle(topic, 8);
  expect([topic.effects().includes(3), await topic.parked()]).toEqual([false, [2, 3]]);
  await first.stop();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  const second = topic.start({ attempts: 100 });
  await topic.cluster.run(3_000);
  await second.stop();
  topic.receiver.answer = () => accepted;
  topic.start({ atOnce: undefined });
  await topic.cluster.run(3_000);
  expect(sorted(topic.effects())).toEqual(upTo(11).filter((position) => position !== 2 && position !== 3));
});

test("other keys go on behind more messages of a failing key than the window holds", async () => {
  const topic = await openTopic();
  const count = WINDOW_WEIGHT + 700;
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  topic.receiver.takesMs = () => 1;
  await topic.send([...keys(count, 1), "other"]);
  topic.start();
  await topic.cluster.run(3_000);
  expect(topic.effects()).toEqual([count + 1]);
  topic.receiver.answer = () => accepted;
  await topic.cluster.run(6_000);
  expect(topic.effects()).toEqual([count + 1, ...upTo(count)]);
  expect(await topic.status()).toMatchObject({ behind: 0 });
});

describe.each([8, undefined])("with atOnce %s", (atOnce) => {
  test("a stop waits for the request that is under way, and it is not repeated", async () => {
    const topic = await openTopic();
    topic.receiver.takesMs = () => 2_000;
    await topic.send(["a", "a"]);
    const first = topic.start({ atOnce });
    await topic.cluster.run(1_000);
    expect(await first.stop()).toBe(1);
    topic.start({ atOnce });
    await topic.cluster.run(1_000);
    expect(topic.receiver.requests).toEqual([1, 2]);
  });

  test("an operator sees the failing message, parks it beside the relay, and retries it", async () => {
    const topic = await openTopic();
    topic.receiver.answer = ({ position }) => (position === 2 ? threw : accepted);
    await topic.send(["a", "a", "a"]);
    const { notes } = topic.start({ atOnce });
    await topic.cluster.run(10_000);
    expect(await topic.status()).toMatchObject({ nextPosition: 2, failures: expect.toSatisfy((count) => count > 3) });
    expect(notes.join()).toContain("--park 2");
    await topic.park(2);
    await topic.cluster.run(5_000);
    expect([topic.effects(), await topic.status()]).toMatchObject([[1], { failures: 0, parked: 2 }]);

    topic.receiver.answer = () => ({ kind: "refused", why: "422" });
    topic.receiver.requests.length = 0;
    await topic.retry(2);
    await topic.cluster.run(10_000);
    expect([topic.receiver.requests, await topic.parked()]).toEqual([[2], [2, 3]]);
    topic.receiver.answer = () => accepted;
    await topic.retry(2);
    await topic.cluster.run(5_000);
    expect([topic.receiver.requests, await topic.parked()]).toEqual([[2, 2, 3], []]);
  });

  test("a key with a long backlog and new traffic waits behind its parked message, and catches up in order", async () => {
    const topic = await openTopic(3);
    topic.receiver.takesMs = () => 1;
    await topic.send(upTo(600).map((position) => (position % 3 === 0 ? "healthy" : "held")));
    await topic.park(1);
    topic.start({ atOnce });
    await topic.cluster.run(MINUTE_MS);
    await topic.send(["held", "healthy"]);
    await topic.cluster.run(5_000);
    expect([new Set(topic.receiver.effects.values()), await topic.status()]).toMatchObject([
      new Set(["healthy"]),
      { behind: 0, parked: 401 },
    ]);
    await topic.retry(1);
    for (const _ of upTo(100)) {
      await topic.send(["held", "held"]);
      await topic.cluster.run(200);
    }
    await topic.cluster.run(1_000);
    expect([sorted(topic.effects()), await topic.parked()]).toEqual([upTo(802), []]);
    topic.expectKeyOrder();
  });

  test("a message behind a parked one passes only when that is dropped, and holds up the rest if it fails", async () => {
    const topic = await openTopic();
    topic.receiver.answer = ({ position }) => (position === 3 ? { kind: "refused", why: "422" } : accepted);
    await topic.send(["a", "a", "a", "a"]);
    await topic.park(1);
    topic.start({ atOnce });
    await topic.cluster.run(5_000);
    await topic.retry(4);
    await topic.cluster.run(5_000);
    expect(topic.receiver.requests).toEqual([]);
    await topic.drop(1);
    await topic.cluster.run(10_000);
    expect([topic.receiver.requests, await topic.parked()]).toEqual([
      [2, 3],
      [3, 4],
    ]);
  });

  test("another relay gets nothing until the one with all lanes has stopped", async () => {
    const topic = await openTopic(4);
    await topic.send(keys(200, 4));
    topic.receiver.takesMs = () => 500;
    const first = topic.start();
    await topic.cluster.run(100);
    const second = topic.start({ atOnce });
    await topic.cluster.run(15_000);
    const carried = await first.stop();
    expect(carried).toBe(topic.effects().length);
    await topic.cluster.run(15_000);
    expect(await second.stop()).toBe(200 - carried);
    topic.expectKeyOrder();
  });
});

test("without atOnce all lanes are delivered at once", async () => {
  const topic = await openTopic(80);
  topic.receiver.takesMs = () => 5_000;
  await topic.send(upTo(80).map(() => ""));
  topic.start({ atOnce: undefined });
  await topic.cluster.run(4_000);
  expect(topic.receiver.mostOpen).toBe(80);
});

test("messages that an operator has skipped or dropped are not tried any more", async () => {
  const topic = await openTopic();
  topic.receiver.answer = () => ({ kind: "unavailable", why: "503" });
  await topic.send(["a", "b", "b", "b"]);
  await topic.park(1);
  await topic.retry(1);
  topic.start();
  await topic.cluster.run(5_000);
  expect(new Set(topic.receiver.requests)).toEqual(new Set([1, 2]));
  await topic.drop(1);
  await topic.skip(3);
  await topic.cluster.run(5_000);
  topic.receiver.answer = () => accepted;
  await topic.cluster.run(5_000);
  expect(topic.effects()).toEqual([4]);
});

test("a message that is parked while its handler hangs is not sent again", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  topic.receiver.takesMs = ({ position }) => (position === 1 ? 30_000 : 50);
  await topic.send(["a", "a"]);
  topic.start();
  await topic.cluster.run(1_000);
  await topic.park(1);
  await topic.cluster.run(31_000);
  expect([topic.receiver.requests, await topic.parked()]).toEqual([[1], [1, 2]]);
  topic.expectKeyOrder();
});

test("a request that a stop has cut uses up no attempt", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  topic.receiver.takesMs = ({ position }) => (position === 1 && topic.effects().length > 0 ? 10_000 : 1);
  await topic.send(["a"]);
  const relay = topic.start({ attempts: 1 });
  await trickle(topic, 5);
  relay.cut();
  await relay.stop();
  expect([await topic.parked(), await topic.status()]).toMatchObject([[], { nextPosition: 1 }]);
});

test("the repeats after a restart park nothing while the handler behind the inbox is broken", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  await topic.send(["a", ...keys(40, 1)]);
  const first = topic.start({ attempts: 100 });
  await topic.cluster.run(5_000);
  await first.stop();
  topic.receiver.answer = () => threw;
  topic.start({ attempts: 1 });
  await topic.cluster.run(10_000);
  expect(topic.receiver.requests.filter((position) => position === 41)).toHaveLength(2);
  expect(await topic.parked()).toEqual([]);
});

test("a key waits until the parking of its message is stored, and that message is not sent again", async () => {
  const topic = await openTopic();
  let lastRequests: number[] = [];
  topic.receiver.answer = ({ position }) => {
    if (position !== 1) return accepted;
    if (topic.effects().length === 0) return threw;
    lastRequests = [...topic.receiver.requests];
    topic.cluster.kill("shop", "now", { downMs: 4_000 });
    return threw;
  };
  await topic.send(["a", "a", "b", "b"]);
  topic.receiver.takesMs = ({ position }) => (position === 4 ? 1 : 50);
  topic.start({ attempts: 1 });
  await topic.cluster.run(3_000);
  expect([topic.effects(), topic.receiver.requests]).toEqual([[3, 4], lastRequests]);
  await topic.cluster.run(30_000);
  expect([topic.effects(), await topic.parked()]).toEqual([
    [3, 4],
    [1, 2],
  ]);
});

test("a parking whose outcome is unknown is repeated before the rest of its key is parked", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 1 ? threw : accepted);
  await topic.send(["a", "a", "b"]);
  const { client } = topic;
  const submit = client.submit.bind(client);
  const unknown = { kind: "unknown", transaction: null, detail: "", howToAsk: "" } as const;
  let isLost = true;
  client.submit = (request) => {
    const isParking = request.branches.some(({ operations }) => operations.some((operation) => "fail" in operation));
    return isLost && isParking ? Promise.resolve(unknown) : submit(request);
  };
  topic.start({ attempts: 1 });
  await trickle(topic, 5);
  expect([topic.effects().includes(2), await topic.parked()]).toEqual([false, []]);
  isLost = false;
  await topic.cluster.run(30_000);
  expect([topic.effects().includes(2), await topic.parked()]).toEqual([false, [1, 2]]);
});

test("a final answer ends the relay, which keeps that message", async () => {
  const topic = await openTopic();
  topic.receiver.answer = ({ position }) => (position === 2 ? { kind: "final", why: "It is gone" } : accepted);
  await topic.send(["a", "a", "a"]);
  await expect(topic.cluster.until(topic.start().ended)).rejects.toMatchObject({
    message: expect.stringContaining("It is gone"),
  });
  expect(await topic.status()).toMatchObject({ behind: 2, nextPosition: 2, workers: 0 });
});

test("a relay that can't renew its reservation sends nothing, says so, and goes on afterwards", async () => {
  const topic = await openTopic();
  topic.receiver.takesMs = () => 1_000;
  await topic.send(keys(30, 1));
  const { notes } = topic.start();
  await topic.cluster.run(500);
  topic.cluster.kill("shop", "now", { downMs: 25_000 });
  await topic.cluster.run(24_000);
  expect(topic.receiver.requests.length).toBeLessThanOrEqual(6);
  await topic.cluster.run(MINUTE_MS);
  expect(topic.receiver.requests).toEqual(upTo(30));
  expect(notes.slice(1)).toEqual([expect.stringContaining("The relay waits"), "The relay goes on."]);
});

test("a relay whose renewals fail stops sending before another relay may have its consumer", async () => {
  const topic = await openTopic();
  topic.receiver.takesMs = () => 1_000;
  await topic.send(keys(30, 1));
  topic.start();
  await topic.cluster.run(500);
  const { messages } = topic.client;
  const read = () => Promise.reject(new NemconError("PEER_UNREACHABLE", "It is cut off."));
  Object.defineProperty(topic.client, "messages", { value: { ...messages, read } });
  await topic.cluster.run(HOLD_MS);
  const sent = topic.receiver.requests.length;
  await topic.cluster.run(HOLD_MS);
  expect(sent).toBeLessThan(HOLD_MS / 1_000);
  expect(topic.receiver.requests).toEqual(upTo(sent));
});

test("a relay that has never reached its topic gives up", async () => {
  const topic = await openTopic();
  const { ended } = topic.start({ source: { participant: "mistyped", topic: "orders" } });
  await expect(topic.cluster.until(ended)).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
});

test.each(upTo(byTier({ quick: 2, ci: 2, soak: 150 })).map((n) => firstSeed + n))(
  "seed %i: under outages, crashes and restarts no message overtakes another of its key, parked or not",
  async (seed) => {
    const random = randomFor(seed);
    const topic = await openTopic(random.pick([1, 1, 3]));
    const { cluster, receiver } = topic;
    const poison = new Set(upTo(300).filter(() => random.chance(0.03)));
    let isDown = false;
    receiver.answer = ({ position }) => (isDown || poison.has(position) ? threw : accepted);
    receiver.takesMs = () => random.pick([1, 20, 20, 300]);
    const start = () => topic.start({ atOnce: random.pick([1, 4, 32]), attempts: 4 });
    const relays = [start(), start()];
    const sentKeys = upTo(300).map(() => random.pick(["", "hot", "hot", `k${random.between(1, 20)}`]));
    for (const round of upTo(15)) {
      await topic.send(sentKeys.slice(20 * (round - 1), 20 * round));
      isDown = random.chance(0.25);
      if (random.chance(0.2)) cluster.kill("shop", "now", { downMs: random.pick([50, 3_000]) });
      if (random.chance(0.3)) {
        if (random.chance(0.5)) relays[0]!.cut();
        await relays.shift()!.stop();
        relays.push(start());
      }
      await cluster.run(random.pick([100, 1_000, 8_000]));
      while (!cluster.isUp("shop")) await cluster.run(1_000);
    }
    isDown = false;
    await cluster.run(10_000);
    // A participant that restarts has forgotten the reservation, so two relays may have overlapped for a moment.
    receiver.overlaps = 0;
    for (let left = 60; left > 0 && (await topic.status()).behind > 0; left -= 1) await trickle(topic, 5);
    const sharesKey = (one: number, other: number) =>
      sentKeys[one - 1] !== "" && sentKeys[one - 1] === sentKeys[other - 1];
    const isHeld = (position: number) =>
      poison.has(position) || poison.values().some((bad) => bad < position && sharesKey(bad, position));
    const effects = () => sorted(topic.effects()).filter((position) => position <= 300);
    expect(await topic.parked()).toEqual(upTo(300).filter(isHeld));
    expect(effects()).toEqual(upTo(300).filter((position) => !isHeld(position)));
    const mended = [...poison];
    poison.clear();
    for (const position of mended.toReversed()) await topic.retry(position);
    for (let left = 100; left > 0 && (await topic.parked()).length > 0; left -= 1) await cluster.run(1_000);
    expect(effects()).toEqual(upTo(300));
    topic.expectKeyOrder();
  },
);
