/** What `nemcon messages` does. A module of its own, so that gRPC is loaded only when it runs. */

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { withCoordinator, type RemoteCoordinator } from "../../node/client/connection/coordinator.ts";
import { NemconError, reasonForAbort, type ExitCode } from "../../runtime/base/errors/index.ts";
import {
  parseJson,
  type ForgetOperation,
  type ParkedMessage,
  type ParkedOperation,
  type StoredMessage,
  type TableOperation,
  type TopicStatus,
} from "../../runtime/base/values/index.ts";
import type { Caller, Json, TransactionOutcome } from "../../runtime/api/index.ts";
import { counted, oneLine, table } from "../output.ts";
import type { Shell } from "../shell.ts";
import { printOutcome } from "../tx/show.ts";
import { consumerOf, readPending, requestOf, submit, type MessagesAt } from "./requests.ts";

const MOST = 1_000;
/** How long a coordinator waits for new messages before it is asked again, in milliseconds. */
const WAIT_MS = 20_000;
/** How long the last transaction may take to be applied, in milliseconds. */
const APPLIED_MS = 500;

export async function listTopics(shell: Shell, place: MessagesAt, limit?: number): Promise<void> {
  const { output } = shell;
  const { participant } = place;
  const topics = (await allTopics(shell, place)).slice(0, limit);
  if (output.json) output.document({ participant, topics: topics.map(topicToJson) });
  else if (topics.length === 0) output.answer(`${participant} has no messages, and never had any.`);
  else output.answer(topicTable(topics));
}

/** The largest first. */
function allTopics(shell: Shell, { coordinator, participant }: MessagesAt): Promise<TopicStatus[]> {
  return withCoordinator(shell.signal, coordinator, async ({ messages }, caller) => {
    const all = new Map<string, TopicStatus>();
    for (let afterTopic = "", known = -1; all.size > known;) {
      known = all.size;
      const page = messages.topics(caller, participant, "", { pageSize: MOST, afterTopic });
      for (const each of await shell.output.waitingFor(participant, page)) {
        all.set(each.topic, each);
        afterTopic = each.topic;
      }
    }
    return [...all.values()].toSorted((a, b) => b.bytes - a.bytes);
  });
}

function topicToJson({ consumers, ...topic }: TopicStatus): Json {
  return { ...topic, consumers: consumers.map((consumer) => ({ ...consumer })) };
}

function topicTable(topics: readonly TopicStatus[]): string {
  const rows = topics.flatMap(({ topic, last, messages, bytes, consumers }) => {
    const own = [topic, String(last), String(messages), String(bytes)];
    if (consumers.length === 0) return [[...own, "none", "", "", "", ""]];
    return consumers.map(({ consumer, behind, failures, nextPosition, parked, workers }, at) => [
      ...(at === 0 ? own : ["", "", "", ""]),
      consumer,
      String(behind),
      failures > 0 && nextPosition > 0 ? `${failures} (message ${nextPosition})` : String(failures),
      String(parked),
      String(workers),
    ]);
  });
  return table(["TOPIC", "LAST", "KEPT", "BYTES", "CONSUMER", "BEHIND", "FAILURES", "PARKED", "WORKERS"], rows);
}

export async function printMessages(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  wanted: { readonly topic: string; readonly after: number; readonly limit: number; readonly follow: boolean },
): Promise<void> {
  const { topic, follow } = wanted;
  let { after, limit } = wanted;
  const read = async ({ messages }: RemoteCoordinator, { signal }: Pick<Caller, "signal">): Promise<void> => {
    for (;;) {
      const most = follow ? MOST : Math.min(MOST, limit);
      const waitMs = follow ? WAIT_MS : 0;
      const caller = { leftMs: WAIT_MS * 2, signal };
      const batch = await messages.read(caller, requestOf({ participant, topic, after, limit: most, waitMs }));
      for (const message of batch.messages) print(shell, message);
      after = batch.through;
      limit -= batch.messages.length;
      if (!follow && (batch.messages.length === 0 || limit === 0)) return;
    }
  };
  try {
    await withCoordinator(shell.signal, coordinator, read);
    if (!follow && limit === wanted.limit) await explainNothing(shell, { coordinator, participant }, topic);
  } catch (thrown) {
    // Ctrl-C is how following ends.
    if (!follow || !shell.signal.aborted) throw thrown;
  }
}

/** Nothing was printed: the topic may be empty, or its name mistyped. */
async function explainNothing(shell: Shell, { coordinator, participant }: MessagesAt, topic: string): Promise<void> {
  const topics = await allTopics(shell, { coordinator, participant });
  const names = topics.map((each) => each.topic);
  shell.output.note(
    names.includes(topic)
      ? `No message of ${topic} is kept there: all its consumers have taken them.`
      : `${participant} has no topic ${topic}${names.length === 0 ? ", and no other one" : `; it has ${oneLine(names.join(", "))}`}.`,
  );
}

/**
 * Takes what is there for a consumer, batch by batch.
 *
 * @param isNew whether the consumer may be created: a mistyped one would keep all messages from then on
 */
export async function skipMessages(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  { topic, consumer, isNew }: { readonly topic: string; readonly consumer: string; readonly isNew: boolean },
): Promise<void> {
  const known = await consumersOf(shell, { coordinator, participant }, topic);
  if (!isNew && !known.includes(consumer))
    throw new NemconError(
      "UNKNOWN_CONSUMER",
      `${topic} at ${participant} has no consumer ${consumer}${known.length === 0 ? "" : `; it has ${oneLine(known.join(", "))}`}. Add --new to create one that begins with the next message.`,
    );
  const worker = randomUUID();
  let skipped = await withCoordinator(shell.signal, coordinator, async (remote, caller) => {
    for (let count = 0; ;) {
      const request = requestOf({ participant, topic, after: 0, limit: MOST, waitMs: APPLIED_MS });
      const batch = await whenReady(() =>
        remote.messages.read(caller, { ...request, consumer, worker, holdMs: WAIT_MS }),
      );
      if (batch.messages.length === 0) return count;
      const { lane, lanes, after, through, isParked } = batch;
      const place = { topic, consumer };
      const outcome = await submit(remote, caller, participant, [
        isParked
          ? { kind: "parked", ...place, position: through, state: "done", reason: "" }
          : { kind: "take", ...place, lane, lanes, after, through },
      ]);
      if (outcome.kind === "committed") count += batch.messages.length;
      // The consumer's workers may take the same messages at this moment.
      else if (outcome.kind !== "aborted" || outcome.reason !== "CURSOR_MOVED") throw notSkipped(count, outcome);
    }
  });
  // What is left is reserved for a worker.
  for (let after = 0; ;) {
    const batch = await readPending(shell, { coordinator, participant }, { topic, consumer, after, limit: MOST });
    if (batch.through <= Math.max(after, batch.after)) break;
    const { lane, lanes, through, messages } = batch;
    after = through;
    if (messages.length === 0) continue;
    const outcome = await withCoordinator(shell.signal, coordinator, (remote, caller) =>
      submit(remote, caller, participant, [{ kind: "take", topic, consumer, lane, lanes, after: 0, through }]),
    );
    if (outcome.kind !== "committed") throw notSkipped(skipped, outcome);
    skipped += messages.length;
  }
  if (shell.output.json) shell.output.document({ skipped });
  else shell.output.answer(`${consumer} skipped ${counted(skipped, "message")} of ${topic}.`);
}

function notSkipped(count: number, outcome: TransactionOutcome): NemconError {
  return new NemconError(
    outcome.kind === "aborted" ? reasonForAbort(outcome.reason, "OPERATION_FAILED") : "DEADLINE_EXCEEDED",
    `${count} messages were skipped, and then a transaction ${outcome.kind === "aborted" ? `aborted: ${outcome.detail}` : "gave no outcome."}`,
  );
}

/**
 * Divides a consumer's messages into another number of lanes. That is only possible while it has taken all messages: none
 * belongs to an old lane any more.
 */
export async function changeLanes(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  { topic, consumer, lanes }: { readonly topic: string; readonly consumer: string; readonly lanes: number },
): Promise<void> {
  const { status, known } = await consumerOf(shell, { coordinator, participant }, topic, consumer);
  if (known.workers > 0)
    throw new NemconError(
      "CONSUMER_ACTIVE",
      `${consumer} has ${counted(known.workers, "worker")} at ${topic} now. Stop them first.`,
    );
  if (known.behind > 0)
    throw new NemconError(
      "CONSUMER_ACTIVE",
      `${consumer} has ${known.behind} messages of ${topic} left, which belong to its ${known.lanes} lanes. Let its workers take them, or skip them (--skip). A subscription or a relay catches up without lanes, by --subscribe-at-once or --at-once.`,
    );
  if (known.parked > 0)
    throw new NemconError(
      "CONSUMER_ACTIVE",
      `${consumer} has ${counted(known.parked, "parked message")} of ${topic}, which a change of its lanes would delete. Retry or drop them first.`,
    );
  const place = { topic, consumer };
  const moved = Array.from({ length: lanes }, (_, lane): TableOperation => {
    return { kind: "take", ...place, lane, lanes, after: 0, through: status.last };
  });
  const operations: TableOperation[] = [{ kind: "forget", ...place }, ...moved];
  shell.exitCode = await withCoordinator(shell.signal, coordinator, async (remote, caller) =>
    printOutcome(await submit(remote, caller, participant, operations), coordinator, shell.output),
  );
}

async function consumersOf(shell: Shell, { coordinator, participant }: MessagesAt, topic: string): Promise<string[]> {
  const [status] = await withCoordinator(shell.signal, coordinator, ({ messages }, caller) =>
    messages.topics(caller, participant, topic),
  );
  return (status?.consumers ?? []).map((each) => each.consumer);
}

/** How often a consumer that was just created is asked for, until its participant knows it. */
const TRIES = 20;

async function whenReady<T>(read: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries += 1)
    try {
      return await read();
    } catch (thrown) {
      if (tries === TRIES || !NemconError.is(thrown, "OVERLOADED")) throw thrown;
      await sleep(thrown.retryAfterMs ?? 0);
    }
}

function print({ output }: Shell, message: StoredMessage): void {
  const { position, key, body, transaction, atMs } = message;
  if (output.json)
    output.document({ position, key, body: parseJson(body), transaction, at: new Date(atMs).toISOString() });
  else output.answer([String(position), new Date(atMs).toISOString(), key || "-", body].map(oneLine).join("  "));
}

export async function printParked(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  topic: string,
  consumer: string,
): Promise<void> {
  const { output } = shell;
  const parked: ParkedMessage[] = [];
  for (;;) {
    const page = await withCoordinator(shell.signal, coordinator, ({ messages }, caller) =>
      messages.parked(caller, participant, topic, consumer, parked.at(-1)),
    );
    if (page.length === 0) break;
    parked.push(...page);
  }
  if (output.json)
    output.document({
      parked: parked.map(({ isAgain, hasRetryFailed, atMs, body, ...message }) => ({
        ...message,
        body: parseJson(body),
        at: new Date(atMs).toISOString(),
        again: isAgain,
        retryFailed: hasRetryFailed,
      })),
    });
  else if (parked.length === 0) {
    output.answer("Nothing is parked.");
    const known = await consumersOf(shell, { coordinator, participant }, topic);
    if (known.length === 0) output.note(`${participant} has no topic ${topic} with a consumer.`);
    else if (consumer !== "" && !known.includes(consumer))
      output.note(`${topic} has no consumer ${consumer}; it has ${oneLine(known.join(", "))}.`);
  } else
    output.answer(
      table(
        ["POSITION", "CONSUMER", "KEY", "BODY", "REASON"],
        parked.map(({ position, consumer: name, key, body, reason, isAgain, hasRetryFailed }) => [
          String(position),
          name,
          key || "-",
          body,
          `${reason}${isAgain ? " (to be tried again)" : ""}${hasRetryFailed ? " (its retry has failed)" : ""}`,
        ]),
      ),
    );
}

/** How many parked messages one transaction settles. */
const SETTLED_AT_ONCE = 50;

async function settleRange(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  first: Pick<ParkedOperation, "topic" | "consumer" | "position" | "state">,
  through: number,
): Promise<void> {
  const { topic, consumer, state } = first;
  let count = 0;
  let after = { consumer, position: Math.max(0, first.position - 1) };
  const nextPage = () =>
    withCoordinator(shell.signal, coordinator, ({ messages }, caller) =>
      messages.parked(caller, participant, topic, consumer, after),
    );
  const isDue = ({ position }: ParkedMessage): boolean => position > after.position && position <= through;
  for (;;) {
    const due = (await nextPage()).filter(isDue).slice(0, SETTLED_AT_ONCE);
    const last = due.at(-1);
    if (last === undefined) break;
    const operations = due.map(({ position }): ParkedOperation => ({ kind: "parked", ...first, position, reason: "" }));
    shell.exitCode = await submitAlone(shell, coordinator, participant, ...operations);
    if (shell.exitCode !== 0) break;
    count += due.length;
    after = { consumer, position: last.position };
  }
  shell.output.note(
    `Parked messages of ${topic} that ${state === "again" ? `go to ${consumer} once more` : "are dropped"}: ${count}.`,
  );
}

/** A person has looked at a parked message. */
export async function settleParked(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  parked: Pick<ParkedOperation, "topic" | "consumer" | "position" | "state">,
  through?: number,
): Promise<void> {
  if (through !== undefined) return settleRange(shell, { coordinator, participant }, parked, through);
  const { topic, consumer, position } = parked;
  const known = await withCoordinator(shell.signal, coordinator, ({ messages }, caller) =>
    messages.parked(caller, participant, topic, consumer, { consumer, position: Math.max(0, position - 1) }),
  );
  if (!known.some((each) => each.position === position))
    throw new NemconError(
      "USAGE",
      `${consumer} has no parked message ${position} of ${topic}. See nemcon messages ${topic} --at ${participant} --parked.`,
    );
  shell.exitCode = await submitAlone(shell, coordinator, participant, { kind: "parked", ...parked, reason: "" });
  if (shell.exitCode !== 0) return;
  const fate =
    parked.state === "again"
      ? `goes to a worker of ${consumer} once more, after all earlier messages of its key`
      : "is dropped";
  shell.output.note(`Message ${position} of ${topic} ${fate}.`);
}

/** Deletes a consumer, unless workers are still running: they would register it anew, and begin at the first message. */
export async function forgetConsumer(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  topic: string,
  consumer: string,
): Promise<void> {
  const { known } = await consumerOf(shell, { coordinator, participant }, topic, consumer);
  if (known.workers > 0)
    throw new NemconError(
      "CONSUMER_ACTIVE",
      `${consumer} has ${counted(known.workers, "worker")} at ${topic} now. They would register the consumer again, and begin with the first message. Stop them first.`,
    );
  shell.exitCode = await submitAlone(shell, coordinator, participant, { kind: "forget", topic, consumer });
}

function submitAlone(
  shell: Shell,
  address: string,
  participant: string,
  ...operations: (ParkedOperation | ForgetOperation)[]
): Promise<ExitCode> {
  return withCoordinator(shell.signal, address, async (coordinator, caller) =>
    printOutcome(await submit(coordinator, caller, participant, operations), address, shell.output),
  );
}
