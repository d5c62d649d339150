/** A node that has started does not know whether its journal is the latest until those that know it have linked. */

import { expect, test } from "vitest";
import type { Answer, TransactionId } from "../../../../protocols/index.ts";
import { World } from "../../../../lab/simulate/world/world.ts";

const work = { P1: ["add x 1"], P2: ["add x 1"] };

/** Power fails after P1 has committed and before P2 hears of it; the coordinator comes back from a copy made before. */
async function restored(): Promise<{ world: World; id: TransactionId; told: Answer[] }> {
  const told: Answer[] = [];
  const world = new World({}, [{ answered: (_id, answer) => told.push(answer) }]);
  world.startAll();
  await world.run(50);
  const copy = world.coordinator.disk.copy();
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.to === "P2" && sending.envelope?.body.kind === "decision" ? [] : rule(sending);
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  await world.run(50);
  expect(told).toMatchObject([{ outcome: "committed" }]);
  world.network.rule = rule;
  for (const host of world.all()) host.crash("lost");
  world.network.loseAll();
  world.coordinator.becomeCopy(copy);
  return { world, id, told };
}

async function statusOf(world: World, id: TransactionId): Promise<string> {
  const status = world.coordinator.coordinator.queries.status(id);
  await world.run(10);
  return (await status).state;
}

test("a coordinator presumes nothing, for clients and branches alike, before the last one that knows it has linked", async () => {
  const { world, id, told } = await restored();
  world.coordinator.start();
  world.host("P2").start();
  await world.run(3_000);
  await expect(statusOf(world, id)).rejects.toMatchObject({ reason: "NOT_CONFIRMED", retryable: true });
  world.retry(id, work);
  await world.run(100);
  expect(told).toHaveLength(1);
  expect(world.participant("P2").resource.lockCount).toBe(1);
  // P1 has applied what the copy does not know.
  world.host("P1").start();
  await world.run(100);
  expect(world.coordinator.wasRefused).toBe(true);
});

test("it answers when all that know it have linked", async () => {
  const world = new World({});
  world.startAll();
  await world.run(50);
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  world.coordinator.crash("lost");
  world.host("P2").crash("lost");
  world.coordinator.start();
  await world.run(100);
  await expect(statusOf(world, id)).rejects.toMatchObject({ reason: "NOT_CONFIRMED" });
  world.host("P2").start();
  await world.run(100);
  await expect(statusOf(world, id)).resolves.toBe("aborted");
});

test("what its journal proves it tells at once, and new transactions do not wait", async () => {
  const world = new World({ participants: 3 });
  world.startAll();
  await world.run(50);
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  await world.run(1_000);
  world.host("P3").crash("lost");
  world.coordinator.crash("kept");
  world.coordinator.start();
  await expect(statusOf(world, id)).resolves.toBe("committed");
  await world.run(10);
  const next = world.submit(work) ?? "";
  await world.run(100);
  await expect(statusOf(world, next)).resolves.toBe("committed");
});

test("a peer that is gone for good does not silence it for ever", async () => {
  const world = new World({ participants: 3 });
  world.startAll();
  await world.run(50);
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  world.coordinator.crash("lost");
  world.host("P3").lose();
  world.coordinator.start();
  await world.run(4_000);
  await expect(statusOf(world, id)).rejects.toMatchObject({ reason: "NOT_CONFIRMED" });
  await world.run(2_000);
  await expect(statusOf(world, id)).resolves.toBe("aborted");
});

test("a participant knows how far another one was when it voted, and refuses an older copy without the coordinator", async () => {
  const world = new World({});
  world.startAll();
  await world.run(50);
  const before = world.host("P1").disk.copy();
  world.submit(work);
  await world.run(50);
  for (const host of world.all()) host.crash("lost");
  world.network.loseAll();
  world.host("P1").becomeCopy(before);
  world.host("P1").start();
  world.host("P2").start();
  await world.run(3_000);
  expect(world.host("P1").wasRefused).toBe(true);
});

test("a list has no abort that is only presumed, until the journal is confirmed", async () => {
  const world = new World({ protocol: "2pc-presumed-commit" });
  world.startAll();
  await world.run(50);
  const { rule } = world.network;
  world.network.rule = (sending) => (sending.envelope?.body.kind === "vote" ? [] : rule(sending));
  const id = world.submit(work);
  await world.run(50);
  for (const name of ["C", "P2"]) world.host(name).crash("kept");
  world.coordinator.start();
  await world.run(100);
  const listed = () => world.coordinator.coordinator.queries.openNow().map((each) => [each.transaction, each.state]);
  expect(listed()).toEqual([]);
  await world.run(6_000);
  expect(listed()).toEqual([[id, "aborting"]]);
});
