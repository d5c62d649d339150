/** When the word of one participant, or of a stranger, is enough to stop a node. */

import { expect, test } from "vitest";
import { JournalConfirmation } from "../../../runtime/engine/cluster/journal-confirmation.ts";
import { Claims } from "../../../runtime/server/claims.ts";

const keyOf = (owner: string) => ({ kind: "participant", owner }) as const;

function claimsOf(known: string[], linked: string[] = []): Claims {
  const claims = new Claims();
  claims.begin(known);
  for (const node of linked) claims.onUp(node, keyOf(node));
  return claims;
}

test.each([
  ["a new journal that nobody has accepted", [], [], true],
  ["a journal that knows only this peer", ["p1"], [], true],
  ["a journal that this peer has accepted since the start", ["p1"], ["p1"], false],
  ["a journal that knows another peer", ["p1", "p2"], [], false],
  ["a new journal that another peer has accepted", [], ["p2"], false],
])("one participant against %s", (_what, known, linked, stops) => {
  expect(claimsOf(known, linked).dispute("p1", keyOf("p1"))).toBe(stops);
});

test("one key is one voice under any name, strangers have none, and a link takes a voice back", () => {
  const claims = claimsOf(["p1", "p2"]);
  const dispute = (node: string, owner = node) => claims.dispute(node, keyOf(owner));
  expect([dispute("p1"), dispute("p1-0b9c5a5e", "p1")]).toEqual([false, false]);
  expect(["s1", "s2"].map((node) => claims.dispute(node, { kind: "none" }))).toEqual([false, false]);
  claims.onUp("p1", keyOf("p1"));
  expect([dispute("p2"), dispute("p1")]).toEqual([false, true]);
});

test("a journal is confirmed again when its last refusal has lapsed", () => {
  const timers: (() => void)[] = [];
  let told = 0;
  const confirmation = new JournalConfirmation(["p1"], {
    after: (_ms, run) => void timers.push(run),
    confirmed: () => void (told += 1),
  });
  confirmation.dispute();
  confirmation.dispute();
  confirmation.notePeer("p1");
  const states = timers.map((lapse) => (lapse(), [confirmation.isConfirmed, told]));
  expect(states).toEqual([
    [false, 0],
    [true, 1],
  ]);
});
