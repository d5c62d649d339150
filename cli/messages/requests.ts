/** The requests that several actions of `nemcon messages` make. */

import { withCoordinator, type RemoteCoordinator } from "../../node/client/connection/coordinator.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type {
  ConsumerStatus,
  FailOperation,
  MessageBatch,
  MessagesRequest,
  RewindOperation,
  TableOperation,
  TopicStatus,
} from "../../runtime/base/values/index.ts";
import type { Caller, TransactionOutcome } from "../../runtime/api/index.ts";
import type { Shell } from "../shell.ts";

export interface MessagesAt {
  /** Address of a coordinator. */
  readonly coordinator: string;
  readonly participant: string;
}

/** @throws NemconError UNKNOWN_CONSUMER */
export async function consumerOf(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  topic: string,
  consumer: string,
): Promise<{ readonly status: TopicStatus; readonly known: ConsumerStatus }> {
  const [status] = await withCoordinator(shell.signal, coordinator, ({ messages }, caller) =>
    messages.topics(caller, participant, topic),
  );
  const known = status?.consumers.find((each) => each.consumer === consumer);
  if (status === undefined || known === undefined)
    throw new NemconError("UNKNOWN_CONSUMER", `The topic ${topic} at ${participant} has no consumer ${consumer}.`);
  return { status, known };
}

/** A consumer's pending messages, also those that a worker has reserved. */
export function readPending(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  { consumer, ...wanted }: Pick<MessagesRequest, "topic" | "consumer" | "after" | "limit">,
): Promise<MessageBatch> {
  const request = { ...requestOf({ participant, ...wanted, waitMs: 0 }), consumer, allLanes: true };
  return withCoordinator(shell.signal, coordinator, ({ messages }, caller) => messages.read(caller, request));
}

export function requestOf(
  wanted: Pick<MessagesRequest, "participant" | "topic" | "after" | "limit" | "waitMs">,
): MessagesRequest {
  return { ...wanted, consumer: "", lanes: 0, worker: "", holdMs: 0, busy: [] };
}

export function submit(
  coordinator: RemoteCoordinator,
  caller: Caller,
  participant: string,
  operations: readonly TableOperation[],
): Promise<TransactionOutcome> {
  const branches = [{ participant, operations }];
  return coordinator.submit(caller, { transaction: null, protocol: "", timeoutMs: 0, ageMs: 0, key: "", branches });
}

/** A worker locks its lane for a batch, which usually ends within this time. */
const LOCKED_MS = 90_000;

/** Changes a consumer whose workers may be running. */
export function submitBetweenBatches(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  operation: FailOperation | RewindOperation,
): Promise<TransactionOutcome> {
  const untilMs = performance.now() + LOCKED_MS;
  const repeat = async (): Promise<TransactionOutcome> => {
    for (;;) {
      const outcome = await withCoordinator(shell.signal, coordinator, (remote, caller) =>
        submit(remote, caller, participant, [operation]),
      );
      const isLocked = outcome.kind === "aborted" && (outcome.reason === "CONFLICT" || outcome.reason === "TIMEOUT");
      if (!isLocked || performance.now() > untilMs) return outcome;
    }
  };
  return shell.output.waitingFor(`the batch that ${operation.consumer} is handling`, repeat());
}
