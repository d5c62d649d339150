/** Whatever leaders compete, one value is chosen for each branch; and each error that §C.4 and §C.11 warn of breaks that. */

import { describe, expect, test } from "vitest";
import { explore } from "../../../../lab/index.ts";
import {
  acceptanceWithoutPromise,
  closedForPhaseOne,
  closedWithoutTombstone,
  erasingStar,
  promiseByBranch,
  starAlwaysWins,
  starIgnored,
  voteAfterPromise,
} from "../../../../lab/bugs/paxos-commit.ts";
import { envOf } from "../../../../lab/simulate/setting.ts";
import { BALLOT_ZERO, protocols, proposalsAfter, type Ballot, type Message } from "../../../../protocols/index.ts";
import { CompetingBallots, type AcceptorMachine, type BallotModel } from "../../../protocols/paxos-commit/ballots.ts";
import { inSoak } from "../../../support/counts.ts";

type Size = readonly [model: BallotModel, distinct: number];

const quick: readonly Size[] = [
  [{ branches: 1, ballots: 2 }, 9861],
  [{ branches: 2, ballots: 1 }, 3902],
  [{ branches: 1, ballots: 2, informed: true }, 9357],
  [{ branches: 1, ballots: 1, closes: true }, 1487],
  [{ branches: 2, ballots: 1, closes: true }, 24_264],
  [{ branches: 1, ballots: 1, notices: 2 }, 1632],
  // A refused ballot changes no acceptor, so these have as many states as without it.
  [{ branches: 1, ballots: 1, closes: true, yields: true }, 1487],
  [{ branches: 1, ballots: 1, notices: 2, yields: true }, 1632],
];

const long: readonly Size[] = [
  [{ branches: 1, ballots: 3 }, 488_890],
  [{ branches: 2, ballots: 2 }, 163_963],
  [{ branches: 1, ballots: 2, closes: true }, 113_898],
  [{ branches: 1, ballots: 3, informed: true }, 455_548],
  [{ branches: 1, ballots: 2, notices: 2 }, 75_506],
  [{ branches: 1, ballots: 1, notices: 2, closes: true }, 10_987],
];

test.each([...quick, ...(inSoak ? long : [])])("no state breaks a rule: %j", async (model, distinct) => {
  const exploration = await explore(new CompetingBallots(model));
  expect(exploration).toMatchObject({ distinct, complete: true, violations: [] });
});

const shipped = protocols["paxos-commit"].acceptor as AcceptorMachine;
const notedAfterPromise: AcceptorMachine = {
  ...shipped,
  step: (env, state, input) =>
    input.kind === "message" && input.body.kind === "convoy-notice"
      ? { state: { ...state, convoy: input.body.convoy }, sends: [{ to: input.from, body: { kind: "convoy-noted" } }] }
      : shipped.step(env, state, input),
};

const one = { branches: 1, ballots: 1 } as const;
const two = { branches: 1, ballots: 2 } as const;
const three = { branches: 1, ballots: 3 } as const;

/** The model, and the steps of the shortest run in which two values are chosen. */
type Planted = readonly [what: string, model: BallotModel, steps: number];

const planted: readonly Planted[] = [
  [
    "a promise for each branch that is known, instead of one for the transaction",
    { ...one, acceptor: promiseByBranch },
    9,
  ],
  ["a vote of ballot 0 is accepted after a promise", { ...one, acceptor: voteAfterPromise }, 9],
  ["a leader goes on with one promise", { ...one, promises: 1 }, 8],
  ["one acceptance chooses", { ...one, acceptances: 1 }, 7],
  ["closed is forgotten without a tombstone", { ...one, closes: true, acceptor: closedWithoutTombstone }, 10],
  ["the tombstone answers phase 1, and phase 2 begins anew", { ...one, closes: true, acceptor: closedForPhaseOne }, 10],
  ["FORGOTTEN counts as a promise that has accepted nothing", { ...one, closes: true, forgottenPromises: true }, 10],
  ["* is ignored in what a promise says", { ...two, acceptor: starIgnored }, 14],
  ["a leader proposes twice in one ballot", { ...two, proposesTwice: true }, 17],
];

const plantedLong: readonly Planted[] = [
  ["* always wins, whatever was accepted after it", { ...three, acceptor: starAlwaysWins }, 19],
  ["accepting does not raise the promise", { ...three, informed: true, acceptor: acceptanceWithoutPromise }, 19],
];

describe("is found:", () => {
  test.each([...planted, ...plantedLong])("%s", async (_what, model, steps) => {
    const { violations } = await explore(new CompetingBallots(model), { untilBroken: true });
    expect(violations[0]).toMatchObject({ rule: "one value a branch", trace: { length: steps + 1 } });
  });

  test.each([
    ["a convoy begins when one acceptor has noted its members", { ...one, notices: 1 }],
    ["a leader does not wait for the convoy", { ...one, notices: 2, ignoresConvoy: true }],
    ["a member is noted after a promise", { ...one, notices: 2, acceptor: notedAfterPromise }],
  ])("%s", async (_what, model) => {
    const { violations } = await explore(new CompetingBallots(model), { untilBroken: true });
    expect(violations[0]?.rule).toBe("no member of a running convoy is decided alone");
  });

  test("what takes three leaders, not with two", async () => {
    const { violations } = await explore(new CompetingBallots({ ...two, acceptor: starAlwaysWins }));
    expect(violations).toEqual([]);
  });
});

/**
 * `*` is chosen in ballot 1 by A1 and A2, and A3 holds "prepared" of both branches. A leader that speaks of one branch
 * a message reaches A1 with the first one only. What does the next leader propose for the other branch?
 */
function afterOneCast(machine: AcceptorMachine): unknown {
  const membership = {
    coordinator: "C",
    participants: ["P1", "P2"],
    group: { version: 1, acceptors: ["A1", "A2", "A3"] },
  };
  const ballot = (node: string): Ballot => ({ counter: 1, node, incarnation: 1 });
  const run = (bodies: readonly Message[]) => {
    const env = envOf("A1");
    let step = machine.stepWithoutState(env, "C.0001.00000001", { kind: "fresh" }, messageOf(bodies[0]));
    for (const body of bodies.slice(1)) if (step.state !== null) step = machine.step(env, step.state, messageOf(body));
    const said = step.sends?.[0]?.body;
    if (said?.kind !== "phase-1b") throw new Error("no promise");
    return { acceptor: "A1", casts: said.casts, star: said.star };
  };
  const words = { words: [], begins: false } as const;
  const prepared = membership.participants.map((participant) => ({ participant, value: "prepared" as const }));
  const one = run([
    { kind: "phase-2a", ballot: ballot("L1"), membership: null, proposals: [], ...words },
    { kind: "phase-1a", ballot: ballot("L2"), yields: false },
    {
      kind: "phase-2a",
      ballot: ballot("L2"),
      membership,
      proposals: [{ participant: "P1", value: "aborted" }],
      ...words,
    },
    { kind: "phase-1a", ballot: ballot("L3"), yields: false },
  ]);
  const other = run([
    { kind: "phase-2a", ballot: BALLOT_ZERO, membership, proposals: prepared, ...words },
    { kind: "phase-1a", ballot: ballot("L3"), yields: false },
  ]);
  return proposalsAfter(["P2"], [one, other])[0]?.value;
}

test.each([
  ["is refused while the transaction's own coordinator has a link", "C2", true, true, "pending"],
  ["is promised once that link is down", "C2", true, false, "phase-1b"],
  ["is promised to that coordinator itself", "C", true, true, "phase-1b"],
  ["is promised if a branch in doubt needs it too", "C2", false, true, "phase-1b"],
])("a ballot for a client's question %s", (_what, from, yields, isLinked, answer) => {
  const id = "C.0001.00000001";
  const env = envOf("A1", { isLinked: (node) => node === "C" && isLinked });
  const body = { kind: "phase-1a", ballot: { counter: 1, node: from, incarnation: 1 }, yields } as const;
  const input = { kind: "message", from, body, expired: false } as const;
  const answered = ({ sends = [] }: ReturnType<AcceptorMachine["step"]>) => sends.map((send) => send.body.kind);
  expect(answered(shipped.stepWithoutState(env, id, { kind: "fresh" }, input))).toEqual([answer]);
  expect(answered(shipped.step(env, shipped.init(env, id), input))).toEqual([answer]);
  const closed = {
    outcome: "committed",
    reason: null,
    detail: "",
    result: null,
    participants: [],
    until: "closed",
  } as const;
  expect(answered(shipped.stepWithoutState(env, id, { kind: "closed", closed }, input))).toEqual(["forgotten"]);
  expect(answered(shipped.stepWithoutState(env, id, { kind: "forgotten" }, input))).toEqual([
    answer === "pending" ? answer : "forgotten",
  ]);
});

function messageOf(body: Message | undefined): { kind: "message"; from: string; body: Message; expired: boolean } {
  if (body === undefined) throw new Error("nothing to send");
  return { kind: "message", from: "L1", body, expired: false };
}

test("a cast never takes * back: one that did would let both values of another branch be chosen", () => {
  expect(afterOneCast(shipped)).toBe("aborted");
  expect(afterOneCast(erasingStar())).toBe("prepared");
});
