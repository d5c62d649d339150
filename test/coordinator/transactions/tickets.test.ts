/** The tickets of an open transaction, while its participant has yet to answer. */

import { expect, test } from "vitest";
import type { ExecutedWork, Session } from "../../../coordinator/transactions/sessions.ts";
import { Tickets } from "../../../coordinator/transactions/tickets.ts";
import { packResults, ticketAnswer, ticketsIn } from "../../../runtime/values/index.ts";

test("no commit may begin once a call has failed, though its participant is still asked why", async () => {
  const session = { id: "c.0001.00000001" } as Session;
  const asked = Promise.withResolvers<ExecutedWork>();
  const tickets = new Tickets({
    sessions: { get: () => session, touch: () => undefined },
    serviceOf: (node) => node,
    execute: () => asked.promise,
    abandon: () => undefined,
  });
  expect(tickets.whyUnfinished(session)).toBeNull();
  const failing = tickets.fail(session, { participant: "stock", giver: "" }, "it answered 500.");
  const cause = { reason: "NOT_JOINED", detail: "stock: The call with its ticket failed: it answered 500." };
  expect(tickets.whyUnfinished(session)).toEqual({ ...cause, participant: "stock" });
  asked.resolve({ kind: "done", result: new Uint8Array(0) });
  expect(await failing).toEqual({ kind: "aborted", ...cause });
});

test("a ticket is either returned or joined, and only a spare is returned whole", async () => {
  const session = { id: "c.0001.00000001", caller: "" } as Session;
  const tickets = new Tickets({
    sessions: { get: () => session, touch: () => undefined },
    serviceOf: (node) => node,
    execute: async () => ({ kind: "done", result: packResults([ticketAnswer(false)]) }),
    abandon: () => expect.unreachable(),
  });
  const given = await tickets.giveAll(session, ["a", "b"], 0);
  const [returned = "", joined = ""] = ticketsIn((given as { result: Uint8Array }).result);
  const takeBack = (text: string, isWhole = false) => tickets.takeBack(session, tickets.find(text).ticket, isWhole);
  expect([await takeBack(returned), await takeBack(returned)]).toEqual([null, null]);
  expect(() => tickets.join(returned, "")).toThrow("returned this ticket");
  await expect(tickets.leave(session, tickets.find(returned).ticket, "")).rejects.toThrow("Nobody has joined");
  tickets.join(joined, "");
  await expect(takeBack(joined)).rejects.toThrow("can't be returned");
  await expect(takeBack(returned, true)).rejects.toThrow("not begun as a spare");
  expect(tickets.whyUnfinished(session)).toMatchObject({ participant: "b" });
});
