/** When a replica claims a name, serves it, and lets it go (protocols §A.19), in virtual time. */

import { globSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { LEASE_MS } from "../../../../lab/takeovers/scene.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { tamper, write } from "../journals.ts";
import { C1, C2, replicasOf } from "./replicas.ts";

test("the first replica serves a new name, and tells the others where", async () => {
  const { start, logs } = replicasOf("participant");
  const { replica, events, logged, looks } = await start();
  expect(logs.read("a", 0).at(0)).toMatchObject({ state: "opening", node: "a" });
  expect(logs.heads(null)).toMatchObject([{ state: "active", node: "node of a", address: "host-1", zone: "west" }]);
  expect(replica).toMatchObject({ own: "a", takeovers: 0, failovers: 0, isFollowing: false, cutOffFrom: [] });
  expect([replica.holds("holder-1"), replica.holds("other")]).toEqual([true, false]);
  expect([events, looks]).toEqual([["serve a"], [[null, null]]]);
  expect(logged).toEqual({
    info: [expect.any(String), { name: "a", state: "active", why: "new" }],
    warn: [],
    error: [],
  });
});

test.each([
  { why: "released", leases: 1 / 15, failovers: 0 },
  { why: "session ended", leases: 1 / 15, failovers: 1 },
  { why: "lease over", leases: 1, failovers: 1 },
])("a standby takes over with all durable rows: $why", async ({ why, leases, failovers }) => {
  const { start, runFor, until } = replicasOf("participant");
  const [first, second] = [await start(), await start({ whyNotNew: async () => "It has a journal." })];
  await first.write();
  await runFor(2 / 15);
  expect([second.replica.own, second.replica.isFollowing, second.replica.holds("holder-1")]).toEqual([
    null,
    true,
    false,
  ]);
  if (why === "released") await first.close();
  else if (why === "session ended") first.process.kill();
  else first.process.pause(1.5 * LEASE_MS);
  expect(await until(() => second.events.length > 0)).toBe(leases);
  expect(second.journals.get("a")).toMatchObject({ incarnation: 2, startSequence: 2 });
  expect(second.replica).toMatchObject({ takeovers: 1, failovers });
  expect(second.logged.info.slice(1)).toEqual([{ name: "a" }, { name: "a", state: "active", why }]);
});

test("a holder that is fenced closes its node at once, and follows its successor", async () => {
  const { start, append, runFor } = replicasOf("participant");
  const { replica, write, events, looks, logged, close, directory } = await start();
  append("a", { holder: "next" });
  await write();
  expect([events, looks.slice(1)]).toEqual([["serve a", "close a"], [[null, null]]]);
  expect(logged.warn).toEqual([{ name: "a", why: "fenced" }]);
  await runFor(0.2);
  expect([replica.own, replica.isFollowing]).toEqual([null, true]);
  await close();
  expect([replica.isFollowing, globSync("cache/1", { cwd: directory })]).toEqual([false, []]);
});

test("of two replicas that claim at once, only one opens the journal", async () => {
  const { create, finish } = replicasOf("participant");
  const both = [create(), create()];
  await finish(Promise.all(both.map(({ replica }) => replica.start())));
  expect(both.map(({ journals, replica }) => [journals.size, replica.trouble])).toEqual([
    [1, null],
    [0, null],
  ]);
});

test.each([
  ["participant", "a", "released", {}, null],
  ["coordinator", C1, "adopted", { holder: "next" }, null],
  ["coordinator", C1, "adopted", {}, C1],
] as const)("a %s finds %s %s, and then the new row %j: it holds %s", async (role, name, state, row, own) => {
  const { start, append } = replicasOf(role);
  append(name, { role, state });
  const { replica } = await start({ onLook: () => append(name, row) });
  expect([replica.own, replica.isFollowing]).toEqual([own, false]);
});

test.each(["fenced", "unconfirmed"])("a node whose new incarnation is %s never serves", async (fate) => {
  const { create, append, logs } = replicasOf("participant");
  const made = create();
  made.whileOpening = () => (fate === "fenced" ? append("a", { holder: "next" }) : logs.loseStandby());
  await made.start();
  expect([made.events, made.replica.own]).toEqual([["close a"], null]);
});

test("a row that was sent before the node had opened does not let it serve", async () => {
  const { start, create, timeline, logs } = replicasOf("participant");
  await (await start()).close();
  const made = create();
  // The first beat is in the store, and its answer is on the way.
  made.whileOpening = async () => {
    await new Promise<void>((resolve) => timeline.after(LEASE_MS / 6, () => timeline.after(0, resolve)));
    logs.loseStandby();
  };
  await made.start();
  expect(made.events).toEqual(["close a"]);
});

test("a node that can't open ends the replica, and its session", async () => {
  const { create, logs } = replicasOf("coordinator");
  const { start, replica } = create({ open: () => Promise.reject(new NemconError("DISK_FULL", "")) });
  await expect(start()).rejects.toMatchObject({ reason: "DISK_FULL" });
  expect([replica.own, logs.heads(null)[0]?.isConnected]).toEqual([null, false]);
});

test("a replica that stops during its claim releases the name unopened", async () => {
  const { create, states } = replicasOf("participant");
  const made = create({ address: (): string => (void made.replica.stop(), "here") });
  await made.start();
  expect([states(), made.events, made.logged.error]).toEqual([["released here"], [], []]);
});

test.each(["opens", "waits for the store"])("a replica that stops while its node %s does not hang", async (when) => {
  const { start, append, logs, until, runFor, timeline } = replicasOf("participant");
  append("a");
  const made = await start();
  made.whileOpening = () =>
    when === "opens" ? new Promise<void>((resolve) => timeline.after(10, resolve)) : logs.loseStandby();
  append("a", { state: "released" });
  await until(() => made.replica.own !== null);
  await runFor(0);
  await made.close();
  expect([made.events, made.fatal, logs.heads("a")]).toMatchObject([
    ["close a"],
    null,
    [{ state: "opening", isConnected: false }],
  ]);
});

test("a stop ends a look that gets no answer, without an error", async () => {
  const { start, append, runFor, timeline } = replicasOf("participant");
  append("a");
  const { process, close, logged } = await start();
  process.storeAwayUntilMs = Number.MAX_SAFE_INTEGER;
  await runFor(0.1);
  const { nowMs } = timeline;
  await close();
  expect([timeline.nowMs, logged.error, logged.info.length]).toEqual([nowMs, [], 1]);
});

test("no new journal is made while the database shows that one exists, which is said once", async () => {
  const { start, runFor, states } = replicasOf("participant");
  const { logged } = await start({ whyNotNew: async () => "It has a journal." });
  await runFor(0.2);
  expect([states(), logged.warn]).toEqual([[], ["It has a journal."]]);
});

test("a participant does not take a coordinator's name", async () => {
  const { start, append } = replicasOf("participant");
  append("a", { role: "coordinator", state: "released" });
  await expect(start()).rejects.toMatchObject({ reason: "CONFIG_INVALID" });
});

test("a holder without its store closes its node, and takes its name back without waiting for a lease", async () => {
  const { start, runFor, until } = replicasOf("participant");
  const { replica, process, events, logged, looks, store } = await start();
  const followAddress = vi.spyOn(store, "followAddress").mockRejectedValue(new Error("no answer"));
  await runFor(0.1);
  process.cutFrom.add("store");
  await runFor(0.1);
  expect(looks.at(-1)).toEqual(["a", "the connection has ended"]);
  await until(() => replica.own === null);
  expect([logged.error.length, logged.warn, followAddress.mock.calls]).toEqual([
    1,
    [{ name: "a", why: "away" }],
    [["failure"]],
  ]);
  process.cutFrom.clear();
  await runFor(0.2);
  expect([events, replica.trouble, logged.info.length]).toEqual([["serve a", "close a", "serve a"], null, 4]);
});

test("a store that answers only reads counts as unavailable, until somebody appends to that log", async () => {
  const { create, append, connect, runFor, until } = replicasOf("coordinator");
  for (let row = 0; row < 5; row += 1) append("a");
  append(C1, { role: "coordinator", state: "released" });
  const { store, start, replica } = create();
  const broken = connect();
  broken.process.cutFrom.add("store");
  vi.spyOn(store, "forHolder").mockImplementation((holder) => broken.store.forHolder(holder));
  await start();
  expect(replica.trouble).toBe("the connection has ended");
  append("a");
  await runFor(0.2);
  expect(replica.trouble).toBe("the connection has ended");
  append(C1, { holder: "next", state: "active" });
  await until(() => replica.trouble === null);
});

test("a store that is unusable ends a replica at its start, and is waited for later", async () => {
  const { create, start, append, runFor } = replicasOf("participant");
  const unusable = new NemconError("DATABASE_UNUSABLE", "wrong password");
  append("a");
  const [running, starting] = [await start(), create()];
  vi.spyOn(starting.store, "setUp").mockRejectedValue(unusable);
  vi.spyOn(running.store, "heads").mockRejectedValue(unusable);
  await expect(starting.start()).rejects.toBe(unusable);
  await runFor(0.1);
  expect([running.fatal, running.replica.trouble, starting.logged.error]).toEqual([null, "wrong password", []]);
});

test("the store's address and settings are checked every ten seconds", async () => {
  const { start, append, runFor } = replicasOf("participant");
  for (const name of ["a", "b"]) append(name);
  const { store, logged, replica } = await start({ leaseMs: 75_000 });
  const followAddress = vi.spyOn(store, "followAddress");
  vi.spyOn(store, "warnings").mockResolvedValue(["no fsync"]);
  await runFor(21_000 / LEASE_MS);
  expect([followAddress.mock.calls.length, logged.warn, replica.heads.length]).toEqual([2, ["no fsync"], 1]);
});

test("a coordinator adopts a free name, and a new replica takes it from there", async () => {
  const { serving, runFor, states } = replicasOf("coordinator");
  const [first, second] = [await serving(), await serving()];
  await second.close();
  await runFor(0.2);
  expect([states(), first.replica.own]).toEqual([["active host-1", "adopted host-1"], C1]);
  const third = await serving();
  await runFor(0.3);
  expect([states(), first.events]).toEqual([
    ["active host-1", "active host-3"],
    [`serve ${C1}`, `serve ${C2}`, `close ${C2}`],
  ]);
  expect([third.replica.takeovers, third.replica.failovers, first.logged.warn]).toEqual([1, 0, []]);
  expect(third.logged.info.slice(1)).toEqual([{ name: C2, state: "active", why: "adopted" }, { name: C1 }]);
});

test.each([
  ["serves", "active host-1"],
  ["opens", "opening host-1"],
])("a coordinator that loses its own name while it %s another one shows that as %s", async (when, state) => {
  const { serving, append, runFor, states, timeline } = replicasOf("coordinator");
  const made = await serving();
  if (when === "opens") made.whileOpening = () => new Promise<void>((resolve) => timeline.after(LEASE_MS, resolve));
  append(C2, { role: "coordinator", state: "released" });
  await runFor(0.1);
  append(C1, { holder: "next" });
  await made.write();
  expect([made.replica.own, states()[1]]).toEqual([C2, state]);
});

test("a coordinator deletes the file of a name that it no longer follows", async () => {
  const { serving, append, runFor } = replicasOf("coordinator");
  const { directory } = await serving();
  const cached = async () => (await runFor(0.1), globSync("*", { cwd: `${directory}/cache/1` }).toSorted());
  append(C2, { role: "coordinator" });
  expect(await cached()).toEqual([C1, C2]);
  append(C2, { state: "moving" });
  expect(await cached()).toEqual([C1]);
});

test("a participant's name goes to the standby that reaches more, and not to one that looks earlier", async () => {
  const { start, runFor, states } = replicasOf("participant");
  const [first, second] = [await start(), await start(), await start()];
  first.lacks = second.lacks = ["peer"];
  await runFor(0.8);
  expect([states(), second.events, first.replica.cutOffFrom]).toEqual([["active host-3"], [], []]);
  expect([first.events, first.logged.warn]).toEqual([["serve a", "close a"], [{ name: "a", lacked: ["peer"] }]]);
});

test("a standby that knows that it can't serve leaves a free name to others for a lease", async () => {
  const { start, until } = replicasOf("participant");
  const [first, hindered] = [await start(), await start({ isHindered: () => true })];
  await first.close();
  expect(await until(() => hindered.replica.own !== null)).toBe(16 / 15);
});

test.each(["stops", "dies"])("a standby that reaches no more takes over at once from a holder that %s", async (end) => {
  const { start, runFor, until } = replicasOf("participant");
  const [first, second] = [await start(), await start()];
  first.lacks = second.lacks = ["peer"];
  await runFor(0.6);
  if (end === "stops") await first.close();
  else first.process.kill();
  expect(await until(() => second.replica.own !== null)).toBe(1 / 15);
});

async function cutOffCoordinator() {
  const world = replicasOf("coordinator");
  const [first, second] = [await world.serving(), await world.serving()];
  first.lacks = ["peer"];
  await world.until(() => first.replica.own === null);
  return { ...world, first, second, replica: first.replica };
}

test("a coordinator that has handed over rests five leases, then ten, and is cut off until it has a name", async () => {
  const { first, replica, until, runFor } = await cutOffCoordinator();
  expect(await until(() => replica.own !== null)).toBe(5);
  await until(() => replica.own === null);
  first.lacks = [];
  expect([await until(() => replica.own !== null), replica.cutOffFrom]).toEqual([10, ["peer"]]);
  await runFor(0);
  expect(replica.cutOffFrom).toEqual([]);
});

test("a resting coordinator takes a name that is free for a lease, and is not cut off without a rival", async () => {
  const { second, replica, until, runFor } = await cutOffCoordinator();
  await runFor(0.2);
  await second.close();
  expect(await until(() => replica.own !== null)).toBe(16 / 15);
  expect(await until(() => replica.cutOffFrom.length === 0)).toBe(31 / 15);
});

test("a coordinator makes no offer for a participant's name", async () => {
  const { serving, runFor } = replicasOf("coordinator");
  const [, participant] = [await serving(), await serving({ role: "participant", node: "a" })];
  participant.lacks = ["peer"];
  await runFor(0.8);
  expect(participant.events).toEqual(["serve a"]);
});

test.each(["00", "0337be0b4b"])("a coordinator leaves a log with the row %s alone until it moves out", async (hex) => {
  const { serving, append, runFor, localJournal } = replicasOf("coordinator");
  const { logged, replica } = await serving();
  append(C1, { holder: "next", state: "released", body: Buffer.from(hex, "hex") });
  await runFor(2);
  expect([replica.own, logged.error]).toEqual([C2, [{ name: C1, alarm: "unreadable-journal" }]]);
  append(C1, { state: "moving", base: 0 });
  await runFor(0.1);
  await serving({ directory: localJournal().directory });
  await runFor(0.1);
  expect(replica.isFollowing).toBe(true);
});

test("a replica does not wait for the lease of its own claim that got no answer", async () => {
  const { start, logs, until } = replicasOf("participant");
  logs.loseStandby();
  const { replica } = await start();
  logs.regainStandby(false);
  expect(await until(() => replica.own !== null)).toBe(1 / 15);
});

test("a standby has read a long journal ahead when it has started", async () => {
  const { start, runFor, until } = replicasOf("participant");
  const first = await start();
  const held = first.journals.get("a")!;
  while (held.journal.size.bytes < 1_000_000) write(held, 1);
  await runFor(0);
  const second = await start();
  // A takeover that still had to read this row would refuse it.
  const [file] = globSync(`${second.directory}/cache/**/journal.db`);
  const late = held.journal.durableSequence - 5;
  tamper(file!, (database) => database.exec(`UPDATE nemcon_journal SET body = x'00' WHERE sequence = ${late}`));
  await first.close();
  await until(() => second.events.length > 0 || second.fatal !== null);
  expect(second).toMatchObject({ events: ["serve a"], fatal: null });
});
