/** Who may act in an open transaction, and under whose name the work runs (docs/reference/tickets.md). */

import { expect, test } from "vitest";
import type { Sender } from "../../../../coordinator/transactions/calls.ts";
import { newTicket, packResults, ticketOperation } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { EARLIER_ID, FOREIGN_ID, RESULT, sender, sql, UPDATE } from "../../stage/values.ts";

const [ANN, BOB, EVE] = [sender("ann"), sender("bob"), sender("eve")];
const REFUSED = { reason: "CALLER_REFUSED" };

test.for<[string, Sender, boolean]>([
  ["its caller", ANN, true],
  ["another caller", EVE, false],
  ["the participant, for its caller", sender("pa", { askedBy: "ann", nodes: ["b", "a@1"] }), true],
  ["the participant, for another caller", sender("pa", { askedBy: "eve", nodes: ["a"] }), false],
  ["the participant, for itself", sender("pa", { nodes: ["a"] }), false],
  ["another participant, for its caller", sender("pb", { askedBy: "ann", nodes: ["b"] }), false],
  ["a participant with its caller's name, for another", sender("ann", { askedBy: "eve", nodes: ["a"] }), false],
])("whether a transaction takes work from %s", async ([, by, isTaken]) => {
  const stage = new Stage();
  const told = await stage.work(stage.begin(), UPDATE, {}, by).catch((thrown: unknown) => thrown);
  expect(told).toMatchObject(isTaken ? { kind: "done" } : REFUSED);
  expect(stage.sent.map(({ caller }) => caller)).toEqual(isTaken ? ["ann"] : []);
});

test("a holder works under its own name, and can't commit", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" });
  const ticket = await stage.ticket(open);
  expect(stage.calls.parties.join(BOB, ticket)).toEqual({ transaction: open.id, participant: "a" });
  expect(await stage.work(open, UPDATE, { ticket }, BOB)).toEqual({ kind: "done", result: RESULT });
  await stage.work(open, ticketOperation(), { ticket, participant: "b" }, BOB);
  expect(stage.sent.map(({ caller }) => caller)).toEqual(["ann", "bob", "bob"]);
  await expect(stage.commit(open, {}, BOB)).rejects.toMatchObject(REFUSED);
  await expect(stage.work(open, UPDATE, { ticket, last: true }, BOB)).rejects.toThrow("can begin its commit");
});

test("only the caller who has joined with a ticket works or leaves with it, and only the owner returns one", async () => {
  const stage = new Stage();
  const open = stage.begin();
  const ticket = await stage.joined(open);
  await expect(stage.work(open, UPDATE, { ticket }, EVE)).rejects.toMatchObject(REFUSED);
  await expect(stage.calls.parties.leave(EVE, { ticket, failed: "" })).rejects.toMatchObject(REFUSED);
  const unused = { ticket: await stage.ticket(open), failed: "", unused: true };
  await expect(stage.calls.parties.leave(BOB, unused)).rejects.toMatchObject(REFUSED);
});

test("a ticket takes work only between its join and its leave, and only in its own transaction", async () => {
  const stage = new Stage();
  const [open, other] = [stage.begin(), stage.begin()];
  const ticket = await stage.ticket(open);
  await expect(stage.work(open, UPDATE, { ticket }, BOB)).rejects.toThrow("has not joined");
  await expect(stage.calls.parties.leave(BOB, { ticket, failed: "" })).rejects.toThrow("Nobody has joined");
  stage.calls.parties.join(BOB, ticket);
  await expect(stage.work(other, UPDATE, { ticket }, BOB)).rejects.toThrow(`not for ${other.id}`);
  await stage.calls.parties.leave(BOB, { ticket, failed: "" });
  await expect(stage.work(open, UPDATE, { ticket }, BOB)).rejects.toThrow("has left");
});

test("no two tickets share any half of their secrets", () => {
  const secrets = Array.from({ length: 1_000 }, () => Buffer.from(newTicket("").slice(1), "base64url").toString("hex"));
  expect(new Set(secrets.flatMap((secret) => secret.match(/.{16}/g))).size).toBe(2_000);
});

test("nobody joins with a ticket that was not given, or whose transaction is not open", () => {
  const stage = new Stage();
  expect(() => stage.calls.parties.join(BOB, newTicket(stage.begin().id))).toThrow("no such ticket");
  expect(() => stage.calls.parties.join(BOB, newTicket(EARLIER_ID))).toThrow("is not open");
});

test("a join or a leave at another coordinator is refused as such", async () => {
  const stage = new Stage();
  const ticket = newTicket(FOREIGN_ID);
  expect(() => stage.calls.parties.join(BOB, ticket)).toThrow("belongs to the coordinator D");
  await expect(stage.calls.parties.leave(BOB, { ticket, failed: "" })).rejects.toMatchObject({
    reason: "NOT_MINE",
  });
});

test.for([
  ["aborted", "2pc", { reason: "CONSTRAINT", detail: "why" }],
  ["aborting", "2pc-presumed-nothing", { reason: "CANCELLED", detail: "" }],
] as const)("a holder that leaves a transaction that is %s is told why", async ([state, protocol, cause]) => {
  const stage = new Stage();
  stage.a.votesNo("CONSTRAINT");
  stage.b.neverAcknowledges();
  const { id } = stage.submit({ protocol });
  await stage.pass();
  expect(await stage.status({ id })).toMatchObject({ state });
  const leaving = stage.calls.parties.leave(BOB, { ticket: newTicket(id), failed: "" });
  expect(await stage.settled(leaving)).toEqual({ kind: "aborted", ...cause });
});

test("a holder can't leave a transaction that has committed", async () => {
  const stage = new Stage();
  const open = stage.begin();
  await stage.commit(open);
  const leaving = stage.calls.parties.leave(BOB, { ticket: newTicket(open.id), failed: "" });
  await expect(stage.settled(leaving)).rejects.toMatchObject({ reason: "TICKET_REFUSED" });
});

test("any request of a holder after the abort is told the abort", async () => {
  const stage = new Stage();
  const open = stage.begin();
  const ticket = await stage.joined(open);
  await stage.abort(open);
  for (const operation of [UPDATE, sql("SELECT", { native: "query" }), ticketOperation()])
    for (const last of operation === UPDATE ? [false, true] : [false])
      expect(await stage.work(open, operation, { ticket, last }, BOB)).toMatchObject({ kind: "aborted" });
});

test("a ticket is asked for in a call of its own, which is not the last work", async () => {
  const stage = new Stage();
  const open = stage.begin({ initiator: "a" });
  for (const more of [{ last: true }, { operations: [UPDATE, ticketOperation()] }])
    await expect(stage.work(open, ticketOperation(), more)).rejects.toThrow("a call of its own");
  for (const operations of [[UPDATE, UPDATE], []])
    expect(await stage.work(open, UPDATE, { operations })).toMatchObject({ kind: "done" });
});

/** A transaction in whose branch at `a` bob has changed the role. */
async function withRole(stage: Stage, more: Parameters<typeof sql>[1] = {}) {
  const open = stage.begin({ initiator: "a" });
  const ticket = await stage.joined(open);
  await stage.work(open, sql("SET LOCAL ROLE bob", more), { ticket }, BOB);
  await stage.settled(stage.calls.parties.leave(BOB, { ticket, failed: "" }));
  return open;
}

test.for([false, true])("work under a holder's setting aborts, in that branch only; last: %s", async (last) => {
  const stage = new Stage();
  const open = await withRole(stage);
  expect(await stage.work(open, UPDATE, { participant: "b" })).toMatchObject({ kind: "done" });
  expect(await stage.work(open, UPDATE, { last })).toMatchObject({ kind: "aborted", reason: "STATEMENT_REFUSED" });
  expect(stage.aborts).toMatchObject([{ reason: "STATEMENT_REFUSED", detail: expect.stringMatching(/^a: /) }]);
  expect(stage.prepares).toEqual([]);
});

test("work that loses its branch is told that reason, and is not judged", async () => {
  const stage = new Stage();
  const open = await withRole(stage);
  stage.a.losesBranch("CONFLICT");
  expect(await stage.work(open, UPDATE)).toMatchObject({ kind: "aborted", reason: "CONFLICT" });
});

test.for([
  ["has run", "query", [], "aborted"],
  ["was only described", "prepare", [], "done"],
  ["has failed", "query", ["nemcon.error.1"], "done"],
] as const)("whether a native statement counts that %s", async ([, native, columns, kind]) => {
  const stage = new Stage();
  stage.a.works(packResults([{ rowsAffected: 0, columns, rows: [] }]));
  expect(await stage.work(await withRole(stage, { native }), UPDATE)).toMatchObject({ kind });
});

const CALL = { kind: "call", name: "reserve", arguments: {} } as const;
const MESSAGE = { kind: "message", topic: "t", key: "", body: "1", delayMs: 0 } as const;

test.for([
  ["a statement", [MESSAGE, UPDATE], "aborted"],
  ["a defined operation", [CALL], "aborted"],
  ["only a message", [MESSAGE], "done"],
] as const)("the caller's rollback over a holder that has sent %s", async ([, operations, kind]) => {
  const stage = new Stage();
  const open = stage.begin();
  const ticket = await stage.joined(open);
  await stage.work(open, sql("SAVEPOINT s"));
  await stage.work(open, UPDATE, { ticket, operations }, BOB);
  // The holder's work in another branch does not make this one forgotten.
  await stage.work(open, UPDATE, { ticket, participant: "b" }, BOB);
  expect(await stage.work(open, sql("ROLLBACK TO s"))).toMatchObject({ kind });
});

test("statements are not judged in a branch in which only the caller has worked", async () => {
  const stage = new Stage();
  expect(await stage.work(stage.begin(), sql("ROLLBACK TO unknown"))).toMatchObject({ kind: "done" });
});

test("a holder is told for how long its transaction may still stay open", async () => {
  const stage = new Stage();
  const ticket = await stage.ticket(stage.begin({ openMs: 300 }));
  await stage.pass(100);
  expect(stage.calls.parties.join(BOB, ticket).leftMs).toBe(200);
});
