/** Which transactions stand for a run. */

import { expect, test } from "vitest";
import { calmCommits, longestOfKind, shownOf } from "../../../lab/compare/shown.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { comparedRun, committedAt } from "./runs.ts";

const branch = { protocol: "2pc", node: "bank-a" };
const held = (protocol: ProtocolName, ms: number) =>
  shownOf(comparedRun({ protocol, locks: [{ ...branch, protocol, transaction: protocol, fromMs: 0, untilMs: ms }] }));

test("a typical commit had ended when the fault struck", () => {
  const answers = [committedAt(1_000, "calm"), committedAt(2_010, "struck"), committedAt(3_000, "later")];
  expect(calmCommits([comparedRun({ answers })])).toEqual(["calm"]);
});

test("under a fault the transaction is drawn that held its locks longest, also if it never ended", () => {
  const locks = [
    { ...branch, transaction: "ended", fromMs: 1_900, untilMs: 5_000 },
    { ...branch, transaction: "never ended", fromMs: 2_000, untilMs: null },
  ];
  expect(shownOf(comparedRun({ locks }))).toMatchObject([{ transaction: "never ended" }]);
});

test("of variants of one protocol the one is drawn that held its locks longest, and broken ones always", () => {
  const violations = [{ rule: "agreement", transaction: "broken", what: "" }];
  const broken = shownOf(comparedRun({ protocol: "3pc-plain", violations }));
  const all = [held("2pc", 2_000), held("2pc-presumed-commit", 3_000), held("3pc", 4_000), broken].flat();
  expect(longestOfKind(all).map(({ transaction }) => transaction)).toEqual(["2pc-presumed-commit", "3pc", "broken"]);
});

test("a protocol that unlocks quickly is drawn only beside one that blocks", () => {
  const drawn = (twoPhaseMs: number) => longestOfKind([...held("2pc", twoPhaseMs), ...held("paxos-commit", 500)]);
  expect(drawn(7_000).map(({ transaction }) => transaction)).toEqual(["2pc", "paxos-commit"]);
  expect(drawn(900)).toEqual([]);
});

test("without a fault a commit of that same run is drawn, since the diagram ends with the run", () => {
  const answers = ["first", "middle", "last"].map((id) => committedAt(1_000, id));
  expect(shownOf(comparedRun({ fault: "none", answers }))).toMatchObject([{ transaction: "middle" }]);
});
