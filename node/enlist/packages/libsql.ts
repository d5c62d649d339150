/** Recognizes `@libsql/client` by its public methods, so that the refusal can name what works in its place. */

import { propertyOf } from "../properties.ts";

export const NO_LIBSQL =
  "@libsql/client can't join a transaction, and a remote libSQL database can't be a participant. For a local file, replace it with better-sqlite3: " +
  'call enlistSqlite({ client, participant, open: () => new Database("shop.db") }), and give the result to drizzleDatabase, kyselyDialect or prismaAdapter (docs/use/orms.md#on-sqlite).';

/** Whether the value is a client of libSQL, or Drizzle over one. */
export function isLibsql(value: unknown): boolean {
  const client = propertyOf(value, "$client") ?? value;
  return ["execute", "executeMultiple", "batch"].every((name) => typeof propertyOf(client, name) === "function");
}
