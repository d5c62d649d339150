/** A part is a transaction of the database that has joined a branch with a ticket. Its id is `TRANSACTION/NUMBER`. */

import type { TransactionId } from "../../../protocols/index.ts";

export function partId(transaction: TransactionId, number: number): string {
  return `${transaction}/${number}`;
}

/** @param id of a part, or of a branch */
export function transactionOf(id: string): TransactionId {
  const end = id.indexOf("/");
  return end === -1 ? id : id.slice(0, end);
}

/** @param id of a part */
export function numberOf(id: string): number {
  return Number(id.slice(id.indexOf("/") + 1));
}

/** @param id of a part or of a branch, or its name on a server */
export function isPart(id: string): boolean {
  return id.includes("/");
}
