/** Calls that stream answers, such as the changes of transactions, have no end of their own. They get one when a server stops. */

import { ServerInterceptingCall, type ServerInterceptingCallInterface, type ServerInterceptor } from "@grpc/grpc-js";
import { reasons } from "../../base/errors/index.ts";
import { toServiceError } from "./status.ts";

const { code } = reasons.SHUTTING_DOWN;
const stopping = toServiceError({ reason: "SHUTTING_DOWN", code, message: "The server is stopping." });

export class EndlessCalls {
  private readonly calls = new Set<ServerInterceptingCallInterface>();

  private isLeaving = false;

  readonly interceptor: ServerInterceptor = ({ path, responseStream }, call) =>
    new ServerInterceptingCall(call, {
      start: (next) => {
        if (!responseStream) return next();
        this.calls.add(call);
        // gRPC calls this at every end, also after a status was sent.
        next({
          onReceiveMetadata: (metadata, pass) => {
            // What a client sent on a new stream could be lost.
            if (this.isLeaving && path.startsWith("/nemcon.")) call.sendStatus(stopping);
            else pass(metadata);
          },
          onCancel: () => void this.calls.delete(call),
        });
      },
    });

  /** From now on clients' new streams are refused. */
  leave(): void {
    this.isLeaving = true;
  }

  get areOpen(): boolean {
    return this.calls.size > 0;
  }

  /** Ends them with SHUTTING_DOWN, after the answers that were written before. */
  end(): void {
    for (const call of this.calls) call.sendStatus(stopping);
  }
}
