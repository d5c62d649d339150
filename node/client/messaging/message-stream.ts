/** One StreamMessages call, from its start to its end. */

import type { ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { batchFromProto, type Method } from "../../../runtime/api/grpc/index.ts";
import { services } from "../../../runtime/net/grpc/index.ts";
import type { MessageBatch, MessagesRequest } from "../../../runtime/base/values/index.ts";
import type { KnownCoordinator } from "../connection/coordinators.ts";

type Messages<M> = M extends Method<infer Request, infer Answer> ? { request: Request; answer: Answer } : never;
type StreamMethod = Messages<typeof services.messages.StreamMessages>;

export interface MessageStreamEvents {
  /** A coordinator serves the stream. */
  onServed(): void;
  onBatch(batch: MessageBatch): void;
  /** Lanes of earlier streams that this worker still works on. Asked when the coordinator is told. */
  busy(): number[];
  /** The stream is to end. It stays until this resolves, so that nobody else gets what this worker still handles. */
  onStopping(): Promise<unknown>;
}

export class MessageStream {
  private readonly coordinator: KnownCoordinator;
  private readonly stop: AbortSignal;
  private readonly events: MessageStreamEvents;
  private call: ClientDuplexStream<StreamMethod["request"], StreamMethod["answer"]> | null = null;

  constructor(coordinator: KnownCoordinator, stop: AbortSignal, events: MessageStreamEvents) {
    this.coordinator = coordinator;
    this.stop = stop;
    this.events = events;
  }

  /** Reads until the stream ends, or is stopped. @returns why it ended. Never throws */
  async run(read: Omit<MessagesRequest, "after" | "waitMs" | "busy">, atOnce: number): Promise<NemconError> {
    const { endpoint } = this.coordinator;
    const over = new AbortController();
    try {
      const connected = await endpoint.connected();
      if (this.stop.aborted) return endpoint.errorOf(null);
      const call = connected.duplex(services.messages.StreamMessages);
      this.call = call;
      const error = await new Promise<ServiceError | null>((resolve) => {
        call.on("data", ({ batch }: StreamMethod["answer"]) => {
          if (batch === null) this.events.onServed();
          else this.events.onBatch(batchFromProto(batch));
        });
        call.on("error", resolve);
        call.on("end", () => resolve(null));
        const stopping = (): void => void this.events.onStopping().then(() => resolve(null));
        this.stop.addEventListener("abort", stopping, { signal: over.signal });
        call.write({ read: { ...read, busy: this.events.busy() }, atOnce });
      });
      call.cancel();
      const why = endpoint.errorOf(error);
      if (why.reason === "SHUTTING_DOWN") endpoint.stops();
      return why;
    } catch (thrown) {
      return NemconError.from(thrown);
    } finally {
      this.call = null;
      over.abort();
    }
  }

  /** The batch of a lane was handled, or is not this worker's any more: another one may come. */
  done(lane: number): void {
    this.call?.write({ done: [lane] });
  }
}
