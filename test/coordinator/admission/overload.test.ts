/** What needs admission at a whole coordinator, over a fake network and clock, and what does not. */

import { expect, test } from "vitest";
import { LocalTransactions } from "../../../coordinator/api/transactions.ts";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import { bytes } from "../../../lab/simulate/world/work.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import { idInBlock } from "../../../runtime/api/grpc/index.ts";
import { slowDown } from "../stage/load.ts";
import { Stage } from "../stage/stage.ts";
import { RESULT, UPDATE } from "../stage/values.ts";

/** Half of the transactions that may be under way wait for P1, which answers nothing. */
async function full() {
  const world = new World({});
  world.startAll();
  await world.run(20);
  const { rule } = world.network;
  world.network.rule = (sending) => (sending.envelope?.body.kind === "vote" ? [] : rule(sending));
  const { coordinator } = world.coordinator;
  const open = coordinator.interactive.begin("2pc");
  const block = coordinator.openBlock(1);
  const known = idInBlock(block, block.first, "");
  const request = (id: string | null, work = () => bytes("read x")): SubmitCall => ({
    id,
    protocol: "2pc",
    timeoutMs: 60_000,
    patienceMs: Number.POSITIVE_INFINITY,
    branches: ["P1", "P2"].map((participant) => ({ participant, work })),
  });
  coordinator.submits.submit(request(known), () => undefined);
  for (let taken = 1; taken < 500; taken += 1) coordinator.submits.submit(request(null), () => undefined);
  await world.run(20);
  return { world, coordinator, open, known, request };
}

test("a full coordinator refuses what begins, before its work is looked at, with a time to come again", async () => {
  const { coordinator, request } = await full();
  const unread = request(null, () => expect.unreachable());
  expect(() => coordinator.submits.submit(unread, () => undefined)).toThrow(
    expect.objectContaining({ reason: "OVERLOADED", code: 8, retryAfterMs: expect.any(Number) }),
  );
  expect(() => coordinator.interactive.begin("2pc")).toThrow(expect.objectContaining({ reason: "OVERLOADED" }));
});

test("a full coordinator takes retries, commits, aborts and status asks; a refused id may be used later", async () => {
  const { world, coordinator, open, known, request } = await full();
  coordinator.submits.submit(request(known), () => undefined);
  expect((await coordinator.queries.status(open.id)).state).toBe("active");
  const told: string[] = [];
  coordinator.interactive.commit(open.id, 0, ({ outcome }) => told.push(outcome));
  coordinator.interactive.abort(known, ({ outcome }) => told.push(outcome));
  const free = coordinator.openBlock(1);
  const later = request(idInBlock(free, free.first, ""));
  await world.run(50);
  expect(told).toEqual(["committed", "aborted"]);
  // The abort has made room for one.
  const { coordinator: same } = world.coordinator;
  expect(same.submits.submit(later, () => undefined)).toBe(later.id);
  expect(() => same.submits.submit(request(null), () => undefined)).toThrow(
    expect.objectContaining({ reason: "OVERLOADED" }),
  );
  expect(same.submits.submit(later, () => undefined)).toBe(later.id);
});

test("the time that a caller has left is its patience", async () => {
  const stage = new Stage();
  await slowDown(stage);
  const transactions = new LocalTransactions(stage.coordinator, {
    scheduler: stage.timeline,
    operationLimit: 1_000,
    query: () => expect.unreachable(),
    lockHolder: () => expect.unreachable(),
    awaitLock: () => expect.unreachable(),
  });
  const branches = [{ participant: "a", operations: [UPDATE] }];
  const request = { transaction: null, protocol: "", timeoutMs: 0, ageMs: 0, key: "", branches };
  const submitWithin = (leftMs: number) =>
    stage.settled(transactions.submit({ identity: "ann", leftMs, signal: null }, request));
  await expect(submitWithin(500)).rejects.toThrow("the request's timeout is 500 ms");
  stage.a.votesYes(RESULT);
  expect(await submitWithin(Number.POSITIVE_INFINITY)).toMatchObject({ kind: "committed" });
});
