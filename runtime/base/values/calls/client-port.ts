/**
 * All that a client tells `enlist` and the proxy beyond its public API, and they tell it. A bundler may put the library into a
 * process several times, so the port has a global symbol, and the channels have names.
 */

import { channel } from "node:diagnostics_channel";
import type { CallAnswer } from "./answers.ts";
import type { CallProgress } from "./header.ts";
import type { RequestOrigin } from "./origin.ts";
import type { MessageOperation, TableOperation } from "../values.ts";

export interface TransactRun {
  readonly transactionId: string;
  isOver: boolean;
}

/** Its message is the run, or null for a call with a ticket, which joins by itself. */
export const transactChannel = channel("nemcon:transact");

/** Runs `work` in the context that `enlist` derives from `run`. In a process without `enlist` it only calls `work`. */
export function announced<T>(run: TransactRun | null, work: () => T): T {
  return transactChannel.runStores(run, work);
}

export interface TransactDeadline {
  readonly timeoutMs: number;
  readonly leftMs: number;
  readonly signal: AbortSignal | null;
}

/** What a transaction waits for before its first attempt, within its timeout. */
interface BeforeBegin {
  enter(deadline: TransactDeadline): Promise<void>;
}

export const PORT: unique symbol = Symbol.for("nemcon.port");

/** The port's side in the options of a call. */
export interface OptionsPort {
  readonly admission?: BeforeBegin;
  readonly reruns?: RerunRules;
  readonly origin?: RequestOrigin;
  /** The home of a key without `keyAt`. */
  readonly defaultKeyAt?: string;
  /** For `consume`: runs the handler's transactions in place of the client, whose `BatchPorts` has the exact type. */
  readonly batchTransact?: (work: never, options: never) => Promise<unknown>;
  /** For `consume`: as in `TakeOperation`. */
  readonly inbox?: string | undefined;
  /** For `consume`: whether each parked message is a batch of its own. Default: false. */
  readonly retriesAlone?: boolean;
  /** For `consume`: whether the handler names each delivered message, so that a failure is that of the next one. */
  readonly namesDelivered?: boolean;
}

/** Only a plain object is copied, since an instance of a class would lose its getters. */
export function withPort<Options extends object>(options: Options | undefined, added: OptionsPort): Options {
  const isPlain = options === undefined || Object.getPrototypeOf(options) === Object.prototype;
  const port = { ...portIn(options ?? {}), ...added };
  if (isPlain) return { ...options, [PORT]: port } as Options;
  // The client warns of any other value.
  if (typeof options !== "object") return options;
  return new Proxy(options, { get: (_, name): unknown => (name === PORT ? port : Reflect.get(options, name)) });
}

export function portIn(options: object): OptionsPort {
  return (options as { readonly [PORT]?: OptionsPort })[PORT] ?? {};
}

/** The port's side in a client's branch. */
export interface BranchPort {
  readonly overlaps: PrepareOverlaps;
  /**
   * Probes the service at an address, unless it has lately shown that it joins. To be called before a ticket is sent.
   *
   * @returns the answer that is no proof; null: the ticket may be sent @throws what `probe` throws
   */
  prove<Answer extends CallAnswer>(
    address: string,
    ticket: string,
    probe: () => Promise<Answer>,
  ): Promise<Answer | null>;
  /** Lets the transaction commit without this ticket. If a service has joined with it, that part still counts. */
  returnTicket(ticket: string): Promise<void>;
  /** The operations take one round trip, and fail together. */
  sendAll(operations: readonly TableOperation[]): Promise<unknown>;
}

export function portOf(branch: object): BranchPort {
  return (branch as { readonly [PORT]: BranchPort })[PORT];
}

/** Says which PREPAREs may be under way while their transaction goes on (protocols §A.23). */
export interface PrepareOverlaps {
  /** To be called when a ticket is sent. @returns the field `part` of its header Nemcon-Call */
  askCallee(ticket: string): CallProgress["part"];
  /** To be called before the application sees the callee's response. @param isAlone whether it has invited nobody */
  noteAnswer(ticket: string, isAlone: boolean): void;
  /** Whether the commit may begin while the caller's own part, which has this ticket, is closing. If so, it is. */
  closeBesideCommit(ticket: string): boolean;
}

/** How an abort's detail names the option that allows reruns. */
export const ATTEMPTS_OPTION = "the option attempts";

/** What only the maker of a run's calls knows of the latest run. With these, work runs once unless `attempts` is set. */
export interface RerunRules {
  /** Whether it has repeated a call whose callee was unavailable. */
  isWanted(): boolean;
  /** Whether any of the application's code has run in it. */
  hasWorked(): boolean;
  /** How a user allows more attempts; null: there is no way. */
  readonly option: string | null;
}

export interface EnlistedRequest<Client = unknown, Joined = unknown> {
  /** null: `service.transact` has begun it. */
  readonly ticket: string | null;
  /** Runs work under the request's own join, since a ticket can be joined only once. */
  join<T>(client: Client, work: (transaction: Joined) => Promise<T>): Promise<T>;
  /** @returns true: a local rollback may still undo the message, so the request sends it at its end if none does */
  keepsMessage(transaction: string, participant: string, message: MessageOperation): boolean;
  /** @throws NemconError INVALID_REQUEST if a commit from within the work would leave such messages out */
  checkCommit(transaction: string): void;
  /** To be called when a branch's `fetch` has its answer. */
  noteCall(method: string): void;
  /** Fails the request. @returns the error */
  refuse(why: string): Error;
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

/** Tells a consumer whether its handler is to blame for a timeout. */
export interface WorkWaits {
  /** Whether the work is in a wait that ends by itself at the deadline. */
  readonly isBusy: boolean;
  readonly longestWaitMs: number;
}
