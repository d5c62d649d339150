/** Serves a coordinator's transactions, and participants' messages, to callers in its process and over gRPC. */

import type * as proto from "../../proto/gen/index.ts";
import {
  ID_STEPS_KEY,
  batchToProto,
  parkedPlaceFromProto,
  parkedToProto,
  topicsToProto,
  callersOf,
  callStreamHandler,
  transactionHandlers,
  type HandlerOptions,
} from "../../runtime/api/grpc/index.ts";
import { identityOf, unary } from "../../runtime/net/grpc/index.ts";
import type { MessageService, TransactionService } from "../../runtime/api/index.ts";
import { serveMessageStream } from "./message-stream.ts";
import { LocalMessages, type MessagesOptions } from "./messages.ts";
import type { RefusalPace } from "../admission/pace.ts";
import { routed } from "../replicas/routed.ts";
import { Receipts, type ReceiptsOptions } from "./receipts.ts";
import { serveStream } from "./stream.ts";
import { LocalTransactions, type LocalOptions } from "./transactions.ts";
import type { Coordinator } from "../coordinator.ts";

export interface TransactionsOptions extends LocalOptions, HandlerOptions {
  readonly pace: RefusalPace;
  readonly clock: ReceiptsOptions["clock"];
  /** The service of the replica that has an id; null: this coordinator is asked. Default: it always is. */
  readonly elsewhere?: ((transaction: string) => TransactionService | null) | undefined;
  readonly participants: Omit<MessagesOptions, "coordinator">;
}

export interface ServedTransactions {
  readonly transactions: LocalTransactions;
  /** The same, and also for the ids of other replicas. */
  readonly transactionService: TransactionService;
  readonly messageService: MessageService;
  readonly messages: proto.MessagesHandlers;
  readonly coordinator: proto.CoordinatorHandlers;
  readonly participant: Pick<proto.ParticipantHandlers, "Execute" | "Query" | "AwaitLock">;
}

export function serveTransactions(coordinator: Coordinator, options: TransactionsOptions): ServedTransactions {
  const { pace, scheduler, elsewhere } = options;
  const receipts = new Receipts({ coordinator, clock: options.clock, receipts: options.participants.receipts });
  const transactions = new LocalTransactions(coordinator, options, receipts);
  const transactionService = elsewhere === undefined ? transactions : routed(transactions, elsewhere);
  const handlers = transactionHandlers(transactionService, options);
  const messages = new LocalMessages({ ...options.participants, coordinator }, receipts);
  const callerOf = callersOf(options.calendarMs);
  const answered: typeof unary = (run) => unary(run, options.later);
  return {
    transactions,
    transactionService,
    messageService: messages,
    coordinator: {
      ...handlers.coordinator,
      KeepOpen: (call) => {
        const leave = coordinator.clients.arrived(call.request.client);
        for (const event of ["cancelled", "close", "error"]) call.on(event, leave);
      },
      CallStream: callStreamHandler(handlers, options.calendarMs),
      // Most load arrives on this stream, so its submits use callbacks and packed results.
      SubmitStream: (stream) => {
        const client = { identity: identityOf(stream), takesSteps: stream.metadata.get(ID_STEPS_KEY).length > 0 };
        serveStream(stream, { ...client, coordinator, transactions, pace, scheduler, elsewhere });
      },
    },
    participant: handlers.participant,
    messages: {
      ReadMessages: answered(async ({ after, ...request }, call) => {
        return batchToProto(await messages.read(callerOf(call), { ...request, after: Number(after) }));
      }),
      StreamMessages: (stream) => serveMessageStream(stream, identityOf(stream), messages, scheduler),
      FreeMessages: answered(async (request, call) => {
        await messages.free(callerOf(call), request);
        return {};
      }),
      ListTopics: answered(async ({ participant, topic, ...page }, call) =>
        topicsToProto(await messages.topics(callerOf(call), participant, topic, page)),
      ),
      ListParked: answered(async ({ participant, topic, consumer, ...after }, call) =>
        parkedToProto(await messages.parked(callerOf(call), participant, topic, consumer, parkedPlaceFromProto(after))),
      ),
    },
  };
}
