/** What `nemcon/orm` makes of headers and arguments, before any ORM is involved. */

import { expect, test } from "vitest";
import {
  drizzleDriver,
  joinPg,
  joinTypeOrm,
  kyselyDialect,
  type TicketHeader,
  type TicketOptions,
} from "../../orm/index.ts";

const ticket = `c.1~${"s".repeat(22)}`;

/** @returns the statements and parameters that reach the database, or the reason of the error */
async function sent(header: TicketHeader, options?: TicketOptions): Promise<unknown[]> {
  const seen: unknown[] = [];
  const db = { query: async (sql: string, values: string[] = []) => (seen.push(sql, ...values), [{ last: "LAST" }]) };
  const source = { transaction: (body: unknown) => (body as (own: typeof db) => Promise<unknown>)(db) };
  await joinTypeOrm<typeof db, never, unknown>(source, header, (own) => own.query("WORK"), options).catch(
    (error: { reason: string }) => seen.push(error.reason),
  );
  return seen;
}

test.for([[ticket], [[ticket]]] as const)("the header %j is a ticket, and goes as a parameter", async ([header]) => {
  const join = "SELECT nemcon.join($1) AS last";
  expect(await sent(header, { required: true })).toEqual([join, ticket, "WORK", "LAST"]);
});

test.for([[null], [undefined], [[]]] as const)("%j is no ticket, and needs nothing of nemcon", async ([header]) => {
  expect([await sent(header), await sent(header, { required: true })]).toEqual([["WORK"], ["TICKET_REFUSED"]]);
});

test.for([[""], ["undefined"], [`${ticket}, ${ticket}`], [[ticket, ticket]], [7 as never]] as const)(
  "the header %j is refused, and never taken for a missing one",
  async ([header]) => expect(await sent(header)).toEqual(["TICKET_REFUSED"]),
);

test("wrong arguments are refused by name", async () => {
  const pool = { connect: () => Promise.reject(new Error("It has connected.")) };
  await expect(joinPg(pool, null, undefined as never)).rejects.toThrow("must be a function");
  await expect(joinPg(pool, null, () => 1, { isolationLevel: "sloppy" as never })).rejects.toThrow("isolationLevel");
  expect(() => drizzleDriver({} as never)).toThrow("tx.on(name)");
  expect(() => kyselyDialect({ sql: () => Promise.reject(new Error()) }, undefined as never)).toThrow("module kysely");
});
