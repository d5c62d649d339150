/** What a participant tells a restarted coordinator of its earlier transactions. */
import { expect, test } from "vitest";
import { transactionId } from "../../../../protocols/index.ts";
import { reportBranches, type Entry } from "../../../../runtime/engine/index.ts";
import { A, B, committed, D, peerOf, ScriptedNode, viewOf } from "../scripted.ts";

const request = { ranges: [`${A}..${D}`], after: "" };
const open = { isOpen: true, committed: [], isLast: false, participants: [] };
const replacedByC: Entry = { kind: "service", service: "K", node: "C", retired: ["K"], sinceMs: 1, reason: "" };
const idsOf = (report: ReturnType<typeof reportBranches>) => report.committed.map(({ transaction }) => transaction);

test("nothing is reported while an id that is asked for is live or has a queued input", async () => {
  const node = new ScriptedNode().open();
  const other = transactionId("C", 1, 9);
  await node.take(other, { state: viewOf("active") });
  node.receive(other);
  expect(reportBranches(node.engine, "C", request)).toEqual({ ...open, isOpen: false, isLast: true });
  node.receive(A);
  expect(reportBranches(node.engine, "C", request)).toEqual(open);
  await node.pass();
  await node.take(A, { state: viewOf("active") });
  expect(reportBranches(node.engine, "C", request)).toEqual(open);
});

test("nothing is reported from an unconfirmed journal, or to a replaced coordinator", () => {
  const unconfirmed = new ScriptedNode().open({ kind: "peer", node: "C", ...peerOf("coordinator") });
  expect(reportBranches(unconfirmed.engine, "C", request)).toEqual(open);
  expect(reportBranches(new ScriptedNode().open(replacedByC).engine, "K", request)).toEqual(open);
});

test("commits are reported if acceptors decided them, or a replaced coordinator did", () => {
  const { engine } = new ScriptedNode().open(replacedByC);
  const ofReplaced = transactionId("K", 1, 1);
  engine.keepOutcome(A, "paxos-commit", { ...committed, participants: ["P1", "P2"] }, 0);
  engine.keepOutcome(B, "2pc", committed, 0);
  engine.keepOutcome(D, "paxos-commit", { ...committed, outcome: "aborted" }, 0);
  engine.keepOutcome(ofReplaced, "2pc", committed, 0);
  for (const id of [transactionId("C", 1, 9), transactionId("X", 1, 1)])
    engine.keepOutcome(id, "paxos-commit", committed, 0);
  expect(reportBranches(engine, "C", request).committed).toEqual([
    { transaction: A, protocol: "paxos-commit", participants: ["P1", "P2"] },
    { transaction: ofReplaced, protocol: "2pc", participants: [] },
  ]);
});

test("pages are in the order of ids, and a full page may be the last", () => {
  const { engine } = new ScriptedNode().open();
  for (const id of [B, D, A]) engine.keepOutcome(id, "paxos-commit", committed, 0);
  const pages = ["", A].map((after) => reportBranches(engine, "C", { ...request, after }, 2));
  expect(pages.map((page) => [idsOf(page), page.isLast])).toEqual([
    [[A, B], false],
    [[B, D], true],
  ]);
});

test("participants are known from links and from transactions, without retired ones", () => {
  const { engine } = new ScriptedNode().open({ ...replacedByC, service: "P4", node: "P4", retired: ["P4"] });
  engine.cluster.notePeer("P2", peerOf("participant"), true);
  engine.cluster.notePeer("C", peerOf("coordinator"), true);
  engine.keepOutcome(A, "2pc", { ...committed, participants: ["P2", "P3", "P4"] }, 0);
  expect(reportBranches(engine, "C", request).participants).toEqual(["P2", "P3"]);
});
