/** A MessageService that calls a coordinator over gRPC. It makes each call once; retries are up to its caller. */

import { services } from "../../net/grpc/index.ts";
import type {
  FreeRequest,
  MessageBatch,
  MessagesRequest,
  ParkedMessage,
  ParkedPlace,
  TopicPage,
  TopicStatus,
} from "../../base/values/index.ts";
import type { Caller, MessageService } from "../index.ts";
import type { Connection } from "./remote.ts";
import { batchFromProto, parkedFromProto, parkedPlaceToProto, topicsFromProto } from "./topics.ts";

const { messages } = services;

export class RemoteMessages implements MessageService {
  private readonly connection: Connection;

  constructor(connection: Connection) {
    this.connection = connection;
  }

  async read(caller: Caller, request: MessagesRequest): Promise<MessageBatch> {
    const message = { ...request, busy: [...request.busy] };
    return batchFromProto(await this.connection.call(messages.ReadMessages, message, caller));
  }

  async free(caller: Caller, request: FreeRequest): Promise<void> {
    await this.connection.call(messages.FreeMessages, { ...request, busy: [...request.busy] }, caller);
  }

  async topics(caller: Caller, participant: string, topic: string, page?: TopicPage): Promise<readonly TopicStatus[]> {
    return topicsFromProto(await this.connection.call(messages.ListTopics, { participant, topic, ...page }, caller));
  }

  async parked(
    caller: Caller,
    participant: string,
    topic: string,
    consumer: string,
    after?: ParkedPlace,
  ): Promise<readonly ParkedMessage[]> {
    const request = { participant, topic, consumer, ...parkedPlaceToProto(after) };
    return parkedFromProto(await this.connection.call(messages.ListParked, request, caller));
  }
}
