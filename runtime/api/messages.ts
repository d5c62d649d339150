/** How clients read messages, independent of the transport. */

import type {
  FreeRequest,
  MessageBatch,
  MessagesRequest,
  ParkedMessage,
  ParkedPlace,
  TopicPage,
  TopicStatus,
} from "../base/values/index.ts";
import type { Caller } from "./transactions.ts";

export interface MessageService {
  /**
   * Reads messages of a topic: what a consumer has not taken yet, or those after a position. The first read registers a
   * consumer.
   */
  read(caller: Caller, request: MessagesRequest): Promise<MessageBatch>;
  free(caller: Caller, request: FreeRequest): Promise<void>;
  /**
   * @param topic empty: all topics of the participant
   * @param page only these of them; the page after the last one is empty
   */
  topics(caller: Caller, participant: string, topic: string, page?: TopicPage): Promise<readonly TopicStatus[]>;
  /**
   * A page of the messages that consumers could not handle. The one after the last is empty.
   *
   * @param consumer empty: of all consumers
   * @param after default: the first page
   */
  parked(
    caller: Caller,
    participant: string,
    topic: string,
    consumer: string,
    after?: ParkedPlace,
  ): Promise<readonly ParkedMessage[]>;
}
