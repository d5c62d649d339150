/** Forwards requests to participants over their links, so that a participant may be behind a firewall. */

import type * as proto from "../../proto/gen/index.ts";
import type { NodeId } from "../../protocols/index.ts";
import { NemconError, sqlDetailsIn } from "../../runtime/base/errors/index.ts";
import {
  batchFromProto,
  holdingFromProto,
  parkedFromProto,
  parkedPlaceToProto,
  resultFromProto,
  queryToProto,
  topicsFromProto,
} from "../../runtime/api/grpc/index.ts";
import { identityOf, services, unary } from "../../runtime/net/grpc/index.ts";
import type { CallMethod } from "../../runtime/net/link/index.ts";
import type { MessagesOptions } from "./messages.ts";
import type { LocalOptions } from "./transactions.ts";
import type { Coordinator } from "../coordinator.ts";

/** Sends a request to a participant over its link. @param client who asks; empty: nobody is known */
export type Relay = (
  participant: NodeId,
  method: CallMethod,
  payload: Uint8Array,
  timeoutMs: number,
  client: string,
) => Promise<Uint8Array>;

const LIST_MS = 10_000;
/** A consumer's read waits for its receipts. */
const RECEIPTS_MS = 1_000;
const { Query, ListBranches, AwaitLock } = services.participant;

export function queryOver(relay: Relay): LocalOptions["query"] {
  return async (node, participant, operation, timeoutMs, client) => {
    const payload = Query.requestSerialize({ participant, ...queryToProto(operation), timeoutMs });
    const answer = await relay(node, "query", payload, timeoutMs, client).catch((thrown: unknown) => {
      // A link carries an error's reason and message, and not its details.
      if (!NemconError.is(thrown, "QUERY_FAILED")) throw thrown;
      throw new NemconError(thrown.reason, thrown.message, { details: sqlDetailsIn(thrown.message) });
    });
    const { result } = Query.responseDeserialize(Buffer.from(answer));
    if (result !== null) return resultFromProto(result);
    throw new NemconError("INTERNAL", `${participant} answered without a result.`);
  };
}

/** How much longer a participant may take to answer than it waits for messages or a lock, in milliseconds. */
const ANSWER_MS = 5_000;

export function awaitLockOver(relay: Relay): LocalOptions["awaitLock"] {
  return async (node, request, client) => {
    await relay(node, "await-lock", AwaitLock.requestSerialize(request), request.timeoutMs + ANSWER_MS, client);
  };
}

export function lockHolderOver(relay: Relay): LocalOptions["lockHolder"] {
  return async (node, request, client) => {
    const answer = await relay(
      node,
      "await-lock",
      AwaitLock.requestSerialize(request),
      request.timeoutMs + ANSWER_MS,
      client,
    );
    return holdingFromProto(AwaitLock.responseDeserialize(Buffer.from(answer)));
  };
}

export function messagesOver(relay: Relay): Omit<MessagesOptions, "coordinator"> {
  const { ReadMessages, FreeMessages, ListTopics, ListParked } = services.messages;
  return {
    read: async (node, request, client) => {
      const payload = ReadMessages.requestSerialize({ ...request, busy: [...request.busy] });
      const answer = await relay(node, "read-messages", payload, request.waitMs + ANSWER_MS, client);
      return batchFromProto(ReadMessages.responseDeserialize(Buffer.from(answer)));
    },
    free: async (node, request, client) => {
      const payload = FreeMessages.requestSerialize({ ...request, busy: [...request.busy] });
      await relay(node, "free-messages", payload, ANSWER_MS, client);
    },
    topics: async (node, topic, client, page) => {
      const answer = await relay(node, "list-topics", ListTopics.requestSerialize({ topic, ...page }), LIST_MS, client);
      return topicsFromProto(ListTopics.responseDeserialize(Buffer.from(answer)));
    },
    receipts: async (node, { consumer: receiptsOf, ...request }) => {
      const payload = ListTopics.requestSerialize({ ...request, receiptsOf });
      return ListTopics.responseDeserialize(Buffer.from(await relay(node, "list-topics", payload, RECEIPTS_MS, "")))
        .receipts;
    },
    parked: async (node, topic, consumer, client, after) => {
      const answer = await relay(
        node,
        "list-parked",
        ListParked.requestSerialize({ topic, consumer, ...parkedPlaceToProto(after) }),
        LIST_MS,
        client,
      );
      return parkedFromProto(ListParked.responseDeserialize(Buffer.from(answer)));
    },
  };
}

export function listBranchesOver(
  relay: Relay,
  coordinator: Coordinator,
): Pick<proto.ParticipantHandlers, "ListBranches"> {
  return {
    ListBranches: unary(async (request, call) => {
      const node = coordinator.checks.nodeOf(request.participant);
      const payload = ListBranches.requestSerialize(request);
      return ListBranches.responseDeserialize(
        Buffer.from(await relay(node, "list-branches", payload, LIST_MS, identityOf(call) ?? "")),
      );
    }),
  };
}
