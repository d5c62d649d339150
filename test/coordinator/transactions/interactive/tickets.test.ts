/** The life of a ticket: given, joined, left, returned or failed, and what the commit needs (protocols §A.18). */

import { expect, test } from "vitest";
import {
  ACCIDENT,
  hashOfTicket,
  packResults,
  ticketOperation,
  unpackResults,
} from "../../../../runtime/base/values/index.ts";
import type { LeaveRequest } from "../../../../runtime/api/index.ts";
import { Stage } from "../../stage/stage.ts";
import { COMMITTED, IDLE_MS, sender, sql } from "../../stage/values.ts";

const BOB = sender("bob");
const notJoined = (text: string) => ({
  answer: { outcome: "aborted", reason: "NOT_JOINED", detail: expect.stringContaining(text), participant: "a" },
});
const leave = (stage: Stage, ticket: string, more: Partial<LeaveRequest> = {}, by = BOB) =>
  stage.settled(stage.calls.parties.leave(by, { ticket, failed: "", ...more }));
const giveBack = (stage: Stage, ticket: string) => leave(stage, ticket, { unused: true }, sender("ann"));
const releases = (stage: Stage) =>
  stage.sent.filter(({ operations: [first] }) => first?.kind === "ticket" && first.act === "release");

function setUp(joinsInSql = false) {
  const stage = new Stage();
  stage.a.joinsInSql(joinsInSql);
  return { stage, open: stage.begin() };
}

test("a ticket is the one value in the column `ticket`", async () => {
  const { stage, open } = setUp();
  const { result } = (await stage.work(open, ticketOperation())) as { result: Uint8Array };
  const rows = [[expect.stringContaining(`${open.id}~`)]];
  expect(unpackResults(result)).toMatchObject([{ rowsAffected: 1, columns: ["ticket"], rows }]);
});

test("tickets are numbered at each participant, and one that nobody has joined with aborts the commit", async () => {
  const { stage, open } = setUp();
  for (const participant of ["b", "b", "a"]) await leave(stage, await stage.joined(open, "bob", participant));
  await stage.ticket(open);
  expect(await stage.commit(open)).toMatchObject(notJoined("a: Nobody joined with ticket 2."));
});

test("a ticket that can be joined in SQL is left to its participant's vote", async () => {
  const { stage, open } = setUp(true);
  await stage.ticket(open);
  expect(await stage.commit(open)).toMatchObject({ answer: COMMITTED });
});

test.for([
  ["no result", []],
  ["no row", [{ rowsAffected: 0, columns: [], rows: [] }]],
] as const)("a participant that answers with %s takes no join in SQL", async ([, results]) => {
  const { stage, open } = setUp();
  stage.a.answersTickets(packResults(results));
  await stage.ticket(open);
  expect(await stage.commit(open)).toMatchObject(notJoined("Nobody joined"));
});

test.for([false, true])("a holder that has not left aborts the commit; joins in SQL: %s", async (joinsInSql) => {
  const { stage, open } = setUp(joinsInSql);
  await stage.joined(open);
  expect(await stage.commit(open)).toMatchObject(notJoined("ticket 1 has not left"));
});

test("a ticket that its participant has refused is not waited for", async () => {
  const { stage, open } = setUp();
  stage.a.failsWork("STATEMENT_REFUSED");
  await expect(stage.ticket(open)).rejects.toMatchObject({ reason: "OPERATION_FAILED" });
  expect(await stage.commit(open)).toMatchObject({ answer: COMMITTED });
});

test.for([false, true])("a second join aborts as a conflict; the first holder has left: %s", async (hasLeft) => {
  const { stage, open } = setUp();
  const ticket = await stage.joined(open);
  if (hasLeft) await leave(stage, ticket);
  expect(() => stage.calls.parties.join(BOB, ticket)).toThrow("joined before");
  await stage.pass();
  expect(stage.aborts).toMatchObject([{ reason: "CONFLICT", detail: expect.stringMatching(/^a: .*joined twice/) }]);
});

test("accidents abort three attempts as conflicts, and count for no other transaction", async () => {
  const stage = new Stage();
  const reasonAfter = async (failed: string, since = 0) => {
    const open = stage.begin({ since });
    await leave(stage, await stage.joined(open), { failed });
    await stage.pass();
    return { began: open.began, ...stage.aborts.at(-1) };
  };
  const first = await reasonAfter(`${ACCIDENT} It died.`);
  const later = [];
  for (const failed of ["CONFLICT", ...Array(3).fill(`${ACCIDENT} It died.`), "CONFLICT"])
    later.push((await reasonAfter(failed, first.began)).reason);
  expect([first, later]).toMatchObject([
    { reason: "CONFLICT", detail: "a: The call with its ticket failed: It died." },
    ["CONFLICT", "CONFLICT", "CONFLICT", "NOT_JOINED", "CONFLICT"],
  ]);
  expect((await reasonAfter(`${ACCIDENT} It died.`)).reason).toBe("CONFLICT");
});

test("a participant's report of a second join counts as an accident, and its other conflicts do not", async () => {
  const stage = new Stage();
  const { began } = stage.begin();
  const details = [...Array(4).fill(`${ACCIDENT} Twice.`), "Locked."];
  const tickets: string[] = [];
  for (const _ of details) tickets.push(await stage.joined(stage.begin({ since: began })));
  const abortAfter = async (detail: string) => {
    stage.a.losesBranch("CONFLICT", detail);
    await leave(stage, tickets.pop()!, { failed: "It answered 500: TICKET_REFUSED" });
    await stage.pass();
    return `${stage.aborts.at(-1)?.reason} ${stage.aborts.at(-1)?.detail}`;
  };
  const aborts = [];
  for (const detail of details) aborts.push(await abortAfter(detail));
  expect(aborts).toEqual([...Array(3).fill("CONFLICT a: Twice."), "NOT_JOINED a: Twice.", "CONFLICT Locked."]);
});

test("a join and a leave each start the idle timeout anew", async () => {
  const { stage, open } = setUp();
  const ticket = await stage.ticket(open);
  await stage.pass(IDLE_MS - 1);
  stage.calls.parties.join(BOB, ticket);
  await stage.pass(IDLE_MS - 1);
  await leave(stage, ticket);
  await stage.pass(IDLE_MS - 1);
  expect(stage.aborts).toEqual([]);
});

test.for([
  [true, true, 1],
  [true, false, 0],
  [false, true, 0],
] as const)(
  "joins in SQL: %s, has worked: %s; two leaves release the ticket %i times",
  async ([inSql, works, count]) => {
    const { stage, open } = setUp(inSql);
    const ticket = await stage.joined(open);
    if (works) await stage.work(open, sql("UPDATE"), { ticket }, BOB);
    expect([await leave(stage, ticket), await leave(stage, ticket)]).toEqual([null, null]);
    const release = { to: "a@1", caller: "ann", operations: [{ hash: hashOfTicket(ticket) }] };
    expect(releases(stage)).toMatchObject(Array.from({ length: count }, () => release));
    expect(await stage.commit(open)).toMatchObject({ answer: COMMITTED });
  },
);

test.for([false, true])("an unused ticket is returned, and released if it joins in SQL: %s", async (joinsInSql) => {
  const { stage, open } = setUp(joinsInSql);
  expect(await giveBack(stage, await stage.ticket(open))).toBeNull();
  expect(releases(stage)).toHaveLength(Number(joinsInSql));
  expect(await stage.commit(open)).toMatchObject({ answer: COMMITTED });
});

test.for(["leaves", "returns"])("who %s a ticket is told if its release aborts", async (how) => {
  const { stage, open } = setUp(true);
  const ticket = await (how === "leaves" ? stage.joined(open) : stage.ticket(open));
  if (how === "leaves") await stage.work(open, sql("UPDATE"), { ticket }, BOB);
  stage.a.losesBranch("BRANCH_LOST");
  expect(await (how === "leaves" ? leave : giveBack)(stage, ticket)).toMatchObject({ reason: "BRANCH_LOST" });
});

test.for([false, true])("a holder's failure aborts, whatever it says of `unused`: %s", async (unused) => {
  const { stage, open } = setUp();
  const ticket = await stage.joined(open);
  const cause = { reason: "NOT_JOINED", detail: "a: The call with its ticket failed: no stock" };
  expect(await leave(stage, ticket, { failed: "no stock", unused })).toEqual({ kind: "aborted", ...cause });
  expect(stage.aborts).toEqual([cause]);
});

test("a failure is stored without the ticket's secret, and with at most 600 characters", async () => {
  const { stage, open } = setUp();
  const ticket = await stage.ticket(open);
  await stage.work(open, ticketOperation(`${ticket} ${"x".repeat(700)}`));
  const failure = `${open.id}~… `.padEnd(600, "x");
  expect(stage.sent.at(-1)).toMatchObject({ to: "a@1", caller: "ann", operations: [{ act: "fail", failure }] });
  expect(stage.aborts).toMatchObject([{ detail: `a: The call with its ticket failed: ${failure}` }]);
});

test.for([true, false])("a failure names its participant's last ticket only if it was joined: %s", async (isJoined) => {
  const { stage, open } = setUp();
  await stage.joined(open);
  const last = await (isJoined ? stage.joined(open) : stage.ticket(open));
  await stage.joined(open, "bob", "b");
  await stage.work(open, ticketOperation("500"));
  expect(stage.sent.at(-1)?.operations).toMatchObject([{ act: "fail", hash: isJoined ? hashOfTicket(last) : "" }]);
});

test("a reported conflict aborts as one, without a question to the participant", async () => {
  const { stage, open } = setUp();
  expect(await stage.work(open, ticketOperation("CONFLICT 40001"))).toMatchObject({ reason: "CONFLICT" });
  expect([stage.sent, stage.aborts]).toMatchObject([
    [],
    [{ reason: "CONFLICT", detail: expect.stringMatching(/^a: /) }],
  ]);
});

test.for([
  ["knows why, its reason counts", "losesBranch", "CONFLICT"],
  ["refuses the question, the transaction still aborts", "failsWork", "NOT_JOINED"],
] as const)("if the participant of a failed call %s", async ([, script, reason]) => {
  const { stage, open } = setUp();
  stage.a[script]("CONFLICT");
  expect(await stage.work(open, ticketOperation("500"))).toMatchObject({ kind: "aborted", reason });
  expect(stage.aborts).toMatchObject([{ reason }]);
});

test("a transaction that has ended is not aborted again", async () => {
  const { stage, open } = setUp();
  await stage.commit(open);
  await stage.interactive.tickets.fail(open, { participant: "a@1", giver: "ann" }, "CONFLICT");
  expect(stage.aborts).toEqual([]);
});

test("no commit may begin once a call has failed, though its participant is still asked why", async () => {
  const { stage, open } = setUp();
  const { tickets } = stage.interactive;
  expect(tickets.whyUnfinished(open)).toBeNull();
  stage.a.neverWorks();
  const failing = stage.startWork(open, ticketOperation("it answered 500."));
  const cause = { reason: "NOT_JOINED", detail: "a: The call with its ticket failed: it answered 500." };
  expect(tickets.whyUnfinished(open)).toEqual({ ...cause, participant: "a@1" });
  stage.a.works();
  await stage.catchUp();
  expect(await stage.settled(failing)).toEqual({ kind: "aborted", ...cause });
});

test("a ticket is either returned or joined", async () => {
  const { stage, open } = setUp();
  const [returned, joined] = [await stage.ticket(open, "b"), await stage.joined(open)];
  expect([await giveBack(stage, returned), await giveBack(stage, returned)]).toEqual([null, null]);
  expect(() => stage.calls.parties.join(BOB, returned)).toThrow("returned this ticket");
  await expect(leave(stage, returned, {}, sender(""))).rejects.toThrow("Nobody has joined");
  await expect(giveBack(stage, joined)).rejects.toThrow("can't be returned");
  expect(await stage.commit(open)).toMatchObject(notJoined("has not left"));
});
