/** The signature that release 55c67ae gave a table in a branch's redo. */

import { createHash } from "node:crypto";

/** A row of `PRAGMA table_xinfo`. */
export interface ColumnInfo {
  readonly name: string;
  readonly type: string;
  readonly pk: number;
  readonly hidden: number;
}

/** A branch keeps this signature if its table was altered before the migration, and fits again when that is undone. */
export function earlierSignature(columns: readonly ColumnInfo[], withoutRowid: boolean, strict: boolean): string {
  return digest([columns.map(({ name, type, pk, hidden }) => [name, type, pk, hidden]), withoutRowid, strict], 22);
}

export function digest(value: unknown, length: number): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("base64").slice(0, length);
}
