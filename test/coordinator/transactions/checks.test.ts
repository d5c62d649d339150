/** What a coordinator refuses in a request, and with which reason and advice. */

import { describe, expect, test } from "vitest";
import type { RequestChecks } from "../../../coordinator/transactions/checks.ts";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";
import { branchesAt, refusalOf, UNGIVEN_ID } from "../stage/values.ts";

const GROUP = new Stage(WITH_ACCEPTORS).coordinator.groups.name;
const [GIVEN, UNUSED, OPEN] = ["C.0002.00000001", "C.0002.00000002", "C.0002.00000003"];
const [FOREIGN, KNOWN_GROUP, OTHER_GROUP] = ["D.0009.00000001", `D.0009.00000001-${GROUP}`, "D.0009.00000001-0000000b"];

/** The coordinator C in its second incarnation, which serves in place of B. The participant `c` is retired. */
function setUp() {
  const stage = new Stage({ ...WITH_ACCEPTORS, limits: { participants: 2 }, isInStore: (name) => name === "stored" });
  const { coordinator } = stage;
  coordinator.engine.cluster.noteService({
    kind: "service",
    service: "B",
    node: "C",
    sinceMs: 1,
    retired: ["B"],
    reason: "",
  });
  coordinator.retireParticipant("c", "sold");
  expect([stage.submit().id, stage.givenId(), stage.begin().id]).toEqual([GIVEN, UNUSED, OPEN]);
  return { stage, checks: coordinator.checks };
}

const reasonOf = (run: (checks: RequestChecks) => unknown) => refusalOf(() => run(setUp().checks))?.reason;

describe("participants", () => {
  test("a participant's name stands for the node that serves it", () => {
    expect(setUp().checks.nodeOf("a")).toBe("a@1");
  });

  test.each([
    ["nobody", "UNKNOWN_PARTICIPANT"],
    ["A1", "UNKNOWN_PARTICIPANT"],
    ["c", "PARTICIPANT_RETIRED"],
    ["stored", "PARTICIPANT_UNREACHABLE"],
  ])("the name %s is refused with %s", (name, reason) => {
    expect(reasonOf((checks) => checks.nodeOf(name))).toBe(reason);
  });

  test("a member that has not linked yet is worth another try soon", () => {
    expect(refusalOf(() => setUp().checks.nodeOf("stored"))?.retryAfterMs).toBe(200);
  });

  test("a retired participant is found behind others, and the refusal quotes the operator", () => {
    expect(refusalOf(() => setUp().checks.notRetired(["a@1", "c@1"]))?.message).toContain('c permanently ("sold")');
  });

  test.each([
    [["a@1", "b@1"], undefined],
    [[], "INVALID_REQUEST"],
    [["a@1", "a@1"], "INVALID_REQUEST"],
    [["a@1", "b@1", "c@1"], "TOO_MANY_PARTICIPANTS"],
    [["a@1", "nobody"], "UNKNOWN_PARTICIPANT"],
    [["A1"], "UNKNOWN_PARTICIPANT"],
    [["a@1", "stored"], "PARTICIPANT_UNREACHABLE"],
  ])("with at most two branches, %j is refused with %s", (participants, reason) => {
    expect(reasonOf((checks) => checks.branches(participants))).toBe(reason);
  });

  test("the refusal of an unknown participant lists the names that serve, in order", () => {
    const { stage } = setUp();
    const submit = () => stage.submit({ branches: branchesAt(["nobody"]) });
    stage.admit("z", { succession: { service: "ab", sinceMs: 1 } });
    expect(submit).toThrow("known are a, ab, b.");
    for (const service of ["a", "ab", "b"]) stage.coordinator.retireParticipant(service, "sold");
    expect(submit).toThrow("none has connected yet");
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

  test("another coordinator's transaction is answered for while it is open here, and when it has ended here", async () => {
    const { checks, stage } = setUp();
    await stage.reportDoubt(OTHER_GROUP);
    expect(refusalOf(() => checks.here(OTHER_GROUP))).toBeNull();
    await stage.closeAtAcceptors(OTHER_GROUP, "commit");
    expect(refusalOf(() => checks.here(OTHER_GROUP))).toBeNull();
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
    ["an id that was not given out yet", UNGIVEN_ID, "UNKNOWN_TRANSACTION"],
    ["an id of a later incarnation", "C.0003.00000001", "UNKNOWN_TRANSACTION"],
    ["an unused id", UNUSED, "NOT_ACTIVE"],
    ["the id of an interactive transaction", OPEN, "NOT_ACTIVE"],
  ])("a retry with %s, %s, is refused with %s", (_, id, reason) => {
    expect(reasonOf((checks) => checks.retry(id))).toBe(reason);
  });

  test("a question that only a confirmed journal can answer is to be asked again soon", () => {
    const { checks, stage } = setUp();
    stage.coordinator.engine.disputeJournal();
    expect(refusalOf(() => checks.confirmed(GIVEN))).toBeNull();
    const refusal = refusalOf(() => checks.confirmed("C.0001.00000001"));
    expect(refusal).toMatchObject({ reason: "NOT_CONFIRMED", retryAfterMs: 200 });
  });
});
