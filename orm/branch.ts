/** What the drivers for SQLite participants share. They send an ORM's statements to a branch, `tx.on(name)`. */

import { NemconError } from "../runtime/errors/index.ts";
import type { Parameters, Result, Value } from "../runtime/values/index.ts";

/** `tx.on(name)`. */
export interface OrmBranch {
  sql(statement: string, parameters?: Parameters): Promise<Result>;
}

/** @throws NemconError INVALID_REQUEST */
export function checkBranch(branch: OrmBranch): void {
  if (typeof (branch as Partial<OrmBranch> | undefined)?.sql !== "function")
    throw new NemconError("INVALID_REQUEST", "An ORM runs at one participant of a transaction: pass tx.on(name).");
}

/** ORMs expect bytes as SQLite's drivers give them. */
export function withBuffers(row: readonly Value[]): Value[] {
  return row.map((value) => (value instanceof Uint8Array ? Buffer.from(value) : value));
}

export function noOwnTransaction(method: string): NemconError {
  return new NemconError(
    "INVALID_REQUEST",
    `${method} is refused: these statements are already in nemcon's transaction. Run them without it.`,
  );
}
