/** Delivers each lane's messages one after the other, and acts on the other system's answers. */

import type { ConsumerNotice } from "../../node/client/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { limits, withPort, type FailureReport } from "../../runtime/base/values/index.ts";
import { stoppedBy, type CarryOptions } from "./options.ts";
import { RemoteConsumer, type RelayClient } from "./remote-consumer.ts";
import type { Answer, Target } from "./target.ts";

/** How long a batch's transaction may take, in milliseconds. */
const BATCH_MS = 45_000;
/** After so long no delivery begins in a transaction, so that the slowest answer comes before its end, in milliseconds. */
const SLOW_MS = 10_000;

/** Works until the signal aborts. @returns how many messages the other system has accepted @throws NemconError */
export async function carryInOrder(client: RelayClient, target: Target, options: CarryOptions): Promise<number> {
  const { source, consumer, attempts, note } = options;
  const { participant: at, topic } = source;
  const remote = new RemoteConsumer(client, source, consumer);
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  const { cut = signal } = options;
  /** By lane: the message that waits for the other system. */
  const waiting = new Map<number, FailureReport & { readonly why: string }>();
  let carried = 0;
  let isWaitTold = false;

  const noteWait = (lane: number, position: number, { why, retryAfterMs }: Answer & { kind: "unavailable" }): void => {
    const before = waiting.get(lane);
    const failures = before?.position === position ? before.failures + 1 : 1;
    waiting.set(lane, { position, failures, why });
    void remote.report({ position, failures });
    if (failures === 1 || why !== before?.why)
      note(`${why}. The relay waits for it${askedFor(retryAfterMs)}. ${remote.howToPark(position)}`);
  };
  /** @returns what makes `consume` wait, or count an attempt */
  const onTrouble = (lane: number, position: number, answer: Exclude<Answer, { readonly kind: "accepted" }>): Error => {
    const { why } = answer;
    switch (answer.kind) {
      case "refused":
        return new Error(`${why}.`);
      case "unavailable":
        if (!signal.aborted) noteWait(lane, position, answer);
        return later(why, answer.retryAfterMs);
      case "final":
        ended.abort(stoppedBy(answer));
        return later(why);
      default:
        return answer satisfies never;
    }
  };
  const onFailure = ({ reason }: { readonly reason: string }): void =>
    note(`${reason} A message is parked after ${attempts} such answers.`.replace("Error: ", ""));
  // A wait for the other system was told already.
  const onNotice = ({ kind, text }: ConsumerNotice): void => {
    if (kind === "waits") isWaitTold = !waiting.values().some(({ why }) => text.includes(why));
    if (kind === "parked" || isWaitTold) note(text);
  };

  const batches = { most: target.most, atOnce: limits.lanes, timeoutMs: BATCH_MS };
  const port = { inbox: options.inbox, retriesAlone: target.retriesAlone === true, namesDelivered: true };
  const consuming = withPort({ at, as: consumer, attempts, signal, onFailure, onNotice, ...batches }, port);
  await client.consume(topic, consuming, async (messages, _transaction, late, batch) => {
    const startMs = performance.now();
    for (const message of messages) {
      if (signal.aborted || late.aborted || performance.now() - startMs > SLOW_MS) throw later("The batch ends here");
      const answer = await target.deliver(message, batch, AbortSignal.any([cut, late]));
      if (answer.kind !== "accepted") throw onTrouble(batch.lane, message.position, answer);
      batch.delivered(message);
      carried += 1;
      if (waiting.delete(batch.lane) && waiting.size === 0) note(`${target.address} takes messages again.`);
    }
  });
  ended.signal.throwIfAborted();
  return carried;
}

function askedFor(retryAfterMs = 0): string {
  return retryAfterMs === 0 ? "" : `, ${Math.ceil(retryAfterMs / 1_000)} s as it asks`;
}

/** A retryable error costs a message no attempt. */
function later(why: string, retryAfterMs = 0): NemconError {
  return new NemconError("PEER_UNREACHABLE", why, { retryAfterMs });
}
