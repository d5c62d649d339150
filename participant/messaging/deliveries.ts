/**
 * Gives committed messages to the workers of a consumer: each lane to one worker at a time, so that they do not do the
 * same work. Nothing here is durable, and nothing depends on it: whether a worker has handled messages is decided when
 * its transaction takes them (participant/tables/operations.ts).
 */

import { assert } from "../../protocols/index.ts";
import type { Clock, Scheduler } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/errors/index.ts";
import {
  limits,
  type ConsumerStatus,
  type FreeRequest,
  type MessageBatch,
  type MessagesRequest,
} from "../../runtime/values/index.ts";
import type { KeyOf, StoredTables, StoredTopics, TableChange, ValuesOf } from "../tables/index.ts";

export interface DeliveriesOptions {
  readonly tables: Pick<StoredTables, "get"> & {
    /** The consumers of a topic; of all topics without a name. */
    consumers(topic?: string): readonly KeyOf<"consumers">[];
    /** Positions of parked messages that are to be tried again. */
    toTryAgain(topic: string, consumer: string): readonly number[];
    firstRestored(topic: string): number | null;
  };
  readonly topics: StoredTopics;
  readonly clock: Pick<Clock, "nowMs">;
  readonly scheduler: Scheduler;
}

/** A request, and the node that sent it. */
type RelayedRequest = MessagesRequest & { readonly via: string };

/** Who works on a lane. */
interface Holder {
  readonly worker: string;
  /** The node that asked for it. */
  readonly via: string;
  /** The last of its messages. */
  readonly through: number;
  readonly holdMs: number;
  untilMs: number;
}

/** What one worker at a time works on. */
interface Held {
  /** null: nobody works on it, or has the time to. */
  holder: Holder | null;
}

interface Lane extends Held {
  /** The consumer has taken all messages up to here. */
  position: number;
  /** The lane has no message between `position` and here. */
  seen: number;
  failures: number;
}

/** Parked messages that are to be tried again, one at a time. */
interface ParkedLane extends Held {
  readonly positions: Set<number>;
}

/** A request that waits for messages. */
interface Reader {
  readonly request: RelayedRequest;
  answer(batch: MessageBatch): void;
  /** The worker has sent another request. */
  replace(): void;
}

interface Consumer {
  readonly lanes: readonly Lane[];
  readonly parked: ParkedLane;
  readonly readers: Set<Reader>;
  /** The lane that is looked at first, so that each has its turn. */
  next: number;
  /** Fires when the time of a lane's holder is over. */
  timer: { cancel(): void } | null;
}

interface Topic {
  readonly consumers: Map<string, Consumer>;
  /** Requests without a consumer. */
  readonly readers: Set<Reader>;
}

/** How long a lane is kept for a worker that is still busy after it changed its coordinator, in milliseconds. */
const HOLD_MS = 30_000;
/** How long a worker may take to ask another node after it lost its own, in milliseconds. */
const RETURN_MS = 5_000;
const DEFAULT_MESSAGES = 100;

export class Deliveries {
  private readonly options: DeliveriesOptions;
  private readonly topics = new Map<string, Topic>();
  /** Topics whose readers may get something now. */
  private readonly changed = new Set<string>();
  /** Topics whose first messages may have been taken by all consumers; null: all topics. */
  private advanced: Set<string> | null = null;

  constructor(options: DeliveriesOptions) {
    this.options = options;
  }

  /**
   * @param via the node that asks for a worker
   * @throws NemconError UNKNOWN_CONSUMER if no `take` has registered the consumer; INVALID_REQUEST if it has another number
   * of lanes
   */
  read(asked: MessagesRequest, via: string): Promise<MessageBatch> {
    const request = { ...asked, via };
    const topic = this.topicOf(request.topic);
    const consumer = request.consumer === "" ? null : this.consumerOf(topic, request.topic, request.consumer);
    if (consumer !== null && request.lanes > 0 && consumer.lanes.length !== request.lanes)
      throw new NemconError(
        "INVALID_REQUEST",
        `The consumer ${request.consumer} of ${request.topic} has ${consumer.lanes.length} lanes, which its first worker chose. This worker asks for ${request.lanes} lanes.`,
      );
    if (consumer !== null) {
      this.release(consumer, request);
      if (request.worker !== "")
        for (const reader of consumer.readers) if (reader.request.worker === request.worker) reader.replace();
    }
    const found = this.find(request, consumer);
    if (found !== null || request.waitMs === 0) return Promise.resolve(found ?? nothingFor(request, consumer));
    const { readers } = consumer ?? topic;
    return new Promise((resolve, reject) => {
      const timer = this.options.scheduler.after(request.waitMs, () => reader.answer(nothingFor(request, consumer)));
      const end = (): void => {
        timer.cancel();
        readers.delete(reader);
        if (topic.readers.size === 0 && topic.consumers.size === 0) this.topics.delete(request.topic);
      };
      const reader: Reader = {
        request,
        answer: (batch) => {
          end();
          resolve(batch);
        },
        replace: () => {
          end();
          reject(
            new NemconError(
              "SESSION_REPLACED",
              `The worker ${request.worker} has sent a newer request for messages, which replaces this one.`,
            ),
          );
        },
      };
      readers.add(reader);
      if (consumer !== null) this.watchHolders(request.topic, consumer);
    });
  }

  free(request: FreeRequest, via: string): void {
    const { topic, consumer } = request;
    const known = this.topics.get(topic)?.consumers.get(consumer);
    if (known === undefined) return;
    this.release(known, { ...request, via, holdMs: HOLD_MS });
    if (request.busy.length > 0) return;
    for (const reader of known.readers)
      if (reader.request.worker === request.worker && reader.request.via === via)
        reader.answer(nothingFor(reader.request, known));
  }

  /** A node has no link any more. Its workers may soon ask another one, and still work on what they were given. */
  disconnected(node: string): void {
    const untilMs = this.options.clock.nowMs() + RETURN_MS;
    for (const [name, topic] of this.topics)
      for (const consumer of topic.consumers.values()) {
        for (const { holder } of [...consumer.lanes, consumer.parked])
          if (holder?.via === node) holder.untilMs = Math.min(holder.untilMs, untilMs);
        for (const reader of consumer.readers)
          if (reader.request.via === node) reader.answer(nothingFor(reader.request, consumer));
        this.watchHolders(name, consumer);
      }
  }

  /** Changes of nemcon's own tables are committed. */
  committed(changes: readonly TableChange[]): void {
    for (const change of changes)
      if (change.table === "messages") this.wake(change.message.topic);
      else if (change.table === "consumers") this.forget(change);
      else if (change.table === "parked") {
        this.advanced?.add(change.key.topic);
        this.parked(change);
      } else if (change.table === "cursors") {
        const { topic, consumer, lane } = change.key;
        this.advanced?.add(topic);
        const known = this.topics.get(topic)?.consumers.get(consumer)?.lanes[lane];
        if (known === undefined || change.values === null) continue;
        this.moved(known, change.values);
        this.wake(topic);
      }
  }

  /**
   * By topic whose consumers have moved: the position up to which all of them have taken its messages. A topic is told once,
   * and those that the caller does not come to are told at the next call.
   */
  *taken(): Generator<{ readonly topic: string; readonly through: number }> {
    const { tables } = this.options;
    this.advanced ??= new Set(tables.consumers().map(({ topic }) => topic));
    for (const topic of this.advanced) {
      this.advanced.delete(topic);
      const through = tables.consumers(topic).map(({ consumer }) => this.takenBy(topic, consumer));
      // A consumer that is newer than a restored backup has yet to get what the restore has parked for the others.
      const restored = tables.firstRestored(topic) ?? Number.POSITIVE_INFINITY;
      if (through.length > 0) yield { topic, through: Math.min(...through, restored - 1) };
    }
  }

  /** `taken` has to tell of this topic again. */
  noteTaken(topic: string): void {
    this.advanced?.add(topic);
  }

  /** The position up to which a consumer has taken all messages. */
  takenBy(topic: string, consumer: string): number {
    const { lanes } = this.consumerOf(this.topicOf(topic), topic, consumer);
    this.lookAhead(topic, lanes);
    return Math.min(...lanes.map(({ seen }) => seen));
  }

  /** Moves the slowest lane past the messages of other lanes that came since its last one. @returns whether there were any */
  private lookAhead(topic: string, lanes: readonly Lane[]): boolean {
    const slowest = lanes.reduce((least, lane) => (lane.seen < least.seen ? lane : least));
    const { seen } = slowest;
    const { messages, through } = this.options.topics.read(
      { topic, lane: lanes.indexOf(slowest), lanes: lanes.length },
      seen,
      1,
    );
    slowest.seen = (messages[0]?.position ?? through + 1) - 1;
    return slowest.seen > seen;
  }

  /** @param kept how many messages the topic has, which may be fewer than its positions say */
  status(
    topic: string,
    consumer: string,
    kept: number,
  ): Pick<ConsumerStatus, "lanes" | "behind" | "workers" | "failures"> {
    const { lanes, parked, readers } = this.consumerOf(this.topicOf(topic), topic, consumer);
    // Lanes without messages would make a consumer without workers look behind.
    for (let left = lanes.length - 1; left > 0 && this.lookAhead(topic, lanes);) left -= 1;
    const taken = this.takenBy(topic, consumer);
    const holders = [...lanes, parked].flatMap((lane) => (this.isHeld(lane) ? (lane.holder?.worker ?? []) : []));
    const workers = new Set([...holders, ...[...readers].map(({ request }) => request.worker)]);
    const behind = Math.min(this.options.topics.last(topic) - taken, kept);
    const failures = Math.max(...lanes.map((lane) => lane.failures));
    return { lanes: lanes.length, behind, workers: workers.size, failures };
  }

  private forget({ key: { topic, consumer }, values }: TableChange & { readonly table: "consumers" }): void {
    if (values !== null) return;
    const known = this.topics.get(topic)?.consumers.get(consumer);
    this.topics.get(topic)?.consumers.delete(consumer);
    this.advanced?.add(topic);
    for (const reader of known?.readers ?? []) reader.answer(nothingFor(reader.request, null));
  }

  private parked({ key: { topic, consumer, position }, values }: TableChange & { readonly table: "parked" }): void {
    const parked = this.topics.get(topic)?.consumers.get(consumer)?.parked;
    if (parked === undefined) return;
    if (parked.holder?.through === position) parked.holder = null;
    if (values?.again === 1) parked.positions.add(position);
    else parked.positions.delete(position);
    this.wake(topic);
  }

  private moved(lane: Lane, { position, failures }: ValuesOf<"cursors">): void {
    lane.position = position;
    lane.seen = Math.max(lane.seen, position);
    lane.failures = failures;
    if (lane.holder === null) return;
    // Its worker may take the messages one by one.
    if (position < lane.holder.through) lane.holder.untilMs = this.options.clock.nowMs() + lane.holder.holdMs;
    else lane.holder = null;
  }

  /**
   * Frees what a worker was given, except the lanes that it still works on. If it has asked another node since, the word
   * of the first one counts no longer.
   */
  private release(
    consumer: Consumer,
    { topic, worker, busy, via, holdMs }: Pick<RelayedRequest, "topic" | "worker" | "busy" | "via" | "holdMs">,
  ): void {
    if (worker === "") return;
    const untilMs = this.options.clock.nowMs() + holdMs;
    for (const [number, lane] of [...consumer.lanes, consumer.parked].entries())
      if (busy.includes(number)) {
        // Where the participant has restarted, nobody holds it.
        if (lane.holder === null) lane.holder = { worker, via, through: Number.POSITIVE_INFINITY, holdMs, untilMs };
        else if (lane.holder.worker === worker) lane.holder = { ...lane.holder, via, untilMs };
      } else if (lane.holder?.worker === worker && lane.holder.via === via) {
        lane.holder = null;
        this.wake(topic);
      }
  }

  private topicOf(name: string): Topic {
    const known = this.topics.get(name) ?? { consumers: new Map(), readers: new Set() };
    this.topics.set(name, known);
    return known;
  }

  private consumerOf({ consumers }: Topic, topic: string, consumer: string): Consumer {
    const known = consumers.get(consumer);
    if (known !== undefined) return known;
    const { tables } = this.options;
    const row = tables.get("consumers", { topic, consumer });
    if (row === null)
      throw new NemconError("UNKNOWN_CONSUMER", `${topic} has no consumer ${consumer}: it has taken no message yet.`);
    const lanes = Array.from({ length: row.lanes }, (_, lane): Lane => {
      const { position, failures } = tables.get("cursors", { topic, consumer, lane }) ?? { position: 0, failures: 0 };
      return { position, seen: position, failures, holder: null };
    });
    const parked = { positions: new Set(tables.toTryAgain(topic, consumer)), holder: null };
    const made = { lanes, parked, readers: new Set<Reader>(), next: 0, timer: null };
    consumers.set(consumer, made);
    return made;
  }

  /** Lets the topic's readers look again, after what is under way. */
  wake(topic: string): void {
    if (!this.topics.has(topic)) return;
    if (this.changed.size === 0) this.options.scheduler.soon(() => this.serveAll());
    this.changed.add(topic);
  }

  private serveAll(): void {
    const topics = [...this.changed];
    this.changed.clear();
    for (const name of topics) {
      const topic = this.topics.get(name);
      if (topic === undefined) continue;
      this.serve(topic.readers, null);
      for (const consumer of topic.consumers.values()) {
        this.serve(consumer.readers, consumer);
        this.watchHolders(name, consumer);
      }
    }
  }

  /** Those who have waited longest come first. */
  private serve(readers: ReadonlySet<Reader>, consumer: Consumer | null): void {
    for (const reader of readers) {
      const found = this.find(reader.request, consumer);
      if (found !== null) reader.answer(found);
      // No lane has messages that nobody works on.
      else if (consumer !== null) return;
    }
  }

  private find(request: RelayedRequest, consumer: Consumer | null): MessageBatch | null {
    const { topic, after } = request;
    const most = Math.min(request.limit === 0 ? DEFAULT_MESSAGES : request.limit, limits.itemsPerPage);
    if (consumer === null) {
      const read = this.options.topics.read({ topic, lane: 0, lanes: 1 }, after, most);
      return read.messages.length === 0 ? null : { ...nothingFor(request, null), ...read };
    }
    const again = this.findParked(request, consumer);
    if (again !== null) return again;
    const last = this.options.topics.last(topic);
    const { lanes } = consumer;
    for (let looked = 0; looked < lanes.length; looked += 1) {
      const number = (consumer.next + looked) % lanes.length;
      const lane = lanes[number];
      if (lane === undefined || lane.seen >= last || this.isHeld(lane)) continue;
      const { messages, through } = this.options.topics.read(
        { topic, lane: number, lanes: lanes.length },
        lane.seen,
        most,
      );
      if (messages.length === 0) {
        lane.seen = through;
        if (through < last) this.wake(topic);
        continue;
      }
      consumer.next = number + 1;
      assert(lane.position < (messages[0]?.position ?? 0), "a batch begins after its lane's cursor");
      this.hold(lane, request, through);
      const { position, failures } = lane;
      return { ...nothingFor(request, consumer), lane: number, after: position, through, messages, failures };
    }
    return null;
  }

  private findParked(request: RelayedRequest, { parked, lanes }: Consumer): MessageBatch | null {
    const [position] = parked.positions;
    if (position === undefined || this.isHeld(parked)) return null;
    const { topic, consumer } = request;
    const row = this.options.tables.get("parked", { topic, consumer, position });
    if (row === null) return null;
    this.hold(parked, request, position);
    const { key, body, transaction, atMs } = row;
    const messages = [{ position, key, body, transaction, atMs }];
    const place = { topic, consumer, lane: lanes.length, lanes: lanes.length, after: position, through: position };
    return { ...place, messages, failures: 0, isParked: true };
  }

  private hold(lane: Held, { worker, holdMs, via }: RelayedRequest, through: number): void {
    if (worker !== "") lane.holder = { worker, via, through, holdMs, untilMs: this.options.clock.nowMs() + holdMs };
  }

  private isHeld(lane: Held): boolean {
    if (lane.holder !== null && lane.holder.untilMs <= this.options.clock.nowMs()) lane.holder = null;
    return lane.holder !== null;
  }

  /** Readers look again when the time of a lane's holder is over: that worker may be gone. */
  private watchHolders(topic: string, consumer: Consumer): void {
    consumer.timer?.cancel();
    consumer.timer = null;
    if (consumer.readers.size === 0) return;
    const ends = [...consumer.lanes, consumer.parked].flatMap(({ holder }) => holder?.untilMs ?? []);
    if (ends.length === 0) return;
    const delayMs = Math.max(1, Math.min(...ends) - this.options.clock.nowMs());
    consumer.timer = this.options.scheduler.after(delayMs, () => this.wake(topic));
  }
}

function nothingFor({ topic, consumer, after }: MessagesRequest, known: Consumer | null): MessageBatch {
  const lanes = known?.lanes.length ?? 1;
  return { topic, consumer, lane: 0, lanes, after, through: after, messages: [], failures: 0, isParked: false };
}
