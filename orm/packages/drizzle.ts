/** The private members of Drizzle. */

import { senderAt } from "./members.ts";

/** @returns the client of node-postgres, which has `query`, or that of Postgres.js, which has `unsafe` */
export function clientOf(transaction: unknown): unknown {
  return senderAt("drizzle-orm", transaction, "session.client", "query", "unsafe");
}

/** What `execute` asks of the tag `sql`, which only an import of Drizzle would give. */
export function boundQuery(sql: string, value: string): object {
  return { getSQL: () => ({ toQuery: () => ({ sql, params: [value] }) }) };
}
