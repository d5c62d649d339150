/** Tells a made-up ticket from one that is in use, since `nemcon.join` refuses both with the same error. */

import { hashOfTicket } from "../../../../runtime/base/values/index.ts";
import { propertyOf } from "../../properties.ts";
import { asRefusal } from "../../tickets.ts";
import { markUnverified } from "../../core/unverified.ts";
import type { PgConnection } from "./driver.ts";
import { pipelined } from "./pipeline.ts";

const STORED = "SELECT hash FROM nemcon.tickets WHERE starts_with(hash, $1)";

/**
 * A repeated request must get a 5xx status. After a 4xx its caller could commit the work of the first request, while it
 * believes that the service has refused that work.
 *
 * @param thrown the error of `nemcon.join`, which has aborted the connection's transaction @returns the error to throw
 */
export async function failureOfJoin(
  connection: PgConnection,
  ticket: string | null,
  thrown: unknown,
): Promise<unknown> {
  const refusal = asRefusal(thrown);
  if (ticket === null || propertyOf(thrown, "code") !== "NC001") return refusal;
  const stored = await pipelined(connection, [["ROLLBACK"], ["BEGIN"], [STORED, hashOfTicket(ticket)]]).catch(
    () => null,
  );
  return stored?.length === 0 ? markUnverified(refusal) : refusal;
}
