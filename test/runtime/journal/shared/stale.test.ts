/** Which journals are marked as stale, and whom a mark stops (protocols §A.21). */

import { globSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { markStale } from "../../../../runtime/journal/shared/stale.ts";
import { C1, C2, replicasOf } from "./replicas.ts";
import { simulatedStore } from "./store.ts";

const RESTORED = { reason: "JOURNAL_RESTORED" };

test("each journal is marked once, and the one that shows the loss last", async () => {
  const { append, connect, finish } = simulatedStore();
  for (const name of ["a", "b", "c"]) append(name, { base: 1 });
  append("moved-out", { state: "moving" });
  const { store } = connect();
  const appends = vi.spyOn(store, "append");
  await finish(markStale(store, 1, "a", "witness"));
  expect(appends.mock.calls.map(([name]) => name)).toEqual(["b", "c", "a"]);
});

/** The directory of a replica that has stopped, and a store that has lost its last write. */
async function afterLoss(role: "participant" | "coordinator") {
  const world = replicasOf(role);
  const { write, close, directory } = await world.start();
  const promote = world.logs.fallBehind();
  await write();
  await close();
  promote();
  return { ...world, directory };
}

test.each([
  ["participant", "a"],
  ["coordinator", "any"],
] as const)("a %s's directory shows the loss, and then the mark stops every replica", async (role, node) => {
  const { create, directory, states } = await afterLoss(role);
  for (const { start, logged } of [create({ directory, node }), create({ node })]) {
    await expect(start()).rejects.toMatchObject(RESTORED);
    expect([states(), logged.error]).toEqual([["stale host-1"], [{ alarm: "stale-store" }]]);
  }
});

test("a replica that has seen a loss is no standby, also if another one marks the store during its look", async () => {
  const { create, directory, append, until } = await afterLoss("participant");
  const onLook = vi.fn<() => void>().mockImplementationOnce(() => append("a", { holder: "witness", state: "stale" }));
  const made = create({ directory, onLook });
  await made.start();
  expect(made.replica.isFollowing).toBe(false);
  await until(() => made.fatal !== null);
  expect([made.fatal, made.events]).toEqual([RESTORED.reason, []]);
});

test("a replica that has seen a loss is no standby while it fails to mark the store", async () => {
  const { create, directory, until, states } = await afterLoss("participant");
  const made = create({ directory });
  vi.spyOn(made.store, "append").mockRejectedValueOnce(new Error("the connection is lost"));
  await made.start();
  expect(made.replica.isFollowing).toBe(false);
  await until(() => made.fatal !== null);
  expect(states()).toEqual(["stale host-1"]);
});

test("a participant is not judged by what another one has seen in the same directory", async () => {
  const { start, directory } = await afterLoss("participant");
  expect((await start({ directory, node: "b" })).events).toEqual(["serve b"]);
});

test("a row that only another address has confirmed stops the replica, and marks nothing", async () => {
  const { start, directory, states } = await afterLoss("participant");
  for (const file of globSync(`${directory}/cache/witness-*`))
    writeFileSync(file, readFileSync(file, "utf8").replace('"place":""', '"place":"copy"'));
  await expect(start({ directory })).rejects.toMatchObject(RESTORED);
  expect(states()).toEqual(["active host-1"]);
});

test("a running holder keeps in its directory what the store has confirmed", async () => {
  const { start, logs, runFor } = replicasOf("participant");
  const { write, directory, process } = await start();
  const promote = logs.fallBehind();
  await write();
  await runFor(0.1);
  process.kill();
  promote();
  await expect(start({ directory })).rejects.toMatchObject(RESTORED);
});

test.each(["its last write", "the whole journal"])("a holder notices that the store has lost %s", async (what) => {
  const { start, logs, until } = replicasOf("coordinator");
  const empty = logs.fallBehind();
  const made = await start();
  const promote = what === "its last write" ? logs.fallBehind() : empty;
  await made.write();
  promote();
  await until(() => made.fatal !== null);
  expect([made.fatal, made.events]).toEqual([RESTORED.reason, [`serve ${C1}`, `close ${C1}`]]);
});

test("a journal that has moved out is not lost, even if it moves in again while its log is read", async () => {
  const { start, append, runFor, logs } = replicasOf("participant");
  const made = await start();
  const stored = logs.heads("a");
  append("a", { holder: "operator", state: "moving", base: 0 });
  await runFor(0.4);
  const movedOut = logs.heads("a");
  const heads = vi.spyOn(made.store, "heads");
  for (const answer of [movedOut, movedOut, stored]) heads.mockResolvedValueOnce(answer);
  await runFor(0.1);
  expect([made.fatal, heads.mock.calls.length]).toEqual([null, 3]);
  append("a", { state: "opening" });
  await runFor(0.1);
  expect(made.fatal, "but a new journal is about to take its place").toBe(RESTORED.reason);
});

test("a coordinator serves on beside stale journals, and does not mark their loss again", async () => {
  const { serving, append, runFor, states } = replicasOf("coordinator");
  append("a", { state: "stale" });
  const made = await serving();
  append(C2, { role: "coordinator", state: "released" });
  await runFor(0.2);
  append(C2, { holder: "witness", state: "stale", base: 0 });
  await runFor(0.3);
  const heads = vi.spyOn(made.store, "heads");
  await runFor(0.1);
  expect([made.fatal, states()[1]]).toEqual([null, "active host-1"]);
  expect(heads, "a journal is compared once in a session").not.toHaveBeenCalledWith(C2);
});

test("in a new session a replica claims nothing for a lease, even if the session began during its look", async () => {
  const { create, until } = replicasOf("participant");
  const made = create({ whyNotNew: async (): Promise<null> => ((made.store.session = 2), null) });
  await made.start();
  expect(await until(() => made.replica.own !== null)).toBe(16 / 15);
});

test("a holder that is fenced before its next look remembers its last confirmed write", async () => {
  const { start, logs, runFor } = replicasOf("participant");
  const made = await start();
  await made.write();
  for (const head of logs.heads("a")) logs.trim("a", head.sequence, head.sequence + 1, head);
  await made.write();
  await runFor(0.1);
  expect(made.fatal).toBe(RESTORED.reason);
});

test("a coordinator compares a journal again after it has held it, even if it does not follow it", async () => {
  const { serving, append, runFor } = replicasOf("coordinator");
  const [first, second] = [await serving(), await serving()];
  await runFor(0.4);
  await second.close();
  await runFor(0.2);
  append(C2, { holder: "next", state: "opening", base: 0 });
  await runFor(0.3);
  expect(first.fatal).toBe(RESTORED.reason);
});

test("a witness's file keeps its name, so that a later release finds it", async () => {
  const { directory } = await afterLoss("participant");
  expect(globSync("witness-*", { cwd: `${directory}/cache` })).toEqual(["witness-1136b2eb6a1a-1.json"]);
});
