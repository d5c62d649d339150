/** A relay's consumer at the topic's participant: the requests that read it, move it and report on it. */

import { randomUUID } from "node:crypto";
import type { ConnectedClient } from "../../node/client/client.ts";
import type { Operation, Outcome } from "../../node/client/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { command } from "../../runtime/base/text/index.ts";
import {
  ALL_LANES,
  portOf,
  type FailureReport,
  type MessageBatch,
  type StoredMessage,
  type ParkedOperation,
  type TakeOperation,
} from "../../runtime/base/values/index.ts";
import type { Source } from "./source.ts";

export type RelayClient = Pick<ConnectedClient, "consume" | "submit" | "transact" | "messages" | "time">;

export type AllLanesPage = MessageBatch & Required<Pick<MessageBatch, "allLanes">>;

/** A read after this position returns no messages, but renews the reservation. */
export const END_OF_TOPIC = Number.MAX_SAFE_INTEGER;
/** How long other relays wait for one that has died. */
export const HOLD_MS = 10_000;
const REQUEST_MS = 5_000;
const PAGE_MESSAGES = 500;

export class RemoteConsumer {
  private readonly client: RelayClient;
  private readonly place: Source & { readonly consumer: string };
  private readonly worker = randomUUID();
  private readonly inbox: string | undefined;
  /** Whether the receiver's database has failed. It may have come back without what was delivered before. */
  private isDoubted = false;

  /** @param inbox as in `CarryOptions` */
  constructor(client: RelayClient, { participant, topic }: Source, consumer: string, inbox?: string) {
    this.inbox = inbox;
    this.client = client;
    this.place = { participant, topic, consumer };
  }

  /**
   * Makes the participant keep messages for the consumer.
   *
   * @returns what a person should know about the topic; null: nothing
   * @throws NemconError if the consumer is not registered
   */
  async register(signal: AbortSignal): Promise<{ readonly kind: "unused" | "late"; readonly text: string } | null> {
    const { participant, topic, consumer } = this.place;
    const { messages } = this.client;
    const caller = { leftMs: REQUEST_MS, signal };
    // A relay needs no right to list topics.
    const listed = await messages.topics(caller, participant, topic).catch((thrown: unknown) => {
      if (NemconError.is(thrown, "CALLER_REFUSED")) return null;
      throw thrown;
    });
    const read = { lanes: 0, after: 0, limit: 1, waitMs: 0, worker: "", holdMs: 0, busy: [] };
    await messages.read(caller, { ...this.place, ...read });
    if (listed === null) return null;
    const [status] = listed;
    if (status === undefined || status.last === 0)
      return { kind: "unused", text: `${participant} has had no message of ${topic} yet. Is that the topic's name?` };
    if (status.last <= status.messages || status.consumers.some((each) => each.consumer === consumer)) return null;
    const text = `The consumer "${consumer}" is new, and gets no messages of ${topic} up to the position ${status.last - status.messages}: all earlier consumers have handled them, and they are no longer kept (messages.keepMs).`;
    return { kind: "late", text };
  }

  /** Reserves the consumer, or renews the reservation. @throws NemconError */
  read(after: number, waitMs: number, signal: AbortSignal): Promise<AllLanesPage> {
    return this.readAs(this.worker, after, waitMs, signal);
  }

  /** May run beside `read`, and leaves the reservation as it is. @throws NemconError */
  reread(after: number, signal: AbortSignal): Promise<AllLanesPage> {
    return this.readAs("", after, 0, signal);
  }

  /** Reads one message again, as `reread` does. @returns null: it was skipped or parked @throws NemconError */
  async messageAt(position: number, signal: AbortSignal): Promise<StoredMessage | null> {
    const { messages } = await this.readAs("", position - 1, 0, signal, 1);
    return messages.find((each) => each.position === position) ?? null;
  }

  /** @returns false: the consumer is no longer where the relay believes @throws NemconError if it may not have committed */
  async advanceCursor(after: number, through: number): Promise<boolean> {
    const { isDoubted } = this;
    // After a doubt this only waits for that database, and the next reservation delivers the messages again.
    const take = { kind: "take", ...this.allLanes, after, through: isDoubted ? after : through } as const;
    return (await this.take([take])) && !isDoubted;
  }

  /** @returns false: an operator has skipped the message @throws NemconError if it may not have committed */
  park(position: number, reason: string): Promise<boolean> {
    return this.submit([{ fail: { ...this.allLanes, after: 0, position, reason, attempts: 1 } }], "applied");
  }

  /** Ends the retries of parked messages. @param reason null: they were accepted @throws NemconError as `park` does */
  settleRetries(positions: readonly number[], reason: string | null): Promise<boolean> {
    const { topic, consumer } = this.place;
    const places = positions.map((position) => ({ topic, consumer, position }));
    if (reason !== null)
      return this.submit(
        places.map((each) => ({ parked: { ...each, state: "failed", reason } })),
        "applied",
      );
    return this.take(
      places.map((each) => ({ kind: "parked", ...each, state: "done", reason: "" })),
      "applied",
    );
  }

  /** If the request is lost, the reservation ends by itself. */
  release(): Promise<void> {
    return this.free(null);
  }

  /** Shows a failing message in `nemcon messages` and in the console. */
  report(report: FailureReport): Promise<void> {
    return this.free(report);
  }

  /** For people. */
  howToPark(position: number): string {
    const { participant, topic, consumer } = this.place;
    const words = ["messages", topic, "--at", participant, "--as", consumer, "--park", String(position)];
    return `If the message at ${position} is the cause, set it aside by: ${command(...words)}`;
  }

  private get allLanes(): Pick<MessageBatch, "topic" | "consumer" | "lane" | "lanes"> {
    const { topic, consumer } = this.place;
    return { topic, consumer, lane: ALL_LANES, lanes: 1 };
  }

  private async readAs(
    worker: string,
    after: number,
    waitMs: number,
    signal: AbortSignal,
    limit = PAGE_MESSAGES,
  ): Promise<AllLanesPage> {
    const request = {
      lanes: 0,
      after,
      limit,
      waitMs,
      worker,
      holdMs: HOLD_MS,
      busy: [],
      allLanes: true,
    };
    const page = await this.client.messages.read({ leftMs: REQUEST_MS, signal }, { ...this.place, ...request });
    return page as AllLanesPage;
  }

  /** Only an interactive transaction gets receipts. */
  private async take(
    operations: readonly (TakeOperation | ParkedOperation)[],
    answerWhen?: "applied",
  ): Promise<boolean> {
    const { inbox } = this;
    if (inbox === undefined)
      return this.submit(
        operations.map((each) => (each.kind === "take" ? { take: each } : { parked: each })),
        answerWhen,
      );
    const outcome = await this.client.transact(
      (transaction) =>
        portOf(transaction.on(this.place.participant)).sendAll(operations.map((each) => ({ ...each, inbox }))),
      { timeoutMs: REQUEST_MS, attempts: 1 },
    );
    this.isDoubted ||= outcome.kind === "aborted" && outcome.reason === "RESOURCE_FAILED";
    return hasCommitted(outcome);
  }

  /** @param answerWhen "applied": every later read has to show the change */
  private async submit(operations: readonly Operation[], answerWhen?: "applied"): Promise<boolean> {
    const branches = [{ participant: this.place.participant, operations }];
    return hasCommitted(
      await this.client.submit({ branches, timeoutMs: REQUEST_MS, ...(answerWhen && { answerWhen }) }),
    );
  }

  private async free(report: FailureReport | null): Promise<void> {
    const request = { ...this.place, worker: this.worker, busy: [], report };
    await this.client.messages.free({ leftMs: REQUEST_MS, signal: null }, request).catch(() => undefined);
  }
}

/** @returns false: the consumer has moved @throws NemconError if it may not have committed */
function hasCommitted(outcome: Outcome): boolean {
  if (outcome.kind === "committed") return true;
  if (outcome.kind !== "aborted") throw new NemconError("DEADLINE_EXCEEDED", "Its position may not be stored yet.");
  if (outcome.reason === "CURSOR_MOVED" || outcome.reason === "STATEMENT_REFUSED") return false;
  throw new NemconError("OPERATION_FAILED", `Its position can't be stored: ${outcome.reason}: ${outcome.detail}`);
}
