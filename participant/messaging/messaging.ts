/** The parts of a participant that keep messages, idempotency keys and locks, put together. */

import type { Clock, Scheduler } from "../../runtime/engine/index.ts";
import {
  firstPage,
  limits,
  type ConsumerStatus,
  type ParkedMessage,
  type ParkedPlace,
  type Receipt,
  type ReceiptsRequest,
  type TopicPage,
  type TopicStatus,
} from "../../runtime/base/values/index.ts";
import { Deliveries } from "./deliveries.ts";
import { HandledMessages, type HandledMessagesOptions } from "./handled-messages.ts";
import { LeaseQueue } from "./lease-queue.ts";
import type { SqliteResource } from "../resources/sqlite/index.ts";
import type { SqliteResourceOptions } from "../resources/sqlite/options.ts";
import { StoreLimits, type StoreLimitsOptions } from "./store-limits.ts";
import { receiptsIn } from "../tables/index.ts";
import { Upkeep, type UpkeepOptions } from "./upkeep.ts";

export interface MessagingOptions
  extends
    Pick<StoreLimitsOptions, "messageBytes" | "keyBytes" | "nameBytes">,
    Pick<UpkeepOptions, "keyKeepMs">,
    Pick<HandledMessagesOptions, "messageKeepMs"> {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

export interface ConsumerLag extends Omit<ConsumerStatus, "lanes"> {
  readonly topic: string;
  /** The age of the oldest message that it has not taken; 0: there is none. */
  readonly oldestMs: number;
}

interface Parts {
  readonly tables: SqliteResource["tables"];
  readonly deliveries: Deliveries;
  readonly leases: LeaseQueue;
  readonly limits: StoreLimits;
  readonly upkeep: Upkeep;
}

export class Messaging {
  private readonly options: MessagingOptions;
  private parts: Parts | null = null;
  /** What the resource asks and tells. */
  readonly hooks: Required<Pick<SqliteResourceOptions, "nowMs" | "fullStore" | "onTablesChanged">>;

  constructor(options: MessagingOptions) {
    this.options = options;
    this.hooks = {
      nowMs: () => options.clock.nowMs(),
      fullStore: (work, undecided) => {
        const why = this.parts?.limits.refusal(work, undecided) ?? null;
        if (why !== null) this.parts?.upkeep.makeRoom();
        return why;
      },
      onTablesChanged: (changes) => {
        this.parts?.deliveries.committed(changes);
        this.parts?.limits.committed(changes);
        this.parts?.leases.committed(changes);
        this.parts?.upkeep.committed(changes);
      },
    };
  }

  /** To be called before the first transaction. */
  begin({ tables }: Pick<SqliteResource, "tables">, journal: UpkeepOptions["journal"]): void {
    const deliveries = new Deliveries({ ...this.options, tables, topics: tables.topics });
    const storeLimits = new StoreLimits({ ...this.options, tables, deliveries });
    const leases = new LeaseQueue({ ...this.options, tables });
    const handled = new HandledMessages({ ...this.options, tables, deliveries, limits: storeLimits });
    const upkeep = new Upkeep({ ...this.options, journal, tables, deliveries, handled });
    this.parts = { tables, deliveries, leases, limits: storeLimits, upkeep };
  }

  get deliveries(): Deliveries {
    return this.opened.deliveries;
  }

  get leases(): LeaseQueue {
    return this.opened.leases;
  }

  private get opened(): Parts {
    if (this.parts === null) throw new Error("messages are asked for before the resource is open");
    return this.parts;
  }

  /** @param name empty: all topics, or a page of them */
  topics(name: string, { pageSize, afterTopic }: TopicPage = { pageSize: 0, afterTopic: "" }): TopicStatus[] {
    const { topics } = this.opened.tables;
    if (name !== "") return topics.named(name).map((topic) => this.statusOf(topic));
    if (pageSize === 0) return topics.largest().map((topic) => this.statusOf(topic));
    const rows = topics.after(afterTopic, Math.min(pageSize, limits.itemsPerPage));
    const described = rows.values().map((topic) => this.statusOf(topic));
    return firstPage(described, pageSize).items;
  }

  private statusOf(topic: Omit<TopicStatus, "consumers">): TopicStatus {
    const { tables } = this.opened;
    const parked = tables.parkedCounts(topic.topic);
    const consumers = tables.consumers(topic.topic).map(({ consumer }) => ({
      consumer,
      ...this.statusOfConsumer(topic.topic, consumer, topic.messages),
      parked: parked.get(consumer) ?? 0,
    }));
    return { ...topic, consumers };
  }

  /** A consumer that has stopped lacks a message, also if its cursors have passed all. */
  private statusOfConsumer(topic: string, consumer: string, kept: number): ReturnType<Deliveries["status"]> {
    const { tables, deliveries } = this.opened;
    const status = deliveries.status(topic, consumer, kept);
    return tables.stoppedForMs(topic, consumer) === null ? status : { ...status, behind: Math.max(1, status.behind) };
  }

  /** How far consumers are behind: so many of them, and first those that most likely need a person. */
  lags(most: number): ConsumerLag[] {
    const { tables, deliveries } = this.opened;
    return tables.neediestConsumers(most).map(({ topic, consumer, kept, parked }) => {
      const { behind, workers, failures, nextPosition } = this.statusOfConsumer(topic, consumer, kept);
      const [oldest] =
        behind === 0
          ? []
          : tables.topics.read({ topic, lane: 0, lanes: 1 }, deliveries.takenBy(topic, consumer), 1).messages;
      const waitedMs = oldest === undefined ? 0 : this.options.clock.calendarMs() - oldest.atMs;
      const oldestMs = Math.max(waitedMs, tables.stoppedForMs(topic, consumer) ?? 0);
      return { topic, consumer, behind, parked, workers, failures, nextPosition, oldestMs };
    });
  }

  /** @param consumer empty: all consumers */
  parked(
    { topic, consumer }: { readonly topic: string; readonly consumer: string },
    after?: ParkedPlace,
  ): ParkedMessage[] {
    return this.opened.tables.parked(topic, consumer, after);
  }

  receipts(request: ReceiptsRequest): Receipt[] {
    return receiptsIn(this.opened.tables, request);
  }

  close(): void {
    this.parts?.deliveries.close();
    this.parts?.leases.close();
    this.parts?.upkeep.close();
    this.parts = null;
  }
}
