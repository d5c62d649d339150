/** Who is told where to find whom, and who of two participants dials. */

import { describe, expect, test } from "vitest";
import { Roster } from "../../../coordinator/cluster/roster.ts";
import { RosterLinks } from "../../../participant/roster-links.ts";
import type { Peer, RosterMember } from "../../../runtime/net/link/index.ts";

const peer = (node: string, address: string, role: Peer["role"] = "participant"): Peer => ({
  node,
  role,
  address,
});

describe("a coordinator", () => {
  const acceptors = [{ node: "acceptor-1", address: "127.0.0.1:7430" }];

  function told(): { roster: Roster; said: string[] } {
    const said: string[] = [];
    const roster = new Roster((to, members) =>
      said.push(`${to}: ${members.map(({ node, address }) => `${node}@${address}`).join(" ")}`),
    );
    roster.acceptorsAre(acceptors);
    return { roster, said };
  }

  test("tells a participant of all others, and those that are up of it", () => {
    const { roster, said } = told();
    roster.changed(peer("bank-a", "127.0.0.1:1"), true);
    roster.changed(peer("bank-b", "127.0.0.1:2"), true);
    expect(said).toEqual([
      "bank-a: acceptor-1@127.0.0.1:7430",
      "bank-a: bank-b@127.0.0.1:2",
      "bank-b: acceptor-1@127.0.0.1:7430 bank-a@127.0.0.1:1",
    ]);
  });

  test("sends nobody to a participant that is down, and everybody to it when it is back", () => {
    const { roster, said } = told();
    roster.changed(peer("bank-a", "127.0.0.1:1"), true);
    roster.changed(peer("bank-b", "127.0.0.1:2"), true);
    said.length = 0;
    roster.changed(peer("bank-b", "127.0.0.1:2"), false);
    roster.changed(peer("bank-a", "127.0.0.1:1"), false);
    roster.changed(peer("bank-a", "127.0.0.1:1"), true);
    roster.changed(peer("bank-b", "127.0.0.1:9"), true);
    expect(said).toEqual([
      "bank-a: acceptor-1@127.0.0.1:7430",
      "bank-a: bank-b@127.0.0.1:9",
      "bank-b: acceptor-1@127.0.0.1:7430 bank-a@127.0.0.1:1",
    ]);
  });

  test("sends nobody to a participant that can't be reached, and no acceptor to anybody but by its own list", () => {
    const { roster, said } = told();
    roster.changed(peer("bank-a", ""), true);
    roster.changed(peer("acceptor-9", "127.0.0.1:9", "acceptor"), true);
    roster.changed(peer("bank-b", "127.0.0.1:2"), true);
    expect(said).toEqual([
      "bank-a: acceptor-1@127.0.0.1:7430",
      "bank-a: bank-b@127.0.0.1:2",
      "bank-b: acceptor-1@127.0.0.1:7430",
    ]);
  });

  test("tells of other acceptors at once, and from then on of no earlier ones", () => {
    const { roster, said } = told();
    roster.changed(peer("bank-a", "127.0.0.1:1"), true);
    said.length = 0;
    roster.acceptorsAre([
      { node: "acceptor-2", address: "127.0.0.1:7431" },
      { node: "acceptor-4", address: "127.0.0.1:7433" },
    ]);
    roster.changed(peer("bank-b", ""), true);
    const all = "acceptor-2@127.0.0.1:7431 acceptor-4@127.0.0.1:7433";
    expect(said).toEqual([`bank-a: ${all}`, `bank-b: ${all} bank-a@127.0.0.1:1`]);
  });
});

describe("a participant", () => {
  const member = (node: string, address: string, role: RosterMember["role"] = "participant"): RosterMember => ({
    node,
    role,
    address,
  });

  function dialling(): { neighbours: RosterLinks; dialled: string[] } {
    const dialled: string[] = [];
    const neighbours = new RosterLinks("bank-b", {
      dial: (address, node) => dialled.push(`dial ${node} at ${address}`),
      hangUp: (address, node) => dialled.push(`hang up ${node} at ${address}`),
    });
    return { neighbours, dialled };
  }

  test("dials acceptors, and participants whose name comes after its own: two nodes have one link", () => {
    const { neighbours, dialled } = dialling();
    neighbours.take("c1", [member("acceptor-1", "x:1", "acceptor"), member("bank-a", "x:2"), member("bank-c", "x:3")]);
    expect(dialled).toEqual(["dial acceptor-1 at x:1", "dial bank-c at x:3"]);
  });

  test("no longer dials one that never comes back", () => {
    const { neighbours, dialled } = dialling();
    neighbours.take("c1", [member("bank-c", "x:3"), member("bank-d", "x:4")]);
    neighbours.drop(["bank-c", "bank-e"]);
    expect(dialled).toEqual(["dial bank-c at x:3", "dial bank-d at x:4", "hang up bank-c at x:3"]);
  });

  test("no longer dials an acceptor when the last coordinator has replaced it", () => {
    const { neighbours, dialled } = dialling();
    const [lost, successor] = [member("acceptor-3", "x:3", "acceptor"), member("acceptor-4", "x:4", "acceptor")];
    for (const coordinator of ["c1", "c2"]) neighbours.take(coordinator, [lost]);
    neighbours.take("c1", [successor]);
    // A list without acceptors tells of a participant that has linked.
    neighbours.take("c1", [member("bank-a", "x:2")]);
    expect([dialled.splice(0), neighbours.needsAcceptor("acceptor-3")]).toEqual([
      ["dial acceptor-3 at x:3", "dial acceptor-4 at x:4"],
      true,
    ]);
    neighbours.take("c2", [successor]);
    expect([dialled, neighbours.needsAcceptor("acceptor-3")]).toEqual([["hang up acceptor-3 at x:3"], false]);
  });

  test("hears the same from several coordinators and dials once; an address that is new replaces the old one", () => {
    const { neighbours, dialled } = dialling();
    neighbours.take("c1", [member("bank-c", "x:3")]);
    neighbours.take("c1", [member("bank-c", "x:3")]);
    neighbours.take("c1", [member("bank-c", "x:4")]);
    expect(dialled).toEqual(["dial bank-c at x:3", "hang up bank-c at x:3", "dial bank-c at x:4"]);
  });

  test("dials each node by its name: several may share an address, or one may have replaced another there", () => {
    const { neighbours, dialled } = dialling();
    neighbours.take("c1", [member("acceptor-3", "x:3", "acceptor"), member("bank-c", "x:3")]);
    neighbours.take("c2", [member("acceptor-4", "x:3", "acceptor")]);
    neighbours.linked("acceptor-4", true);
    neighbours.drop(["bank-c"]);
    expect(dialled).toEqual([
      "dial acceptor-3 at x:3",
      "dial bank-c at x:3",
      "dial acceptor-4 at x:3",
      "hang up bank-c at x:3",
    ]);
  });

  test("keeps a link that is up, whatever a coordinator says that lost sight of the node; then tries its word", () => {
    const { neighbours, dialled } = dialling();
    neighbours.take("c1", [member("bank-c", "x:3")]);
    neighbours.linked("bank-c", true);
    neighbours.take("c1", [member("bank-c", "x:4")]);
    expect(dialled).toEqual(["dial bank-c at x:3"]);
    neighbours.linked("bank-c", false);
    expect(dialled.slice(1)).toEqual(["hang up bank-c at x:3", "dial bank-c at x:4"]);
  });
});
