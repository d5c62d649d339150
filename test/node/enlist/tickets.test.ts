/** What `nemcon/orm` makes of the header Nemcon-Ticket, and of PostgreSQL's refusals. */

import { expect, test } from "vitest";
import { asRefusal, ticketIn } from "../../../node/enlist/tickets.ts";

const ticket = `c.1~${"s".repeat(22)}`;
const refused = expect.objectContaining({ reason: "TICKET_REFUSED" }) as Error;

test.for([[ticket], [[ticket]]] as const)("the header %j is a ticket", ([header]) => {
  expect(ticketIn(header, true)).toBe(ticket);
});

test.for([[null], [undefined], [[]]] as const)("%j is no ticket, and is refused if one is required", ([header]) => {
  expect(ticketIn(header, false)).toBeNull();
  expect(() => ticketIn(header, true)).toThrow(refused);
});

test.for([[""], ["undefined"], [`${ticket}, ${ticket}`], [[ticket, ticket]], [7 as never]] as const)(
  "the header %j is refused, and never taken for a missing one",
  ([header]) => expect(() => ticketIn(header, false)).toThrow(refused),
);

test("the server's refusal is found where each ORM keeps it, and loses the statement before it", () => {
  const own = { code: "NC001", message: `SELECT\n'${ticket}' - nemcon: used` };
  for (const thrown of [
    own,
    { cause: own },
    { parent: own },
    { code: "P2010", meta: { driverAdapterError: { cause: own } } },
  ])
    expect(asRefusal(thrown)).toMatchObject({ reason: "TICKET_REFUSED", message: "nemcon: used" });
  expect(String(asRefusal({ code: "3F000" }))).toContain("has no participant");
  const circle: Record<string, unknown> = { code: "40001" };
  circle["cause"] = circle;
  for (const thrown of [null, "text", circle, { code: 42_883 }]) expect(asRefusal(thrown)).toBe(thrown);
});
