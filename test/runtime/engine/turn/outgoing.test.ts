/** Which messages leave a node whose journal is not confirmed, and what becomes of those to and from a retired node. */
import { describe, expect, test } from "vitest";
import { transactionId, type Message, type Send } from "../../../../protocols/index.ts";
import type { Entry } from "../../../../runtime/engine/index.ts";
import { A, B, committed, D, peerOf, ScriptedNode, viewOf } from "../scripted.ts";

const abort = { kind: "decision", decision: "abort" } as const;
const toP2 = (...bodies: Message[]): { sends: Send[] } => ({ sends: bodies.map((body) => ({ to: "P2", body })) });
const knowsC: Entry = { kind: "peer", node: "C", ...peerOf("coordinator") };
const framesOf = ({ frames }: ScriptedNode) =>
  frames.map(({ envelopes }) => envelopes.map(({ transaction, body }) => `${transaction} ${body.kind}`));

describe("until the journal is confirmed", () => {
  test("presumptions are held back, and then leave once, ahead of newer messages", async () => {
    const node = new ScriptedNode().open(knowsC);
    await node.take(A, toP2(abort, { kind: "inquire" }, { kind: "close", decision: "abort" }));
    node.engine.suspect("C", true);
    await node.pass();
    expect(node.sent).toEqual(["P2 inquire"]);
    node.steps.push(toP2({ kind: "pending" }));
    node.receive(B);
    node.engine.suspect("C", false);
    await node.pass();
    await node.take(A, toP2(abort));
    expect(framesOf(node).slice(1)).toEqual([[`${A} decision`, `${A} close`, `${B} pending`], [`${A} decision`]]);
  });

  test("the link alone sends what was held back", async () => {
    const node = new ScriptedNode().open(knowsC);
    await node.take(A, toP2(abort));
    node.engine.suspect("C", false);
    await node.pass();
    expect(node.sent).toEqual(["P2 decision"]);
  });

  test("a transaction that begins to commit sends its own held messages first, and no others", async () => {
    const node = new ScriptedNode().open(knowsC);
    for (const id of [A, B, D]) await node.take(id, { state: viewOf("active"), ...toP2(abort) });
    const committing = { state: viewOf("committing"), ...toP2({ kind: "pending" }) };
    node.steps.push(committing, committing, { sends: [{ to: "P3", body: abort }, ...committing.sends] });
    for (const id of [A, B, B]) node.receive(id);
    await node.pass();
    await node.take(D, committing);
    node.engine.suspect("C", false);
    await node.pass();
    expect(framesOf(node)).toEqual([
      [`${A} decision`, `${A} pending`, `${B} decision`, `${B} pending`, `${B} pending`],
      [`${B} decision`],
      [`${D} decision`, `${D} pending`],
    ]);
  });

  test("only outcomes from before the start, and those of an operator, may be told", () => {
    const { engine } = new ScriptedNode().open(knowsC, {
      kind: "closed",
      transaction: A,
      protocol: "2pc",
      outcome: committed,
      atMs: 0,
    });
    engine.keepOutcome(B, "2pc", committed, 0);
    engine.keepOutcome(D, "2pc", { ...committed, outcome: "heuristic" }, 0);
    expect([A, B, D, transactionId("C", 1, 9)].map((id) => engine.mayTell(id))).toEqual([true, false, true, false]);
  });

  test("all may be told of an id that was given out after the start", () => {
    const { engine } = new ScriptedNode().open(knowsC);
    engine.applyWatermark("C", B, []);
    expect([A, B].map((id) => engine.mayTell(id))).toEqual([false, true]);
  });
});

test("a peer's refusal holds presumptions back again for ten seconds", async () => {
  const node = new ScriptedNode().open();
  node.engine.disputeJournal();
  await node.take(A, toP2(abort));
  await node.pass(9_999);
  expect(node.sent).toEqual([]);
  await node.pass(1);
  expect(node.sent).toEqual(["P2 decision"]);
});

test("links, refusals and retirements before the replay confirm nothing", () => {
  const node = new ScriptedNode();
  node.engine.suspect("C", false);
  node.engine.disputeJournal();
  node.engine.cluster.noteService({ kind: "service", service: "X", node: "X", retired: ["X"], sinceMs: 1, reason: "" });
  expect(node.open(knowsC).engine.isJournalConfirmed).toBe(false);
});

describe("a replaced node", () => {
  const replaced: Entry = { kind: "service", service: "P2", node: "P2-copy", retired: ["P2"], sinceMs: 1, reason: "" };
  const aborted = { kind: "one-phase-result", outcome: "aborted", reason: "PRESUMED", detail: "" } as const;

  test("has its questions forwarded, its decisions acknowledged, and gets nothing itself", async () => {
    const node = new ScriptedNode().open(replaced);
    await node.take(A, toP2(abort, { kind: "pending" }));
    expect(node.frames).toEqual([]);
    expect(node.inputs).toMatchObject([{ id: A, input: { from: "P2", body: { kind: "ack", heuristic: null } } }]);
    await node.take(A, toP2({ kind: "inquire" }, { kind: "pending" }));
    expect(node.sent).toEqual(["P2-copy inquire"]);
  });

  test("is not listened to, and not waited for", () => {
    const node = new ScriptedNode().open({ kind: "peer", node: "P2", ...peerOf("participant") }, replaced);
    node.receive(A, abort, "P2");
    expect([node.engine.queuedCount, node.engine.isJournalConfirmed]).toEqual([0, true]);
  });

  test("is spoken for by its successor, with a doubt, only about what its own branches did", async () => {
    const node = new ScriptedNode().open(replaced);
    await node.take(A, { state: viewOf("committing", { participants: ["P1", "P2"] }) });
    node.engine.keepOutcome(B, "2pc", { ...committed, participants: ["P2"] }, 0);
    for (const id of [A, B, D]) node.receive(id, aborted, "P2-copy");
    node.receive(A, { kind: "pending" }, "P2-copy");
    node.receive(A, aborted, "P1");
    await node.pass();
    expect(node.inputs.map(({ input }) => input.kind === "message" && [input.from, "doubt" in input.body])).toEqual([
      ["P2", true],
      ["P2", true],
      ["P2-copy", false],
      ["P2-copy", false],
      ["P1", false],
    ]);
  });
});
