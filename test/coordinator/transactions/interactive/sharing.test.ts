/** Which attempts get shared tickets (protocols §A.18-12). */

import { expect, test } from "vitest";
import type { BeginCall } from "../../../../coordinator/transactions/calls.ts";
import type { AbortReason } from "../../../../protocols/index.ts";
import { isSharedTicket, sharingRequest, ticketOperation } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { KEY, START_TIME } from "../../stage/values.ts";

const RETRY = { since: START_TIME };
const LATE = { tickets: 3, failed: "TICKET_REFUSED" };

/** An attempt whose last holder asks to share. @returns the reason of its abort */
async function ask(
  stage: Stage,
  {
    call = {},
    participant = "a",
    tickets = 2,
    reason = "NOT_JOINED",
    failed = sharingRequest("why"),
  }: { call?: BeginCall; participant?: "a" | "b"; tickets?: number; reason?: AbortReason; failed?: string } = {},
) {
  const open = stage.begin(call);
  for (let given = 0; given < tickets; given += 1) await stage.ticket(open, participant);
  stage[participant].losesBranch(reason);
  await stage.work(open, ticketOperation(failed), { participant });
  stage[participant].works();
  return stage.aborts.at(-1)?.reason;
}

async function sharedIn(stage: Stage, call: BeginCall) {
  const open = stage.begin(call);
  const found = [];
  for (const name of ["a", "b", "c"]) if (isSharedTicket(await stage.ticket(open, name))) found.push(name);
  return found.join();
}

test("a shared ticket does not reach its participant, and needs a holder", async () => {
  const stage = new Stage();
  stage.a.joinsInSql();
  const open = stage.begin({ shared: ["a"] });
  expect([isSharedTicket(await stage.ticket(open)), stage.sent]).toEqual([true, []]);
  expect(await stage.commit(open)).toMatchObject({ answer: { reason: "NOT_JOINED" } });
});

test("requests add up over the attempts of one transaction, and reach no other", async () => {
  const stage = new Stage();
  expect([await ask(stage), await ask(stage, { call: RETRY, participant: "b" })]).toEqual(["CONFLICT", "CONFLICT"]);
  expect(await sharedIn(stage, RETRY)).toBe("a,b");
  expect(await sharedIn(stage, { ...RETRY, shared: ["c"] })).toBe("a,b,c");
  for (const other of [{}, { since: 1 }]) expect(await sharedIn(stage, other)).toBe("");
  expect(stage.interactive.tickets.sharing.has(stage.begin({ ...RETRY, caller: "bob" }), "a@1")).toBe(false);
});

test("a repeated request with the same key is a later attempt, whenever it begins", async () => {
  const stage = new Stage();
  await ask(stage, { call: { key: KEY, since: 1 } });
  expect(await sharedIn(stage, { key: KEY })).toBe("a");
  expect(await sharedIn(stage, { key: { ...KEY, key: "other" } })).toBe("");
});

test.for([
  ["a wait for the caller's own lock", { tickets: 1, reason: "STATEMENT_REFUSED" }, "CONFLICT", "a"],
  ["a ticket that was withdrawn since two other calls met", { ...LATE, reason: "STATEMENT_REFUSED" }, "CONFLICT", "a"],
  ["a ticket that was refused for another cause", LATE, "NOT_JOINED", ""],
  ["a single call", { tickets: 1 }, "NOT_JOINED", ""],
  ["another transaction's lock", { reason: "CONFLICT" }, "CONFLICT", ""],
  ["a restart", { reason: "BRANCH_LOST" }, "BRANCH_LOST", ""],
  ["a failure without the request", { failed: "it threw." }, "NOT_JOINED", ""],
  ["an attempt that shares already", { call: { shared: ["a"] } }, "NOT_JOINED", ""],
] as const)("the abort and the next attempt after %s", async ([, given, reason, shared]) => {
  const stage = new Stage();
  expect([await ask(stage, given), await sharedIn(stage, RETRY)]).toEqual([reason, shared]);
});

test("only the latest requests are remembered", async () => {
  const stage = new Stage();
  const open = stage.begin();
  const cause = { reason: "NOT_JOINED", detail: "", participant: "a@1" } as const;
  for (let began = 1; began <= 4_097; began += 1)
    stage.interactive.tickets.sharing.request({ ...open, began }, cause, "a");
  expect([await sharedIn(stage, { since: 1 }), await sharedIn(stage, { since: 2 })]).toEqual(["", "a"]);
});
