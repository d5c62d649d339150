/** A service that joins with a ticket, on a connection of its own, with PostgreSQL's plain client. */

import { Client } from "pg";
import { onTestFinished } from "vitest";

export async function callee(url: string) {
  const db = new Client(url).on("error", () => undefined);
  await db.connect();
  onTestFinished(() => db.end());
  const join = async (ticket: string | null, begin = "BEGIN"): Promise<string> => {
    await db.query(begin);
    return (await db.query<{ last: string }>("SELECT nemcon.join($1) AS last", [ticket])).rows[0]?.last ?? "";
  };
  /** The calls of one transaction change different accounts. */
  const add = (amount: number, id = 1) =>
    db.query(
      "UPDATE account SET balance = balance + $1 WHERE id = $2 AND set_config('nemcon.independent_calls', 'on', true) = 'on'",
      [amount, id],
    );
  /** The whole handler, as an ORM runs it. */
  const adds =
    (amount: number, id = 1) =>
    async (ticket: string | null) => {
      try {
        const last = await join(ticket);
        await add(amount, id);
        await db.query(last);
        await db.query("COMMIT");
      } catch (error) {
        await db.query("ROLLBACK");
        throw error;
      }
    };
  return { db, join, add, adds };
}
