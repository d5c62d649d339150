/** What the begin of an interactive transaction checks, keeps and answers. */

import { expect, test } from "vitest";
import type { BeginCall } from "../../../../coordinator/transactions/calls.ts";
import { hashOfTicket, limits } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { FULL_DISK, IDLE_MS, KEY, refusalOf, sender, START_TIME } from "../../stage/values.ts";

test("a transaction without options has no initiator, key or home, and is no retry", () => {
  const stage = new Stage();
  const changes = stage.watch();
  const opened = stage.interactive.begin("2pc");
  expect(opened).toEqual({ id: expect.any(String), protocol: "2pc", idleMs: IDLE_MS, began: START_TIME });
  expect(stage.openTransactions.get(opened.id)).toMatchObject({
    initiator: null,
    key: null,
    keyAt: null,
    isRetry: false,
  });
  expect(changes).toMatchObject([{ transaction: opened.id, state: "active" }]);
});

test("the initiator and the key's home are kept as nodes, and the begin is remembered and traced", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a", key: KEY, keyAt: "b", client: "c7" });
  expect(open).toMatchObject({ initiator: "a@1", keyAt: "b@1", key: KEY, client: "c7", caller: "ann" });
  expect(await stage.status(open)).toMatchObject({ caller: "ann", key: "k" });
  expect(stage.begunSpans).toEqual([{ id: open.id, protocol: "2pc" }]);
});

test.for<[BeginCall, string, string | undefined]>([
  [{ initiator: "nobody" }, "2pc", "UNKNOWN_PARTICIPANT"],
  [{ shared: ["nobody"] }, "2pc", "UNKNOWN_PARTICIPANT"],
  [{ initiator: "c" }, "2pc", "PARTICIPANT_RETIRED"],
  [{ initiator: "a" }, "2pc-presumed-commit", "INVALID_REQUEST"],
  [{}, "2pc-presumed-commit", undefined],
])("a begin with %j under %s is refused with %s", ([call, protocol, reason]) => {
  const stage = new Stage({ spans: null });
  stage.coordinator.retireParticipant("c", "sold");
  expect(refusalOf(() => stage.begin(call, protocol))?.reason).toBe(reason);
});

test("a retry keeps its first start time, but can't claim one in the future", () => {
  const stage = new Stage();
  expect(stage.begin({ since: 5 })).toMatchObject({ began: 5, isRetry: true });
  expect(stage.begin({ since: START_TIME + 9 }).began).toBe(START_TIME + 1);
});

test("submits that send their work first do not count as open transactions", () => {
  const stage = new Stage({ limits: { queue: 4 } });
  stage.submit({ protocol: "3pc" });
  stage.begin();
  stage.begin();
  expect(() => stage.begin()).toThrow("2 transactions are open, and the limit is 2");
  expect(stage.begin({ caller: "bob" }).caller).toBe("bob");
});

test.for<[string, (stage: Stage) => unknown, string]>([
  ["the coordinator stops", (stage) => stage.coordinator.drain(), "SHUTTING_DOWN"],
  ["its disk is full", (stage) => (stage.journal.shortage = FULL_DISK), "DISK_FULL"],
  ["the caller is too fast", (stage) => stage.submit(), "OVERLOADED"],
])("nothing is opened if %s", ([, prepare, reason]) => {
  const stage = new Stage({ rateOf: (caller) => (caller === "ann" ? 0.1 : null) });
  prepare(stage);
  expect([refusalOf(() => stage.begin())?.reason, stage.openTransactions.size]).toEqual([reason, 0]);
});

const begin = (stage: Stage, invited?: string[]) =>
  stage.settled(stage.calls.begin(sender("ann"), "2pc", { timeoutMs: 700, caller: "bob" }, invited));

test("a transaction belongs to its sender, and has no tickets unless it asks for some", async () => {
  const stage = new Stage();
  expect(await begin(stage)).toMatchObject({ kind: "opened", tickets: null });
  expect([...stage.openTransactions.all()]).toMatchObject([{ caller: "ann" }]);
  expect(stage.messages).toEqual([]);
});

test("a begin brings a ticket for each name, in their order, and participants see only hashes", async () => {
  const stage = new Stage();
  const { tickets } = (await begin(stage, ["b", "a"])) as { tickets: readonly string[] };
  expect(stage.sent).toMatchObject(
    ["b@1", "a@1"].map((to, at) => ({
      to,
      caller: "ann",
      timeoutMs: 700,
      operations: [{ kind: "ticket", act: "give", hash: hashOfTicket(tickets[at] ?? "") }],
    })),
  );
});

test("a begin may ask for as many tickets as a transaction may have, and with more it opens nothing", async () => {
  const stage = new Stage();
  const most = Array<string>(limits.ticketsPerTransaction).fill("a");
  await expect(begin(stage, [...most, "a"])).rejects.toMatchObject({ reason: "TOO_MANY_OPERATIONS" });
  expect(stage.openTransactions.size).toBe(0);
  expect(await begin(stage, most)).toHaveProperty("tickets.length", most.length);
  const [open] = stage.openTransactions.all();
  await expect(stage.ticket(open!)).rejects.toMatchObject({ reason: "TOO_MANY_OPERATIONS" });
});

test("if one participant aborts, the begin brings that outcome in place of all tickets", async () => {
  const stage = new Stage();
  stage.b.losesBranch("BRANCH_LOST");
  const answer = { outcome: "aborted", reason: "BRANCH_LOST", detail: "b@1: why", participant: null };
  expect(await begin(stage, ["a", "b"])).toMatchObject({ kind: "opened", tickets: { kind: "own", answer } });
});

test("a begin whose ticket is refused leaves no transaction open", async () => {
  const stage = new Stage();
  await expect(begin(stage, ["nobody"])).rejects.toMatchObject({ reason: "UNKNOWN_PARTICIPANT" });
  expect(stage.aborts).toEqual([{ reason: "CANCELLED", detail: expect.stringContaining('called "nobody"') }]);
});
