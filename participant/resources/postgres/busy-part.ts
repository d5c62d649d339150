/** PostgreSQL lists a part as prepared a moment before its session lets go of it, and refuses to end it until then. */

import { setTimeout as delay } from "node:timers/promises";
import { Refusal } from "../../sql/refusal.ts";

const IS_BUSY = "55000";
/** After these the failure is repeated like any other, for which the part's rows stay locked for 200 ms. */
const PAUSES_MS = [1, 2, 4, 8, 16];

/** @param end sends COMMIT PREPARED or ROLLBACK PREPARED */
export async function outwaitingSession(end: () => Promise<unknown>): Promise<unknown> {
  for (const pauseMs of PAUSES_MS)
    try {
      return await end();
    } catch (error) {
      if (!(error instanceof Refusal) || error.code !== IS_BUSY) throw error;
      await delay(pauseMs);
    }
  return end();
}
