/** While another program has the journal's file locked, a node writes and tells nothing, and does not block. */

import { expect, test } from "vitest";
import { MOST_POSTPONED_INPUTS } from "../../../../runtime/engine/engine.ts";
import { lockRetryMs } from "../../../../runtime/engine/index.ts";
import { A, B, peerOf, record, ScriptedNode, viewOf } from "../scripted.ts";

const sends = [{ to: "C", body: { kind: "inquire" } }] as const;
const recording = (force: boolean) => ({ state: viewOf("active"), records: [{ record, force }], sends });

function locked() {
  const node = new ScriptedNode().open();
  const free = new Set<string>();
  Object.assign(node.journal, { tryLock: (write: string) => free.has(write) });
  const unlock = () => {
    free.add("transact").add("flush");
    return node.pass(100);
  };
  return { node, free, unlock };
}

test("a forced write holds back its messages, later inputs, answers and queries", async () => {
  const { node, unlock } = locked();
  await node.take(A, recording(true));
  node.steps.push(recording(true));
  node.receive(B);
  const rowsAt: number[] = [];
  const noteRows = () => void rowsAt.push(node.journal.durable.length);
  node.engine.durability.after(noteRows);
  const query = node.engine.caughtUp().then(noteRows);
  await node.pass(60_000);
  expect([node.sent, node.kinds, node.journal.durable, rowsAt]).toEqual([[], [], [], []]);
  await unlock();
  await query;
  expect([node.sent.length, rowsAt]).toEqual([2, [1, 2]]);
});

test("unforced entries wait for the lock, and turns go on", async () => {
  const { node, unlock } = locked();
  await node.take(A, recording(false));
  await node.pass(1_000);
  await node.take(B, recording(false));
  expect([node.sent.length, node.journal.durable]).toEqual([2, []]);
  await unlock();
  expect(node.journal.durable).toHaveLength(2);
});

test("neither a flush nor a stop writes a part of a postponed turn", async () => {
  const { node, free, unlock } = locked();
  await node.take(A, recording(false));
  await node.take(B, recording(true));
  free.add("flush");
  await node.pass(1_000);
  node.engine.shutdown();
  await unlock();
  expect(node.journal.durable).toEqual([]);
});

test("a new peer gets no message before its entry is written", async () => {
  const { node, unlock } = locked();
  node.engine.cluster.notePeer("C", peerOf("coordinator"), true);
  await node.take(A, { state: null, sends });
  expect(node.sent).toEqual([]);
  await unlock();
  expect([node.sent, node.journal.durable]).toMatchObject([["C inquire"], [{ kind: "peer" }]]);
});

test("the queue behind a postponed write is limited", async () => {
  const { node } = locked();
  await node.take(A, recording(true));
  for (let count = 0; count <= MOST_POSTPONED_INPUTS; count += 1) node.receive(B);
  expect(node.engine.queuedCount).toBe(MOST_POSTPONED_INPUTS);
});

test("the pauses between tries grow slowly, up to a limit", () => {
  expect([0, 100, 60_000].map(lockRetryMs)).toEqual([1, 6, 20]);
});
