/** A gRPC call as a promise. It ends when its timeout passes or the signal aborts. */

import type { CallOptions, ServiceError } from "@grpc/grpc-js";
import { code, NemconError } from "../errors/index.ts";
import { errorOfServer, fromServiceError } from "./status.ts";

export type Callback<T> = (error: ServiceError | null, response?: T) => void;

export interface Called {
  readonly address: string;
  /** Aborting it cancels the call. */
  readonly signal: AbortSignal;
  /** Turns a gRPC error into the error to report. */
  readonly errorOf: (error: ServiceError, address: string) => NemconError;
}

export function call<T>(
  { address, signal, errorOf }: Called,
  timeoutMs: number,
  start: (options: CallOptions, done: Callback<T>) => { cancel(): void },
): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => started.cancel();
    const started = start({ deadline: Date.now() + timeoutMs }, (error, response) => {
      signal.removeEventListener("abort", cancel);
      if (error !== null) reject(errorOf(error, address));
      else if (response === undefined) reject(new NemconError("INTERNAL", `${address} sent an empty answer.`));
      else resolve(response);
    });
    signal.addEventListener("abort", cancel);
    if (signal.aborted) cancel();
  });
}

/**
 * Turns a gRPC error into a NemconError: the server's own error where it sent one, otherwise one for the status code.
 */
export function errorOf(
  error: ServiceError,
  address: string,
  what = "coordinator",
  option = "--coordinator",
): NemconError {
  const told = fromServiceError(error);
  const own = errorOfServer(told);
  if (own !== null) return own;
  const { message } = told;
  const options = { cause: error };
  switch (error.code as number) {
    case code.unavailable:
      return new NemconError(
        "COORDINATOR_UNREACHABLE",
        `No connection to a ${what} at ${address} (${message}). Check that it runs, or name another one with ${option}.`,
        options,
      );
    case code.deadlineExceeded:
      return new NemconError("DEADLINE_EXCEEDED", `The ${what} at ${address} did not answer in time.`, options);
    case code.cancelled:
      return new NemconError("DEADLINE_EXCEEDED", "Interrupted before the answer came.", options);
    case code.unimplemented:
      return new NemconError("NOT_AVAILABLE", `The server at ${address} does not offer this: ${message}.`, options);
    default:
      return new NemconError("INTERNAL", `The ${what} at ${address} failed: ${message}.`, options);
  }
}
