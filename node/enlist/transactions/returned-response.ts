/** Work that returns its framework's response is judged by that status (docs/use/aborts.md#what-a-status-does). */

import { ServerResponse } from "node:http";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { CallScope } from "../core/scope-ports.ts";

const responses = new WeakMap<object, unknown>();

/** @throws NemconError NOT_ACTIVE if the result is a response that rolls the work back */
export function judgeResult<T>(scope: CallScope, result: T): T {
  const status = statusOf(result);
  // A call that nobody has awaited may still begin.
  scope.hasRefused ||= status >= 400;
  if (status < (scope.hasWritingCall ? 400 : 500)) return result;
  const failure = new NemconError("NOT_ACTIVE", `The work has returned a response of ${status}, so it rolls back.`);
  responses.set(failure, result);
  throw failure;
}

/** @returns the response for which `judgeResult` has thrown this error @throws any other error */
export function responseBehind(thrown: unknown): unknown {
  if (!responses.has(thrown as object)) throw thrown;
  return responses.get(thrown as object);
}

/** The response of a `fetch` has another type, and was judged as the answer to its call. */
function statusOf(result: unknown): number {
  if (typeof result !== "object" || result === null) return 200;
  if (result instanceof ServerResponse) return result.statusCode;
  return "status" in result && result instanceof Response && result.type === "default" ? result.status : 200;
}
