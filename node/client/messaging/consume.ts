/**
 * Handles the messages of a topic. Each batch is handled in a transaction that also moves the consumer past it, so its
 * effects in databases happen once, whatever crashes and however many workers there are.
 */

import { randomUUID } from "node:crypto";
import type { NemconError, Reason } from "../../../runtime/base/errors/index.ts";
import {
  portIn,
  portOf,
  type MessageBatch,
  type ParkedOperation,
  type StoredMessage,
  type TakeOperation,
} from "../../../runtime/base/values/index.ts";
import { doubledMs, pauseMs } from "../../../runtime/base/timers/index.ts";
import { runBatch, textOf, type BatchPorts, type BatchWork, type Handled } from "./batch.ts";
import type { Coordinators } from "../connection/coordinators.ts";
import { MessageStream } from "./message-stream.ts";
import type { CallOptions, Transaction } from "../transaction.ts";

export interface ReceivedMessage<Body = unknown> {
  /** Its place in the topic, in the order of the commits. */
  readonly position: number;
  /** Messages with the same key come in their order. "": it has none. */
  readonly key: string;
  /** An integer that a number can't hold is a bigint. */
  readonly body: Body;
  /** The body's text as it is stored. It has all digits of a decimal, which `body` may have rounded. */
  readonly json: string;
  /** The transaction that sent it. */
  readonly transaction: string;
  readonly committedAt: Date;
  /** It was parked, or has waited behind a parked message of its key. Later messages of other keys may have been handled. */
  readonly wasParked: boolean;
}

export interface ConsumeOptions extends CallOptions {
  /** The participant where the messages are. */
  readonly at: string;
  /** The consumer's name. Each consumer gets all messages; workers with the same name share them. */
  readonly as: string;
  /**
   * Into how many lanes the messages are divided, by their keys. Each lane is handled in order, by one worker at a time.
   * The consumer's first worker determines the number. Default 1: all messages in order.
   */
  readonly lanes?: number;
  /** How many lanes this worker handles at once. Default 4. */
  readonly atOnce?: number;
  /** The most messages in a batch. Default 100. */
  readonly most?: number;
  /** After how many failures a message is parked, so that those of other keys are handled. Default 10. */
  readonly attempts?: number;
  /** Default: the coordinator's. */
  readonly protocol?: string;
  /** How long a batch may take, in milliseconds. Default 30,000. */
  readonly timeoutMs?: number;
  /** Ends the work: what is under way is finished, and `consume` returns. */
  readonly signal?: AbortSignal;
  /** Called after each failure. Default: the process prints a warning (`process.emitWarning`). */
  readonly onFailure?: (failure: HandlingFailure) => void;
  /** Called when the worker has waited for some seconds, when it goes on, and when it parks a message. Default: a warning. */
  readonly onNotice?: (notice: ConsumerNotice) => void;
}

export interface ConsumerNotice {
  readonly kind: "waits" | "goes on" | "parked";
  /** For people. */
  readonly text: string;
}

/** Why messages were not handled. Their transaction was aborted, and they come again. */
export interface HandlingFailure {
  readonly topic: string;
  readonly consumer: string;
  /** The positions of the first message and the last one. */
  readonly from: number;
  readonly through: number;
  readonly reason: string;
}

/** What a handler needs whose effects are outside of transactions, such as a mail for each message. */
export interface HandlerBatch {
  /** Positions grow within a lane. A message that was parked is in none: its lane is one past the others. */
  readonly lane: number;
  readonly lanes: number;
  /**
   * Says that this message and those before it have had their effect. They are taken even if the transaction aborts, so
   * what the handler has changed in it for them may be lost. After a crash they may still come again.
   */
  delivered(message: Pick<ReceivedMessage, "position">): void;
}

/** @param signal aborts when `timeoutMs` is over: the transaction is lost, and the messages will come again */
export type Handler<Body> = (
  messages: readonly ReceivedMessage<Body>[],
  transaction: Transaction,
  signal: AbortSignal,
  batch: HandlerBatch,
) => Promise<unknown>;

export interface ConsumerPorts extends BatchPorts {
  readonly coordinators: Coordinators;
  /** How long the first connection may take, in milliseconds. */
  readonly connectMs: number;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  /** Reads the JSON text of a message. */
  readonly bodyOf: (json: string) => unknown;
}

/** How far the handler has come in a batch, whatever became of its transactions. */
interface Progress extends Pick<HandlerBatch, "lane" | "lanes"> {
  readonly wasParked: boolean;
  /** The position of the last message that was delivered; 0: none. */
  delivered: number;
}

/** What a transaction does to the consumer. */
type Taking = readonly (TakeOperation | ParkedOperation)[];

const TIMEOUT_MS = 30_000;
const AT_ONCE = 4;
const ATTEMPTS = 10;
/** The pause after a message failed for the first time. It doubles with each failure, up to the longest one. */
const FAILED_MS = 100;
const LONGEST_PAUSE_MS = 30_000;
/** A shorter wait, such as for a restart, is not told. */
const WARN_AFTER_MS = 3_000;

/** Errors that end a consumer which has been served before. After others it waits: a node may come back. */
const hopeless: ReadonlySet<Reason> = new Set<Reason>([
  "PARTICIPANT_RETIRED",
  "INVALID_REQUEST",
  "NOT_AVAILABLE",
  "CONSUMER_STOPPED",
]);

export class Consumer<Body> {
  private readonly ports: ConsumerPorts;
  /** Run the transactions that call the handler. */
  private readonly handlerPorts: BatchPorts;
  private readonly topic: string;
  private readonly options: ConsumeOptions;
  private readonly handler: Handler<Body>;
  private readonly timeoutMs: number;
  private readonly stop: AbortSignal;
  private readonly worker = randomUUID();
  /** How many messages are handled in one transaction: fewer after one that took too long. */
  private size = Number.POSITIVE_INFINITY;
  /** The size that it never exceeds again, after a batch that did not fit into a transaction. */
  private largestSize = Number.POSITIVE_INFINITY;
  /** By lane: the work on its last batch. */
  private readonly underway = new Map<number, Promise<void>>();
  /** The one that is open, or is being opened. */
  private stream: MessageStream | null = null;
  /** Whether a coordinator has served this consumer. From then on it is waited for. */
  private wasServed = false;
  private waiting: { readonly sinceMs: number; isTold: boolean } | null = null;

  constructor(ports: ConsumerPorts, topic: string, options: ConsumeOptions, handler: Handler<Body>) {
    this.ports = ports;
    const transact = portIn(options).batchTransact as BatchPorts["transact"] | undefined;
    this.handlerPorts = transact === undefined ? ports : { time: ports.time, transact };
    this.topic = topic;
    this.options = options;
    this.handler = handler;
    this.timeoutMs = options.timeoutMs ?? TIMEOUT_MS;
    this.stop = options.signal === undefined ? ports.closed : AbortSignal.any([options.signal, ports.closed]);
  }

  /** Works until it is stopped. @throws NemconError if the topic can't be read */
  async run(): Promise<void> {
    const { time, connectMs } = this.ports;
    const untilMs = time.nowMs() + connectMs;
    let failures = 0;
    let isRefused = false;
    const onServed = (): void => {
      this.wasServed = true;
      // A coordinator serves the stream before the participant refuses it, so only a batch ends a refusal.
      if (isRefused) return;
      if (failures > 0) this.goesOn();
      failures = 0;
    };
    while (!this.stop.aborted) {
      const error = await this.follow(onServed);
      isRefused = error.reason === "CALLER_REFUSED";
      if (this.stop.aborted) break;
      if (this.wasServed ? hopeless.has(error.reason) : !error.retryable || time.nowMs() > untilMs) throw error;
      failures += 1;
      this.waits(error.message);
      await this.pause(pauseMs(failures, error.retryAfterMs, time.random()));
    }
    await Promise.all(this.underway.values());
  }

  /** Reads one stream to its end. @returns why it ended */
  private async follow(onServed: () => void): Promise<NemconError> {
    const { as: consumer, at: participant, lanes = 0, atOnce = AT_ONCE, most = 0 } = this.options;
    const stream = new MessageStream(this.ports.coordinators.next(), this.stop, {
      onServed,
      onBatch: (batch) => {
        if (!this.stop.aborted) void this.take(batch);
      },
      busy: () => [...this.underway.keys()],
      onStopping: () => Promise.all(this.underway.values()),
    });
    const { topic, worker } = this;
    const holdMs = 2 * Math.max(this.timeoutMs, LONGEST_PAUSE_MS);
    const parkedInBatches = portIn(this.options).retriesAlone !== true;
    this.stream = stream;
    return stream.run({ participant, topic, consumer, lanes, limit: most, worker, holdMs, parkedInBatches }, atOnce);
  }

  private async take(batch: MessageBatch): Promise<void> {
    // After a lost connection a lane may come again while this worker still handles its messages.
    const before = this.underway.get(batch.lane);
    if (before !== undefined) return before;
    const work = this.handle(batch);
    this.underway.set(batch.lane, work);
    await work;
    this.underway.delete(batch.lane);
    // Perhaps not the stream that the batch came from: it may have ended meanwhile, and the next one was told of the lane.
    this.stream?.done(batch.lane);
  }

  /** Never throws. */
  private async handle(batch: MessageBatch): Promise<void> {
    if (batch.isParked) return this.tryAgain(batch);
    let { after, messages } = batch;
    const { topic, consumer, lane, lanes } = batch;
    // After a failure the messages are handled one by one, until the one that is at fault is taken or parked.
    let isOneByOne = batch.failures > 0;
    let hasFailed = isOneByOne;
    const progress: Progress = { lane, lanes, wasParked: false, delivered: 0 };
    for (let pauses = 0; messages.length > 0 && !this.stop.aborted;) {
      const some = messages.slice(0, isOneByOne ? 1 : Math.min(this.size, this.largestSize));
      const last = some.at(-1)?.position ?? after;
      const through = some.length === messages.length ? batch.through : last;
      const handled = await this.attempt(
        some,
        [{ kind: "take", topic, consumer, lane, lanes, after, through }],
        progress,
      );
      if (handled.kind === "moved") return;
      if (handled.kind !== "taken" && progress.delivered > after) {
        const { delivered } = progress;
        if (!(await this.record([{ kind: "take", topic, consumer, lane, lanes, after, through: delivered }]))) return;
        after = delivered;
        messages = messages.filter(({ position }) => position > delivered);
        [isOneByOne, hasFailed, pauses] = [false, false, 0];
        // The message that has failed is the next one, and its attempts are counted from now on.
        if (handled.kind === "failed") isOneByOne = true;
        if (handled.kind === "failed" || messages.length === 0) continue;
      }
      if (handled.kind === "again") {
        if (handled.isLate) this.size = Math.max(1, Math.floor(some.length / 4));
        pauses += 1;
        await this.pause(pauseMs(pauses, handled.retryAfterMs, this.ports.time.random()));
        continue;
      }
      pauses = 0;
      this.size *= 2;
      if (handled.kind === "failed") {
        if (some.length > 1) {
          isOneByOne = true;
          continue;
        }
        const failures = await this.fail(batch, after, last, handled.reason);
        if (failures === "moved") return;
        hasFailed = true;
        if (failures !== "parked") {
          await this.pause(doubledMs(FAILED_MS, failures - 1, LONGEST_PAUSE_MS));
          continue;
        }
      }
      if (hasFailed) [isOneByOne, hasFailed] = [false, false];
      after = through;
      messages = messages.slice(some.length);
    }
  }

  /** Handles parked messages. One that fails again stays parked with the new reason, and the next read leaves out its key. */
  private async tryAgain({ topic, consumer, lane, lanes, messages: all }: MessageBatch): Promise<void> {
    const settling = (some: readonly StoredMessage[], state: "done" | "failed", reason = ""): Taking =>
      some.map(({ position }) => ({ kind: "parked", topic, consumer, position, state, reason }));
    const progress: Progress = { lane, lanes, wasParked: true, delivered: 0 };
    let [messages, isOneByOne] = [all, false];
    for (let pauses = 0; messages.length > 0 && !this.stop.aborted;) {
      const some = messages.slice(0, isOneByOne ? 1 : Math.min(this.size, this.largestSize));
      const handled = await this.attempt(some, settling(some, "done"), progress);
      if (handled.kind === "moved") return;
      const done = handled.kind === "taken" ? some : some.filter(({ position }) => position <= progress.delivered);
      if (handled.kind !== "taken" && done.length > 0 && !(await this.record(settling(done, "done")))) return;
      messages = messages.slice(done.length);
      pauses = handled.kind === "again" ? pauses + 1 : 0;
      if (handled.kind === "again") {
        if (handled.isLate) this.size = Math.max(1, Math.floor(some.length / 4));
        await this.pause(pauseMs(pauses, handled.retryAfterMs, this.ports.time.random()));
      } else if (handled.kind === "taken") this.size *= 2;
      else if (some.length > 1 && portIn(this.options).namesDelivered !== true) isOneByOne = true;
      else if (done.length < some.length)
        return void (await this.record(settling(messages.slice(0, 1), "failed", handled.reason)));
    }
  }

  /**
   * Commits operations without the handler. A consumer that is stopping tries once. So does one with an inbox, whose
   * database may go back during a wait.
   *
   * @returns whether it committed
   */
  private async record(taking: Taking): Promise<boolean> {
    for (let pauses = 1; ; pauses += 1) {
      const handled = await this.transact((transaction) => this.move(transaction, taking));
      if (handled.kind !== "again") return handled.kind === "taken";
      await this.pause(pauseMs(pauses, handled.retryAfterMs, this.ports.time.random()));
      if (this.stop.aborted || portIn(this.options).inbox !== undefined) return false;
    }
  }

  private async move(transaction: Transaction, taking: Taking): Promise<void> {
    const { inbox } = portIn(this.options);
    await portOf(transaction.on(this.options.at)).sendAll(taking.map((each) => ({ ...each, ...(inbox && { inbox }) })));
  }

  private async attempt(messages: readonly StoredMessage[], taking: Taking, progress: Progress): Promise<Handled> {
    const { topic } = this;
    const { as: consumer, onFailure = warnOf } = this.options;
    const { lane, lanes, wasParked } = progress;
    const left = (): readonly StoredMessage[] => messages.filter(({ position }) => position > progress.delivered);
    const delivered: HandlerBatch["delivered"] = ({ position }) => {
      if (left().some((message) => message.position === position)) progress.delivered = position;
    };
    const handled = await this.transact(async (transaction, signal) => {
      // First of all: from then on no other worker can commit, and the handler may do what no transaction can undo.
      await this.move(transaction, taking);
      const all = left().map((message) => messageFrom(message, this.ports.bodyOf(message.body) as Body, wasParked));
      if (all.length > 0) await this.handler(all, transaction, signal, { lane, lanes, delivered });
    }, this.handlerPorts);
    if (handled.kind === "failed" && handled.isTooLarge === true && messages.length > 1) {
      this.largestSize = Math.floor(messages.length / 2);
      return { kind: "again", why: handled.reason, isLate: false, retryAfterMs: null };
    }
    const through = messages.at(-1)?.position ?? 0;
    const from = left()[0]?.position ?? through;
    if (handled.kind === "failed") called(onFailure, { topic, consumer, from, through, reason: handled.reason });
    return handled;
  }

  /** Notes a failure, which parks the message after the last attempt. @returns how often it has failed */
  private async fail(
    { topic, consumer, lane, lanes }: MessageBatch,
    after: number,
    position: number,
    reason: string,
  ): Promise<number | "parked" | "moved"> {
    const { at, attempts = ATTEMPTS } = this.options;
    let noted: Readonly<Record<string, unknown>> = {};
    const fail = { topic, consumer, lane, lanes, after, position, reason, attempts };
    const handled = await this.transact(async (transaction) => {
      [noted = {}] = (await transaction.on(at).run({ fail })).objects();
    });
    if (handled.kind === "moved") return "moved";
    if (handled.kind !== "taken") return 1;
    if (Number(noted["parked"]) !== 1) return Number(noted["failures"]);
    this.notice(
      "parked",
      `${this.name} has parked message ${position}. See nemcon messages ${topic} --at ${at} --parked.`,
    );
    return "parked";
  }

  private async transact(work: BatchWork, ports: BatchPorts = this.ports): Promise<Handled> {
    const { protocol } = this.options;
    const options = { timeoutMs: this.timeoutMs, ...(protocol === undefined ? {} : { protocol }) };
    const handled = await runBatch(ports, options, work, (ms) => this.pause(ms));
    if (handled.kind === "again") this.waits(handled.why);
    else this.goesOn();
    return handled;
  }

  /** Tells of a wait that lasts, once. */
  private waits(why: string): void {
    const nowMs = this.ports.time.nowMs();
    this.waiting ??= { sinceMs: nowMs, isTold: false };
    if (this.waiting.isTold || nowMs - this.waiting.sinceMs < WARN_AFTER_MS) return;
    this.waiting.isTold = true;
    this.notice("waits", `${this.name} waits: ${why}`);
  }

  private goesOn(): void {
    if (this.waiting?.isTold === true) this.notice("goes on", `${this.name} goes on.`);
    this.waiting = null;
  }

  private get name(): string {
    return `The consumer "${this.options.as}" of ${this.topic}`;
  }

  private notice(kind: ConsumerNotice["kind"], text: string): void {
    const { onNotice = warnOfNotice } = this.options;
    called(onNotice, { kind, text });
  }

  /** Waits, unless the consumer is stopped. */
  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.stop.removeEventListener("abort", end);
        resolve();
      };
      const timer = this.ports.time.after(ms, end);
      this.stop.addEventListener("abort", end);
      if (this.stop.aborted) end();
    });
  }
}

/** A mistake in a program's listener must not end the consumer. */
function called<T>(listener: (told: T) => void, told: T): void {
  try {
    listener(told);
  } catch (thrown) {
    process.emitWarning(`A listener of consume has thrown: ${textOf(thrown)}`, {
      type: "NemconWarning",
      code: "NEMCON_CONSUMER_LISTENER",
    });
  }
}

function warnOfNotice({ text }: ConsumerNotice): void {
  process.emitWarning(text, { type: "NemconWarning", code: "NEMCON_CONSUMER_NOTICE" });
}

function warnOf({ topic, consumer, from, through, reason }: HandlingFailure): void {
  const which = from === through ? `message ${from}` : `messages ${from} to ${through}`;
  process.emitWarning(`${consumer} could not handle ${which} of ${topic}: ${reason}`, {
    type: "NemconWarning",
    code: "NEMCON_CONSUMER_FAILURE",
  });
}

function messageFrom<Body>(
  { body: json, atMs, ...message }: StoredMessage,
  body: Body,
  wasParked: boolean,
): ReceivedMessage<Body> {
  return { ...message, body, json, committedAt: new Date(atMs), wasParked };
}
