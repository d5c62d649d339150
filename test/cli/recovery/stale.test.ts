import { expect, test } from "vitest";
import { isRetired, whyStale } from "../../../cli/recovery/stale.ts";
import type { StoppedJournal } from "../../../runtime/journal/index.ts";

const LOST = "its journal is lost";
const journal = (fields: object) =>
  ({
    refusal: null,
    meta: null,
    history: null,
    seen: new Map(),
    services: new Map(),
    ...fields,
  }) as unknown as StoppedJournal;
const history = { log: "one", sequence: 5, starts: [{ incarnation: 1, boot: 7, sequence: 1 }] };
const original = journal({ meta: { node: "a" }, history });
const successor = journal({ meta: { node: "a-2", succession: { sinceMs: 20 } }, history });
const position = (sequence: number, log = "one") => ({ log, incarnation: 1, boot: 7, sequence });
const peer = (seen: Record<string, object>, current?: object) =>
  journal({ seen: new Map(Object.entries(seen)), services: new Map(current === undefined ? [] : [["a", current]]) });

test.each([
  [
    "a journal that its node refuses",
    { ...original, refusal: new Error("old") },
    peer({}),
    "its journal is a copy, or is damaged",
  ],
  ["an unreadable journal", journal({ refusal: new Error("torn") }), peer({}), LOST],
  ["a new node", journal({}), peer({}), null],
  ["a missing journal that a peer has seen", journal({}), peer({ a: position(1) }), LOST],
  ["a missing journal of a known service", journal({}), peer({}, { node: "a-2", sinceMs: 20 }), LOST],
  ["a journal without rows", { ...original, history: null }, peer({ a: position(1) }), LOST],
  ["a journal that has all that was seen", original, peer({ a: position(5) }), null],
  ["a journal that ends earlier", original, peer({ a: position(6) }), "its journal is an older copy"],
  ["another journal of the same name", original, peer({ a: position(1, "two") }), LOST],
  ["a journal that was replaced", original, peer({}, { node: "a-2", sinceMs: 20 }), LOST],
  ["a successor that the peer has yet to meet", successor, peer({ a: position(9, "two") }), null],
  ["a successor of the one that the peer knows", successor, peer({}, { node: "a-1", sinceMs: 10 }), null],
  ["a rival of the same time", successor, peer({}, { node: "a-3", sinceMs: 20 }), LOST],
  ["a known successor that was never seen", successor, peer({}, { node: "a-2", sinceMs: 20 }), null],
  [
    "a successor's older copy",
    successor,
    peer({ "a-2": position(6) }, { node: "a-2", sinceMs: 0 }),
    "its journal is an older copy",
  ],
])("why a start would refuse %s", (_, own, other, why) => {
  expect(whyStale("a", own as StoppedJournal, [peer({}), other])).toBe(why);
});

test("a service is retired until a later journal replaces it", () => {
  const retiring = (sinceMs: number) => [peer({}), peer({}, { node: "a", retired: ["a"], sinceMs })];
  expect([original, journal({}), successor].map((each) => isRetired("a", each, retiring(10)))).toEqual([
    true,
    true,
    false,
  ]);
  expect(isRetired("a", successor, retiring(20))).toBe(true);
  expect(isRetired("a", original, [peer({}, { node: "a-2", retired: ["a"], sinceMs: 20 })])).toBe(false);
});
