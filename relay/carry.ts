/** The relay's loop: consumes a topic, delivers each message, and acts on the other system's answer. */

import type { Client, ConsumerNotice } from "../client/index.ts";
import { NemconError } from "../runtime/errors/index.ts";
import type { Answer, Source, Target } from "./target.ts";

export interface CarryOptions {
  readonly source: Source;
  readonly consumer: string;
  /** After how many refusals a message is parked. */
  readonly attempts: number;
  readonly signal: AbortSignal;
  /** Tells a person. */
  readonly note: (text: string) => void;
  /** Called before the first message is asked for. Default: a note says what is carried. */
  readonly onBegin?: () => void;
}

/** How long a batch's transaction may take, in milliseconds. */
const BATCH_MS = 45_000;
/** After so long no delivery begins in a transaction, so that the slowest answer comes before its end, in milliseconds. */
const SLOW_MS = 10_000;

/**
 * Works until the signal aborts. @returns how many messages the other system has accepted
 * @throws NemconError CONFIG_INVALID if the other system wants no more messages; the errors of `consume`
 */
export async function carry(client: Client, target: Target, options: CarryOptions): Promise<number> {
  const { source, consumer, attempts, note } = options;
  const { participant: at, topic } = source;
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  let carried = 0;
  let trouble = "";
  let isWaitTold = false;

  /** @returns what makes `consume` wait, or count an attempt */
  const onTrouble = (answer: Exclude<Answer, { readonly kind: "accepted" }>): Error => {
    const { why } = answer;
    switch (answer.kind) {
      case "refused":
        return new Error(`${why}.`);
      case "unavailable":
        if (why !== trouble && !signal.aborted) note(`${why}. The relay waits for it${askedFor(answer.retryAfterMs)}.`);
        trouble = why;
        return later(why, answer.retryAfterMs);
      case "final":
        ended.abort(new NemconError("CONFIG_INVALID", `${why}. The relay has stopped, and its messages are kept.`));
        return later(why);
      default:
        return answer satisfies never;
    }
  };
  const onFailure = ({ reason }: { readonly reason: string }): void =>
    note(`${reason} A message is parked after ${attempts} such answers.`.replace("Error: ", ""));
  // A wait for the other system was told already.
  const onNotice = ({ kind, text }: ConsumerNotice): void => {
    if (kind === "waits") isWaitTold = trouble === "" || !text.includes(trouble);
    if (kind === "parked" || isWaitTold) note(text);
  };

  const first = await target.check();
  if (first.kind !== "accepted") onTrouble(first);
  ended.signal.throwIfAborted();
  if (options.onBegin !== undefined) options.onBegin();
  else note(`Carrying ${topic} of ${at} to ${target.address}, as the consumer "${consumer}". Ctrl-C stops it.`);
  const consuming = { at, as: consumer, attempts, signal, onFailure, onNotice, most: target.most, timeoutMs: BATCH_MS };
  await client.consume(topic, consuming, async (messages, _transaction, late, batch) => {
    const startMs = performance.now();
    for (const message of messages) {
      if (signal.aborted || late.aborted || performance.now() - startMs > SLOW_MS) throw later("The batch ends here");
      const answer = await target.deliver(message, batch, AbortSignal.any([signal, late]));
      if (answer.kind !== "accepted") throw onTrouble(answer);
      batch.delivered(message);
      carried += 1;
      if (trouble !== "") note(`${target.address} takes messages again.`);
      trouble = "";
    }
  });
  ended.signal.throwIfAborted();
  return carried;
}

/** For people. */
export function noMessageYet({ participant, topic }: Source): string {
  return `${participant} has had no message of ${topic} yet. Is that the topic's name?`;
}

function askedFor(retryAfterMs = 0): string {
  return retryAfterMs === 0 ? "" : `, ${Math.ceil(retryAfterMs / 1_000)} s as it asks`;
}

/** A retryable error costs a message no attempt. */
function later(why: string, retryAfterMs = 0): NemconError {
  return new NemconError("PEER_UNREACHABLE", why, { retryAfterMs });
}
