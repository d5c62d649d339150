/** What `nemcon/orm` makes of headers and arguments, before any ORM is involved. */

import { expect, test } from "vitest";
import {
  drizzleDriver,
  joinPg,
  joinPrisma,
  joinTypeOrm,
  kyselyDialect,
  type TicketHeader,
  type TicketOptions,
} from "../../orm/index.ts";
import { JOINED } from "../../orm/other-parts.ts";
import { asRefusal } from "../../orm/join.ts";

/** As PostgreSQL answers for a transaction without earlier parts. */
const LAST = "LAST /* first part */";
const ticket = `c.1~${"s".repeat(22)}`;

/** @returns the statements and parameters that reach the database, or the reason of the error */
async function sent(header: TicketHeader, options?: TicketOptions): Promise<unknown[]> {
  const seen: unknown[] = [];
  const db = { query: async (sql: string, values: string[] = []) => (seen.push(sql, ...values), [{ last: LAST }]) };
  const source = { transaction: (body: unknown) => (body as (own: typeof db) => Promise<unknown>)(db) };
  await joinTypeOrm<typeof db, never, unknown>(source, header, (own) => own.query("WORK"), options).catch(
    (error: { reason: string }) => seen.push(error.reason),
  );
  return seen;
}

test.for([[ticket], [[ticket]]] as const)("the header %j is a ticket, and goes as a parameter", async ([header]) => {
  const join = `SELECT ${JOINED}`;
  expect(await sent(header, { required: true })).toEqual([join, ticket, "WORK", LAST]);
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

test("joinPrisma guards the raw methods, also of a nested transaction, and changes nothing on the client", async () => {
  const seen: unknown[] = [];
  const raw = async (sql: string) => (seen.push(sql), [{ last: LAST }]);
  class Prisma {
    readonly $queryRawUnsafe = raw;
    readonly $executeRawUnsafe = raw;
    readonly other = String;
    readonly [Symbol.dispose] = String;
    readonly $transaction = (body: (db: Prisma) => Promise<unknown>, options?: { timeout: number }) => (
      seen.push(options),
      body(this)
    );
  }
  const prisma = Object.seal(new Prisma());
  const work = async (db: Prisma) => (await db.$executeRawUnsafe("WORK"), [db.other("END"), db[Symbol.dispose]("END")]);
  expect(await joinPrisma(prisma, ticket, work, { timeout: 1, required: true })).toEqual(["END", "END"]);
  expect(seen.splice(0)).toEqual([{ timeout: 1 }, expect.stringContaining("nemcon.join"), "WORK", LAST]);
  const ending = joinPrisma(prisma, ticket, (db) =>
    db.$transaction((inner) => inner.$queryRawUnsafe("END")).catch(String),
  );
  await expect(ending).rejects.toThrow("END is refused");
  expect(seen).toEqual([undefined, expect.stringContaining("nemcon.join"), undefined]);
});
