/** The unary calls of the service Messages, for a client's coordinators. */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import { RemoteMessages } from "../../../runtime/api/grpc/index.ts";
import type { MessageService } from "../../../runtime/api/index.ts";
import type { Coordinators } from "../connection/coordinators.ts";
import { Deadline } from "../deadline.ts";
import type { Time } from "../time.ts";

export function messagesAt(coordinators: Coordinators, time: Time): MessageService {
  return new RemoteMessages({
    call: (method, request, { leftMs, signal }) => {
      const deadline = new Deadline(leftMs, signal, time);
      return coordinators.anywhere(async ({ endpoint }) => {
        const { open } = await deadline.race(endpoint.connected(), endpoint.address);
        return endpoint.callsOver(open).call(method, request, deadline);
      });
    },
    answers: () => {
      throw new NemconError("NOT_AVAILABLE", "Messages are read by single requests here.");
    },
  });
}
