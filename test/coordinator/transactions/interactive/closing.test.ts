/** What a coordinator tells participants of closing parts (protocols §A.23). Only `a` says that it can wait for them. */

import { expect, test } from "vitest";
import {
  hashOfTicket,
  isClosingWork,
  packResults,
  ticketAnswer,
  ticketOperation,
} from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { COMMITTED, sender } from "../../stage/values.ts";

async function setUp() {
  const stage = new Stage();
  stage.a.answersTickets(packResults([ticketAnswer(true, true)]));
  stage.b.answersTickets(packResults([{ rowsAffected: 1, columns: ["joinsInSql"], rows: [[1n]] }]));
  const open = stage.begin();
  const tickets = { a: await stage.ticket(open, "a"), b: await stage.ticket(open, "b") };
  return { stage, open, tickets, laterWork: () => stage.sent.slice(2).map(({ operations }) => operations) };
}

test.each([
  [true, [true, false]],
  [false, [false, false]],
])("a commit with isClosing %s asks for these votes with the heading: %j", async (isClosing, headings) => {
  const { stage, open } = await setUp();
  const request = { transaction: open.id, timeoutMs: 0, value: "", isClosing };
  expect(await stage.settled(stage.calls.commit(sender("ann"), request))).toMatchObject({ answer: COMMITTED });
  const works = stage.messages.flatMap(({ body }) => (body.kind === "prepare" ? [body.work] : []));
  expect(works.map((work) => work !== null && isClosingWork(work))).toEqual(headings);
});

test("a ticket after a closing part is given once that part's participant has answered", async () => {
  const { stage, open, tickets, laterWork } = await setUp();
  await stage.work(open, ticketOperation("", tickets.a), { participant: "b" });
  expect(laterWork()).toMatchObject([[{ act: "await", hash: hashOfTicket(tickets.a) }], [{ act: "give" }]]);
});

test("no ticket is given if that wait fails", async () => {
  const { stage, open, tickets, laterWork } = await setUp();
  stage.a.losesBranch("NOT_JOINED");
  const given = await stage.work(open, ticketOperation("", tickets.a), { participant: "b" });
  expect(given).toMatchObject({ kind: "aborted", reason: "NOT_JOINED" });
  expect(laterWork()).toHaveLength(1);
});

test("no participant is asked to wait that has not said that it can", async () => {
  const { stage, open, tickets, laterWork } = await setUp();
  for (const ticket of [tickets.b, "no ticket"])
    await expect(stage.work(open, ticketOperation("", ticket))).rejects.toThrow("no such ticket");
  expect(laterWork()).toEqual([]);
});
