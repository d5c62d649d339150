/** What the HTTP and gRPC clients need from the request or transaction in which a call is made. */

import { CONTEXT_HEADER, NO_TRANSACTION, type CallAnswer } from "../../../runtime/base/values/index.ts";

/** nemcon's headers of a call that has waited for its transaction's commit. */
export const AFTER_COMMIT = { [CONTEXT_HEADER]: NO_TRANSACTION };

/** To be called before the application sees the response. @param part its header Nemcon-Part */
export type OnAnswer = (answer: CallAnswer, part?: unknown) => void;

/** A call that waits for its ticket. The promises of its methods reject with a FailedCall if `isFailedCall` holds. */
export interface WaitingCall {
  /** The same for a call and its repeats. */
  readonly name: string;
  readonly method: string;
  /** The header Nemcon-Accept. */
  readonly accept: string | null | undefined;
  /** Whether it has the calls of several callers. */
  readonly isBatch: boolean;
  /** Whether `onAnswer` gets the header Nemcon-Part, so that the callee may answer while it prepares. */
  readonly mayEndEarly: boolean;
  /** Sends the call without its body, and with the ticket `PROBE`. It rejects only if there is no answer. */
  probe(): Promise<CallAnswer>;
  /** Gives the application the answer to the probe, in place of sending the call. */
  answerAsProbed(onAnswer: OnAnswer): Promise<void>;
  /** @param headers nemcon's own; null: the transaction has committed, so the call has no ticket */
  send(headers: Readonly<Record<string, string>> | null, onAnswer: OnAnswer): Promise<void>;
}

/** One of the `services`, as the current scope calls it. */
export interface Callee {
  /** Whether this header is a ticket that the application has asked for itself, by `invite` or `fetch` of a branch. */
  isInvited(header: unknown): boolean;
  /** @throws if the call fails or outlasts the deadline, or if there is no ticket for it. The transaction aborts then */
  call(call: WaitingCall): Promise<void>;
  /** Fails the scope, unless it has closed, since a call can't carry a ticket. @returns the error */
  refuse(why: string): Error;
}

/** A gateway may serve the coordinator at the address of a named service. */
export function isCallToNemcon(path: string): boolean {
  return path.startsWith("/nemcon.v1.");
}

/** Finds a callee by the origin and path of a URL. @returns null: the call is sent as it is */
export type Callees = (url: URL, method: string) => Callee | null;

/** @returns null outside any scope */
export type CurrentCallees = () => Callees | null;

/** What a write without a ticket tells its callee. */
export interface CallMark {
  /** The header Nemcon-Context. */
  readonly context: string;
  /** @param failure the answer's header Nemcon-Failure */
  noteAnswer(failure: string | undefined): void;
}

/** @returns null: the running code's call needs no mark */
export type MarkOf = (method: string, url: () => URL | null) => CallMark | null;
