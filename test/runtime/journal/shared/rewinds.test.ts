/** Which replica notices that the store has gone back (protocols §A.21), in virtual time. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../../lab/random.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";
import { ReplicatedCluster } from "../../../../lab/takeovers/cluster.ts";
import { TakeoverJudges } from "../../../../lab/takeovers/judges.ts";
import { LEASE_MS } from "../../../../lab/takeovers/scene.ts";
import { SimulatedStoreConnection } from "../../../../lab/takeovers/store.ts";
import { markStale } from "../../../../runtime/journal/shared/stale.ts";

/** A store whose journals of P1 and P2 were served once, and are released. */
async function usedStore() {
  const [timeline, story] = [Object.assign(new Timeline(), { promises: 1, settle: () => nextTurn() }), [] as string[]];
  const directory = mkdtempSync(join(tmpdir(), "nemcon-rewinds-"));
  const judges = new TakeoverJudges(() => timeline.nowMs);
  const scene = { timeline, judges, random: randomFor(1), copying: {}, count: () => undefined };
  const cluster = new ReplicatedCluster(
    { ...scene, fate: () => "answered", note: (text) => void story.push(text) },
    directory,
    {},
  );
  const runFor = (leases: number) => timeline.run(timeline.nowMs + leases * LEASE_MS);
  const start = async (service: string) => {
    const started = cluster.start(service);
    await runFor(0.6);
    return started;
  };
  onTestFinished(async () => (cluster.killAll(), await runFor(1), rmSync(directory, { recursive: true })));
  for (const service of ["P1", "P2"]) cluster.stop(await start(service), "stop");
  await runFor(0.2);
  return { cluster, timeline, story, runFor, start, states: () => cluster.logs.heads(null).map(({ state }) => state) };
}

test("a standby notices the loss if the holder has died with the store, and marks every name", async () => {
  const { cluster, start, runFor, states } = await usedStore();
  const promote = cluster.logs.fallBehind();
  const holder = await start("P1");
  await start("P1");
  cluster.stop(holder, "kill");
  cluster.isRewound = promote();
  await runFor(2);
  expect([cluster.replicas.size, states()]).toEqual([0, ["stale", "stale"]]);
});

test("a replica that has seen nothing leaves the holder a lease to notice the loss", async () => {
  const { cluster, start, runFor, states, story } = await usedStore();
  const [first, sleeper] = [await start("P1"), await start("P1")];
  sleeper.process.pause(0.9 * LEASE_MS);
  cluster.stop(first, "stop");
  await runFor(0.2);
  const promote = cluster.logs.fallBehind();
  (await start("P1")).process.pause(0.7 * LEASE_MS);
  cluster.isRewound = promote();
  await runFor(2);
  expect([states(), story.filter((line) => line.startsWith(sleeper.process.name))]).toEqual([
    ["stale", "stale"],
    [`${sleeper.process.name} stops with an alarm`],
  ]);
});

test("a store that has lost only empty rows is served on", async () => {
  const { cluster, start, runFor, states } = await usedStore();
  await start("P1");
  await start("P1");
  const promote = cluster.logs.fallBehind();
  await runFor(1);
  expect(promote()).toBe(false);
  await runFor(2);
  expect([cluster.replicas.size, cluster.nodes.length, states()]).toEqual([2, 1, ["active", "released"]]);
});

test("a row that could be read and was never confirmed is no loss", async () => {
  const { cluster, timeline, start, runFor, states } = await usedStore();
  const [first] = [await start("P1"), await start("P1"), await start("P1")];
  cluster.stop(first, "stop");
  await timeline.run(timeline.nowMs + LEASE_MS, () => states()[0] === "opening");
  cluster.logs.loseStandby();
  await runFor(1.5);
  cluster.logs.regainStandby(true);
  await runFor(3);
  expect([cluster.replicas.size, cluster.nodes.length, states()]).toEqual([2, 1, ["active", "released"]]);
});

test("nothing is marked in another session than that in which the loss was seen", async () => {
  const { cluster, start, runFor, states } = await usedStore();
  const store = new SimulatedStoreConnection(cluster.logs, (await start("P1")).process);
  const marking = markStale(store, store.session, "P1", "witness").catch(String);
  await runFor(0.5);
  expect([await marking, states()]).toEqual([expect.stringContaining("has changed"), ["active", "released"]]);
});
