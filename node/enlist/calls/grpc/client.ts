/**
 * A call of grpc-js that waits for its ticket. The application hears of a failure only after the transaction has aborted:
 * otherwise its own error would come first, and hide a conflict that is to be retried.
 */

import {
  ACCEPT_HEADER,
  answerOf,
  CONTEXT_HEADER,
  FailedCall,
  FAILURE_HEADER,
  isFailedCall,
  isProof,
  PROBE,
  TICKET_HEADER,
  type CallAnswer,
} from "../../../../runtime/base/values/index.ts";
import { AFTER_COMMIT, type Callee, type CallMark, type OnAnswer } from "../ports.ts";
import { takesMark } from "../marks.ts";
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

interface CallTarget {
  /** null: the call goes to another service, and only keeps its context apart from that of the connection. */
  readonly callee: Callee | null;
  readonly mark?: CallMark | undefined;
  readonly name: string;
}

/** A connection that breaks during a call is UNAVAILABLE too, and only its text tells it from a callee that is down. */
const DROPPED = /^(Connection dropped|read ECONNRESET|Write error)/;

export class OutgoingCall implements ChannelCall {
  private readonly context = currentContext();
  private readonly create: () => ChannelCall;
  private readonly target: CallTarget;
  /** null: it waits for its ticket. A call that existed earlier would lose the status of a deadline that passes meanwhile. */
  private call: ChannelCall | null = null;
  private readonly held: ((call: ChannelCall) => void)[] = [];
  private credentials: unknown;
  private probing: ChannelCall | null = null;

  constructor(create: () => ChannelCall, target: CallTarget) {
    this.create = create;
    this.target = target;
    if (target.callee === null) this.call = withoutContext(create);
  }

  start(metadata: GrpcMetadata, listener: CallListener): void {
    const { context } = this;
    const { callee, mark } = this.target;
    const bound: CallListener = {
      onReceiveMetadata: (received) => within(context, () => listener.onReceiveMetadata(received)),
      onReceiveMessage: (message) => within(context, () => listener.onReceiveMessage(message)),
      onReceiveStatus: (status) => within(context, () => listener.onReceiveStatus(status)),
    };
    const [ticket] = metadata.get(TICKET_HEADER);
    if (mark && takesMark(ticket, metadata.get(CONTEXT_HEADER)[0])) this.sendMarked(mark, metadata.clone(), bound);
    else if (callee === null || callee.isInvited(ticket)) this.send(metadata, bound);
    // The application may use the same metadata for other calls.
    else void this.sendWithTicket(callee, metadata.clone(), bound);
  }

  sendMessageWithContext(context: unknown, message: unknown): void {
    this.whenSent((call) => call.sendMessageWithContext(context, message));
  }

  startRead(): void {
    this.whenSent((call) => call.startRead());
  }

  halfClose(): void {
    this.whenSent((call) => call.halfClose());
  }

  cancelWithStatus(code: number, details: string): void {
    this.probing?.cancelWithStatus(code, details);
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

  private sendMarked(mark: CallMark, metadata: GrpcMetadata, listener: CallListener): void {
    metadata.set(CONTEXT_HEADER, mark.context);
    const onReceiveStatus = (status: GrpcStatus): void => {
      mark.noteAnswer(status.metadata?.get(FAILURE_HEADER).join());
      listener.onReceiveStatus(status);
    };
    this.send(metadata, { ...listener, onReceiveStatus });
  }

  /** A server without the interceptor runs no unary handler either, since the call ends without a message. */
  private probe(given: GrpcMetadata): Promise<GrpcStatus> {
    const metadata = given.clone();
    metadata.set(TICKET_HEADER, PROBE);
    const ended = Promise.withResolvers<GrpcStatus>();
    withoutContext(() => {
      const call = (this.probing = this.create());
      if (this.credentials !== undefined) call.setCredentials(this.credentials);
      const onReceiveMessage = (): void => call.startRead();
      call.start(metadata, { onReceiveMetadata: () => undefined, onReceiveMessage, onReceiveStatus: ended.resolve });
      call.startRead();
      call.halfClose();
    });
    return ended.promise.finally(() => (this.probing = null));
  }

  private async sendWithTicket(callee: Callee, metadata: GrpcMetadata, listener: CallListener): Promise<void> {
    const { name } = this.target;
    const answer = Promise.withResolvers<GrpcStatus>();
    let probed: GrpcStatus;
    try {
      await callee.call({
        name,
        method: "POST",
        accept: metadata.get(ACCEPT_HEADER).join(),
        isBatch: false,
        mayEndEarly: false,
        probe: async () => {
          probed = await this.probe(metadata);
          if (probed.code !== CANCELLED) return answerIn(probed);
          answer.resolve(probed);
          throw FailedCall.answered(name, nameOf(probed), null, probed);
        },
        answerAsProbed: async (onAnswer) => {
          answer.resolve(probed);
          checkStatus(name, probed, onAnswer);
        },
        send: async (own, onAnswer) => {
          if (own === null) metadata.remove(TICKET_HEADER);
          for (const [header, value] of Object.entries(own ?? AFTER_COMMIT)) metadata.set(header, value);
          this.send(metadata, { ...listener, onReceiveStatus: answer.resolve });
          checkStatus(name, await answer.promise, onAnswer);
        },
      });
    } catch (thrown) {
      answer.resolve({ code: CANCELLED, details: String(thrown), metadata: emptyLike(metadata) });
      this.cancelWithStatus(CANCELLED, "The transaction has aborted.");
    }
    const status = await answer.promise;
    // In a tick of its own, so that a callback's error is an uncaught exception, as it is otherwise.
    process.nextTick(() => listener.onReceiveStatus(status));
  }
}

function answerIn(status: GrpcStatus): CallAnswer {
  const answer = answerOf(httpStatusOf(status), (name) => status.metadata?.get(name).join());
  // A server in Go can't add a trailer to its answer to a probe.
  const byDetails = { ...answer, failure: status.details };
  return answer.failure === undefined && isProof(byDetails) ? byDetails : answer;
}

/** @throws FailedCall */
function checkStatus(call: string, status: GrpcStatus, onAnswer: OnAnswer): void {
  const answer = answerIn(status);
  onAnswer(answer);
  if (!isFailedCall(answer)) return;
  if (status.code === UNAVAILABLE && DROPPED.test(status.details)) throw FailedCall.unanswered(call, status);
  const failed = FailedCall.answered(call, nameOf(status), answer.failure, status);
  failed.wasRepeated = status.metadata?.get(REPEAT_TRAILER).length === 1;
  failed.isUnavailable ||= failed.wasRepeated;
  throw failed;
}
