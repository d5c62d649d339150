/**
 * The gRPC methods of the library, which a sidecar forwards to the coordinators under its participant's name. No operator's
 * method is among them, and of a call's metadata only the trace context travels on, so the application can't choose a name.
 */

import type { Readable, Writable } from "node:stream";
import type { ClientReadableStream, ServiceError } from "@grpc/grpc-js";
import type { Connected } from "../../node/client/connection/endpoint.ts";
import { services, statusOf, unary, type ServedService } from "../../runtime/net/grpc/index.ts";
import { checkTicket } from "../../runtime/base/values/index.ts";
import { callersOf, callStreamHandler, type Method, type TransactionHandlers } from "../../runtime/api/grpc/index.ts";
import type { Forward, Upstream } from "./upstream.ts";

type ServerStream = Writable & { readonly cancelled: boolean };
type AboutTransaction = { readonly transaction: string };

const { coordinator, participant, messages } = services;
const callerOf = callersOf(Date.now);
/** The timeout of a call without a deadline. gRPC rounds timeouts up, so it stays well below the limit of Node's timers. */
const LONGEST_MS = 2 ** 30;

export function libraryServices(upstream: Upstream): ServedService[] {
  const toAny = <Request, Answer>(method: Method<Request, Answer>) => forwarded(method, (send) => upstream.toAny(send));
  const toOwner = <Request, Answer>(method: Method<Request, Answer>) =>
    forwarded<Request & AboutTransaction, Answer>(method, (send, { transaction }) =>
      upstream.toOwner(transaction, send),
    );
  const byTicket = <Request, Answer>(method: Method<Request, Answer>) =>
    forwarded<Request & { readonly ticket: string }, Answer>(method, (send, { ticket }) => {
      const transaction = checkTicket(ticket);
      return upstream.toOwner(transaction, async (endpoint, connected) => {
        const answer = await send(endpoint, connected);
        upstream.noteOwner(transaction, endpoint);
        return answer;
      });
    });
  const answers =
    <Request, Answer>(method: Method<Request, Answer>) =>
    (stream: ServerStream & { readonly request: Request & Partial<AboutTransaction> }): void => {
      const { transaction = "" } = stream.request;
      const send = pipeTo(stream, ({ open }) => open.answers(method, stream.request));
      reportTo(stream, transaction === "" ? upstream.toAny(send) : upstream.toOwner(transaction, send));
    };
  const duplex =
    <Request, Answer>(method: Method<Request, Answer>) =>
    (stream: ServerStream & Pick<Readable, "pipe">): void =>
      reportTo(
        stream,
        upstream.toAny(
          pipeTo(stream, ({ open }) => {
            const call = open.duplex(method);
            stream.pipe(call as Writable);
            return call;
          }),
        ),
      );

  const handlers: TransactionHandlers = {
    coordinator: {
      Begin: forwarded(coordinator.Begin, (send) =>
        upstream.toAny(async (endpoint, connected) => {
          const begun = await send(endpoint, connected);
          if (!begun.used) upstream.noteOwner(begun.transaction, endpoint);
          return begun;
        }),
      ),
      Commit: toOwner(coordinator.Commit),
      Abort: toOwner(coordinator.Abort),
      Join: byTicket(coordinator.Join),
      Leave: byTicket(coordinator.Leave),
      Submit: toAny(coordinator.Submit),
      GetTransaction: toOwner(coordinator.GetTransaction),
      ListTransactions: toAny(coordinator.ListTransactions),
      WatchTransactions: answers(coordinator.WatchTransactions),
    },
    participant: {
      Execute: toOwner(participant.Execute),
      Query: toAny(participant.Query),
      AwaitLock: toAny(participant.AwaitLock),
    },
  };
  return [
    {
      definition: coordinator,
      implementation: {
        ...handlers.coordinator,
        CallStream: callStreamHandler(handlers, Date.now),
        KeepOpen: answers(coordinator.KeepOpen),
        SubmitStream: duplex(coordinator.SubmitStream),
      },
    },
    { definition: participant, implementation: { ...handlers.participant } },
    {
      definition: messages,
      implementation: {
        ReadMessages: toAny(messages.ReadMessages),
        FreeMessages: toAny(messages.FreeMessages),
        ListTopics: toAny(messages.ListTopics),
        StreamMessages: duplex(messages.StreamMessages),
      },
    },
  ];
}

function forwarded<Request, Answer>(
  method: Method<Request, Answer>,
  route: (send: Forward<Answer>, request: Request) => Promise<Answer>,
): ReturnType<typeof unary<Request, Answer>> {
  return unary((request, call) =>
    route((endpoint, { open }) => {
      const { leftMs, traceContext } = callerOf(call);
      const caller = { leftMs: Math.min(leftMs, LONGEST_MS), signal: null, traceContext };
      return endpoint.callsOver(open).call(method, request, caller);
    }, request),
  );
}

/** Copies a coordinator's answers and status to the application. Either side's end ends the other. */
function pipeTo(stream: ServerStream, open: (connected: Connected) => ClientReadableStream<unknown>): Forward<void> {
  return (endpoint, connected) => {
    if (stream.cancelled) return;
    const call = endpoint.tracked(open(connected));
    let failure: ServiceError | null = null;
    // gRPC reports an error before the last answers are read, so the status waits for them.
    call.on("error", (error: ServiceError) => (failure = error));
    call.on("end", () => (failure === null ? stream.end() : stream.emit("error", statusOf(endpoint.errorOf(failure)))));
    stream.on("cancelled", () => call.cancel());
    call.pipe(stream, { end: false });
  };
}

function reportTo(stream: ServerStream, opening: Promise<void>): void {
  opening.catch((thrown: unknown) => stream.emit("error", statusOf(thrown)));
}
