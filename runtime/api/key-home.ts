/** `keyAt`: the participant that holds a transaction's idempotency key. */

import { NemconError } from "../base/errors/index.ts";
import type { BranchRequest } from "./transactions.ts";

/** Either is empty where there is none. @throws NemconError INVALID_REQUEST */
export function checkKeyHome(key: string, keyAt: string): void {
  if (key === "" && keyAt !== "")
    throw new NemconError(
      "INVALID_REQUEST",
      `keyAt names ${keyAt}, and there is no idempotency key. Give one, or leave keyAt out.`,
    );
}

/**
 * Each branch of a submit holds its key. So a home that has no work gets a branch without operations.
 *
 * @throws NemconError INVALID_REQUEST
 */
export function withKeyHome(branches: readonly BranchRequest[], key: string, keyAt = ""): readonly BranchRequest[] {
  checkKeyHome(key, keyAt);
  if (keyAt === "" || branches.length === 0 || branches.some(({ participant }) => participant === keyAt))
    return branches;
  return [...branches, { participant: keyAt, operations: [] }];
}
