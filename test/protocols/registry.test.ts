/** What each protocol of the build allows, and which of them may meet (protocols §0.3, §A.7). */

import { expect, test } from "vitest";
import { areAlike, isProtocolName, protocols, type Protocol } from "../../protocols/index.ts";

const names = Object.keys(protocols).filter(isProtocolName);
const those = (has: (protocol: Protocol) => boolean) => new Set(names.filter((name) => has(protocols[name])));
const twoPhase = ["2pc", "2pc-presumed-nothing", "2pc-presumed-commit"];
const paxos = ["paxos-commit", "paxos-commit-fast"];

test("work travels inside PREPARE only under presumed abort and Paxos Commit", () => {
  expect(those(({ oneShot }) => oneShot)).toEqual(new Set(["2pc", ...paxos]));
});

test("a branch drops out with a read-only vote only under two-phase commit", () => {
  expect(those(({ readOnlyVotes }) => readOnlyVotes)).toEqual(new Set(twoPhase));
});

test("only presumed commit forbids an unsolicited vote", () => {
  expect(those(({ unsolicitedVotes }) => !unsolicitedVotes)).toEqual(new Set(["2pc-presumed-commit"]));
});

test("only the textbook's three-phase commit is unsafe", () => {
  expect(those(({ unsafe }) => unsafe !== null)).toEqual(new Set(["3pc-plain"]));
});

test("two protocols are alike if both have acceptors, or neither has", () => {
  for (const one of names)
    for (const other of names)
      expect(areAlike(one, other), `${one} and ${other}`).toBe(paxos.includes(one) === paxos.includes(other));
});

test.each(["", "2PC", "toString"])('"%s" names no protocol', (name) => expect(isProtocolName(name)).toBe(false));
