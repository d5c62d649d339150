/**
 * Limits requests to the public API. gRPC's own limit refuses without a reason that clients know, and is set higher.
 * So a request that is too large for the API is replaced by a marker, and an interceptor ends its call.
 */

import {
  ServerInterceptingCall,
  type MethodDefinition,
  type ServerInterceptor,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import { reasons } from "../errors/index.ts";
import { toServiceError } from "./status.ts";

const tooLarge = Symbol("a request larger than the API takes");

/** Returns the service with requests over `limitBytes` replaced by the marker. Used together with `refuseTooLarge`. */
export function limitRequests(definition: ServiceDefinition, limitBytes: number): ServiceDefinition {
  const limited = Object.entries(definition).map(([name, method]: [string, MethodDefinition<unknown, unknown>]) => {
    const { requestDeserialize: read } = method;
    const requestDeserialize = (bytes: Buffer): unknown => (bytes.length > limitBytes ? tooLarge : read(bytes));
    return [name, { ...method, requestDeserialize }] as const;
  });
  return Object.fromEntries(limited);
}

/** Ends a call whose request was replaced by the marker. */
export function refuseTooLarge(limitBytes: number): ServerInterceptor {
  const message = `A request may have ${limitBytes} bytes; this one has more. Split the transaction.`;
  return (_method, call) =>
    new ServerInterceptingCall(call, {
      start: (next) => {
        next({
          onReceiveMessage: (request: unknown, pass) => {
            if (request !== tooLarge) pass(request);
            else
              call.sendStatus(
                toServiceError({ reason: "MESSAGE_TOO_LARGE", code: reasons.MESSAGE_TOO_LARGE.code, message }),
              );
          },
        });
      },
    });
}
