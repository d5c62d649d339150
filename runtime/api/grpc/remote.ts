/** A TransactionService that calls a coordinator over gRPC. It makes each call once; retries are up to its caller. */

import type * as proto from "../../../proto/gen/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { services } from "../../net/grpc/index.ts";
import type { OperationResult, SqlOperation } from "../../base/values/index.ts";
import type {
  AwaitLockRequest,
  LockHolderRequest,
  LockHolding,
  BeginRequest,
  Begun,
  Caller,
  CommitRequest,
  Executed,
  ExecuteRequest,
  JoinedTicket,
  LeaveRequest,
  ListRequest,
  Page,
  SubmitRequest,
  TransactionOutcome,
  TransactionService,
  TransactionStatus,
} from "../index.ts";
import { outcomeFrom, statusFrom } from "./messages.ts";
import { operationToProto, resultFromProto, queryToProto } from "./operations.ts";

/** What a caller needs of a gRPC method. */
export interface Method<Request, Answer> {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Answer;
}

/**
 * Sends calls to one server.
 *
 * @throws NemconError with the server's reason, or COORDINATOR_UNREACHABLE, DEADLINE_EXCEEDED
 */
export interface Connection {
  call<Request, Answer>(method: Method<Request, Answer>, request: Request, caller: Caller): Promise<Answer>;
  answers<Request, Answer>(method: Method<Request, Answer>, request: Request, caller: Caller): AsyncIterable<Answer>;
}

const { coordinator, participant } = services;

export function holdingFromProto({ lease }: proto.AwaitLockResponse__Output): LockHolding {
  if (!lease) throw new NemconError("NOT_AVAILABLE", "The answer names no holder of the lock.");
  return { lock: lease.lock, holder: lease.holder, token: Number(lease.token), leftMs: Number(lease.leftMs) };
}

export class RemoteTransactions implements TransactionService {
  private readonly connection: Connection;

  constructor(connection: Connection) {
    this.connection = connection;
  }

  async submit(caller: Caller, request: SubmitRequest): Promise<TransactionOutcome> {
    const branches = request.branches.map((branch) => ({
      participant: branch.participant,
      operations: branch.operations.map(operationToProto),
    }));
    const message = {
      ...request,
      transaction: request.transaction ?? "",
      answerWhen: request.answerWhen ?? "",
      branches,
    };
    return outcomeIn(await this.connection.call(coordinator.Submit, message, caller));
  }

  async begin(caller: Caller, request: BeginRequest): Promise<Begun> {
    const message = {
      ...request,
      tickets: [...(request.tickets ?? [])],
      shared: [...(request.shared ?? [])],
    };
    const { began, used, ...begun } = await this.connection.call(coordinator.Begin, message, caller);
    return { ...begun, began: Number(began), used: used && outcomeFrom(used) };
  }

  async execute(caller: Caller, request: ExecuteRequest): Promise<Executed> {
    const operations = request.operations.map(operationToProto);
    const [first] = request.operations;
    const native = first?.kind === "sql" ? first.native : undefined;
    const message = { ...request, operations, ...(native && { native }) };
    const answer = await this.connection.call(participant.Execute, message, caller);
    const { results, outcome } = answer;
    return { results: results.map(resultFromProto), outcome: outcome && outcomeFrom(outcome) };
  }

  join(caller: Caller, ticket: string, requestId = ""): Promise<JoinedTicket> {
    return this.connection.call(coordinator.Join, { ticket, requestId }, caller);
  }

  async leave(caller: Caller, request: LeaveRequest): Promise<TransactionOutcome | null> {
    const { outcome } = await this.connection.call(coordinator.Leave, request, caller);
    return outcome && outcomeFrom(outcome);
  }

  async commit(caller: Caller, request: CommitRequest): Promise<TransactionOutcome> {
    const answer = await this.connection.call(coordinator.Commit, request, caller);
    return outcomeIn(answer);
  }

  async abort(caller: Caller, transaction: string): Promise<TransactionOutcome> {
    return outcomeIn(await this.connection.call(coordinator.Abort, { transaction }, caller));
  }

  async get(caller: Caller, transaction: string): Promise<TransactionStatus> {
    const answer = await this.connection.call(coordinator.GetTransaction, { transaction }, caller);
    return statusFrom(present(answer.transaction, "transaction"));
  }

  async list(caller: Caller, request: ListRequest): Promise<Page> {
    const { transactions, nextPageToken } = await this.connection.call(coordinator.ListTransactions, request, caller);
    return { transactions: transactions.map(statusFrom), next: nextPageToken };
  }

  async *watch(caller: Caller, transaction: string): AsyncGenerator<TransactionStatus, void, undefined> {
    const changes = this.connection.answers(coordinator.WatchTransactions, { transaction }, caller);
    for await (const change of changes) yield statusFrom(present(change.transaction, "transaction"));
  }

  async query(caller: Caller, name: string, operation: SqlOperation): Promise<OperationResult> {
    // A shorter timeout for the server, so that a query ends before its caller stops waiting.
    const request = { participant: name, ...queryToProto(operation), timeoutMs: timeForServer(caller.leftMs) };
    const { result } = await this.connection.call(participant.Query, request, caller);
    return resultFromProto(present(result, "result"));
  }

  async awaitLock(caller: Caller, request: AwaitLockRequest): Promise<void> {
    await this.connection.call(participant.AwaitLock, request, caller);
  }

  async lockHolder(caller: Caller, request: LockHolderRequest): Promise<LockHolding> {
    return holdingFromProto(await this.connection.call(participant.AwaitLock, request, caller));
  }
}

/**
 * The timeout to send to a server, in milliseconds: a little less than the time left, so that an outcome reached at the
 * last moment still arrives before the caller stops waiting.
 */
export function timeForServer(leftMs: number): number {
  return Math.max(1, Math.floor(leftMs - Math.min(100, leftMs / 10)));
}

function outcomeIn({ outcome }: { readonly outcome: Parameters<typeof outcomeFrom>[0] | null }): TransactionOutcome {
  return outcomeFrom(present(outcome, "outcome"));
}

function present<T>(value: T | null, what: string): T {
  if (value !== null) return value;
  throw new NemconError("INTERNAL", `The coordinator's answer has no ${what}.`);
}
