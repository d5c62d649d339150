/** What a relay is told, whether it delivers in order or several messages at once. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Answer, Source } from "./target.ts";

export interface CarryOptions {
  readonly source: Source;
  readonly consumer: string;
  /** The participant of the receiver's database, which has an inbox. The consumer goes back with it. Default: none. */
  readonly inbox?: string;
  /** After how many failed attempts a message is parked. */
  readonly attempts: number;
  /** How many requests may be under way, one of each key. Default: each lane's messages are delivered in order. */
  readonly atOnce?: number | undefined;
  /** Once it has aborted, no delivery begins. */
  readonly signal: AbortSignal;
  /** Ends the deliveries that are under way. Default: `signal`. */
  readonly cut?: AbortSignal;
  /** Tells a person. */
  readonly note: (text: string) => void;
  /** Called before the first message is asked for. Default: a note says what is carried. */
  readonly onBegin?: () => void;
}

/** The error with which a relay ends when the other system wants no more messages. */
export function stoppedBy({ why }: Extract<Answer, { readonly kind: "final" }>): NemconError {
  return new NemconError("CONFIG_INVALID", `${why}. The relay has stopped, and its messages are kept.`);
}
