/** What healthy keys get from a relay with several requests at once, while other keys fail or catch up. */

import { expect, test } from "vitest";
import { accepted, openTopic, threw, upTo } from "./topic.ts";

const HANDLER_MS = 100;
const isHealthy = (key: string) => key.startsWith("healthy");

/** A topic whose keys lie on two shards, of which one is down. */
async function openShardedTopic({ atOnce = 8, keysPerShard = 20, failureMs = HANDLER_MS }) {
  const topic = await openTopic();
  const shard = { isDown: true };
  const fails = (key: string) => shard.isDown && !isHealthy(key);
  topic.receiver.answer = ({ key }) => (fails(key) ? threw : accepted);
  topic.receiver.takesMs = ({ key }) => (fails(key) ? failureMs : HANDLER_MS);
  topic.start({ atOnce, attempts: Number.POSITIVE_INFINITY });
  const keys = (name: string, count: number) => upTo(count).map((n) => `${name} ${n % keysPerShard}`);
  const counts = () => {
    const healthy = [...topic.receiver.effects.values()].filter(isHealthy).length;
    return { healthy, others: topic.receiver.effects.size - healthy };
  };
  /** @returns the effects of that time */
  const run = async (seconds: number) => {
    const before = counts();
    await topic.cluster.run(seconds * 1_000);
    const after = counts();
    return { healthy: after.healthy - before.healthy, others: after.others - before.others };
  };
  return { ...topic, shard, keys, run };
}

test.each([600, 5_000])("healthy keys keep their rate while others catch up on %i messages", async (backlog) => {
  const topic = await openShardedTopic({});
  await topic.send([...topic.keys("other", backlog), "healthy"]);
  await topic.run(5);
  await topic.send(["healthy"]);
  await topic.run(1);
  topic.shard.isDown = false;
  let others = 0;
  for (const _ of upTo(40)) {
    await topic.send([...topic.keys("other", 60), ...topic.keys("healthy", 60)]);
    const effects = await topic.run(2);
    expect(effects.healthy).toBeGreaterThanOrEqual(0.8 * 60);
    others += effects.others;
  }
  // The keys that catch up have used the requests that were left.
  expect(others).toBeGreaterThan(Math.min(backlog + 40 * 60, 0.9 * 40 * 100) - 60);
  topic.expectKeyOrder();
});

test.each([1, 2, 8])("slow failures take a tenth of the time of %i requests from a backlog", async (atOnce) => {
  const topic = await openShardedTopic({ atOnce, keysPerShard: 10 * atOnce, failureMs: 1_000 });
  await topic.send([...topic.keys("other", 10 * atOnce), ...topic.keys("healthy", 700 * atOnce)]);
  await topic.run(10);
  topic.receiver.requests.length = 0;
  const { healthy } = await topic.run(60);
  expect(healthy).toBeGreaterThan(0.85 * 600 * atOnce);
  const retries = topic.receiver.requests.filter((position) => position <= 10 * atOnce);
  expect(new Set(retries).size).toBeGreaterThanOrEqual(5 * atOnce);
});

test("keys that catch up get a tenth of the time beside a backlog of healthy keys", async () => {
  const topic = await openShardedTopic({});
  await topic.send([...topic.keys("other", 600), ...topic.keys("healthy", 3_000)]);
  await topic.run(3);
  topic.shard.isDown = false;
  await topic.run(10);
  const { healthy, others } = await topic.run(20);
  expect(others / (healthy + others)).toBeCloseTo(0.1, 1);
});

test("slow failures hold up no key that catches up", async () => {
  const topic = await openShardedTopic({ keysPerShard: 100, failureMs: 1_000 });
  const { answer } = topic.receiver;
  topic.receiver.answer = () => threw;
  await topic.send([...upTo(200).map(() => "healthy"), ...topic.keys("other", 100)]);
  await topic.run(15);
  topic.receiver.answer = answer;
  await topic.send(["healthy too"]);
  expect(await topic.run(40)).toEqual({ healthy: 201, others: 0 });
});
