/** How the form of an id and its protocol belong together, and under which protocols a branch may begin the commit. */

import { expect, test, vi } from "vitest";
import { ProtocolSelector } from "../../../coordinator/transactions/protocol-selector.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { refusalOf } from "../stage/values.ts";

const [PLAIN, NAMED] = ["C.0001.00000001", "C.0001.00000001-0000000a"];

function setUp(defaultProtocol: ProtocolName = "2pc", { name = "0000000a", withGroup = [NAMED] } = {}) {
  const [group, allowUnnamed] = [{ version: 1, acceptors: ["A1"] }, vi.fn<(id: string) => void>()];
  const groups = {
    name,
    all: () => [group],
    of: (id: string) => (withGroup.includes(id) ? group : null),
    allowUnnamed,
  };
  const selector = new ProtocolSelector({ node: "C", defaultProtocol, allowUnsafe: false, groups, isUp: () => true });
  return { selector, allowUnnamed };
}

test.each([
  ["2pc", "0000000a", ["paxos-commit", "paxos-commit-fast"]],
  ["paxos-commit", "0000000a", ["", "paxos-commit", "paxos-commit-fast"]],
  ["paxos-commit", "", []],
] as const)("with the default %s and the group %j, clients name the group under %j", (defaultProtocol, name, under) => {
  expect(setUp(defaultProtocol, { name }).selector.idForm()).toEqual({ group: name, groupProtocols: under });
});

test.each([
  ["paxos-commit", PLAIN, [PLAIN]],
  ["paxos-commit", NAMED, []],
  ["2pc", PLAIN, []],
] as const)("under %s, %s is offered to the groups as an id without a name: %j", (protocol, id, offered) => {
  const { selector, allowUnnamed } = setUp("2pc", { withGroup: [PLAIN, NAMED] });
  selector.checkId(protocol, id);
  expect(allowUnnamed.mock.calls.flat()).toEqual(offered);
});

test.each([
  [NAMED, [], "paxos-commit"],
  [PLAIN, [PLAIN], "paxos-commit"],
  [PLAIN, [], "2pc-presumed-commit"],
])("%s, where %j have acceptors, is looked up under %s", (id, withGroup, protocol) => {
  expect(setUp("2pc-presumed-commit", { withGroup }).selector.forLookup(id)).toBe(protocol);
});

test.each([
  ["2pc", undefined],
  ["2pc-presumed-commit", "INVALID_REQUEST"],
] as const)("under %s an initiator is refused with %s", (protocol, reason) => {
  expect(refusalOf(() => setUp().selector.checkInitiator(protocol, "P1"))?.reason).toBe(reason);
});
