/** What the answers of acceptors prove, and what a leader may propose after them (protocols §C.4, §C.5). */

import { describe, expect, test } from "vitest";
import {
  BALLOT_ZERO,
  chosenOf,
  decisionOf,
  effectiveCast,
  firstAcceptors,
  isSameMembership,
  isStarChosen,
  proposalsAfter,
  quorumOf,
  tallied,
  type Acceptance,
  type Ballot,
  type BallotValue,
  type Membership,
  type Promised,
} from "../../protocols/index.ts";

const group = { version: 1, acceptors: ["A", "B", "C"] };
const membership: Membership = { coordinator: "L", participants: ["P", "Q"], group };
const ballot = (counter: number): Ballot => (counter === 0 ? BALLOT_ZERO : { counter, node: "L", incarnation: 1 });
const said = (acceptor: string, participant: string | null, value: BallotValue, counter = 0): Acceptance => ({
  acceptor,
  ballot: ballot(counter),
  participant,
  value,
});
const byMajority = (participant: string | null, value: BallotValue) =>
  ["A", "B"].map((acceptor) => said(acceptor, participant, value));

test.each([
  [1, 1],
  [3, 2],
  [4, 3],
  [5, 3],
])("a majority of %i acceptors is %i", (size, quorum) => {
  expect(quorumOf({ version: 1, acceptors: Array.from({ length: size }, (_, at) => `A${at}`) })).toBe(quorum);
});

describe("votes go to F+1 acceptors", () => {
  test("the first ones, if links are not known", () => expect(firstAcceptors(group)).toEqual(["A", "B"]));

  test.each([
    ["ABC", "AB"],
    ["BC", "BC"],
    ["AC", "AC"],
    ["C", "CA"],
    ["A", "AB"],
    ["", "AB"],
  ])('those with a link first: with links to "%s" they go to %s', (linked, first) => {
    expect(firstAcceptors(group, (node) => linked.includes(node)).join("")).toBe(first);
  });
});

test.each<[string, Partial<Membership>]>([
  ["coordinator", { coordinator: "M" }],
  ["participant", { participants: ["P", "R"] }],
  ["number of participants", { participants: ["P", "Q", "R"] }],
  ["version of the group", { group: { ...group, version: 2 } }],
  ["order of acceptors", { group: { ...group, acceptors: ["A", "C", "B"] } }],
])("a membership with another %s is not the same", (_, change) => {
  expect(isSameMembership(membership, structuredClone(membership))).toBe(true);
  expect(isSameMembership(membership, { ...membership, ...change })).toBe(false);
});

describe("the tally", () => {
  const tally = [said("A", "P", "prepared"), said("C", "R", "aborted", 2)];

  test("does not count a repeated answer", () => {
    expect(tallied(tally, "A", BALLOT_ZERO, [{ participant: "P", value: "prepared" }])).toEqual(tally);
  });

  test.each([
    ["acceptor", "B", "P", "prepared", 0],
    ["branch", "A", "Q", "prepared", 0],
    ["value", "A", "P", "aborted", 0],
    ["ballot", "A", "P", "prepared", 1],
  ] as const)("counts an answer with another %s", (_, acceptor, participant, value, counter) => {
    expect(tallied(tally, acceptor, ballot(counter), [{ participant, value }])).toEqual([
      ...tally,
      said(acceptor, participant, value, counter),
    ]);
  });

  test("counts * as an abort of every branch", () => {
    expect(tallied([], "A", ballot(1), "*")).toEqual([said("A", null, "aborted", 1)]);
  });
});

describe("a value is chosen", () => {
  const first = said("A", "P", "prepared");

  test("by F+1 acceptors in one ballot", () => {
    expect(chosenOf([first, said("C", "P", "prepared")], group, "P")).toBe("prepared");
  });

  test("also if some of them accepted *", () => {
    expect(chosenOf([first, said("B", "P", "aborted", 1), said("C", null, "aborted", 1)], group, "P")).toBe("aborted");
  });

  test.each([
    ["in different ballots", [first, said("B", "P", "prepared", 1)]],
    ["with different values", [first, said("B", "P", "aborted")]],
    ["for different branches", [first, said("B", "Q", "prepared")]],
    ["with a node outside the group", [first, said("X", "P", "prepared")]],
    ["by one acceptor twice", [said("A", "P", "aborted", 1), said("A", null, "aborted", 1)]],
  ])("not %s", (_, tally) => expect(chosenOf(tally, group, "P")).toBeNull());
});

test.each([
  ["commit if all are prepared", [...byMajority("P", "prepared"), ...byMajority("Q", "prepared")], "commit"],
  ["open while one has no value", byMajority("P", "prepared"), null],
  ["abort as soon as one has aborted", byMajority("Q", "aborted"), "abort"],
])("the decision is %s", (_, tally, decision) => expect(decisionOf(tally, membership)).toBe(decision));

test("* is chosen only by F+1 acceptances of * itself", () => {
  expect(isStarChosen(byMajority(null, "aborted"), group)).toBe(true);
  expect(isStarChosen([said("A", null, "aborted"), said("B", "P", "aborted")], group)).toBe(false);
});

describe("after phase 1", () => {
  const promised = (value: BallotValue | null, counter = 0, star: number | null = null): Promised => ({
    acceptor: "A",
    casts: value === null ? [] : [{ participant: "P", value, ballot: ballot(counter) }],
    star: star === null ? null : ballot(star),
  });

  test.each([
    ["its own without *", promised("prepared", 1), "prepared", 1],
    ["its own after an earlier *", promised("prepared", 2, 1), "prepared", 2],
    ["* after an earlier one of its own", promised("prepared", 1, 2), "aborted", 2],
    ["* without one of its own", promised(null, 0, 1), "aborted", 1],
  ])("a branch's value at an acceptor is %s", (_, answer, value, counter) => {
    expect(effectiveCast(answer, "P")).toMatchObject({ value, ballot: ballot(counter) });
  });

  test.each([
    [[promised("prepared"), promised(null)], "prepared"],
    [[promised("prepared"), promised("aborted", 1)], "aborted"],
    [[promised("prepared", 2), promised("aborted", 1)], "prepared"],
    [[promised("prepared"), promised(null, 0, 1)], "aborted"],
  ])(
    "a leader proposes the value of the highest ballot, and aborted for a branch without one: %#",
    (promises, value) => {
      for (const inOrder of [promises, promises.toReversed()])
        expect(proposalsAfter(["P", "Q"], inOrder)).toEqual([
          { participant: "P", value },
          { participant: "Q", value: "aborted" },
        ]);
    },
  );
});
