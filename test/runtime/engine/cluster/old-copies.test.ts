/** What proves that a journal is an older copy, and what its node is told. */
import { expect, test } from "vitest";
import { admitPeer, lacksSeen, provesOldCopy, seenOf } from "../../../../runtime/engine/index.ts";
import { ScriptedNode } from "../scripted.ts";

const seen = { log: "log", incarnation: 2, boot: 7, sequence: 10 };
const first = { incarnation: 1, boot: 3, sequence: 0 };
const second = { incarnation: 2, boot: 7, sequence: 4 };
const third = (sequence: number) => ({ incarnation: 3, boot: 9, sequence });

test.each([
  ["has the row that was seen", [first, second], 10, false],
  ["ends before that row", [first, second], 9, true],
  ["never had that incarnation", [first], 20, true],
  ["began that incarnation in another start", [first, { ...second, boot: 8 }], 20, true],
  ["began the next one at that row", [first, second, third(10)], 20, false],
  ["began the next one before that row", [first, second, third(9)], 20, true],
])("a journal that %s", (_what, starts, sequence, lacks) => {
  expect(lacksSeen({ log: "log", starts, sequence }, seen)).toBe(lacks);
});

test("a journal is at its last start, or at none", () => {
  expect(seenOf({ log: "log", sequence: 10, starts: [first, third(0), second] })).toEqual(seen);
  expect(seenOf({ log: "log", sequence: 0, starts: [] })).toEqual({ log: "log", incarnation: 0, boot: 0, sequence: 0 });
});

test.each([
  [9, "can't be accepted"],
  [10, "--accept"],
])("a copy is told how to be accepted only if it is as long as what was seen: %i rows", (sequence, advice) => {
  const { engine } = new ScriptedNode().open({ kind: "peer", node: "P2", role: "participant", ...seen });
  const hello = { node: "P2", role: "participant", log: "log", sequence, starts: [first] } as const;
  expect(admitPeer(engine.cluster, hello, 9)).toEqual({
    ok: false,
    reason: "JOURNAL_RESTORED",
    message: expect.stringContaining(advice),
  });
  expect(engine.cluster.peer("P2")).toMatchObject(seen);
});

test.each([
  ["lost-memory", "2pc", true],
  ["second-decision", "3pc", true],
  ["heuristic", "2pc", false],
  ["second-decision", "3pc-plain", false],
] as const)("only a lost vote or decision of a safe protocol proves it: %s under %s", (alarm, protocol, proves) => {
  expect(provesOldCopy(alarm, protocol)).toBe(proves);
});
