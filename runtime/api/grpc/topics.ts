/** Converts between the messages of proto/nemcon/v1/messages.proto and nemcon's own values. */

import type * as proto from "../../../proto/gen/index.ts";
import type { MessageBatch, ParkedMessage, ParkedPlace, TopicStatus } from "../../base/values/index.ts";
import { laneFrom } from "./operations.ts";

export function batchToProto({
  after,
  through,
  messages,
  failures,
  isParked: parked,
  behindParked = [],
  allLanes,
  ...from
}: MessageBatch): proto.ReadMessagesResponse {
  const batch = { from, after, through, messages: [...messages], failures, parked, behindParked: [...behindParked] };
  if (allLanes === undefined) return batch;
  const { isReserved: reserved, isAwaited: awaited, retries, repeatsThrough } = allLanes;
  return {
    ...batch,
    allLanes: { reserved, awaited, parked: [...allLanes.parked], retries: [...retries], repeatsThrough },
  };
}

/** @throws NemconError INVALID_REQUEST */
export function batchFromProto(answer: proto.ReadMessagesResponse__Output): MessageBatch {
  const { from, after, through, messages, failures, parked: isParked, behindParked, allLanes } = answer;
  return {
    ...laneFrom(from),
    after: Number(after),
    through: Number(through),
    messages: messages.map(messageFrom),
    failures,
    isParked,
    ...(behindParked.length > 0 && { behindParked: behindParked.map(Number) }),
    ...(allLanes !== null && {
      allLanes: {
        isReserved: allLanes.reserved,
        isAwaited: allLanes.awaited,
        parked: allLanes.parked.map(Number),
        retries: allLanes.retries.map(messageFrom),
        repeatsThrough: Number(allLanes.repeatsThrough),
      },
    }),
  };
}

function messageFrom({ position, atMs, ...message }: proto.Message__Output): MessageBatch["messages"][number] {
  return { ...message, position: Number(position), atMs: Number(atMs) };
}

export function topicsToProto(topics: readonly TopicStatus[]): proto.ListTopicsResponse {
  return { topics: topics.map((topic) => ({ ...topic, consumers: [...topic.consumers] })) };
}

export function topicsFromProto({ topics }: proto.ListTopicsResponse__Output): TopicStatus[] {
  return topics.map(({ topic, last, messages, bytes, consumers }) => ({
    topic,
    last: Number(last),
    messages: Number(messages),
    bytes: Number(bytes),
    consumers: consumers.map(({ behind, parked, nextPosition, ...consumer }) => ({
      ...consumer,
      behind: Number(behind),
      parked: Number(parked),
      nextPosition: Number(nextPosition),
    })),
  }));
}

export function parkedPlaceToProto(after?: ParkedPlace): { afterConsumer: string; afterPosition: number } {
  return { afterConsumer: after?.consumer ?? "", afterPosition: after?.position ?? 0 };
}

export function parkedPlaceFromProto(request: {
  readonly afterConsumer: string;
  readonly afterPosition: string;
}): ParkedPlace {
  return { consumer: request.afterConsumer, position: Number(request.afterPosition) };
}

export function parkedToProto(parked: readonly ParkedMessage[]): proto.ListParkedResponse {
  return {
    messages: parked.map(({ consumer, reason, isAgain: again, hasRetryFailed: retryFailed, ...message }) => ({
      consumer,
      message,
      reason,
      again,
      retryFailed,
    })),
  };
}

export function parkedFromProto({ messages }: proto.ListParkedResponse__Output): ParkedMessage[] {
  return messages.flatMap(({ consumer, message, reason, again, retryFailed }) =>
    message === null ? [] : { ...messageFrom(message), consumer, reason, isAgain: again, hasRetryFailed: retryFailed },
  );
}
