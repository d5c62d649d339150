/** A branch that was found in its database, and had not voted under `2pc` (protocols §A.20-4). */

import { expect, test } from "vitest";
import { envOf } from "../../../lab/simulate/setting.ts";
import { protocols, reportText, type Input, type Message } from "../../../protocols/index.ts";
import { recordsOfFound } from "../../../protocols/two-phase/found-branch.ts";

const ID = "C.0001.00000001";
const env = envOf("P1", { sharesLog: false });
const { participant } = protocols["2pc"];
const said = (body: Message): Input => ({ kind: "message", from: "C", body, expired: false });
const RESOLVE = said({ kind: "resolve-one-phase" });
const ABORT = { kind: "resource", request: { act: "abort" } };

function after(...inputs: readonly Input[]) {
  const found = participant.restore(env, ID, recordsOfFound("P1", ID, new Uint8Array(1)));
  return inputs.reduce((step, input) => participant.step(env, step.state, input), found);
}

test.each([RESOLVE, said({ kind: "commit-one-phase", token: null, workCount: 0, work: null })])(
  "asked to decide alone, it aborts: $body.kind",
  (input) => {
    expect(after(input)).toMatchObject({ state: null, sends: [{ body: { outcome: "aborted" } }], effects: [ABORT] });
  },
);

test.each(["state-request", "preabort"] as const)("a %s of three-phase commit aborts it", (kind) => {
  expect(after(said({ kind, election: { round: 2, node: "P2" } }))).toMatchObject({ state: null, effects: [ABORT] });
});

test.each([
  ["force-commit", "committed"],
  ["force-abort", "aborted"],
] as const)("after an operator's %s its result is %s", (act, outcome) => {
  expect(after({ kind: "operator", act, reason: "a test", reply: null }, RESOLVE).sends).toMatchObject([
    { body: { outcome } },
  ]);
});

test.each([
  ["committed", "committed"],
  ["rolled back", "aborted"],
  ["mixed", "unknown"],
] as const)("the row of a heuristic branch that was %s answers %s", (did, outcome) => {
  const row = {
    reason: null,
    detail: reportText(did, "a test"),
    result: null,
    participants: [],
    until: "closed",
  } as const;
  const step = participant.stepWithoutState(
    env,
    ID,
    { kind: "closed", closed: { ...row, outcome: "heuristic" } },
    RESOLVE,
  );
  expect(step.sends).toMatchObject([{ body: { outcome } }]);
});
