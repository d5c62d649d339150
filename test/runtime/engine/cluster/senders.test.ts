/** Which messages a node takes from a participant. */
import { expect, test } from "vitest";
import type { Message } from "../../../../protocols/index.ts";
import { mayParticipantSend } from "../../../../runtime/engine/cluster/senders.ts";
import { NO_BYTES } from "../scripted.ts";

test("a participant decides only under three-phase commit", () => {
  const names = ["2pc", "3pc", "3pc-plain", "paxos-commit"] as const;
  const allowed = names.filter((name) => mayParticipantSend("P1", name, { kind: "decision", decision: "commit" }));
  expect(allowed).toEqual(["3pc", "3pc-plain"]);
});

test("it may ask, and may not speak for a coordinator", () => {
  expect((["inquire", "forget"] as const).map((kind) => mayParticipantSend("P1", "2pc", { kind }))).toEqual([
    true,
    false,
  ]);
});

const ballot = { counter: 0, node: "", incarnation: 0 };
const proposal = (participant: string) => ({ participant, value: "prepared" }) as const;
const word = (participant: string) => ({ participant, result: NO_BYTES, reason: null, detail: "" });
const vote: Message & { kind: "phase-2a" } = {
  kind: "phase-2a",
  ballot,
  membership: { coordinator: "C", participants: ["P1", "P2"], group: { version: 1, acceptors: ["A1"] } },
  proposals: [proposal("P1")],
  words: [word("P1")],
  begins: false,
};

test.each<[string, Partial<typeof vote>, boolean]>([
  ["its own vote", {}, true],
  ["in a leader's ballot", { ballot: { ...ballot, counter: 1 } }, false],
  ["for all branches", { membership: null }, false],
  ["for another branch too", { proposals: [proposal("P1"), proposal("P2")] }, false],
  ["with the details of another branch", { words: [word("P1"), word("P2")] }, false],
])("it proposes only its own vote, in ballot zero: %s", (_what, change, isAllowed) => {
  expect(mayParticipantSend("P1", "paxos-commit", { ...vote, ...change })).toBe(isAllowed);
});
