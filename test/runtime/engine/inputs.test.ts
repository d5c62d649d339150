/** Which inputs the engine gives to which machine, and what it tells a machine that has no state. */
import { describe, expect, test } from "vitest";
import { transactionId, type Descriptor, type MessageKind } from "../../../protocols/index.ts";
import {
  A,
  B,
  CALENDAR_MS,
  committed,
  D,
  NO_BYTES,
  notingObserver,
  peerOf,
  record,
  ScriptedNode,
  viewOf,
} from "./scripted.ts";

const active = { state: viewOf("active") };
const descriptor: Descriptor<"2pc"> = {
  transaction: A,
  protocol: "2pc",
  coordinator: "C",
  branches: [],
  group: null,
  initiator: null,
  timeoutMs: 100,
};

function observed() {
  const observer = notingObserver();
  return { observer, node: new ScriptedNode({ observer }).open() };
}

describe("an id without a state", () => {
  test("is fresh at its first start, whatever the node knows of ids", async () => {
    const node = new ScriptedNode({
      identity: { absence: () => ({ kind: "lost" }), isSinceStart: () => false },
    }).open();
    node.engine.start(descriptor, true, null, null);
    node.engine.start(descriptor, false, null, null);
    node.receive(A);
    await node.pass();
    expect(node.inputs.map(({ absence }) => absence?.kind)).toEqual(["fresh", "lost", "lost"]);
    expect(node.inputs[0]?.input).toEqual({ kind: "start", descriptor, reply: null, cancelled: null });
  });

  test("is closed if its outcome is in the archive, where a first start does not look", async () => {
    const node = new ScriptedNode().open();
    const kept = { protocol: "2pc", closed: committed, atMs: 0, sequence: 0 } as const;
    node.journal.disk.archive({ add: [[A, kept]], ageMs: 0, drop: [] });
    node.receive(A);
    node.engine.start(descriptor, true, null, null);
    await node.pass();
    expect(node.inputs.map(({ absence }) => absence)).toEqual([
      { kind: "closed", closed: committed },
      { kind: "fresh" },
    ]);
  });
});

describe("a reserved id", () => {
  test("can't be one with a state or an outcome", async () => {
    const node = new ScriptedNode().open();
    await node.take(A, active);
    node.engine.keepOutcome(B, "2pc", committed, 0);
    expect([A, B, D].map((id) => node.engine.reserve(id))).toEqual([false, false, true]);
    expect(node.engine.openIds()).toEqual([A, D]);
  });

  test("keeps its inputs waiting until its first start has been stepped", async () => {
    const node = new ScriptedNode().open();
    node.engine.reserve(A);
    node.receive(A);
    await node.pass();
    expect(node.kinds).toEqual([]);
    node.engine.start(descriptor, true, null, null);
    await node.pass();
    expect(node.kinds).toEqual(["start", "message"]);
    expect(node.engine.openIds()).toEqual([]);
  });

  test("gets its inputs when the reservation is given up", async () => {
    const node = new ScriptedNode().open();
    node.engine.reserve(A);
    node.receive(A);
    await node.pass();
    node.engine.endReservation(A);
    await node.pass();
    expect(node.kinds).toEqual(["message"]);
  });

  test("ends with an outcome that is kept for it, and only such an id is reported as changed", async () => {
    const { node, observer } = observed();
    node.engine.reserve(A);
    node.receive(A);
    await node.pass();
    for (const id of [A, B]) node.engine.keepOutcome(id, "2pc", committed, 9);
    await node.pass();
    expect(node.inputs.map(({ absence }) => absence?.kind)).toEqual(["closed"]);
    expect(observer.changed.mock.calls).toEqual([[[A]]]);
    expect(node.journal.waiting[1]).toEqual({
      kind: "closed",
      transaction: B,
      protocol: "2pc",
      outcome: committed,
      atMs: 9,
    });
  });
});

test("of queued ids only those that are about to start are open", () => {
  const { engine } = new ScriptedNode().open();
  engine.start(descriptor, true, null, null);
  engine.endVoting(B, "2pc");
  expect([engine.queuedIds(), engine.queuedCount, engine.openIds()]).toEqual([[A, B], 2, [A]]);
});

test("an operator's command and the end of voting reach the machine", async () => {
  const node = new ScriptedNode().open();
  node.engine.operate(A, "2pc", "cancel", "", null);
  node.engine.operate(A, "2pc", "force-abort", "stuck", () => undefined);
  node.engine.endVoting(A, "2pc");
  await node.pass();
  expect(node.inputs.map(({ input }) => input)).toEqual([
    { kind: "operator", act: "cancel", reason: "", reply: null },
    { kind: "operator", act: "force-abort", reason: "stuck", reply: expect.any(Number) },
    { kind: "timeout", timer: "vote" },
  ]);
});

test("a message has expired only after its deadline", async () => {
  const node = new ScriptedNode().open();
  await node.pass(100);
  const body = { kind: "pending" } as const;
  node.engine.deliver(
    "C",
    [9, 10, undefined].map((timeoutMs) => ({ transaction: A, protocol: "2pc", body, timeoutMs })),
  );
  node.timeline.nowMs += 10;
  await node.pass();
  expect(node.inputs.map(({ input }) => input)).toMatchObject([
    { expired: true },
    { expired: false },
    { expired: false },
  ]);
});

test("a change of a link reaches the transactions that the node takes part in", async () => {
  const node = new ScriptedNode().open();
  const ids = [1, 2, 3, 4, 5].map((sequence) => transactionId("C", 1, sequence));
  const views = [{ coordinator: "X" }, { participants: ["X"] }, { others: ["X"] }, { others: ["Y"] }, {}];
  for (const [at, id] of ids.entries()) await node.take(id, { state: viewOf("active", views[at]) });
  node.engine.suspect("X", true);
  await node.pass();
  const input = { kind: "suspicion", node: "X", suspected: true };
  expect(node.inputs).toEqual(ids.slice(0, 3).map((id) => ({ id, input })));
});

test("a watermark is told to the live transactions that it closes, and an older one is not written", async () => {
  const node = new ScriptedNode().open();
  for (const id of [A, B, D, transactionId("B", 1, 1)]) await node.take(id, active);
  node.engine.applyWatermark("C", D, [B]);
  node.engine.applyWatermark("C", A, []);
  await node.pass();
  expect(node.inputs).toEqual([{ id: A, input: { kind: "closed" } }]);
  expect(node.journal.waiting).toEqual([{ kind: "watermark", coordinator: "C", below: D, except: [B] }]);
});

describe("when a coordinator comes back", () => {
  const begins = new Set<MessageKind>(["work"]);
  const [current, foreign] = [transactionId("C", 2, 1), transactionId("B", 1, 1)];

  test("only the active branches of its earlier incarnations are closed", async () => {
    const node = new ScriptedNode().open();
    for (const id of [A, current, foreign]) await node.take(id, active);
    await node.take(B, { state: viewOf("in-doubt") });
    node.engine.abortUnpreparedBefore("C", 2, begins);
    await node.pass();
    expect(node.inputs).toEqual([{ id: A, input: { kind: "closed" } }]);
  });

  test("only waiting messages that would begin such a branch are dropped", () => {
    const node = new ScriptedNode().open();
    for (const id of [A, current, foreign, "no id"])
      node.receive(id, { kind: "work", token: null, item: 0, work: NO_BYTES });
    node.receive(B);
    node.engine.abortUnpreparedBefore("C", 2, begins);
    expect(node.engine.queuedIds()).toEqual([current, foreign, "no id", B]);
  });
});

describe("a message that only other roles send", () => {
  const decision = { kind: "decision", decision: "commit" } as const;

  test("is ignored from a participant, and taken from any other node", async () => {
    const { node, observer } = observed();
    node.engine.cluster.notePeer("P2", peerOf("participant"), false);
    node.engine.cluster.notePeer("C", peerOf("coordinator"), false);
    node.steps.push({}, {});
    for (const from of ["P2", "C", "X"]) node.receive(A, decision, from);
    await node.pass();
    expect(node.inputs.map(({ input }) => input)).toMatchObject([{ from: "C" }, { from: "X" }]);
    expect(observer.ignored.mock.calls).toEqual([[A, "wrong-role"]]);
  });

  test("is judged by the protocol that the transaction has here", async () => {
    const node = new ScriptedNode().open();
    node.engine.cluster.notePeer("P2", peerOf("participant"), false);
    await node.take(A, active);
    for (const id of [A, B]) node.receive(id, decision, "P2", "3pc");
    await node.pass();
    expect(node.inputs.map(({ id }) => id)).toEqual([B]);
  });
});

describe("a message of a protocol with acceptors, for a transaction that has none here", () => {
  const sends = [{ to: "C", body: { kind: "not-mine" } }] as const;

  test("is answered as if there were no state, and the state stays", async () => {
    const { node, observer } = observed();
    await node.take(A, active);
    node.steps.push({ sends, effects: [{ kind: "alarm", alarm: "impossible-message", detail: "odd" }] });
    node.receive(A, { kind: "inquire" }, "C", "paxos-commit");
    await node.pass();
    expect(node.inputs).toMatchObject([{ absence: { kind: "fresh" } }]);
    expect(node.sent).toEqual(["C not-mine"]);
    expect(observer.stepped.mock.lastCall?.slice(0, 2)).toEqual([A, "paxos-commit"]);
    expect(observer.alarm.mock.calls).toEqual([[A, "impossible-message", "odd", "paxos-commit", "C"]]);
    expect(node.engine.live(A)?.protocol).toBe("2pc");
  });

  test.each([
    ["is ignored", { ignored: "late-vote" }, "late-vote"],
    ["would leave a state", { ...active, sends, records: [{ record, force: true }] }, "late-report"],
    ["would leave an outcome", { sends, closed: { outcome: committed, force: true } }, "late-report"],
  ] as const)("is dropped if it %s", async (_what, step, why) => {
    for (const { node, observer } of [observed(), { node: new ScriptedNode().open(), observer: null }]) {
      await node.take(A, active);
      node.steps.push(step);
      node.receive(A, { kind: "inquire" }, "C", "paxos-commit");
      await node.pass();
      expect([node.sent, node.journal.durable, node.engine.live(A)?.protocol]).toEqual([[], [], "2pc"]);
      if (observer !== null) expect(observer.ignored.mock.calls).toEqual([[A, why]]);
    }
  });

  test("differs from a caller's question, which the state answers whatever protocol it names", async () => {
    const node = new ScriptedNode().open();
    await node.take(A, active);
    node.engine.ask(A, "paxos-commit", () => undefined);
    await node.pass();
    expect(node.inputs.map(({ absence }) => absence)).toEqual([undefined]);
  });
});

describe("the start time of a transaction", () => {
  test("is the first that a message names, and leaves only with work", async () => {
    const node = new ScriptedNode().open();
    await node.take(A, active);
    const prepare = { kind: "prepare", participants: [], token: null, workCount: 0 } as const;
    const bodies = [{ ...prepare, work: NO_BYTES }, { ...prepare, work: null }, { kind: "pending" }] as const;
    node.steps.push({}, { sends: bodies.map((body) => ({ to: "P2", body })) });
    node.engine.deliver(
      "C",
      [5, 8].map((began) => ({ transaction: A, protocol: "2pc", body: bodies[2], began })),
    );
    await node.pass();
    expect(node.frames[0]?.envelopes.map(({ began }) => began)).toEqual([5, undefined, undefined]);
    expect(node.engine.startClock.latestHeard).toBe(8);
  });

  test("follows the latest one that a frame reports", () => {
    const { engine } = new ScriptedNode().open();
    engine.recordPeerPosition({ node: "C", incarnation: 1, sequence: 1, latestBegin: 77 });
    expect(engine.startClock.latestHeard).toBe(77);
  });
});

describe("a turn", () => {
  test("takes all queued inputs at once while it has time, and counts them", async () => {
    const node = new ScriptedNode().open();
    for (let count = 0; count < 130; count += 1) node.receive(A);
    await node.pass();
    expect([node.turnCount, node.inputs.length, node.engine.counts.inputs]).toEqual([1, 130, 130]);
  });

  test("leaves the rest to the next one after 50 ms, and has one calendar time", async () => {
    const turns: number[] = [];
    const node: ScriptedNode = new ScriptedNode({
      observer: {
        alarm: () => undefined,
        stepped: (id) => void (node.timeline.nowMs += id === A ? 50 : 0),
        changed: (ids) => void turns.push(ids.length),
      },
    }).open();
    await node.pass(1_000);
    for (let sequence = 1; sequence <= 70; sequence += 1) {
      node.steps.push(active);
      node.receive(transactionId("C", 1, sequence));
    }
    await node.pass(100);
    expect([turns, node.engine.counts.inputs]).toEqual([[64, 6], 70]);
    expect(node.engine.live(B)?.sinceMs).toBe(CALENDAR_MS + 1_000);
    expect(node.engine.counts.turns.lines("turn", {}).at(-2)).toMatch(/ 0\.05\b/);
  });

  test("does not run after a shutdown", async () => {
    const node = new ScriptedNode().open();
    node.receive(A);
    node.engine.shutdown();
    await node.pass();
    expect(node.inputs).toEqual([]);
  });
});
