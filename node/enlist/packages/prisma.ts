/**
 * The private shape of the queries of Prisma's adapters for PostgreSQL and MySQL. `enlist` is given only the pool, so the shape
 * can't be checked at start-up. It is checked on the first write that passes `prismaExtension`.
 */

import { memberAt, warnOfUntested } from "./members.ts";

export const WITHOUT_EXTENSION =
  "Prisma is used without prismaExtension, so it could mix the statements of several requests. Use only the client that prisma.$extends(prismaExtension) returns.";

type Adapter = "@prisma/adapter-pg" | "@prisma/adapter-mariadb";

/** For each request that has sent a query during an operation of Prisma: its adapter; null: a query had that shape. */
const unrecognised = new WeakMap<object, Adapter | null>();

/** The adapter does not name itself in its queries. */
export function isOfPrisma(config: string | object): boolean {
  const keys = typeof config === "string" ? "" : Object.keys(config).join();
  if (keys === "sql,rowsAsArray,dateStrings,autoJsonMap,jsonStrings,bitOneIsBoolean,typeCast") return true;
  if (!/^(name,)?text,values,rowMode,types$/.test(keys)) return false;
  return /["'`]text["'`]\s*&&|["'`]text["'`]\s*===?\s*\w+\s*&&/.test(String(memberAt(config, "types.getTypeParser")));
}

export function noteQueryOfOperation(request: object, config: string | object, adapter: Adapter): void {
  if (unrecognised.get(request) !== null) unrecognised.set(request, isOfPrisma(config) ? null : adapter);
}

/** To be called after an operation that has certainly sent a query. */
export function checkRecognised(request: object): void {
  const adapter = unrecognised.get(request) ?? null;
  if (adapter !== null) warnOfUntested(adapter, "a client without prismaExtension");
}
