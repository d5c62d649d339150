/**
 * The private shape of the queries of Prisma's adapters for PostgreSQL and MySQL. `enlist` is given only the pool, so the shape
 * can't be checked at start-up. It is checked on the first write that passes `prismaExtension`.
 */

import { memberAt, warnOfUntested } from "./members.ts";

export const WITHOUT_EXTENSION =
  "Prisma is used without prismaExtension, so it could mix the statements of several requests. Use only the client that prisma.$extends(prismaExtension) returns.";

/** For each request, whether any query that it sent during an operation of Prisma had that shape. */
const recognised = new WeakMap<object, boolean>();

/** The adapter does not name itself in its queries. */
export function isOfPrisma(config: string | object): boolean {
  const keys = typeof config === "string" ? "" : Object.keys(config).join();
  if (keys === "sql,rowsAsArray,dateStrings,autoJsonMap,jsonStrings,bitOneIsBoolean,typeCast") return true;
  if (!/^(name,)?text,values,rowMode,types$/.test(keys)) return false;
  return /["'`]text["'`]\s*&&|["'`]text["'`]\s*===?\s*\w+\s*&&/.test(String(memberAt(config, "types.getTypeParser")));
}

export function noteQueryOfOperation(request: object, config: string | object): void {
  if (recognised.get(request) !== true) recognised.set(request, isOfPrisma(config));
}

/** To be called after an operation that has certainly sent a query. */
export function checkRecognised(request: object): void {
  if (recognised.get(request) === false) warnOfUntested("@prisma/adapter-pg", "a client without prismaExtension");
}
