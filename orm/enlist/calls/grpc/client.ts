/**
 * A call of grpc-js that waits for its ticket. The application hears of a failure only after the transaction has aborted:
 * otherwise its own error would come first, and hide a conflict that is to be retried.
 */

import { CALL_HEADER, FailedCall, FAILURE_HEADER, TICKET_HEADER } from "../../../../runtime/values/index.ts";
import { digestOf } from "../content.ts";
import { isFailedCall, type Callee } from "../ports.ts";
import { currentContext, withoutContext, within } from "../../core/context.ts";
import {
  CANCELLED,
  emptyLike,
  httpStatusOf,
  nameOf,
  REPEAT_TRAILER,
  UNAVAILABLE,
  type GrpcMetadata,
  type GrpcStatus,
} from "./status.ts";

interface CallListener {
  onReceiveMetadata(metadata: GrpcMetadata): void;
  onReceiveMessage(message: unknown): void;
  onReceiveStatus(status: GrpcStatus): void;
}

/** What `Channel.createCall` returns. */
export interface ChannelCall {
  start(metadata: GrpcMetadata, listener: CallListener): void;
  sendMessageWithContext(context: unknown, message: unknown): void;
  startRead(): void;
  halfClose(): void;
  cancelWithStatus(code: number, details: string): void;
  setCredentials(credentials: unknown): void;
  getPeer(): string;
  getCallNumber(): number;
  getAuthContext(): unknown;
}

interface NamedCall {
  readonly callee: Callee;
  readonly name: string;
}

/** A connection that breaks during a call is UNAVAILABLE too, and only its text tells it from a callee that is down. */
const DROPPED = /^(Connection dropped|read ECONNRESET|Write error)/;

export class OutgoingCall implements ChannelCall {
  private readonly context = currentContext();
  private readonly create: () => ChannelCall;
  private readonly named: NamedCall | null;
  /** null: it waits for its ticket. A call that existed earlier would lose the status of a deadline that passes meanwhile. */
  private call: ChannelCall | null = null;
  private readonly held: ((call: ChannelCall) => void)[] = [];
  private credentials: unknown;
  private message: unknown;

  /** @param named null: the call goes to another service, and only keeps its context apart from that of the connection */
  constructor(create: () => ChannelCall, named: NamedCall | null) {
    this.create = create;
    this.named = named;
    if (named === null) this.call = withoutContext(create);
  }

  start(metadata: GrpcMetadata, listener: CallListener): void {
    const { context, named } = this;
    const bound: CallListener = {
      onReceiveMetadata: (received) => within(context, () => listener.onReceiveMetadata(received)),
      onReceiveMessage: (message) => within(context, () => listener.onReceiveMessage(message)),
      onReceiveStatus: (status) => within(context, () => listener.onReceiveStatus(status)),
    };
    if (named === null || named.callee.isInvited(metadata.get(TICKET_HEADER)[0])) this.send(metadata, bound);
    // The application may use the same metadata for other calls.
    else void this.sendWithTicket(named, metadata.clone(), bound);
  }

  sendMessageWithContext(context: unknown, message: unknown): void {
    if (this.call === null) this.message = message;
    this.whenSent((call) => call.sendMessageWithContext(context, message));
  }

  startRead(): void {
    this.whenSent((call) => call.startRead());
  }

  halfClose(): void {
    this.whenSent((call) => call.halfClose());
  }

  cancelWithStatus(code: number, details: string): void {
    this.whenSent((call) => call.cancelWithStatus(code, details));
  }

  setCredentials(credentials: unknown): void {
    this.credentials = credentials;
  }

  getPeer(): string {
    return this.call?.getPeer() ?? "unknown";
  }

  getCallNumber(): number {
    return this.call?.getCallNumber() ?? -1;
  }

  getAuthContext(): unknown {
    return this.call?.getAuthContext() ?? null;
  }

  private whenSent(step: (call: ChannelCall) => void): void {
    const { call } = this;
    if (call === null) this.held.push(step);
    else withoutContext(() => step(call));
  }

  /** Connections outlive the scope, so they are opened outside it. */
  private send(metadata: GrpcMetadata, listener: CallListener): void {
    withoutContext(() => {
      this.call ??= this.create();
      if (this.credentials !== undefined) this.call.setCredentials(this.credentials);
      this.call.start(metadata, listener);
      for (const step of this.held.splice(0)) step(this.call);
    });
  }

  private async sendWithTicket(
    { callee, name }: NamedCall,
    metadata: GrpcMetadata,
    listener: CallListener,
  ): Promise<void> {
    const answer = Promise.withResolvers<GrpcStatus>();
    try {
      await callee.call(
        async (ticket, progress) => {
          if (ticket === null) metadata.remove(TICKET_HEADER);
          else metadata.set(TICKET_HEADER, ticket);
          if (progress !== undefined) metadata.set(CALL_HEADER, progress);
          this.send(metadata, { ...listener, onReceiveStatus: answer.resolve });
          return checkedStatus(name, await answer.promise);
        },
        name,
        () => ({ query: "", headers: headersOf(metadata), bodyDigest: digestOf([this.message]) }),
      );
    } catch (thrown) {
      answer.resolve({ code: CANCELLED, details: String(thrown), metadata: emptyLike(metadata) });
      this.cancelWithStatus(CANCELLED, "The transaction has aborted.");
    }
    const status = await answer.promise;
    // In a tick of its own, so that a callback's error is an uncaught exception, as it is otherwise.
    process.nextTick(() => listener.onReceiveStatus(status));
  }
}

/** `getMap` has only the first value of each name. */
function headersOf(metadata: GrpcMetadata): Record<string, unknown> {
  return Object.fromEntries(Object.keys(metadata.getMap()).map((name) => [name, metadata.get(name)]));
}

/** @returns the corresponding HTTP status @throws FailedCall */
function checkedStatus(call: string, status: GrpcStatus): number {
  const failure = status.metadata?.get(FAILURE_HEADER).join();
  if (!isFailedCall(httpStatusOf(status), failure)) return httpStatusOf(status);
  if (status.code === UNAVAILABLE && DROPPED.test(status.details)) throw FailedCall.unanswered(call, status);
  const failed = FailedCall.answered(call, nameOf(status), failure, status);
  failed.wasRepeated = status.metadata?.get(REPEAT_TRAILER).length === 1;
  failed.isUnavailable ||= failed.wasRepeated;
  throw failed;
}
