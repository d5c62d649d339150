/** A service's connection to MySQL, which joins as docs/internals/packages.md says, without a package. */

import { createConnection } from "mariadb";

export type XaHolder = Awaited<ReturnType<typeof xaHolder>>;
export type TicketRow = Record<"state" | "first" | "last" | "abandon" | "outcome" | "unsafe_tables", string>;

export async function xaHolder(url: string) {
  const db = await createConnection(
    `${url.replace(/^\w+/, "mariadb")}?allowPublicKeyRetrieval=true&connectTimeout=60000`,
  );
  db.on("error", () => undefined);
  const sql = async (...texts: readonly string[]): Promise<string[][]> => {
    let rows: unknown = [];
    for (const text of texts) rows = await db.query({ sql: text, rowsAsArray: true });
    return Array.isArray(rows) ? rows.map((row: unknown[]) => row.map(String)) : [];
  };
  const read = async (ticket: string): Promise<TicketRow | undefined> =>
    (await db.query<TicketRow[]>("SELECT * FROM nemcon_tickets WHERE hash = SHA2(?, 256)", [ticket]))[0];
  const run = (list: string) => sql(...list.split("; "));
  const join = async (ticket: string): Promise<TicketRow> => {
    const row = (await read(ticket))!;
    await run(row.first);
    return row;
  };
  /** Runs a whole part. After a failure the connection may be closed. */
  const part = async (ticket: string, ...work: readonly string[]): Promise<TicketRow> => {
    const row = (await read(ticket))!;
    try {
      await sql(...row.first.split("; "), ...work, ...row.last.split("; "));
      return row;
    } catch (error) {
      await run(row.abandon).catch(() => db.destroy());
      throw error;
    }
  };
  return { sql, read, run, join, part, close: () => db.destroy() };
}
