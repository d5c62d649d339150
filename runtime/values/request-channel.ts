/** How a client finds the enlisted request within which it is called. Neither it nor `nemcon/orm` imports the other. */

import { channel } from "node:diagnostics_channel";
import type { MessageOperation } from "./values.ts";

export interface EnlistedRequest<Client = unknown, Joined = unknown> {
  /** null: `service.transact` has begun it. */
  readonly ticket: string | null;
  /** Runs work under the request's own join, since a ticket can be joined only once. */
  join<T>(client: Client, work: (transaction: Joined) => Promise<T>): Promise<T>;
  /** @returns true: a local rollback may still undo the message, so the request sends it at its end if none does */
  keepsMessage(transaction: string, participant: string, message: MessageOperation): boolean;
  /** @throws NemconError INVALID_REQUEST if a commit from within the work would leave such messages out */
  checkCommit(transaction: string): void;
  noteWait(operation: Promise<unknown>): void;
}

export interface RequestLookup {
  request: EnlistedRequest | null;
}

export const requestChannel = channel("nemcon:request");

export function enlistedRequest<Client, Joined>(): EnlistedRequest<Client, Joined> | null {
  const lookup: RequestLookup = { request: null };
  requestChannel.publish(lookup);
  return lookup.request as EnlistedRequest<Client, Joined> | null;
}

export const SEND_ALL: unique symbol = Symbol.for("nemcon.send-all");

/** What a client's branch has for the messages that a request has kept. They take one round trip, and fail together. */
export interface MessageSender {
  readonly [SEND_ALL]: (messages: readonly MessageOperation[]) => Promise<unknown>;
}

/** The option of `consume` by which an enlisted service runs the handler's transactions itself. */
export const BATCH_TRANSACT: unique symbol = Symbol.for("nemcon.batch-transact");

/** Tells a consumer whether its handler is to blame for a timeout. */
export interface WorkWaits {
  /** Whether the work is in a wait that ends by itself at the deadline. */
  readonly isBusy: boolean;
  readonly longestWaitMs: number;
}
