/** The turn: nothing leaves before what it rests on is durable (protocols W1), and what is unforced may vanish (W2). */
import { describe, expect, test } from "vitest";
import { protocols, transactionId } from "../../../protocols/index.ts";
import { otherIdKnowledge, Engine, type Entry, type Resource } from "../../../runtime/engine/index.ts";
import { Disk } from "../../../lab/simulate/world/disk.ts";
import type { Probe } from "../../../lab/simulate/world/probe.ts";
import { C, envOf } from "../../../lab/simulate/setting.ts";
import { Timeline } from "../../../lab/simulate/world/timeline.ts";
import { World } from "../../../lab/simulate/world/world.ts";

const transfer = { P1: ["add x -5"], P2: ["add y 5"] } as const;
const NOTHING = new Uint8Array(0);

/** A world whose one transaction waits for the vote of P2, which the test has in its hand. */
async function waitingForVote(): Promise<{ world: World; id: string; events: string[]; vote: () => void }> {
  const events: string[] = [];
  const probe: Probe = {
    wrote: (node, { entries }) => events.push(...entries.flatMap((entry) => written(node, entry))),
    sent: (from, to, { body }) => {
      if (body.kind === "decision") events.push(`${from} ${body.decision} to ${to}`);
    },
    answered: (_id, { outcome }, to) => events.push(`${to}: ${outcome}`),
    crashed: (node) => events.push(`${node} crashed`),
  };
  const world = new World({}, [probe]);
  world.startAll();
  await world.run(20);
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.from === "P2" && sending.envelope?.body.kind === "vote" ? [] : rule(sending);
  const id = world.submit(transfer);
  if (id === null) throw new Error("refused");
  await world.run(50);
  events.length = 0;
  const vote = () =>
    world.coordinator.receive("P2", [
      { transaction: id, protocol: world.options.protocol, body: { kind: "vote", vote: "yes", result: NOTHING } },
    ]);
  return { world, id, events, vote };
}

function written(node: string, entry: Entry): string[] {
  return entry.kind === "record" ? [`${node} wrote ${entry.record.kind}`] : [];
}

describe("an ask in the turn of a commit", () => {
  test("is answered after the write, like everything else of that turn", async () => {
    const { world, id, events, vote } = await waitingForVote();
    vote();
    world.ask(id);
    await world.run(1);
    expect(events).toEqual([
      "C wrote commit",
      "C commit to P1",
      "C commit to P2",
      "begin: committed",
      "status: committed",
    ]);
  });

  test.each(["before", "torn"] as const)("is not answered where the process dies %s the write", async (when) => {
    const { world, id, events, vote } = await waitingForVote();
    world.coordinator.planned = { when, tail: "lost", skip: 0 };
    vote();
    world.ask(id);
    await world.run(1_000);
    expect(events).toEqual(["C crashed"]);
  });

  test("is not answered where the process dies right after the write; the log decides", async () => {
    const { world, id, events, vote } = await waitingForVote();
    world.coordinator.planned = { when: "after", tail: "lost", skip: 0 };
    vote();
    world.ask(id);
    await world.run(1);
    expect(events).toEqual(["C wrote commit", "C crashed"]);
    world.coordinator.start();
    world.ask(id);
    await world.run(1);
    expect(events.at(-1)).toBe("status: committed");
  });
});

test("one turn makes one write, however many transactions it commits", async () => {
  let writes = 0;
  const world = new World({}, [
    {
      wrote: (node, { entries }) => {
        if (node === C && entries.some((entry) => entry.kind === "record")) writes += 1;
      },
    },
  ]);
  world.startAll();
  await world.run(20);
  for (let index = 0; index < 20; index += 1) world.submit({ P1: [`add x${index} 1`], P2: [`add y${index} 1`] });
  await world.run(1_000);
  expect(world.participant("P1").disk.image.applied.size).toBe(20);
  expect(writes).toBe(1);
});

test("when a transaction began and ended is said in the calendar's time, not in that of the timers", async () => {
  const CALENDAR_MS = 1e12;
  const world = new World({});
  for (const node of ["C", "P1", "P2"]) world.host(node).calendarOffMs = CALENDAR_MS;
  world.startAll();
  await world.run(20);
  for (const sinceMs of [20, 1_020]) {
    const id = world.submit(transfer) ?? "";
    await world.run(1);
    expect(world.coordinator.engine.live(id)?.sinceMs).toBe(CALENDAR_MS + sinceMs);
    await world.run(999);
    const atMs = world.coordinator.engine.outcomes.get(id)?.atMs ?? 0;
    expect(atMs - CALENDAR_MS - sinceMs).toBeGreaterThan(0);
    expect(atMs - CALENDAR_MS - sinceMs).toBeLessThan(100);
  }
});

test("timers go by the time that the node runs, whatever the calendar says", async () => {
  const told: string[] = [];
  const world = new World({}, [{ answered: (_id, { outcome }) => void told.push(outcome) }]);
  world.coordinator.calendarOffMs = 1e12;
  world.startAll();
  await world.run(20);
  world.network.rule = () => [];
  world.submit(transfer);
  await world.run(world.options.times.voteMs - 10);
  expect(told).toEqual([]);
  await world.run(100);
  expect(told).toEqual(["aborted"]);
});

describe("an unforced entry", () => {
  const isEnd = (entry: Entry) => entry.kind === "closed";

  /** The end record of the coordinator, unforced, is made 20 ms after the submit. */
  async function ended(): Promise<World> {
    const world = new World({});
    world.startAll();
    await world.run(20);
    world.submit(transfer);
    await world.run(25);
    expect(world.coordinator.engine.liveCount).toBe(0);
    return world;
  }

  test("is written by a flush when no forced write takes it along", async () => {
    const world = await ended();
    expect([...world.coordinator.disk.durable()].some(isEnd)).toBe(false);
    await world.run(200);
    expect([...world.coordinator.disk.durable()].some(isEnd)).toBe(true);
  });

  test("rides in front of the next forced write", async () => {
    const world = await ended();
    world.submit({ P1: ["add x 1"] });
    await world.run(1);
    const kinds = world.coordinator.disk.rows.at(-1)?.entries.map((entry) => entry.kind);
    expect(kinds).toEqual(["closed", "record", "heard", "heard"]);
  });

  test("is written by a shutdown", async () => {
    const world = await ended();
    world.coordinator.coordinator.close();
    expect([...world.coordinator.disk.durable()].some(isEnd)).toBe(true);
  });

  test("waits on a full disk for space, also at a shutdown", async () => {
    const [world, stopped] = [await ended(), await ended()];
    const { disk } = world.coordinator;
    stopped.coordinator.disk.shortage = disk.shortage = { freeBytes: 0, wantedBytes: 1 };
    stopped.coordinator.coordinator.close();
    await world.run(2_000);
    expect([disk, stopped.coordinator.disk].map((each) => [...each.durable()].some(isEnd))).toEqual([false, false]);
    disk.shortage = null;
    await world.run(1_100);
    expect([...disk.durable()].some(isEnd)).toBe(true);
  });

  test("is for others not there before it is written: a watermark still names the id as open", async () => {
    const world = await ended();
    expect(world.coordinator.engine.openIds()).toHaveLength(1);
    await world.run(200);
    expect(world.coordinator.engine.openIds()).toEqual([]);
  });

  test("that is lost costs one more round of the decision", async () => {
    const world = await ended();
    world.coordinator.crash("lost");
    world.coordinator.start();
    expect(world.coordinator.engine.liveCount).toBe(1);
    await world.run(100);
    expect(world.coordinator.engine.liveCount).toBe(0);
  });
});

/** What a resource throws where the disk is full: then the turn is written again. */
const diskFull = new Error("database or disk is full");

/** A participant whose prepares take a millisecond each, and the votes that left it, by when. */
function slow({
  confirm = () => new Map(),
  apply = (calls) => calls.map(() => null),
  writeTries = 1,
}: Partial<Pick<Resource, "confirm" | "apply">> & { readonly writeTries?: number } = {}): {
  engine: Engine;
  timeline: Timeline;
  prepared: () => number;
  votes: { atMs: number; vote: string }[];
} {
  const timeline = new Timeline();
  const votes: { atMs: number; vote: string }[] = [];
  let [sequence, prepared] = [0, 0];
  const size = { firstSequence: 1, bytes: 0, nextSequence: 1 };
  const engine = new Engine({
    env: envOf("P1"),
    machines: (protocol) => protocols[protocol].participant,
    identity: otherIdKnowledge,
    clock: { nowMs: () => timeline.nowMs, calendarMs: () => timeline.nowMs },
    scheduler: {
      soon: (turn) => void timeline.after(0, turn),
      after: (delayMs, fire) => timeline.after(delayMs, fire),
    },
    random: { next: () => 0.5 },
    journal: {
      transact: (inside) => {
        for (let left = writeTries; left > 0; left -= 1)
          try {
            inside();
          } catch (thrown) {
            if (thrown !== diskFull || left === 1) throw thrown;
          }
        return (sequence += 1);
      },
      append: () => sequence + 1,
      flush: () => undefined,
      size,
      sequenceForBytes: () => 1,
      shortage: null,
      archive: new Disk("log of P1").archived,
    },
    network: {
      send: (_to, envelopes) => {
        for (const { body } of envelopes)
          if (body.kind === "vote") votes.push({ atMs: timeline.nowMs, vote: body.vote });
      },
    },
    resource: {
      sharesLog: true,
      confirm,
      execute: (calls) =>
        calls.map(() => {
          timeline.nowMs += 1;
          prepared += 1;
          return { kind: "prepared", vote: "yes", redo: NOTHING, result: NOTHING };
        }),
      apply,
      applied: () => undefined,
      hasReleased: () => false,
      restored: () => undefined,
    },
    observer: { alarm: (_id, alarm, detail) => expect.fail(`${alarm}: ${detail}`) },
    retention: { keepMs: 1e9, maxBytes: 1e9, sweepMs: 1e6 },
    lockWaitMs: 0,
    flushMs: 100,
  });
  engine.restore([]);
  return { engine, timeline, prepared: () => prepared, votes };
}

const TIMEOUT_MS = 300;
const body = { kind: "prepare", participants: ["P1"], token: null, workCount: 0, work: NOTHING } as const;
const prepares = Array.from({ length: 1_000 }, (_, index) => ({
  transaction: transactionId(C, 1, index + 1),
  protocol: "2pc" as const,
  timeoutMs: TIMEOUT_MS,
  body,
}));

test("a yes is a no where the resource takes it back when the votes are written", async () => {
  const asked: string[] = [];
  const [first, second] = prepares.slice(0, 2).map(({ transaction }) => transaction);
  const { engine, timeline, votes } = slow({
    confirm: (transactions) => {
      asked.push(...transactions);
      return new Map([[first!, { kind: "prepared", vote: "no", reason: "RESOURCE_FAILED", detail: "overwritten" }]]);
    },
  });
  engine.deliver(C, prepares.slice(0, 2));
  await timeline.run(10);
  expect(asked).toEqual([first, second]);
  expect(votes.map(({ vote }) => vote)).toEqual(["no", "yes"]);
  expect(engine.live(first!)).toBeUndefined();
  expect(engine.live(second!)).toBeDefined();
});

test("written again after a full disk, each yes is confirmed again; one that no longer stands stops the process", async () => {
  const asked: (readonly string[])[] = [];
  const no = { kind: "prepared", vote: "no", reason: "RESOURCE_FAILED", detail: "overwritten" } as const;
  const [first = "", second = "", third = ""] = prepares.map(({ transaction }) => transaction);
  const { engine, timeline, votes } = slow({
    writeTries: 2,
    confirm: (transactions) => {
      asked.push(transactions);
      const isAgain = transactions.includes(third) && asked.length > 3;
      return new Map(transactions.includes(first) ? [[first, no]] : isAgain ? [[third, no]] : []);
    },
  });
  engine.deliver(C, prepares.slice(0, 2));
  await timeline.run(10);
  expect(asked).toEqual([[first, second], [second]]);
  expect(votes.map(({ vote }) => vote)).toEqual(["no", "yes"]);
  engine.deliver(C, prepares.slice(2, 3));
  await expect(timeline.run(10)).rejects.toThrow("changed rows of prepared branches");
  expect(votes).toHaveLength(2);
});

test("where the disk is full when the votes are confirmed, all are confirmed at the next try, and sent", async () => {
  const asked: number[] = [];
  const { engine, timeline, votes } = slow({
    writeTries: 2,
    confirm: (transactions) => {
      asked.push(transactions.length);
      if (asked.length === 1) throw diskFull;
      return new Map();
    },
  });
  engine.deliver(C, prepares.slice(0, 2));
  await timeline.run(10);
  expect(asked).toEqual([2, 2]);
  expect(votes.map(({ vote }) => vote)).toEqual(["yes", "yes"]);
});

describe("more work than a turn should take", () => {
  test("is answered bit by bit, and whoever has no time left costs no work", async () => {
    const { engine, timeline, prepared, votes } = slow();
    engine.deliver(C, prepares);
    await timeline.run(10_000);
    expect(votes).toHaveLength(prepares.length);
    expect(votes[0]?.atMs).toBeLessThan(TIMEOUT_MS / 2);
    const yes = votes.filter(({ vote }) => vote === "yes");
    expect(yes).toHaveLength(prepared());
    // A slice that was begun in time is finished.
    expect(prepared()).toBeGreaterThanOrEqual(TIMEOUT_MS);
    expect(prepared()).toBeLessThan(TIMEOUT_MS * 1.5);
  });

  test("is not gone on with where a second try to write it, after a full disk, finds other rows", async () => {
    const outcomes = (["ok", "ok", "ok", "damaged"] as const).values();
    const { engine, timeline } = slow({
      writeTries: 2,
      apply: (calls) => calls.map(() => ({ kind: "applied", outcome: outcomes.next().value ?? "ok", detail: "" })),
    });
    engine.deliver(C, prepares.slice(0, 2));
    await timeline.run(10);
    const commit = ({ transaction }: { readonly transaction: string }) =>
      engine.deliver(C, [{ transaction, protocol: "2pc", body: { kind: "decision", decision: "commit" } }]);
    prepares.slice(0, 1).forEach(commit);
    await timeline.run(10);
    prepares.slice(1, 2).forEach(commit);
    await expect(timeline.run(10)).rejects.toThrow("changed rows of prepared branches");
  });

  test("keeps its order: what came first is stepped first, also behind what a turn left over", async () => {
    const { engine, timeline, votes } = slow();
    engine.deliver(C, prepares.slice(0, 200));
    await timeline.run(0);
    const before = votes.length;
    expect(before).toBeLessThan(200);
    const id = prepares[150]?.transaction ?? "";
    // Its prepare is still waiting: an abort that overtook it would leave the branch prepared for ever.
    engine.deliver(C, [{ transaction: id, protocol: "2pc", body: { kind: "decision", decision: "abort" } }]);
    await timeline.run(10_000);
    expect(votes).toHaveLength(200);
    expect(engine.live(id)).toBeUndefined();
  });
});
