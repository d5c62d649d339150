/** Makes unary gRPC handlers from functions: errors that they throw become statuses with a reason. */

import type { sendUnaryData, ServerUnaryCall } from "@grpc/grpc-js";
import { NemconError } from "../../base/errors/index.ts";
import { toServiceError, type StatusToSend } from "./status.ts";

type Run<Request, Response> = (
  request: Request,
  call: ServerUnaryCall<Request, Response>,
) => Response | Promise<Response>;

/** Converts an exception to a gRPC status. */
export function statusOf(thrown: unknown): StatusToSend {
  return toServiceError(NemconError.from(thrown));
}

/** @param later runs the function that gives the answer to gRPC */
export function unary<Request, Response>(run: Run<Request, Response>, later = soon) {
  return (call: ServerUnaryCall<Request, Response>, callback: sendUnaryData<Response>): void => {
    void answer(run, call, callback, later);
  };
}

/** Sends answers in groups: one turn may answer a hundred calls, and sending each takes longer than deciding it. */
const soon = inSlices();

async function answer<Request, Response>(
  run: Run<Request, Response>,
  call: ServerUnaryCall<Request, Response>,
  callback: sendUnaryData<Response>,
  later: (act: () => void) => void,
): Promise<void> {
  try {
    const response = await run(call.request, call);
    later(() => callback(null, response));
  } catch (thrown) {
    callback(statusOf(thrown));
  }
}

/** Functions that run in one group. */
const SLICE = 16;

/** @param later runs a function after the current work and after written data was sent, such as `setImmediate` */
export function inSlices(later: (run: () => void) => void = setImmediate): (act: () => void) => void {
  let waiting: (() => void)[] = [];
  const some = (): void => {
    const now = waiting.slice(0, SLICE);
    waiting = waiting.slice(SLICE);
    if (waiting.length > 0) later(some);
    for (const act of now) act();
  };
  return (act) => {
    waiting.push(act);
    if (waiting.length === 1) later(some);
  };
}
