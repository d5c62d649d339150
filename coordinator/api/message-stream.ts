/** StreamMessages: a worker gets the next messages while it works on others. */

import { randomUUID } from "node:crypto";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { Scheduler } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { batchToProto } from "../../runtime/api/grpc/index.ts";
import { statusOf } from "../../runtime/net/grpc/index.ts";
import { limits, type MessageBatch, type MessagesRequest } from "../../runtime/base/values/index.ts";
import type { Caller } from "../../runtime/api/index.ts";
import type { LocalMessages } from "./messages.ts";

interface Request {
  readonly read: (Omit<MessagesRequest, "after"> & { readonly after: string }) | null;
  readonly atOnce: number;
  readonly done: readonly number[];
}

type Stream = Pick<
  ServerDuplexStream<Request, { batch: ReturnType<typeof batchToProto> | null }>,
  "write" | "end" | "on" | "emit"
>;

/** How long a participant waits for messages before it is asked again. */
const WAIT_MS = 20_000;
const HOLD_MS = 30_000;
/** Between two tries while a participant can't be reached. */
const PAUSE_MS = 200;

/** @param identity the name of the stream's caller; null: none is known */
export function serveMessageStream(
  stream: Stream,
  identity: string | null,
  messages: LocalMessages,
  scheduler: Pick<Scheduler, "after">,
): void {
  const caller = { identity, leftMs: Number.POSITIVE_INFINITY, signal: null };
  new MessageStream(stream, caller, messages, scheduler).begin();
}

class MessageStream {
  private readonly stream: Stream;
  private readonly caller: Caller;
  private readonly messages: LocalMessages;
  private readonly scheduler: Pick<Scheduler, "after">;
  private request: MessagesRequest | null = null;
  private atOnce = 1;
  /** Lanes that the worker works on. */
  private readonly busy = new Set<number>();
  /** Counts the reads: only the last one's answer is sent on, since it frees what an earlier one may have got. */
  private reads = 0;
  private isOver = false;

  constructor(stream: Stream, caller: Caller, messages: LocalMessages, scheduler: Pick<Scheduler, "after">) {
    this.stream = stream;
    this.caller = caller;
    this.messages = messages;
    this.scheduler = scheduler;
  }

  begin(): void {
    this.stream.on("data", (request: Request) => this.take(request));
    this.stream.on("end", () => {
      this.leave();
      this.stream.end();
    });
    for (const event of ["cancelled", "close", "error"]) this.stream.on(event, () => this.leave());
  }

  private take({ read, atOnce, done }: Request): void {
    if (this.request === null) {
      try {
        if (read === null) throw new NemconError("INVALID_REQUEST", "The first message of the stream has no read.");
        if (read.allLanes === true) throw new NemconError("INVALID_REQUEST", "Only ReadMessages takes all_lanes.");
        this.messages.check(read.participant);
      } catch (thrown) {
        this.fail(NemconError.from(thrown));
        return;
      }
      const { holdMs, after, busy } = read;
      const worker = read.worker || randomUUID();
      this.request = { ...read, after: Number(after), worker, waitMs: WAIT_MS, holdMs: holdMs || HOLD_MS };
      for (const lane of busy) this.busy.add(lane);
      this.atOnce = Math.min(Math.max(1, atOnce), limits.lanes);
      // Tells the client that it is served, also if there are no messages for a long time.
      this.stream.write({ batch: null });
      if (this.busy.size > 0) this.free([...this.busy]);
    }
    for (const lane of done) this.busy.delete(lane);
    void this.read();
  }

  private async read(): Promise<void> {
    if (this.request === null || this.isOver || this.busy.size >= this.atOnce) return;
    this.reads += 1;
    const { reads } = this;
    try {
      const batch = await this.messages.read(this.caller, { ...this.request, busy: [...this.busy] });
      if (reads === this.reads && !this.isOver) this.send(batch);
    } catch (thrown) {
      if (reads !== this.reads || this.isOver) return;
      const error = NemconError.from(thrown);
      if (!isPassing(error)) this.fail(error);
      else this.scheduler.after(PAUSE_MS, () => void (reads === this.reads && this.read()));
    }
  }

  private send(batch: MessageBatch): void {
    if (batch.messages.length > 0) {
      this.busy.add(batch.lane);
      // Without a consumer there is nothing to take: the next messages follow.
      if (this.request?.consumer === "") this.request = { ...this.request, after: batch.through };
      this.stream.write({ batch: batchToProto(batch) });
    }
    void this.read();
  }

  private fail(error: NemconError): void {
    this.leave();
    // `destroy` would not tell the client.
    this.stream.emit("error", statusOf(error));
  }

  private leave(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.free([]);
  }

  /** If it does not arrive, others get the messages when the worker's time is over. */
  private free(busy: readonly number[]): void {
    if (this.request !== null && this.request.consumer !== "")
      this.messages.free(this.caller, { ...this.request, busy }).catch(() => undefined);
  }
}

/** Whether the participant may answer soon: it restarts, or its link does. */
function isPassing({ reason, retryable }: NemconError): boolean {
  const isOver = reason === "SHUTTING_DOWN" || reason === "SESSION_REPLACED";
  return (retryable && !isOver) || reason === "DEADLINE_EXCEEDED";
}
