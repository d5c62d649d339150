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
import { reasons } from "../../base/errors/index.ts";
import { Reader, UnreadableBytes } from "../../base/packing/index.ts";
import { toServiceError } from "./status.ts";

const tooLarge = Symbol("a request larger than the API takes");
/** Outside of nested messages. The limits of the API allow far fewer. */
const MOST_FIELDS = 20_000;

/** Returns the service with requests over `limitBytes` replaced by the marker. Used together with `refuseTooLarge`. */
export function limitRequests(definition: ServiceDefinition, limitBytes: number): ServiceDefinition {
  const limited = Object.entries(definition).map(([name, method]: [string, MethodDefinition<unknown, unknown>]) => {
    const { requestDeserialize: read } = method;
    const requestDeserialize = (bytes: Buffer): unknown =>
      bytes.length > limitBytes || hasTooManyFields(bytes) ? tooLarge : read(bytes);
    return [name, { ...method, requestDeserialize }] as const;
  });
  return Object.fromEntries(limited);
}

/** Two bytes make an empty message, which costs a hundred times as much once it is read. */
function hasTooManyFields(bytes: Buffer): boolean {
  if (bytes.length <= 2 * MOST_FIELDS) return false;
  const from = new Reader(bytes);
  try {
    for (let fields = 0; !from.done; fields += 1) {
      if (fields === MOST_FIELDS) return true;
      const wireType = from.varint() % 8;
      if (wireType === 0) while (from.byte() >= 0x80);
      else from.skip(wireType === 2 ? from.varint() : wireType === 1 ? 8 : 4);
    }
  } catch (thrown) {
    // The decoder says what is wrong with it.
    if (!(thrown instanceof UnreadableBytes)) throw thrown;
  }
  return false;
}

/** Ends a call whose request was replaced by the marker. */
export function refuseTooLarge(limitBytes: number): ServerInterceptor {
  const message = `A request may have at most ${limitBytes} bytes, and ${MOST_FIELDS} fields; this one has more. Split the transaction.`;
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
