/** SubmitStream: a client submits transactions without waiting. Answers come in any order, with the client's tag. */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import type * as proto from "../../proto/gen/index.ts";
import type { Answer as EngineAnswer } from "../../protocols/index.ts";
import type { Scheduler } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { statusOf } from "../../runtime/net/grpc/index.ts";
import { UnreadableBytes } from "../../runtime/base/packing/index.ts";
import { limits, PACKING, packResults, unpackWork } from "../../runtime/base/values/index.ts";
import type { TraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import {
  outcomeMessage,
  packAnswers,
  submitRequest,
  unpackSubmits,
  type TaggedAnswer,
} from "../../runtime/api/grpc/index.ts";
import type { Caller, TransactionService } from "../../runtime/api/index.ts";
import type { OnOutcome } from "../transactions/enlistment.ts";
import { StreamIds } from "../ids/stream-ids.ts";
import { outcomeOf, sizeBytesOf, unpacked } from "./outcome.ts";
import type { RefusalPace } from "../admission/pace.ts";
import type { LocalTransactions } from "./transactions.ts";
import type { Coordinator } from "../coordinator.ts";

interface Request {
  readonly submits: readonly { readonly tag: number; readonly submit: proto.SubmitRequest__Output | null }[];
  readonly packedSubmits: Uint8Array;
}

interface Submit {
  readonly tag: number;
  readonly request: Parameters<LocalTransactions["start"]>[0] | null;
  readonly traceContext?: TraceContext | undefined;
}

type Answer = TaggedAnswer<Uint8Array>;

const BLOCK_IDS = 1_024;
/** The most bytes of results in a message of several answers, since gRPC clients limit the message size. */
const MESSAGE_BYTES = 256 * 1024;
/** The most answers in a message. Larger ones live long enough to cost garbage collection time at both ends. */
const MESSAGE_ANSWERS = 128;
/** Estimated size of an outcome without results. */
const ANSWER_BYTES = 128;

export interface StreamOptions {
  /** The name of the stream's caller; null: none is known. */
  readonly identity: string | null;
  /** Whether the client has sent the metadata `ID_STEPS_KEY`. */
  readonly takesSteps?: boolean;
  readonly coordinator: Pick<Coordinator, "ids" | "openBlock" | "retire">;
  readonly transactions: Pick<LocalTransactions, "start">;
  readonly pace: RefusalPace;
  readonly scheduler: Pick<Scheduler, "after">;
  /** The service of the replica that has an id; null: this coordinator is asked. */
  readonly elsewhere?: ((transaction: string) => Pick<TransactionService, "submit"> | null) | undefined;
}

export function serveStream(
  stream: Pick<
    ServerDuplexStream<Request, proto.SubmitStreamResponse>,
    "write" | "end" | "emit" | "pause" | "resume" | "on" | "writableNeedDrain"
  >,
  { identity, takesSteps = false, coordinator, transactions, pace, scheduler, elsewhere }: StreamOptions,
): void {
  const caller = { identity, leftMs: Number.POSITIVE_INFINITY };
  const ids = new StreamIds(coordinator.ids);
  let open = 0;
  let ended = false;
  let gone = false;
  /** Whether the client's last submits came packed, and answers go back in that form. */
  let isPacked = false;
  // All answers of one turn are sent in one message.
  let answers: Answer[] = [];
  let bytes = 0;
  let pause: { cancel(): void } | null = null;

  const write = (message: proto.SubmitStreamResponse): void => {
    // If a client does not read its answers, its requests are not read either.
    if (!gone && !stream.write(message)) stream.pause();
  };
  const resume = (): void => {
    if (!gone && pause === null && !stream.writableNeedDrain) stream.resume();
  };
  const hold = (): void => {
    const pauseMs = pace.pauseMs();
    if (pauseMs === 0 || pause !== null || gone) return;
    stream.pause();
    pause = scheduler.after(pauseMs, () => {
      pause = null;
      resume();
    });
  };
  const writeAnswers = (): void => {
    if (answers.length > 0)
      write(isPacked ? { packedAnswers: packAnswers(answers) } : { answers: answers.map(answerMessage) });
    answers = [];
    bytes = 0;
  };
  const flush = (): void => {
    writeAnswers();
    if (ended && open === 0 && !gone) stream.end();
  };
  const answer = (tagged: Answer, sizeBytes: number): void => {
    open -= 1;
    if (gone) return;
    if (answers.length === 0) queueMicrotask(flush);
    else if (answers.length === MESSAGE_ANSWERS || bytes + sizeBytes > MESSAGE_BYTES) writeAnswers();
    answers.push(tagged);
    bytes += sizeBytes;
  };
  const refill = (): void => {
    if (gone || !ids.isLow()) return;
    const block = coordinator.openBlock(BLOCK_IDS, identity ?? "", takesSteps);
    ids.add(block);
    write({
      ids: {
        ...block,
        groupProtocols: [...block.groupProtocols],
        packing: PACKING,
      },
    });
  };
  /** Starts a submit. @returns false if it was refused for load */
  const take = ({ tag, request, traceContext }: Submit): boolean => {
    open += 1;
    const sequence = ids.spend(request?.transaction ?? "");
    const reply = (told: Answer["answer"], sizeBytes: number): void => {
      if (sequence !== null) {
        if (told instanceof NemconError || told.kind === "unknown") ids.keepForReuse(sequence);
        else ids.finish(sequence);
      }
      answer({ tag, answer: told }, sizeBytes);
    };
    try {
      if (request === null) throw new NemconError("INVALID_REQUEST", "The message has no submit.");
      // A client sends a submit again after a lost connection, and a load balancer may have led it here.
      const other = elsewhere?.(request.transaction ?? "") ?? null;
      if (other !== null) {
        void passOn(other, { identity, traceContext }, request).then((told) => reply(told, MESSAGE_BYTES));
        return true;
      }
      const onOutcome: OnOutcome = (told, transaction) =>
        reply(outcomeOf(transaction, told, request.branches.length), resultBytes(told));
      transactions.start(request, caller, onOutcome, traceContext);
      pace.taken();
      return true;
    } catch (thrown) {
      const error = NemconError.from(thrown);
      reply(error, ANSWER_BYTES);
      if (error.reason !== "OVERLOADED") return true;
      pace.refused();
      return false;
    }
  };
  const leave = (): void => {
    gone = true;
    pause?.cancel();
    for (const block of ids.release()) coordinator.retire(block);
  };

  refill();
  stream.on("data", (request: Request) => {
    isPacked = request.packedSubmits.length > 0;
    const submits = submitsIn(request);
    if (submits instanceof NemconError) {
      stream.emit("error", statusOf(submits));
      return;
    }
    let refused = false;
    for (const submit of submits) if (!take(submit)) refused = true;
    refill();
    if (refused) hold();
  });
  stream.on("drain", resume);
  stream.on("end", () => {
    ended = true;
    flush();
  });
  stream.on("cancelled", leave);
  stream.on("error", leave);
  stream.on("close", leave);
}

async function passOn(
  other: Pick<TransactionService, "submit">,
  caller: Pick<Caller, "identity" | "traceContext">,
  request: NonNullable<Submit["request"]>,
): Promise<Answer["answer"]> {
  try {
    const branches = request.branches.map(({ participant, operations }) => ({
      participant,
      operations: operations instanceof Uint8Array ? unpackWork(operations).operations : operations,
    }));
    const outcome = await other.submit(
      { ...caller, leftMs: Number.POSITIVE_INFINITY, signal: null },
      { ...request, branches },
    );
    if (outcome.kind !== "committed") return outcome;
    const results = Object.entries(outcome.results).map(([name, each]) => [name, packResults(each)] as const);
    return { ...outcome, results: Object.fromEntries(results) };
  } catch (thrown) {
    return NemconError.from(thrown);
  }
}

/** @returns an error if they are too many, or packed and can't be read */
function submitsIn({ submits, packedSubmits }: Request): readonly Submit[] | NemconError {
  if (packedSubmits.length === 0)
    return tooMany(submits) ?? submits.map(({ tag, submit }) => ({ tag, request: submit && submitRequest(submit) }));
  try {
    const all = unpackSubmits(packedSubmits);
    return tooMany(all) ?? all;
  } catch (thrown) {
    if (thrown instanceof UnreadableBytes)
      return new NemconError("INVALID_REQUEST", "The packed submits can't be read.");
    throw thrown;
  }
}

function tooMany({ length }: readonly unknown[]): NemconError | null {
  const most = limits.submitsPerMessage;
  if (length <= most) return null;
  return new NemconError(
    "MESSAGE_TOO_LARGE",
    `One message on a SubmitStream may carry at most ${most} transactions. Send them in several messages.`,
  );
}

function answerMessage({ tag, answer }: Answer): proto.TaggedAnswer {
  if (!(answer instanceof NemconError)) return { tag, outcome: outcomeMessage(unpacked(answer)) };
  const { code, reason, message, retryAfterMs } = answer;
  return { tag, refusal: { code, reason, message, retryAfterMs: retryAfterMs ?? 0 } };
}

function resultBytes(answer: EngineAnswer): number {
  return ANSWER_BYTES + (answer.outcome === "committed" ? sizeBytesOf(answer.results) : 0);
}
