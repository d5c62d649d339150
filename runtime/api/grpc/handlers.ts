/** The gRPC services `nemcon.v1.Coordinator` and `nemcon.v1.Participant`, implemented by any TransactionService. */

import type { ServerUnaryCall } from "@grpc/grpc-js";
import { once } from "node:events";
import type * as proto from "../../../proto/gen/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { askedBy, identityOf, statusOf, unary } from "../../net/grpc/index.ts";
import { traceContextIn } from "../../base/telemetry/trace-context/index.ts";
import { asNative, answerWhenOf, type Caller, type SubmitRequest, type TransactionService } from "../index.ts";
import { outcomeMessage, transactionMessage } from "./messages.ts";
import { operationsFromProto, resultToProto, queryFromProto } from "./operations.ts";

type Call = Pick<ServerUnaryCall<unknown, unknown>, "getDeadline"> & Parameters<typeof identityOf>[0];

/** The methods that need only a TransactionService. A coordinator adds others, which need its own process. */
export interface TransactionHandlers {
  readonly coordinator: Pick<
    proto.CoordinatorHandlers,
    | "Begin"
    | "Commit"
    | "Abort"
    | "Join"
    | "Leave"
    | "Submit"
    | "GetTransaction"
    | "ListTransactions"
    | "WatchTransactions"
  >;
  readonly participant: Pick<proto.ParticipantHandlers, "Execute" | "Query" | "AwaitLock">;
}

export interface HandlerOptions {
  /** The current time, on the clock of the calls' deadlines. */
  readonly calendarMs: () => number;
  /** Runs the functions that send answers; by default in batches. */
  readonly later?: (act: () => void) => void;
}

export function transactionHandlers(
  service: TransactionService,
  { calendarMs, later }: HandlerOptions,
): TransactionHandlers {
  const answered: typeof unary = (run) => unary(run, later);
  const callerOf = callersOf(calendarMs);
  return {
    coordinator: {
      Begin: answered(async ({ since, ...request }, call) => {
        const { used, ...begun } = await service.begin(callerOf(call), { ...request, since: Number(since) });
        const [tickets, awaitingClosing] = [[...(begun.tickets ?? [])], [...(begun.awaitingClosing ?? [])]];
        return { ...begun, tickets, awaitingClosing, used: used && outcomeMessage(used) };
      }),
      Commit: answered(async (request, call) => {
        const answer = await service.commit(callerOf(call), request);
        return { outcome: outcomeMessage(answer) };
      }),
      Abort: answered(async ({ transaction }, call) => ({
        outcome: outcomeMessage(await service.abort(callerOf(call), transaction)),
      })),
      Join: answered(({ ticket, requestId }, call) => service.join(callerOf(call), ticket, requestId)),
      Leave: answered(async (request, call) => {
        const outcome = await service.leave(callerOf(call), request);
        return { outcome: outcome && outcomeMessage(outcome) };
      }),
      Submit: answered(async (message, call) => ({
        outcome: outcomeMessage(await service.submit(callerOf(call), submitRequest(message))),
      })),
      GetTransaction: answered(async ({ transaction }, call) => ({
        transaction: transactionMessage(await service.get(callerOf(call), transaction)),
      })),
      ListTransactions: answered(async (request, call) => {
        const { transactions, next } = await service.list(callerOf(call), request);
        return { transactions: transactions.map(transactionMessage), nextPageToken: next };
      }),
      WatchTransactions: (stream) => void tellChanges(service, callerOf, stream),
    },
    participant: {
      Execute: answered(async ({ operations, participant, native, ...request }, call) => {
        const work = operationsFromProto(operations, participant);
        const { results, outcome } = await service.execute(callerOf(call), {
          ...request,
          participant,
          operations: native ? [asNative(work, native, request.last)] : work,
        });
        const ended = outcome && outcomeMessage(outcome);
        return { results: results.map(resultToProto), outcome: ended, lastOutcome: request.last ? ended : null };
      }),
      Query: answered(async ({ participant, sql, timeoutMs, native }, call) => {
        if (sql === null) throw new NemconError("INVALID_REQUEST", "The query has no sql.");
        const caller = callerOf(call);
        const leftMs = timeoutMs === 0 ? caller.leftMs : Math.min(timeoutMs, caller.leftMs);
        const { identity = null } = caller;
        const result = await service.query(
          { identity, leftMs, signal: null },
          participant,
          queryFromProto(sql, native),
        );
        return { result: resultToProto(result) };
      }),
      AwaitLock: answered(async ({ waitedMs, afterToken, ...request }, call) => {
        if (afterToken !== undefined)
          return { lease: await service.lockHolder(callerOf(call), { ...request, afterToken: Number(afterToken) }) };
        await service.awaitLock(callerOf(call), { ...request, waitedMs: Number(waitedMs) });
        return {};
      }),
    },
  };
}

/** The callers of gRPC methods. @param calendarMs the current time, on the clock of the calls' deadlines */
export function callersOf(calendarMs: () => number): (call: Call, signal?: AbortSignal | null) => Caller {
  return (call, signal = null) => ({
    identity: identityOf(call),
    get askedBy() {
      return askedBy(call);
    },
    get leftMs() {
      return Number(call.getDeadline()) - calendarMs();
    },
    signal,
    get traceContext() {
      return traceContextIn((name) => call.metadata?.get(name).join(","));
    },
  });
}

/** Operations are decoded only when read, which may throw: refusing a request for overload is cheap. */
export function submitRequest({
  transaction,
  branches,
  answerWhen,
  ...message
}: proto.SubmitRequest__Output): SubmitRequest {
  return {
    ...message,
    get answerWhen() {
      return answerWhenOf(answerWhen);
    },
    transaction: transaction === "" ? null : transaction,
    branches: branches.map((branch) => ({
      participant: branch.participant,
      get operations() {
        return operationsFromProto(branch.operations, branch.participant);
      },
    })),
  };
}

type WatchStream = Parameters<proto.CoordinatorHandlers["WatchTransactions"]>[0];

async function tellChanges(
  service: TransactionService,
  callerOf: (call: Call, signal: AbortSignal) => Caller,
  stream: WatchStream,
): Promise<void> {
  const gone = new AbortController();
  for (const event of ["cancelled", "close", "error"]) stream.on(event, () => gone.abort());
  try {
    for await (const status of service.watch(callerOf(stream, gone.signal), stream.request.transaction))
      if (!stream.write({ transaction: transactionMessage(status) }))
        await once(stream, "drain", { signal: gone.signal });
  } catch (thrown) {
    if (!gone.signal.aborted) stream.emit("error", statusOf(thrown));
  }
}
