/** One SubmitStream, from its start to its end. Submits of the same moment are sent in one message. */

import type { ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { services } from "../../../runtime/net/grpc/index.ts";
import { PACKING } from "../../../runtime/base/values/index.ts";
import {
  packSubmits,
  unpackAnswers,
  type Method,
  type TaggedAnswer,
  type TaggedSubmit,
} from "../../../runtime/api/grpc/index.ts";
import type { Connected } from "../connection/endpoint.ts";
import { IdSupply } from "./ids.ts";

type Messages<M> = M extends Method<infer Request, infer Answer> ? { request: Request; answer: Answer } : never;
type SubmitMethod = Messages<typeof services.coordinator.SubmitStream>;
/** Limits for a message of several submits. Larger ones live long enough to cost garbage collection time. */
const MESSAGE_BYTES = 256 * 1024;
const MESSAGE_SUBMITS = 128;

export interface StreamEvents {
  /** There are new ids, or space in the send buffer again. */
  onRoom(): void;
  onAnswer(answer: TaggedAnswer): void;
  /** All answers of a message were handled. */
  onAnswered(): void;
  /** The stream has ended; called once. @param error null: the server ended it normally */
  onOver(error: ServiceError | NemconError | null): void;
  /** Runs a function at the end of this turn of the event loop. */
  soon(run: () => void): void;
}

export class SubmitStream {
  readonly ids = new IdSupply();
  /** Whether the server has sent ids, which shows that it is a coordinator. */
  greeted = false;
  /** false: the send buffer is full. */
  canWrite = true;
  private readonly call: ClientDuplexStream<SubmitMethod["request"], SubmitMethod["answer"]>;
  /** Submits for the next message. */
  private submits: TaggedSubmit[] = [];
  private bytes = 0;
  private scheduled = false;
  private over = false;
  private readonly events: StreamEvents;

  constructor(connected: Connected, events: StreamEvents) {
    this.events = events;
    this.call = connected.duplex(services.coordinator.SubmitStream);
    const ended = (error: ServiceError | NemconError | null): void => {
      if (this.over) return;
      this.over = true;
      events.onOver(error);
    };
    this.call.on("data", (message: SubmitMethod["answer"]) => {
      try {
        this.receive(message);
      } catch (thrown) {
        ended(NemconError.from(thrown));
        this.call.cancel();
      }
    });
    this.call.on("drain", () => {
      this.canWrite = true;
      events.onRoom();
    });
    this.call.on("error", (error: ServiceError) => ended(error));
    this.call.on("end", () => ended(null));
  }

  /**
   * Sends a submit together with all others of this turn of the event loop. Callers that were answered in this turn
   * have often submitted again by its end.
   *
   * @param sizeBytes approximate size of the request in the message
   */
  send(submit: TaggedSubmit, sizeBytes: number): void {
    if (this.submits.length === MESSAGE_SUBMITS || this.bytes + sizeBytes > MESSAGE_BYTES) this.flush();
    this.submits.push(submit);
    this.bytes += sizeBytes;
    if (this.scheduled) return;
    this.scheduled = true;
    this.events.soon(() => {
      this.scheduled = false;
      this.flush();
    });
  }

  /** @throws NemconError VERSION_MISMATCH; UnreadableBytes */
  private receive({ ids, packedAnswers }: SubmitMethod["answer"]): void {
    if (packedAnswers.length > 0) {
      for (const answer of unpackAnswers(packedAnswers)) this.events.onAnswer(answer);
      this.events.onAnswered();
    }
    if (!ids) return;
    if (ids.packing !== PACKING)
      throw new NemconError(
        "VERSION_MISMATCH",
        `This library packs requests by version ${PACKING}, and the coordinator reads version ${ids.packing}. Nothing was sent: upgrade ${ids.packing < PACKING ? "the servers first" : "this library"} (docs/operate/upgrading.md).`,
      );
    this.ids.add({ ...ids, first: Number(ids.first) });
    this.greeted = true;
    this.events.onRoom();
  }

  /** Ends the requests. The server ends the stream when it has answered all of them. */
  end(): void {
    this.flush();
    this.call.end();
  }

  private flush(): void {
    const { submits } = this;
    if (submits.length === 0 || this.over) return;
    this.submits = [];
    this.bytes = 0;
    this.write({ packedSubmits: packSubmits(submits) });
  }

  private write(message: SubmitMethod["request"]): void {
    if (!this.over && !this.call.write(message)) this.canWrite = false;
  }
}
