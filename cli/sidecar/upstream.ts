/** Chooses the coordinator for each call that a sidecar forwards. Its application sees them all as one coordinator. */

import { randomInt } from "node:crypto";
import { grpcDial } from "../../node/client/connection/connection.ts";
import { Endpoint, type Connected } from "../../node/client/connection/endpoint.ts";
import { systemTime } from "../../node/client/time.ts";
import { parseTransactionId } from "../../protocols/index.ts";
import { NemconError, type Reason } from "../../runtime/base/errors/index.ts";
import type { Security } from "../../runtime/net/index.ts";

export type Forward<Answer> = (endpoint: Endpoint, connected: Connected) => Answer | Promise<Answer>;

/** After these refusals nothing has begun, so another coordinator may take the call. */
const NOT_BEGUN: readonly Reason[] = ["SHUTTING_DOWN", "ACCEPTOR_UNREACHABLE"];
const NOT_KNOWN: readonly Reason[] = ["NOT_MINE", "RECORD_LOST"];

export class Upstream {
  private readonly endpoints: readonly Endpoint[];
  /** By the coordinator's name in transaction ids. */
  private readonly owners = new Map<string, Endpoint>();
  /** New work stays with one coordinator, since a client's KeepOpen has to reach the coordinator of its transactions. */
  private current: Endpoint | undefined;

  constructor(addresses: readonly string[], security: Security) {
    this.endpoints = addresses.map((address) => new Endpoint(address, grpcDial(security), systemTime));
    this.current = this.endpoints[randomInt(addresses.length)];
  }

  /** Sends a call that any coordinator can take. */
  toAny<Answer>(send: Forward<Answer>): Promise<Answer> {
    return this.inTurn(this.current, NOT_BEGUN, (endpoint, connected) => {
      this.current = endpoint;
      return send(endpoint, connected);
    });
  }

  /** Sends a call to the coordinator that knows the transaction. */
  toOwner<Answer>(transaction: string, send: Forward<Answer>): Promise<Answer> {
    return this.inTurn(this.owners.get(nameIn(transaction)) ?? this.current, NOT_KNOWN, send);
  }

  noteOwner(transaction: string, endpoint: Endpoint): void {
    this.owners.set(nameIn(transaction), endpoint);
  }

  close(): void {
    for (const endpoint of this.endpoints) endpoint.close();
  }

  /** A call that may have had an effect is never sent again: the library decides about retries. */
  private async inTurn<Answer>(
    preferred: Endpoint | undefined,
    refusals: readonly Reason[],
    send: Forward<Answer>,
  ): Promise<Answer> {
    const rank = (each: Endpoint): number => (each === preferred ? 0 : each.isDown ? 2 : 1);
    const errors: NemconError[] = [];
    for (const endpoint of this.endpoints.toSorted((one, other) => rank(one) - rank(other))) {
      let connected: Connected | null = null;
      try {
        connected = await endpoint.connected();
        return await send(endpoint, connected);
      } catch (thrown) {
        if (!NemconError.is(thrown) || (connected !== null && !refusals.includes(thrown.reason))) throw thrown;
        errors.push(thrown);
      }
    }
    // An unreachable coordinator is the better error, since it may know the transaction.
    const best = errors.find(({ retryable }) => retryable) ?? errors.find(({ reason }) => reason !== "NOT_MINE");
    throw best ?? NemconError.from(errors[0]);
  }
}

function nameIn(transaction: string): string {
  return parseTransactionId(transaction)?.coordinator ?? "";
}
