/**
 * Gives committed messages to the workers of a consumer: each lane to one worker at a time, so that they do not do the
 * same work. Nothing here is durable, and nothing depends on it: whether a worker has handled messages is decided when
 * its transaction takes them (participant/tables/consumers.ts).
 */

import { assert } from "../../protocols/index.ts";
import type { Clock, Scheduler } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  limits,
  type ConsumerStatus,
  type FailureReport,
  type FreeRequest,
  type MessageBatch,
  type MessagesRequest,
} from "../../runtime/base/values/index.ts";
import {
  parkedAhead,
  type KeyOf,
  type StoredTables,
  type StoredTopics,
  type TableChange,
  type ValuesOf,
} from "../tables/index.ts";
import { readAllLanes } from "./all-lanes.ts";
import { cutAtHeldKey } from "./behind-parked.ts";
import { dueRetries, hasTaken, reservable, type ConsumerState, type Held, type Lane } from "./consumer-state.ts";
import { Retries } from "./retries.ts";

export interface DeliveriesOptions {
  readonly tables: Pick<StoredTables, "get" | "message" | "nextInLane" | "nextParked" | "parkedKeys"> & {
    /** The consumers of a topic; of all topics without a name. */
    consumers(topic?: string): readonly KeyOf<"consumers">[];
    toTryAgain(topic: string, consumer: string): readonly (readonly [position: number, key: string])[];
    firstRestored(topic: string): number | null;
  };
  readonly topics: StoredTopics;
  readonly clock: Pick<Clock, "nowMs">;
  readonly scheduler: Scheduler;
}

/** A request, and the node that sent it. */
type RelayedRequest = MessagesRequest & { readonly via: string };

/** A request that waits for messages. */
interface Reader {
  readonly request: RelayedRequest;
  answer(batch: MessageBatch): void;
  /** The worker has sent another request. */
  replace(): void;
}

interface Consumer extends ConsumerState {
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
const MOST_LAST_PARKED = 200;
const MOST_RETRY_CHARACTERS = 1024 * 1024;

export class Deliveries {
  private readonly options: DeliveriesOptions;
  private readonly topics = new Map<string, Topic>();
  /** Topics whose readers may get something now. */
  private readonly changed = new Set<string>();
  /** Topics whose first messages may have been taken by all consumers; null: all topics. */
  private advanced: Set<string> | null = null;
  private isClosed = false;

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
    if (found !== null || request.waitMs === 0) return Promise.resolve(found ?? this.lastAnswer(request, consumer));
    const { readers } = consumer ?? topic;
    return new Promise((resolve, reject) => {
      const timer = this.options.scheduler.after(request.waitMs, () =>
        reader.answer(this.lastAnswer(request, consumer)),
      );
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
    const { topic, consumer, worker, report } = request;
    const known = this.topics.get(topic)?.consumers.get(consumer);
    if (known === undefined) return;
    if (report) {
      const first = this.pendingReport(topic, consumer, known);
      if (first === null || report.position <= first.position) known.reported = report;
      return;
    }
    this.release(known, { ...request, via, holdMs: HOLD_MS });
    if (request.busy.length > 0) return;
    if (known.allLanes.holder?.worker === worker) {
      known.allLanes.holder = null;
      this.wake(topic);
    }
    for (const reader of known.readers)
      if (reader.request.worker === worker && (reader.request.allLanes === true || reader.request.via === via))
        reader.answer(nothingFor(reader.request, known));
  }

  /** A node has no link any more. Its workers may soon ask another one, and still work on what they were given. */
  disconnected(node: string): void {
    const untilMs = this.options.clock.nowMs() + RETURN_MS;
    for (const [name, topic] of this.topics)
      for (const consumer of topic.consumers.values()) {
        for (const { holder } of reservable(consumer))
          if (holder?.via === node) holder.untilMs = Math.min(holder.untilMs, untilMs);
        for (const reader of consumer.readers)
          if (reader.request.via === node) reader.answer(nothingFor(reader.request, consumer));
        this.watchHolders(name, consumer);
      }
  }

  /** The database is about to close, so the requests that still wait read nothing more. */
  close(): void {
    this.isClosed = true;
    this.topics.clear();
  }

  /** Changes of nemcon's own tables are committed. */
  committed(changes: readonly TableChange[]): void {
    for (const change of changes)
      if (change.table === "messages") this.wake(change.message.topic);
      else if (change.table === "consumers") this.applyConsumer(change);
      else if (change.table === "parked") {
        this.advanced?.add(change.key.topic);
        this.parked(change);
      } else if (change.table === "cursors") {
        const { topic, consumer, lane } = change.key;
        this.advanced?.add(topic);
        const known = this.topics.get(topic)?.consumers.get(consumer);
        const moved = known?.lanes[lane];
        if (known === undefined || moved === undefined || change.values === null) continue;
        if (change.values.position < moved.position) {
          // The consumer was rewound, so what its workers remember counts no more.
          [moved.holder, known.allLanes.holder] = [null, null];
          moved.seen = 0;
        }
        this.applyCursor(moved, change.values);
        this.wake(topic);
      }
  }

  /** The topics whose consumers have moved since the last call. */
  drainAdvancedTopics(): ReadonlySet<string> {
    const topics = this.advanced ?? new Set(this.options.tables.consumers().map(({ topic }) => topic));
    this.advanced = new Set();
    return topics;
  }

  /** The position up to which all consumers have taken a topic's messages; 0 if it has no consumer. */
  takenByAll(topic: string): number {
    const { tables } = this.options;
    const through = tables.consumers(topic).map(({ consumer }) => this.takenBy(topic, consumer));
    // A consumer that is newer than a restored backup has yet to get what the restore has parked for the others.
    const restored = tables.firstRestored(topic) ?? Number.POSITIVE_INFINITY;
    return through.length === 0 ? 0 : Math.min(...through, restored - 1);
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
  status(topic: string, consumer: string, kept: number): Omit<ConsumerStatus, "consumer" | "parked"> {
    const known = this.consumerOf(this.topicOf(topic), topic, consumer);
    const { lanes, readers } = known;
    // Lanes without messages would make a consumer without workers look behind.
    for (let left = lanes.length - 1; left > 0 && this.lookAhead(topic, lanes);) left -= 1;
    const taken = this.takenBy(topic, consumer);
    const holders = reservable(known).flatMap((lane) => (this.isHeld(lane) ? (lane.holder?.worker ?? []) : []));
    const workers = new Set([...holders, ...[...readers].map(({ request }) => request.worker)]);
    const behind = Math.min(this.options.topics.last(topic) - taken, kept);
    const { failures, position } =
      this.pendingReport(topic, consumer, known) ?? this.nextMessage(topic, consumer, lanes);
    return { lanes: lanes.length, behind, workers: workers.size, failures, nextPosition: position };
  }

  /** A worker's report, unless its message has been taken or parked since. */
  private pendingReport(topic: string, consumer: string, known: Consumer): FailureReport | null {
    if (known.reported === null) return null;
    const { tables } = this.options;
    const { position } = known.reported;
    const message = tables.message(topic, position);
    if (message === null || hasTaken(known, message) || tables.get("parked", { topic, consumer, position }) !== null)
      known.reported = null;
    return known.reported;
  }

  /** The next message of the lane with the most failures, or else of the slowest lane. */
  private nextMessage(topic: string, consumer: string, lanes: readonly Lane[]): FailureReport {
    const worst = lanes.reduce((one, other) =>
      (one.failures - other.failures || other.seen - one.seen) < 0 ? other : one,
    );
    const lane = { topic, consumer, lane: lanes.indexOf(worst), lanes: lanes.length };
    const [next] = this.options.topics.read(lane, worst.seen, 1).messages;
    return { position: next?.position ?? 0, failures: worst.failures };
  }

  private applyConsumer({ key: { topic, consumer }, values }: TableChange & { readonly table: "consumers" }): void {
    if (values !== null) {
      if (this.options.tables.get("consumers", { topic, consumer }) !== null)
        this.consumerOf(this.topicOf(topic), topic, consumer).givenThrough = 0;
      return;
    }
    const known = this.topics.get(topic)?.consumers.get(consumer);
    this.topics.get(topic)?.consumers.delete(consumer);
    this.advanced?.add(topic);
    for (const reader of known?.readers ?? []) reader.answer(nothingFor(reader.request, null));
  }

  private parked({ key: { topic, consumer, position }, values }: TableChange & { readonly table: "parked" }): void {
    const known = this.topics.get(topic)?.consumers.get(consumer);
    if (known === undefined) return;
    const { parked, lastParked } = known;
    if (values !== null && !lastParked.includes(position)) lastParked.push(position);
    if (lastParked.length > MOST_LAST_PARKED) lastParked.shift();
    if (parked.holder?.through === position) parked.holder = null;
    parked.retries.noteChange(position, values);
    this.wake(topic);
  }

  private applyCursor(lane: Lane, { position, failures }: ValuesOf<"cursors">): void {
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
    const parked = { retries: new Retries(tables, { topic, consumer }), holder: null };
    // Before a restart, workers may have got any message.
    const givenThrough = this.options.topics.last(topic);
    const state = {
      givenThrough,
      repeatsThrough: 0,
      lanes,
      parked,
      allLanes: { holder: null },
      lastParked: [],
      reported: null,
    };
    const made = { ...state, readers: new Set<Reader>(), next: 0, timer: null };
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
    let mayHaveFreeLane = true;
    for (const reader of readers) {
      const needsLane = consumer !== null && reader.request.allLanes !== true;
      if (needsLane && !mayHaveFreeLane) continue;
      const found = this.find(reader.request, consumer);
      if (found !== null) reader.answer(found);
      else if (needsLane) mayHaveFreeLane = false;
    }
  }

  private find(request: RelayedRequest, consumer: Consumer | null): MessageBatch | null {
    const { topic, after } = request;
    const most = mostFor(request);
    if (consumer === null) {
      const read = this.options.topics.read({ topic, lane: 0, lanes: 1 }, after, most);
      return read.messages.length === 0 ? null : { ...nothingFor(request, null), ...read };
    }
    if (request.allLanes === true) return this.findInAllLanes(request, consumer, true);
    if (this.isHeld(consumer.allLanes)) return null;
    const again = this.findParked(request, consumer);
    if (again !== null) return again;
    const last = this.options.topics.last(topic);
    const { lanes } = consumer;
    for (let looked = 0; looked < lanes.length; looked += 1) {
      const number = (consumer.next + looked) % lanes.length;
      const lane = lanes[number];
      if (lane === undefined || lane.seen >= last || this.isHeld(lane)) continue;
      const place = { topic, consumer: request.consumer, lane: number, lanes: lanes.length };
      const read = this.options.topics.read(place, lane.seen, most);
      const parked = parkedAhead(this.options.tables, place, lane.seen);
      const end = parked === null ? read.through : Math.min(read.through, parked - 1);
      const page = { messages: read.messages.filter(({ position }) => position <= end), through: end };
      const { messages, through, behindParked } = cutAtHeldKey(this.options.tables.parkedKeys(place), page);
      if (messages.length === 0 && behindParked.length > 0) {
        consumer.next = number + 1;
        return { ...nothingFor(request, consumer), behindParked };
      }
      if (messages.length === 0) {
        lane.seen = through;
        if (through < last) this.wake(topic);
        continue;
      }
      consumer.next = number + 1;
      assert(lane.position < (messages[0]?.position ?? 0), "a batch begins after its lane's cursor");
      this.hold(lane, request, through);
      if (request.worker !== "") consumer.givenThrough = Math.max(consumer.givenThrough, through);
      const { position, failures } = lane;
      return { ...nothingFor(request, consumer), lane: number, after: position, through, messages, failures };
    }
    return null;
  }

  /** @param mayWait whether null may stand for an answer that tells the worker nothing new */
  private findInAllLanes(request: RelayedRequest, consumer: Consumer, mayWait: boolean): MessageBatch | null {
    const { worker, after } = request;
    const isNewWorker =
      worker !== "" && !(this.isHeld(consumer.allLanes) && consumer.allLanes.holder?.worker === worker);
    // A worker that has lost its reservation may remember positions of a database that has been replaced since.
    if (isNewWorker && after > 0) return nothingFor(request, consumer);
    if (isNewWorker && reservable(consumer).some((each) => this.isHeld(each))) return null;
    this.hold(consumer.allLanes, request, Number.POSITIVE_INFINITY);
    if (isNewWorker) consumer.repeatsThrough = consumer.givenThrough;
    const isAwaited = consumer.readers.values().some(({ request: other }) => ![worker, ""].includes(other.worker));
    const batch = readAllLanes(this.options, request, consumer, mostFor(request), isAwaited);
    if (worker !== "") consumer.givenThrough = Math.max(consumer.givenThrough, batch.messages.at(-1)?.position ?? 0);
    return mayWait && batch.through === after && batch.behindParked === undefined ? null : batch;
  }

  /** The answer to a request whose time is over. */
  private lastAnswer(request: RelayedRequest, consumer: Consumer | null): MessageBatch {
    const found =
      consumer !== null && request.allLanes === true && !this.isClosed
        ? this.findInAllLanes(request, consumer, false)
        : null;
    return found ?? nothingFor(request, consumer);
  }

  private findParked(request: RelayedRequest, known: Consumer): MessageBatch | null {
    const { parked, lanes } = known;
    const most = request.parkedInBatches === true ? mostFor(request) : 1;
    const due = this.isHeld(parked) ? [] : dueRetries(known, most, MOST_RETRY_CHARACTERS);
    const messages = due.toSorted((one, other) => one.position - other.position);
    const position = messages.at(-1)?.position;
    if (position === undefined) return null;
    const { topic, consumer } = request;
    this.hold(parked, request, position);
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
    const ends = reservable(consumer).flatMap(({ holder }) => holder?.untilMs ?? []);
    if (ends.length === 0) return;
    const delayMs = Math.max(1, Math.min(...ends) - this.options.clock.nowMs());
    consumer.timer = this.options.scheduler.after(delayMs, () => this.wake(topic));
  }
}

function mostFor({ limit }: MessagesRequest): number {
  return Math.min(limit === 0 ? DEFAULT_MESSAGES : limit, limits.itemsPerPage);
}

function nothingFor({ topic, consumer, after, allLanes }: MessagesRequest, known: Consumer | null): MessageBatch {
  const lanes = known?.lanes.length ?? 1;
  const empty = { topic, consumer, lane: 0, lanes, after, through: after, messages: [], failures: 0, isParked: false };
  return allLanes === true
    ? { ...empty, allLanes: { isReserved: false, isAwaited: false, parked: [], retries: [], repeatsThrough: 0 } }
    : empty;
}
