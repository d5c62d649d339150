/** The options of `enlist` (docs/use/orms.md). */

import type { Client } from "../client/index.ts";
import { checkName, NemconError, suggestion } from "../../runtime/base/errors/index.ts";
import { ISOLATIONS, type IsolationName } from "../../runtime/databases/sql/index.ts";

export { ISOLATIONS, type IsolationName };

/** A handler's response, as the option `rollbackIf` gets it. */
export interface JoinedResponse {
  readonly status: number;
  /** Decompressed, and decoded as UTF-8. */
  readonly body: string;
}

/** For a transaction that the middleware begins. */
export interface RequestTransactionOptions {
  /** The participants at which the request's calls share one session (docs/use/calls.md#flows). */
  readonly shared?: readonly string[] | undefined;
  /** How long the request's transaction may take, in milliseconds. Default: the client's. */
  readonly timeoutMs?: number | undefined;
}

export interface AtomicRequestsOptions extends RequestTransactionOptions {
  /** Says whether a request without a ticket or a key runs as a transaction. It gets what `idempotency.user` gets. */
  // oxlint-disable-next-line typescript/no-explicit-any -- Each framework has its own type.
  readonly when: (request: any) => boolean;
}

export interface IdempotencyOptions extends RequestTransactionOptions {
  /**
   * Says whose request this is: a verified identity, which stays the same when a token is renewed. A replay passes no later authentication.
   * Without a user the request gets a 401. false: this request ignores its header.
   *
   * @param request the middleware's first argument: the framework's request, or the context of Koa or Hono
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- Each framework has its own type.
  readonly user: (request: any) => string | false | null | undefined | PromiseLike<string | false | null | undefined>;
  /** The longest body of a request, which is held in memory. Default: 1 MiB. */
  readonly maxBodyBytes?: number | undefined;
}

/** An entry of the option `services`. */
export interface ServiceOptions {
  readonly participant: string;
  /** false: the service does not have to prove that it joins (docs/use/calls.md#the-probe). Default true. */
  readonly probe?: boolean | undefined;
}

export interface EnlistOptions {
  /** From `connect`. Needed for `transact`, `services`, a second pool and the route `branch`. */
  readonly client?: Client | undefined;
  /** The participant of this pool's database. */
  readonly participant?: string | undefined;
  /** The origins or path prefixes to which calls carry the transaction on, each with its participant (docs/use/calls.md). */
  readonly services?: Readonly<Record<string, string | ServiceOptions>> | undefined;
  /** The module `@grpc/grpc-js`. Needed only if Node does not load it itself, as in a bundle or under Jest. */
  readonly grpc?: { readonly Channel: object } | undefined;
  /** `own`: statements run on a connection of the pool. `branch`: they run at the participant. Default for pg: as the ticket says. */
  readonly route?: "own" | "branch" | undefined;
  /** The isolation level of joined requests. Default: the connection's. */
  readonly isolation?: IsolationName | undefined;
  /** false: a request may overwrite a row that an undecided transaction has changed since the request read it. */
  readonly guard?: boolean | undefined;
  /** Says whether a response with a status below 500 rolls its joined request back. */
  readonly rollbackIf?: ((response: JoinedResponse) => boolean) | undefined;
  /** Makes the middleware honour the header Idempotency-Key (docs/use/keys.md). */
  readonly idempotency?: IdempotencyOptions | undefined;
  /** Makes the middleware run chosen requests as transactions, so that their hooks can send (docs/use/messaging.md). */
  readonly atomicRequests?: AtomicRequestsOptions | undefined;
  /**
   * The routes that take a write with neither a ticket nor `Nemcon-Context: none`: all, none, or those with these
   * prefixes. Default: those of NEMCON_PLAIN, or else all if the service has a participant, and none if it only joins.
   */
  readonly plain?: boolean | readonly string[] | undefined;
  /** For tests. true: a write that belongs to no request under way is refused. */
  readonly strict?: boolean | undefined;
  /** true: calls of one transaction use different rows, so one may read a table that another has changed. */
  readonly independentCalls?: boolean | undefined;
  /** How many connections transactions may hold at a time. Default: one fewer than the pool has (docs/use/calls.md). */
  readonly connections?: number | undefined;
  /** How long a joined request waits while nothing moves, in milliseconds. Default: 2 to 5 seconds, by what it waits for. */
  readonly waitMs?: number | undefined;
}

type Check = readonly [expected: string, holds: (value: unknown) => boolean];

const oneOf = (...all: readonly unknown[]): Check => [`one of: ${all.join(", ")}`, (value) => all.includes(value)];
const CHECKS: Readonly<Record<keyof EnlistOptions, Check>> = {
  client: ["what connect() returns", (value) => typeof (value as Client | null)?.join === "function"],
  participant: ["a name", (value) => typeof value === "string"],
  services: [
    'an object such as { "http://stock:3000": "stock" }',
    (value) => Object.prototype.toString.call(value) === "[object Object]",
  ],
  grpc: ["the module @grpc/grpc-js", (value) => typeof (value as EnlistOptions["grpc"] | null)?.Channel === "function"],
  route: oneOf("own", "branch"),
  isolation: oneOf(...ISOLATIONS),
  guard: oneOf(true, false),
  rollbackIf: ["a function", (value) => typeof value === "function"],
  idempotency: [
    "an object with a function that tells users apart, such as { user: (request) => request.user?.id }",
    (value) => typeof (value as IdempotencyOptions | null)?.user === "function",
  ],
  atomicRequests: [
    'an object with a function that chooses requests, such as { when: (request) => request.method !== "GET" }',
    (value) => typeof (value as AtomicRequestsOptions | null)?.when === "function",
  ],
  plain: [
    'true, false, or a list of prefixes such as ["/admin"]',
    (value) =>
      typeof value === "boolean" || (Array.isArray(value) && value.every((each) => String(each).startsWith("/"))),
  ],
  strict: oneOf(true, false),
  independentCalls: oneOf(true, false),
  connections: ["a whole number above 0", (value) => Number.isInteger(value) && Number(value) > 0],
  waitMs: ["a number of milliseconds above 0", (value) => typeof value === "number" && value > 0 && value < 2 ** 31],
};

const IDEMPOTENCY_CHECKS: Readonly<Record<keyof IdempotencyOptions, Check>> = {
  user: CHECKS.rollbackIf,
  shared: [
    "a list of participants",
    (value) => Array.isArray(value) && value.every((each) => typeof each === "string"),
  ],
  timeoutMs: CHECKS.waitMs,
  maxBodyBytes: CHECKS.connections,
};

function checkEach(owner: string, options: object, checks: Readonly<Record<string, Check>>): void {
  const names = Object.keys(checks);
  for (const [name, value] of Object.entries(options)) {
    if (!names.includes(name)) {
      const meant = suggestion(name, names);
      const hint = meant === null ? `It has ${names.join(", ")}.` : `Did you mean ${meant}?`;
      throw invalid(`${owner} has no option ${name}. ${hint}`);
    }
    const [expected, holds] = checks[name] as Check;
    if (value !== undefined && !holds(value)) throw invalid(`The option ${name} of ${owner} must be ${expected}.`);
  }
}

/** A misspelled option could let work escape, so it is an error. @throws NemconError INVALID_REQUEST */
export function checkOptions(options: EnlistOptions): void {
  checkEach("enlist", options, CHECKS);
  checkEach("idempotency", options.idempotency ?? {}, IDEMPOTENCY_CHECKS);
  if (options.idempotency !== undefined && (options.client === undefined || options.participant === undefined))
    throw invalid(
      "The option idempotency needs the options client and participant, since the participant stores the keys.",
    );
  const { user: when, shared, timeoutMs } = IDEMPOTENCY_CHECKS;
  checkEach("atomicRequests", options.atomicRequests ?? {}, { when, shared, timeoutMs });
  if (options.atomicRequests !== undefined && (options.client === undefined || options.participant === undefined))
    throw invalid("The option atomicRequests needs the options client and participant.");
  if (options.participant !== undefined) checkName(options.participant, "The option participant");
  if (options.services !== undefined && options.client === undefined)
    throw invalid("The option services needs the option client, which gets the tickets for the calls.");
}

/** @throws NemconError INVALID_REQUEST */
export function serviceOptionsOf(given: string | ServiceOptions): ServiceOptions {
  if (typeof given !== "object" || given === null) return { participant: given };
  checkEach("an entry of services", given, { participant: CHECKS.participant, probe: CHECKS.guard });
  return given;
}

export function invalid(message: string): NemconError {
  return new NemconError("INVALID_REQUEST", message);
}
