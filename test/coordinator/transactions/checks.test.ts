/** What a coordinator refuses in a request, and with which reason and advice. */

import { describe, expect, test } from "vitest";
import { RequestChecks, type ChecksOptions } from "../../../coordinator/transactions/checks.ts";
import { EngineMemory, fake, refusalOf, row } from "./fakes.ts";

const [GIVEN, UNUSED, OPEN, NEVER_GIVEN] = ["C.0002.00000001", "C.0002.00000002", "C.0002.00000003", "C.0002.00000004"];
const [FOREIGN, KNOWN_GROUP, OTHER_GROUP] = ["D.0009.00000001", "D.0009.00000001-0000000a", "D.0009.00000001-0000000b"];
const ROLES = { P2: "participant", P1: "participant", old: "participant", A1: "acceptor" };

/** The coordinator C in its second incarnation, which serves in place of B. The participant "old" is retired. */
function setUp(roles: Record<string, string> = ROLES) {
  const memory = new EngineMemory();
  const peers = new Map(Object.entries(roles).map(([node, role]) => [node, { role }]));
  const services = {
    retiredCount: 1,
    nodeOf: (name: string) => (name === "orders" ? "P1" : name),
    serviceOf: (node: string) => node,
    names: (nodes: string[]) => nodes.map((node) => (node === "P1" ? "orders" : node)),
    isRetired: (node: string) => node === "old",
    retirementOf: (service: string) => (service === "old" ? { service, reason: "sold" } : undefined),
    successorOf: (node: string) => (node === "B" ? "C" : node),
  };
  const cluster = { peer: (node: string) => peers.get(node), allPeers: () => peers };
  const checks = new RequestChecks(
    fake<ChecksOptions>({
      node: "C",
      incarnation: 2,
      mostBranches: 2,
      isInStore: (name: string) => name === "stored",
      engine: { ...memory.engine, services, cluster, mayTell: (id: string) => id === GIVEN },
      ids: { wasGiven: (id: string) => [GIVEN, UNUSED, OPEN].includes(id), isUnused: (id: string) => id === UNUSED },
      groups: { of: (id: string) => (id === KNOWN_GROUP ? {} : null) },
      sessions: new Map([[OPEN, {}]]),
    }),
  );
  return { checks, memory };
}

const reasonOf = (run: (checks: RequestChecks) => unknown) => refusalOf(() => run(setUp().checks))?.reason;

describe("participants", () => {
  test("a participant's name stands for the node that serves it", () => {
    expect(setUp().checks.nodeOf("orders")).toBe("P1");
  });

  test.each([
    ["nobody", "UNKNOWN_PARTICIPANT"],
    ["A1", "UNKNOWN_PARTICIPANT"],
    ["old", "PARTICIPANT_RETIRED"],
    ["stored", "PARTICIPANT_UNREACHABLE"],
  ])("the name %s is refused with %s", (name, reason) => {
    expect(reasonOf((checks) => checks.nodeOf(name))).toBe(reason);
  });

  test("a member that has not linked yet is worth another try soon", () => {
    expect(refusalOf(() => setUp().checks.nodeOf("stored"))?.retryAfterMs).toBe(200);
  });

  test("a retired participant is found behind others, and the refusal quotes the operator", () => {
    expect(refusalOf(() => setUp().checks.notRetired(["P1", "old"]))?.message).toContain('old permanently ("sold")');
  });

  test.each([
    [["P1", "P2"], undefined],
    [[], "INVALID_REQUEST"],
    [["P1", "P1"], "INVALID_REQUEST"],
    [["P1", "P2", "old"], "TOO_MANY_PARTICIPANTS"],
    [["P1", "nobody"], "UNKNOWN_PARTICIPANT"],
    [["A1"], "UNKNOWN_PARTICIPANT"],
    [["P1", "stored"], "PARTICIPANT_UNREACHABLE"],
  ])("with at most two branches, %j is refused with %s", (participants, reason) => {
    expect(reasonOf((checks) => checks.branches(participants))).toBe(reason);
  });

  test.each([
    [ROLES, "known are P2, orders."],
    [{ old: "participant" }, "none has connected yet"],
  ])("the refusal of an unknown participant lists the names that serve, in order", (roles, text) => {
    expect(refusalOf(() => setUp(roles).checks.branches(["nobody"]))?.message).toContain(text);
  });
});

describe("ids", () => {
  test.each([
    [GIVEN, undefined, undefined],
    [KNOWN_GROUP, undefined, "NOT_MINE"],
    [FOREIGN, "NOT_MINE", "NOT_MINE"],
    ["B.0001.00000001", "RECORD_LOST", "RECORD_LOST"],
    ["nonsense", "INVALID_TRANSACTION_ID", "INVALID_TRANSACTION_ID"],
  ])("%s is refused with %s in a question, and with %s where it has to be C's own", (id, here, mine) => {
    expect([reasonOf((checks) => checks.here(id)), reasonOf((checks) => checks.mine(id))]).toEqual([here, mine]);
    expect(setUp().checks.isMine(id)).toBe(id === GIVEN);
  });

  test("another coordinator's transaction is answered for while it is open here, and when it has ended here", () => {
    const { checks, memory } = setUp();
    memory.open(FOREIGN, "committing");
    expect(refusalOf(() => checks.here(FOREIGN))).toBeNull();
    memory.end(FOREIGN, row("committed"));
    expect(refusalOf(() => checks.here(FOREIGN))).toBeNull();
  });

  test.each([
    [FOREIGN, "the id names no acceptors"],
    [OTHER_GROUP, "has never had the acceptors"],
    [KNOWN_GROUP, "is either linked to its acceptors"],
  ])("the refusal of %s names its coordinator, and says that %s", (id, why) => {
    expect(setUp().checks.notMine(id).message).toMatch(new RegExp(`coordinator D, .*${why}`));
  });

  test.each([
    ["a used id", GIVEN, undefined],
    ["an id of an earlier incarnation", "C.0001.00000004", undefined],
    ["another coordinator's id", FOREIGN, undefined],
    ["an id that was not given out yet", NEVER_GIVEN, "UNKNOWN_TRANSACTION"],
    ["an id of a later incarnation", "C.0003.00000001", "UNKNOWN_TRANSACTION"],
    ["an unused id", UNUSED, "NOT_ACTIVE"],
    ["the id of an interactive transaction", OPEN, "NOT_ACTIVE"],
  ])("a retry with %s, %s, is refused with %s", (_, id, reason) => {
    expect(reasonOf((checks) => checks.retry(id))).toBe(reason);
  });

  test("a question that only a confirmed journal can answer is to be asked again soon", () => {
    const { checks } = setUp();
    expect(refusalOf(() => checks.confirmed(GIVEN))).toBeNull();
    const refusal = refusalOf(() => checks.confirmed("C.0001.00000001"));
    expect(refusal).toMatchObject({ reason: "NOT_CONFIRMED", retryAfterMs: 200 });
  });
});
