/** The tickets of an open transaction, while its participant has yet to answer. */

import { expect, test } from "vitest";
import type { ExecutedWork, Session } from "../../../coordinator/transactions/sessions.ts";
import { Tickets } from "../../../coordinator/transactions/tickets.ts";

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
