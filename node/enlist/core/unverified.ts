/** Marks the failures of requests whose ticket is not known to be real. Anybody may have sent such a request. */

import { NemconError } from "../../../runtime/base/errors/index.ts";

const unverified = new WeakSet<NemconError>();

/** @returns the same error, whose message no response will show */
export function markUnverified(failure: unknown): unknown {
  if (NemconError.is(failure)) unverified.add(failure);
  return failure;
}

export function isUnverified(failure: unknown): failure is NemconError {
  return NemconError.is(failure) && unverified.has(failure);
}
