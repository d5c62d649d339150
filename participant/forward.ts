/**
 * Forwards work that a client sent to this participant to the transaction's coordinator, which counts it and relays it
 * back over the link. A coordinator prepares only the work that it has counted (protocols §0.3).
 */

import type * as proto from "../proto/gen/index.ts";
import { parseTransactionId } from "../protocols/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import { errorOfCall, metadataFor, ParticipantStub, RenewedStub } from "../runtime/net/grpc/index.ts";
import type { Security } from "../runtime/net/index.ts";
import type { ServiceError } from "@grpc/grpc-js";

type Stub = RenewedStub<InstanceType<typeof ParticipantStub>>;

export class WorkForwarder {
  private readonly stubs = new Map<string, Stub>();
  private readonly addressOf: (coordinator: string) => string | null;
  private readonly security: Security;

  /** @param addressOf returns the address of a coordinator; null: it has no link */
  constructor(addressOf: (coordinator: string) => string | null, security: Security) {
    this.addressOf = addressOf;
    this.security = security;
  }

  /** @param caller who asks; empty: nobody is known @throws NemconError INVALID_TRANSACTION_ID, COORDINATOR_UNREACHABLE; or the error that the coordinator answered */
  async execute(
    node: string,
    request: proto.ExecuteRequest__Output,
    { caller, deadline }: { readonly caller: string; readonly deadline: Date | number },
  ): Promise<proto.ExecuteResponse__Output> {
    const parts = parseTransactionId(request.transaction);
    if (parts === null)
      throw new NemconError("INVALID_TRANSACTION_ID", `"${request.transaction}" is not a transaction id.`);
    const address = this.addressOf(parts.coordinator);
    if (address === null)
      throw new NemconError(
        "COORDINATOR_UNREACHABLE",
        `${node} has no link to ${parts.coordinator}, which began ${request.transaction}.`,
        { retryAfterMs: 1_000 },
      );
    const place = `${parts.coordinator}@${address}`;
    const stub = this.stubs.get(place) ?? new RenewedStub(() => new ParticipantStub(place, this.security));
    this.stubs.set(place, stub);
    const participant = request.participant === "" ? node : request.participant;
    return new Promise((resolve, reject) => {
      stub
        .forCall()
        .Execute(
          { ...request, participant },
          metadataFor(caller),
          { deadline },
          (error: ServiceError | null, answer) => {
            if (error === null && answer !== undefined) resolve(answer);
            else reject(passedOn(error));
          },
        );
    });
  }

  close(): void {
    for (const stub of this.stubs.values()) stub.close();
  }
}

function passedOn(error: ServiceError | null): NemconError {
  if (error === null) return new NemconError("INTERNAL", "The coordinator gave no answer.");
  return errorOfCall(
    error,
    (_reason, message) =>
      new NemconError("COORDINATOR_UNREACHABLE", `The call to the coordinator failed: ${message}.`, { cause: error }),
  );
}
