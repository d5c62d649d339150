/**
 * The answer to a request of node:http. The application hears of a failure only after the transaction has aborted:
 * otherwise its own error would come first, and hide a conflict that is to be retried.
 */

import { AsyncResource } from "node:async_hooks";
import type { ClientRequest, IncomingMessage } from "node:http";
import {
  answerOf,
  FailedCall,
  isFailedCall,
  PART_HEADER,
  type CallAnswer,
} from "../../../runtime/base/values/index.ts";
import type { OnAnswer } from "./ports.ts";

type RequestEvent = [name: string | symbol, ...values: unknown[]];

export function answerIn({ statusCode = 0, headers }: IncomingMessage): CallAnswer {
  return answerOf(statusCode, (name) => headers[name]);
}

export class HttpAnswer {
  private readonly answer = Promise.withResolvers<void>();
  private readonly request: ClientRequest;
  private readonly call: string;
  private readonly emit: (...event: RequestEvent) => boolean;
  private onAnswer: OnAnswer | undefined;
  private state: "unwatched" | "waiting" | "failing" = "unwatched";
  /** Whether the application has got another response, so that the request's own end is no error. */
  private isReplaced = false;
  private readonly held: RequestEvent[] = [];

  /** Replaces `emit`, since a listener would change what Node does with a response or an error that nobody takes. */
  constructor(request: ClientRequest, call: string) {
    this.request = request;
    this.call = call;
    this.answer.promise.catch(() => undefined);
    // A listener that follows a redirect has to run in this scope, whoever has opened the socket.
    this.emit = AsyncResource.bind(request.emit.bind(request));
    request.emit = (...event: RequestEvent): boolean => {
      if (this.isReplaced && event[0] === "error") return true;
      if (this.state === "waiting") this.examine(event);
      if (this.state !== "failing") return this.emit(...event);
      this.held.push(event);
      return true;
    };
  }

  /** @param called rejects when the transaction has aborted */
  follow(called: Promise<void>): void {
    this.state = "waiting";
    // In a tick of its own, so that a listener's error is an uncaught exception, as it is otherwise.
    called.catch((error: Error) => process.nextTick(() => this.onAborted(error)));
  }

  /** To be called before the request is sent. @throws FailedCall for a 5xx status or no answer */
  expect(onAnswer: OnAnswer): Promise<void> {
    this.onAnswer = onAnswer;
    return this.answer.promise;
  }

  /** Answers the request, of which nothing was sent, with the response to another one. @throws as `expect` */
  replaceBy(response: IncomingMessage, onAnswer: OnAnswer): Promise<void> {
    const answered = this.expect(onAnswer);
    this.isReplaced = true;
    response.once("close", () => this.request.destroy());
    if (!this.request.emit("response", response)) response.resume();
    return answered;
  }

  private examine([name, value]: RequestEvent): void {
    if (name === "error" || name === "close") return this.fail(FailedCall.unanswered(this.call, value));
    if (name !== "response" && name !== "upgrade") return;
    const response = value as IncomingMessage;
    const answer = answerIn(response);
    this.onAnswer?.(answer, response.headers[PART_HEADER.toLowerCase()]);
    if (isFailedCall(answer)) return this.fail(FailedCall.answered(this.call, answer.status, answer.failure));
    this.state = "unwatched";
    this.answer.resolve();
  }

  private fail(failure: FailedCall): void {
    this.state = "failing";
    this.answer.reject(failure);
  }

  private onAborted(error: Error): void {
    const { state, request } = this;
    this.state = "unwatched";
    // An abort must not end a process whose requests have no listener for errors.
    request.on("error", () => undefined);
    if (state === "waiting") request.destroy(error);
    for (const event of this.held.splice(0)) {
      const response = event[0] === "response" ? (event[1] as IncomingMessage) : null;
      // A response that was cut off meanwhile has no more events for its listeners.
      if (response?.destroyed === true) this.emit("error", response.errored ?? error);
      else if (!this.emit(...event)) response?.resume();
    }
  }
}
