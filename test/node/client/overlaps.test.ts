/** Which PREPAREs a caller lets overlap (protocols §A.23). */

import { expect, test } from "vitest";
import { Overlaps } from "../../../node/client/overlaps.ts";

const ticketOf = (ticket: string, awaitsClosing = true) => ({ participant: ticket[0]!, ticket, awaitsClosing });

/** Each ticket's first letter is its participant. The last one that was brought is the last one here. */
function afterSending(brought: ReturnType<typeof ticketOf>[], requested: string[] = []): Overlaps {
  const overlaps = new Overlaps(brought);
  for (const ticket of requested) overlaps.noteSent({ participant: ticket[0]!, ticket }, false);
  for (const each of brought) overlaps.noteSent(each, each === brought.at(-1));
  return overlaps;
}

test.each([
  ["the last brought ticket", [ticketOf("a"), ticketOf("b")], [], "b", "early"],
  ["an earlier one", [ticketOf("a"), ticketOf("b")], [], "a", "asked"],
  ["a second one of its participant", [ticketOf("b1"), ticketOf("b2")], [], "b2", "asked"],
  ["one beside a requested ticket of its participant", [ticketOf("b1")], ["b2"], "b1", "asked"],
  ["one whose participant can't wait", [ticketOf("a"), ticketOf("b", false)], [], "b", "asked"],
  ["an unknown one", [ticketOf("a")], [], "b", "asked"],
  ["one where no participant can wait", [ticketOf("b", false)], [], "b", undefined],
])("the callee of %s", (_, brought, requested, ticket, part) => {
  const overlaps = afterSending(brought, requested);
  expect([overlaps.askCallee(ticket), overlaps.isClosing]).toEqual([part, part === "early"]);
});

test("later tickets wait for the early part from its answer on, until one has waited", () => {
  const overlaps = afterSending([ticketOf("a"), ticketOf("b")]);
  overlaps.noteClosed("");
  overlaps.askCallee("b");
  for (const other of ["a", "unknown"]) overlaps.noteAnswer(other, true);
  expect(overlaps.closingTicket).toBe("");
  overlaps.noteAnswer("b", false);
  overlaps.noteClosed("");
  expect(overlaps.closingTicket).toBe("b");
  overlaps.noteClosed("b");
  expect(overlaps.closingTicket).toBe("");
});

test.each([
  ["all callees are alone", [ticketOf("a"), ticketOf("b")], ["c"], ["b", "c"], true],
  ["one has not answered", [ticketOf("a"), ticketOf("b")], ["c"], ["b"], false],
  ["its participant has another ticket", [ticketOf("a"), ticketOf("a2")], [], ["a2"], false],
  ["its participant can't wait", [ticketOf("a", false)], [], [], false],
  ["its ticket was requested", [], ["a"], [], false],
  ["its ticket is unknown", [], [], [], false],
])("the caller's own part, if %s", (_, brought, requested, alone, closes) => {
  const overlaps = afterSending(brought, requested);
  for (const ticket of alone) overlaps.noteAnswer(ticket, true);
  expect([overlaps.closeBesideCommit("a"), overlaps.isClosing]).toEqual([closes, closes]);
});

test.each([
  ["NOT_JOINED", "a", true, true],
  ["NOT_JOINED", "b", true, true],
  ["NOT_JOINED", "b", false, false],
  ["NOT_JOINED", "c", true, false],
  ["CONSTRAINT", "b", true, false],
] as const)(
  "%s at %s, where the early callee is alone: %s, may be retried: %s",
  (reason, participant, isAlone, retryable) => {
    const overlaps = afterSending([ticketOf("a"), ticketOf("b")]);
    overlaps.askCallee("b");
    overlaps.noteAnswer("b", isAlone);
    overlaps.closeBesideCommit("a");
    const outcome = {
      kind: "aborted",
      transaction: "t",
      reason,
      participant,
      detail: "why",
      retryable: false,
    } as const;
    const passing = { retryable, isUnavailable: true, detail: expect.stringMatching(/PREPARE.*why$/) };
    expect(overlaps.explained(outcome)).toEqual({ ...outcome, ...(retryable && passing) });
  },
);
