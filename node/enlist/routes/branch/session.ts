/** Sends a part's statements to its participant, and returns the database's own replies. */

import type { Branch, Client } from "../../../client/index.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { factsOf, likelyDialectOf } from "../../../../runtime/databases/sql/index.ts";
import {
  isNativeError,
  isSharedTicket,
  nativeReplyIn,
  sqliteFailureIn,
  isExpectationMet,
  withExpectation,
  type NativeCommand,
  type NativeHead,
  type NativeReply,
  type Parameter,
  type Result,
} from "../../../../runtime/base/values/index.ts";
import { decisionAtCoordinator } from "../../core/decision.ts";
import { invalid, type EnlistOptions } from "../../options.ts";
import type { EnlistedPool, RouteScope, ScopeTransaction } from "../../core/scope-ports.ts";
import { markUnverified } from "../../core/unverified.ts";
import { LocalControl } from "./local-control.ts";

export interface BranchOptions extends EnlistOptions {
  readonly client: Client;
  readonly participant: string;
}

export interface BranchPool extends EnlistedPool {
  readonly options: BranchOptions;
}

/** @throws NemconError INVALID_REQUEST */
export function branchOptions(options: EnlistOptions): BranchOptions {
  const { client, participant, route } = options;
  if (route === "own") throw invalid('Only PostgreSQL has route: "own". Leave the option out.');
  if (client === undefined || participant === undefined)
    throw invalid('The branch route needs two options: { client: connect(), participant: "name" }.');
  return { ...options, client, participant };
}

/** What a part takes the branch's settings to be, without having asked (runtime/base/values/drivers/expected-settings.ts). */
export interface ExpectedSettings {
  readonly answerId: string;
  /** Asks after all, through a session whose statements go ahead of the waiting ones. */
  readonly otherwise: (session: BranchSession) => Promise<unknown>;
}

export class BranchSession {
  readonly scope: RouteScope;
  /** To be called when the part ends. */
  readonly leave: () => Promise<void>;
  readonly local = new LocalControl((text) => this.mustSucceed(this.sendInOrder(text, [], "query")));
  /** Whether it has a shared ticket. */
  readonly isShared: boolean;
  /** The participant's id for its answer to this part's join. */
  answerId: string | undefined;
  private expectation: ExpectedSettings | null = null;
  /** The statement that carries the expectation. All others wait for it. */
  private first: Promise<Result> | null = null;
  private readonly another: () => BranchSession;
  private readonly client: Client;
  private readonly id: string;
  private readonly branch: Branch;

  private constructor(
    scope: RouteScope,
    options: BranchOptions,
    ticket: string | null,
    joined: ScopeTransaction,
    leave: () => Promise<void>,
  ) {
    this.scope = scope;
    this.isShared = isSharedTicket(ticket ?? "");
    this.leave = () => this.local.leave().then(leave, leave);
    this.another = () => new BranchSession(scope, options, ticket, joined, leave);
    this.client = options.client;
    this.id = joined.id;
    this.branch = joined.on(options.participant);
  }

  /** Each part has a ticket of its own, by which the coordinator keeps it from undoing the work of others. */
  static async open(scope: RouteScope, options: BranchOptions, ticket: string | null): Promise<BranchSession> {
    if (ticket === scope.ticket) {
      const joined = await scope.transaction().catch((thrown: unknown) => Promise.reject(markUnverified(thrown)));
      return new BranchSession(scope, options, ticket, joined, () => Promise.resolve());
    }
    const [entered, ended] = [Promise.withResolvers<ScopeTransaction>(), Promise.withResolvers<void>()];
    const stayJoined = (joined: ScopeTransaction): Promise<void> => {
      entered.resolve(joined);
      return ended.promise;
    };
    const whole = options.client.join(ticket, stayJoined, scope.timeout);
    whole.catch(entered.reject);
    // After a failure the scope aborts the transaction, since it has asked for this ticket.
    return new BranchSession(scope, options, ticket, await entered.promise, () => (ended.resolve(), whole));
  }

  /** Fails the scope for any error but the database's own, since the service does not expect it and might go on. */
  async send(text: string, values: readonly Parameter[] = [], native: NativeCommand = "query"): Promise<Result> {
    return this.sendInOrder(await this.local.before(text), values, native);
  }

  /** To be called before the first statement. */
  expect(expectation: ExpectedSettings): void {
    this.expectation = expectation;
    this.local.isDeferring = true;
  }

  private sendInOrder(text: string, values: readonly Parameter[], native: NativeCommand): Promise<Result> {
    const send = (statement = text): Promise<Result> => this.sendAsIs(statement, values, native);
    if (this.expectation === null) return send();
    if (this.first !== null) return this.first.then(() => send());
    const { answerId, otherwise } = this.expectation;
    this.first = send(withExpectation(text, answerId)).then(async (result) => {
      if (isExpectationMet(result)) return result;
      await otherwise(this.another()).catch((thrown: unknown) => Promise.reject(this.scope.fail(thrown)));
      return send();
    });
    return this.first;
  }

  private async sendAsIs(text: string, values: readonly Parameter[], native: NativeCommand): Promise<Result> {
    try {
      return await this.branch.sql(text, values, { native });
    } catch (thrown) {
      const isRefused = NemconError.is(thrown) && thrown.details["abortReason"] === "STATEMENT_REFUSED";
      if (!isRefused) throw sqliteErrorOf(thrown) ?? this.scope.fail(thrown);
      if (thrown.message.includes("takes no SQL"))
        throw this.scope.refuse(
          "The branch route sends SQL to its participant, which refuses SQL. Start the participant without --sql refused.",
        );
      const verb = factsOf(text, likelyDialectOf(text)).verb || "A statement";
      throw this.scope.refuse(`${verb} is refused on the branch route. ${thrown.message}`);
    }
  }

  /** Sends statements of nemcon's own, which must not fail. */
  async control(...statements: readonly string[]): Promise<void> {
    for (const text of statements) await this.mustSucceed(this.send(text));
  }

  private async mustSucceed(sending: Promise<Result>): Promise<void> {
    if (await sending.then(isNativeError, () => true))
      throw this.scope.refuse("A local transaction has lost its savepoint or its role to another user of the branch.");
  }

  /** Fails the scope unless the result has a reply of that database. */
  replyIn<Name extends NativeHead["database"]>(result: Result, database: Name): ReplyOf<Name> {
    try {
      const reply = replyIn(result, database);
      this.local.isDeferring ||= this.isShared && "takesBegin" in reply.head;
      const head: NativeHead = reply.head;
      if (head.database === "postgres") this.answerId ??= head.answerId;
      return reply;
    } catch (thrown) {
      throw this.scope.fail(thrown);
    }
  }

  hasCommitted(): Promise<boolean> {
    return decisionAtCoordinator(this.client, this.id);
  }
}

export type ReplyOf<Name> = NativeReply<Extract<NativeHead, { readonly database: Name }>>;

/** @throws NemconError INVALID_REQUEST */
export function replyIn<Name extends NativeHead["database"]>(result: Result, database: Name): ReplyOf<Name> {
  const reply = nativeReplyIn(result);
  if (reply === null) throw invalid("The participant has not answered as a database does.");
  if (reply.head.database !== database)
    throw invalid(
      `The service uses ${database}, and its participant ${reply.head.database}. Both must use the same database.`,
    );
  return reply as ReplyOf<Name>;
}

/** The error as better-sqlite3 has it; null: it is not SQLite's. */
export function sqliteErrorOf(thrown: unknown): Error | null {
  const failure = NemconError.is(thrown) ? sqliteFailureIn(thrown.message) : null;
  return failure && Object.assign(new Error(failure.message), { name: "SqliteError", code: failure.code });
}
