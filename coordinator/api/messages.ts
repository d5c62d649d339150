/** MessageService for callers in the coordinator's own process: participants are asked over their links. */

import type { Answer, NodeId } from "../../protocols/index.ts";
import { NemconError, reasonForAbort, reasons } from "../../runtime/base/errors/index.ts";
import {
  ALL_LANES,
  limits,
  packWork,
  type FreeRequest,
  type MessageBatch,
  type MessagesRequest,
  type ParkedMessage,
  type ParkedPlace,
  type TableOperation,
  type TopicPage,
  type TopicStatus,
} from "../../runtime/base/values/index.ts";
import type { Caller, MessageService } from "../../runtime/api/index.ts";
import type { Coordinator } from "../coordinator.ts";
import type { Receipts, ReceiptsOptions } from "./receipts.ts";
import type { SubmitCall } from "../transactions/calls.ts";

export interface MessagesOptions {
  readonly coordinator: Pick<Coordinator, "checks" | "submits">;
  /** Asks a participant that has a link. `client` is who asks; empty: nobody is known. */
  readonly read: (node: NodeId, request: MessagesRequest, client: string) => Promise<MessageBatch>;
  readonly free: (node: NodeId, request: FreeRequest, client: string) => Promise<void>;
  readonly topics: (node: NodeId, topic: string, client: string, page?: TopicPage) => Promise<readonly TopicStatus[]>;
  readonly receipts: ReceiptsOptions["receipts"];
  readonly parked: (
    node: NodeId,
    topic: string,
    consumer: string,
    client: string,
    after?: ParkedPlace,
  ) => Promise<readonly ParkedMessage[]>;
}

/** The answer is sent this much before the caller's deadline. */
const MARGIN_MS = 100;
const LONGEST_WAIT_MS = 60_000;
const SUBMIT_MS = 10_000;
const APPLIED_MS = 50;
const BEHIND_PARKED = "It waits behind a parked message of its key.";

export class LocalMessages implements MessageService {
  private readonly options: MessagesOptions;
  private readonly receipts: Pick<Receipts, "compare">;

  constructor(options: MessagesOptions, receipts: LocalMessages["receipts"]) {
    this.receipts = receipts;
    this.options = options;
  }

  /** @throws NemconError UNKNOWN_PARTICIPANT, PARTICIPANT_UNREACHABLE, OVERLOADED, CONSUMER_STOPPED, … */
  async read(caller: Caller, request: MessagesRequest): Promise<MessageBatch> {
    // An operator looks at all lanes without a worker, also while the consumer is stopped.
    if (request.consumer !== "" && (request.allLanes !== true || request.worker !== "")) {
      this.check(request.participant);
      await this.receipts.compare(request);
    }
    const first = await this.readRegistered(caller, request);
    if (first.behindParked === undefined) return first;
    await this.parkBehind(caller.identity ?? "", request, first.behindParked);
    const { behindParked, ...next } = await this.readRegistered(caller, { ...request, waitMs: 0 });
    // A page of all lanes that does not move on would say that the topic has ended.
    if (behindParked === undefined || request.allLanes !== true) return next;
    const message = `Messages of ${request.topic} are being parked behind earlier ones of their keys.`;
    throw new NemconError("OVERLOADED", message, { retryAfterMs: APPLIED_MS });
  }

  private async readRegistered({ identity, leftMs }: Caller, request: MessagesRequest): Promise<MessageBatch> {
    const client = identity ?? "";
    const { coordinator, read } = this.options;
    if (request.lanes > limits.lanes) {
      const message = `A consumer has at most ${limits.lanes} lanes, not ${request.lanes}.`;
      throw new NemconError("INVALID_REQUEST", message);
    }
    const node = coordinator.checks.nodeOf(request.participant);
    const waitMs = Math.max(0, Math.min(request.waitMs, leftMs - MARGIN_MS, LONGEST_WAIT_MS));
    try {
      return await read(node, { ...request, waitMs }, client);
    } catch (thrown) {
      if (!NemconError.is(thrown, "UNKNOWN_CONSUMER")) throw thrown;
      await this.register(client, request);
    }
    try {
      return await read(node, { ...request, waitMs }, client);
    } catch (thrown) {
      if (!NemconError.is(thrown, "UNKNOWN_CONSUMER")) throw thrown;
      // The registration has committed, and the participant is still applying it.
      throw new NemconError("OVERLOADED", thrown.message, { cause: thrown, retryAfterMs: APPLIED_MS });
    }
  }

  /** @throws NemconError UNKNOWN_PARTICIPANT, PARTICIPANT_RETIRED */
  check(participant: string): void {
    this.options.coordinator.checks.nodeOf(participant);
  }

  async free({ identity }: Caller, request: FreeRequest): Promise<void> {
    return this.options.free(this.options.coordinator.checks.nodeOf(request.participant), request, identity ?? "");
  }

  async topics(
    { identity }: Caller,
    participant: string,
    topic: string,
    page?: TopicPage,
  ): Promise<readonly TopicStatus[]> {
    return this.options.topics(this.options.coordinator.checks.nodeOf(participant), topic, identity ?? "", page);
  }

  async parked(
    { identity }: Caller,
    participant: string,
    topic: string,
    consumer: string,
    after?: ParkedPlace,
  ): Promise<readonly ParkedMessage[]> {
    return this.options.parked(
      this.options.coordinator.checks.nodeOf(participant),
      topic,
      consumer,
      identity ?? "",
      after,
    );
  }

  /** Makes a consumer known before it reads: from then on no message is deleted that it has not taken. */
  private async register(caller: string, { participant, topic, consumer, lanes }: MessagesRequest): Promise<void> {
    const lane = { topic, consumer, lane: 0, lanes: Math.max(1, lanes) };
    const answer = await this.submit(caller, participant, [{ kind: "take", ...lane, after: 0, through: 0 }]);
    if (!isDone(answer)) throw notRead(`The consumer ${consumer} of ${topic} could not be registered`, answer);
  }

  /** Each message is retried at once, so that it comes as soon as the messages before it are handled or dropped. */
  private async parkBehind(caller: string, request: MessagesRequest, positions: readonly number[]): Promise<void> {
    const { participant, topic, consumer } = request;
    const anyLane = { topic, consumer, lane: ALL_LANES, lanes: 1, after: 0 };
    const operations = positions.flatMap((position): TableOperation[] => [
      { kind: "fail", ...anyLane, position, reason: BEHIND_PARKED, attempts: 1 },
      { kind: "parked", topic, consumer, position, state: "again", reason: "" },
    ]);
    const answer = await this.submit(caller, participant, operations, { answerWhen: "applied" });
    if (!isDone(answer)) throw notRead(`Messages of ${topic} could not be parked for ${consumer}`, answer);
  }

  private submit(
    caller: string,
    participant: string,
    operations: readonly TableOperation[],
    more: Pick<SubmitCall, "answerWhen"> = {},
  ): Promise<Answer> {
    const work = packWork(operations);
    const branches = [{ participant, work: () => work }];
    const call = { caller, id: null, protocol: "", timeoutMs: SUBMIT_MS, patienceMs: SUBMIT_MS, branches, ...more };
    return new Promise((resolve) => void this.options.coordinator.submits.submit(call, resolve));
  }
}

/** Another worker may have been faster. */
function isDone(answer: Answer): boolean {
  return answer.outcome === "committed" || (answer.outcome === "aborted" && isOfOther(answer.reason));
}

function isOfOther(reason: string): boolean {
  return reason === "CURSOR_MOVED" || reason === "STATEMENT_REFUSED" || reason === "CONFLICT";
}

function notRead(what: string, answer: Answer): NemconError {
  const [abortReason, why] =
    answer.outcome === "aborted"
      ? [answer.reason, answer.detail]
      : ["TIMEOUT", "the participant did not answer in time"];
  const message = `${what}, and nothing was read: ${why}`;
  const reason = reasonForAbort(abortReason, "INVALID_REQUEST");
  return new NemconError(reason, message, reasons[reason].retryable ? { retryAfterMs: 1_000 } : {});
}
