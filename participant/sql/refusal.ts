/** The error by which any resource gives up a statement. */

import type { AbortReason } from "../../protocols/index.ts";

/** A statement that can't go on: thrown only within resources. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly reason: AbortReason;
  /** SQLite's extended code, or a server's SQLSTATE; empty: the database has not refused it. */
  readonly code: string;

  /** @param detail sentences for people: what, why, what to do */
  constructor(reason: AbortReason, detail: string, code = "") {
    super(detail);
    this.reason = reason;
    this.code = code;
  }
}

export function refused(detail: string): Refusal {
  return new Refusal("STATEMENT_REFUSED", detail);
}

/** Whether PostgreSQL or MariaDB has refused a statement since one of its tables does not exist. */
export function isMissingTable(error: unknown): boolean {
  return error instanceof Refusal && ["42P01", "42S02"].includes(error.code);
}
