/** A part is closing while its service has sent the PREPARE, and has not waited for the answer (protocols §A.23). */

import type { ResourceCall, Scheduler } from "../../../runtime/engine/index.ts";
import { isClosingWork } from "../../../runtime/base/values/index.ts";
import type { PartState } from "./part-states.ts";

/** For so many looks the round trip is pause enough. */
const IMMEDIATE_LOOKS = 3;
/** So many looks do not ask why a part is not prepared. */
const HASTY_LOOKS = 8;
const LONGEST_PAUSE_MS = 100;

/** The heading `closing` is no work, so a branch that gets it with its PREPARE has voted like one that gets nothing. */
export function withClosingRead(call: ResourceCall): ResourceCall & { readonly isClosing?: true } {
  const { request } = call;
  if (request.act !== "prepare" || request.work === null || !isClosingWork(request.work)) return call;
  return { ...call, request: { ...request, work: null }, isClosing: true };
}

/**
 * Looks until all parts are prepared, or one of them never will be. The transaction's own timeout ends the wait for a slow disk.
 *
 * @param isOver whether nobody needs the answer any more
 * @returns what the last look has found
 */
export async function awaitClosing(
  look: (isHasty: boolean) => Promise<PartState[]>,
  scheduler: Pick<Scheduler, "after">,
  isOver: () => boolean,
): Promise<PartState[]> {
  for (let looks = 1; ; looks += 1) {
    const isHasty = looks <= HASTY_LOOKS;
    const states = await look(isHasty);
    const unprepared = states.filter(({ kind }) => kind !== "prepared");
    if (unprepared.length === 0 || isOver()) return states;
    // The abort's detail has to be true of the other parts too.
    if (unprepared.some(({ kind }) => kind !== "working")) return isHasty ? look(false) : states;
    if (looks < IMMEDIATE_LOOKS) continue;
    const pauseMs = Math.min(Math.max(1, looks - HASTY_LOOKS), LONGEST_PAUSE_MS);
    await new Promise<void>((resolve) => void scheduler.after(pauseMs, resolve));
  }
}
