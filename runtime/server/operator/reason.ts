/** Checks the reason that an operator must give for each command. It is stored with the command. */

import { NemconError } from "../../base/errors/index.ts";

/** In characters. */
const LONGEST_REASON = 1_000;

/** @throws NemconError INVALID_REQUEST if the reason is missing or too long */
export function checkReason(reason: string): void {
  if (reason.trim() === "")
    throw new NemconError("INVALID_REQUEST", "An operator's action needs a reason, which is recorded with the action.");
  if (reason.length > LONGEST_REASON)
    throw new NemconError(
      "INVALID_REQUEST",
      `The reason for an operator's action has ${reason.length} characters, and it may have at most ${LONGEST_REASON}.`,
    );
}
