/** Tells a pool's lack of a connection from the work's own errors, which may have the same codes. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { propertyOf } from "../properties.ts";

const outages = new WeakSet<object>();
/** The SQLSTATEs for a lost connection, for too many of them, and for a server that stops or starts. */
const OF_CONNECTION = /^(080|53300|57P0[123])/;

/** To be called with the failure of a connection, or of the attempt to get one. @returns the same error */
export function markOutage(error: unknown): unknown {
  const isOfDriver = error instanceof Object && !NemconError.is(error) && !("outcome" in error);
  const isAnswer = propertyOf(error, "severity") !== undefined;
  if (isOfDriver && (!isAnswer || OF_CONNECTION.test(String(propertyOf(error, "code"))))) outages.add(error);
  return error;
}

export function isOutage(error: unknown): boolean {
  return outages.has(error as object);
}
