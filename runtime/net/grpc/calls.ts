/** A gRPC call as a promise. It ends when its timeout passes or the signal aborts. */

import type { CallOptions, ServiceError } from "@grpc/grpc-js";
import { code, NemconError, type Reason } from "../../base/errors/index.ts";
import { errorOfCall } from "./status.ts";

export type Callback<T> = (error: ServiceError | null, response?: T) => void;

export interface Called {
  readonly address: string;
  /** Aborting it cancels the call. */
  readonly signal: AbortSignal;
  /** The command's option that names the address: any server with `--at`, or a coordinator. */
  readonly option: "--at" | "--coordinator";
}

export function call<T>(
  called: Called,
  timeoutMs: number,
  start: (options: CallOptions, done: Callback<T>) => { cancel(): void },
): Promise<T> {
  const { address, signal } = called;
  return new Promise((resolve, reject) => {
    const cancel = (): void => started.cancel();
    const started = start({ deadline: Date.now() + timeoutMs }, (error, response) => {
      signal.removeEventListener("abort", cancel);
      if (error !== null) reject(errorOf(error, called));
      else if (response === undefined) reject(new NemconError("INTERNAL", `${address} sent an empty answer.`));
      else resolve(response);
    });
    signal.addEventListener("abort", cancel);
    if (signal.aborted) cancel();
  });
}

/** The error of a command's call. */
export function errorOf(error: ServiceError, { address, option }: Called): NemconError {
  const what = option === "--at" ? "server" : "coordinator";
  const options = { cause: error };
  return errorOfCall(error, (reason, message) => {
    if ((error.code as number) === code.cancelled)
      return new NemconError("DEADLINE_EXCEEDED", "Interrupted before the answer came.", options);
    const texts: Partial<Record<Reason, string>> = {
      COORDINATOR_UNREACHABLE: `No connection to a ${what} at ${address} (${message}). Check that it runs, or name another one with ${option}. If it uses TLS, set NEMCON_TLS_CERTIFICATE, NEMCON_TLS_KEY and NEMCON_TLS_AUTHORITY.`,
      DEADLINE_EXCEEDED: `The ${what} at ${address} did not answer in time.`,
      NOT_AVAILABLE: `The server at ${address} does not offer this: ${message}.`,
    };
    return new NemconError(reason, texts[reason] ?? `The ${what} at ${address} failed: ${message}.`, options);
  });
}
