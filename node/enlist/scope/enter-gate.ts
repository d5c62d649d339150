/** The wait at a pool's gate, as its shutdown sees it. */

import type { EnlistedPool } from "../core/scope-ports.ts";
import { holdShutdown } from "../core/waiting-work.ts";
import type { Applicant, Place } from "../gate/gate.ts";

/** The pool knows nothing of work that waits at the gate, so that work keeps it open until the place is free again. */
export async function enterGate(pool: EnlistedPool, applicant: Applicant): Promise<Place> {
  if (pool.gate.hasRoomFor(applicant)) return pool.gate.enter(applicant);
  const endHold = holdShutdown(pool);
  try {
    const place = await pool.gate.enter(applicant);
    const free = (): void => {
      place.free();
      endHold();
    };
    return { ...place, free };
  } catch (thrown) {
    endHold();
    throw thrown;
  }
}
