/** What the other system's answers do to a topic's messages, in a simulated cluster. */

import { expect, onTestFinished, test } from "vitest";
import type { ReceivedMessage } from "../../../node/client/index.ts";
import { carry, type Answer, type RelayClient, type Target } from "../../../sidecar/relay/index.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";
import { source } from "./messages.ts";

const accepted = { kind: "accepted" } as const;
const MINUTE_MS = 60_000;

/** A topic with five messages. One refusal parks a message. */
async function withTopic() {
  const cluster = await simulatedCluster({ participants: { shop: "CREATE TABLE t(n INTEGER)" } });
  onTestFinished(() => cluster.close());
  const { client } = cluster;
  const operations = [1, 2, 3, 4, 5].map((body) => ({ message: { topic: "orders", body: { body } } }));
  await cluster.until(client.submit({ branches: [{ participant: "shop", operations }] }));
  const retry = (position: number) => {
    const parked = { topic: "orders", consumer: "relay", position, state: "again" } as const;
    return cluster.until(client.submit({ branches: [{ participant: "shop", operations: [{ parked }] }] }));
  };
  const start = (answer: (message: ReceivedMessage) => Answer) => {
    const sent: number[] = [];
    const notes: string[] = [];
    const stopping = new AbortController();
    onTestFinished(() => stopping.abort());
    const target: Target = {
      address: "there",
      hidden: null,
      most: 20,
      check: () => Promise.resolve(accepted),
      deliver: (message) => (sent.push(message.position), Promise.resolve(answer(message))),
      close: () => Promise.resolve(),
    };
    const note = (text: string): void => void notes.push(text);
    const ended = carry(client as unknown as RelayClient, target, {
      source,
      consumer: "relay",
      attempts: 1,
      signal: stopping.signal,
      note,
    });
    return { sent, notes, ended, abort: () => stopping.abort() };
  };
  /** What another relay gets afterwards. */
  const left = async (): Promise<number[]> => {
    const { sent } = start(() => accepted);
    await cluster.run(2 * MINUTE_MS);
    return sent;
  };
  return { cluster, start, left, retry };
}

test("what was delivered before a wait is taken, and nothing is sent until the wait is over", async () => {
  const { cluster, start, left } = await withTopic();
  const relay = start(({ position }) =>
    position < 3 ? accepted : { kind: "unavailable", why: "429", retryAfterMs: MINUTE_MS },
  );
  await cluster.run(MINUTE_MS);
  expect(relay.sent).toEqual([1, 2, 3]);
  relay.abort();
  expect(await cluster.until(relay.ended)).toBe(2);
  expect(await left()).toEqual([3, 4, 5]);
});

test("an outage costs no attempt, and is told once", async () => {
  const { cluster, start } = await withTopic();
  let outage = 15;
  const { sent, notes } = start(() => ((outage -= 1) < 0 ? accepted : { kind: "unavailable", why: "503" }));
  await cluster.run(MINUTE_MS);
  expect(sent.slice(15)).toEqual([1, 2, 3, 4, 5]);
  expect(notes.filter((note) => note.includes("503"))).toHaveLength(1);
});

test("a refused message is parked, no other is sent twice, and its retry honours a wait", async () => {
  const { cluster, start, retry } = await withTopic();
  const { sent } = start(({ position, wasParked }) => {
    if (wasParked) return { kind: "unavailable", why: "429", retryAfterMs: MINUTE_MS };
    return position === 3 ? { kind: "refused", why: "422" } : accepted;
  });
  await cluster.run(MINUTE_MS);
  expect(sent.splice(0).filter((position) => position !== 3)).toEqual([1, 2, 4, 5]);
  expect(await retry(3)).toMatchObject({ kind: "committed" });
  await cluster.run(MINUTE_MS / 2);
  expect(sent).toEqual([3]);
});

test("a final answer stops the relay with its reason, and parks nothing", async () => {
  const { cluster, start, left } = await withTopic();
  const { ended } = start(({ position }) => (position < 3 ? accepted : { kind: "final", why: "It is gone" }));
  await expect(cluster.until(ended)).rejects.toThrow(/It is gone. The relay has stopped/);
  expect(await left()).toEqual([3, 4, 5]);
});

test("a relay that is stopped within a batch takes what it has delivered, and parks nothing", async () => {
  const { cluster, start, left } = await withTopic();
  const relay = start(({ position }) => (position === 2 && relay.abort(), accepted));
  await cluster.until(relay.ended);
  expect(await left()).toEqual([3, 4, 5]);
});

test("nothing is sent again because the participant died during a batch", async () => {
  const { cluster, start } = await withTopic();
  const texts: string[] = [];
  start(({ position, json }) => {
    if (texts.push(json) === 2 && position === 2) cluster.kill("shop", "now", { downMs: 100 });
    return accepted;
  });
  await cluster.run(2 * MINUTE_MS);
  expect(texts).toEqual([1, 2, 3, 4, 5].map((body) => `{"body":${body}}`));
});
