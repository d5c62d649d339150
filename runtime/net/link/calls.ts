/** Calls to peers that wait for an answer: reads that a coordinator relays to a participant. */

import type { NodeId } from "../../../protocols/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import { limits } from "../../base/values/index.ts";
import { LONGEST_TIMER_MS } from "../../base/timers/index.ts";
import type { CallResult } from "./items.ts";

interface OpenCall {
  readonly to: NodeId;
  readonly timer: NodeJS.Timeout;
  readonly resolve: (payload: Uint8Array) => void;
  readonly reject: (error: NemconError) => void;
}

/** A larger answer could end the link, and with it the transactions of others. */
const MOST_ANSWER_BYTES = 3 * limits.messageBytes;

/** The answer to a peer's call: what `answer` returns, or its error. */
export async function resultOfCall(id: number, answer: () => Promise<Uint8Array>): Promise<CallResult> {
  try {
    const payload = await answer();
    if (payload.length <= MOST_ANSWER_BYTES) return { kind: "return", id, ok: true, payload };
    throw new NemconError(
      "MESSAGE_TOO_LARGE",
      `The answer has ${payload.length} bytes, and may have at most ${MOST_ANSWER_BYTES}. Ask for a page, or for one topic.`,
    );
  } catch (thrown) {
    const { reason, message } = NemconError.from(thrown);
    return { kind: "return", id, ok: false, error: { reason, message } };
  }
}

export class Calls {
  private readonly open = new Map<number, OpenCall>();
  private readonly limit: number;
  private lastId = 0;

  /** @param limit the largest number of open calls to one peer */
  constructor(limit: number) {
    this.limit = limit;
  }

  /**
   * @param send sends the call with the given id; returns false if it could not be sent
   * @returns the payload of the answer
   * @throws NemconError DEADLINE_EXCEEDED, OVERLOADED, PARTICIPANT_UNREACHABLE, or the peer's own error
   */
  start(to: NodeId, timeoutMs: number, send: (id: number) => boolean): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const id = (this.lastId += 1);
      if (this.openTo(to) >= this.limit || !send(id)) {
        reject(
          new NemconError("OVERLOADED", `Too much data is queued for ${to}; nothing was sent.`, {
            retryAfterMs: 1_000,
          }),
        );
        return;
      }
      const timer = setTimeout(
        () => {
          this.open.delete(id);
          reject(new NemconError("DEADLINE_EXCEEDED", `${to} did not answer within ${timeoutMs} ms.`));
        },
        Math.min(timeoutMs, LONGEST_TIMER_MS),
      );
      this.open.set(id, { to, timer, resolve, reject });
    });
  }

  /** Completes the call that an answer belongs to. An answer that comes after the timeout is dropped. */
  returned(from: NodeId, item: CallResult): void {
    const call = this.open.get(item.id);
    if (call === undefined || call.to !== from) return;
    this.forget(item.id, call);
    if (item.ok) call.resolve(item.payload);
    else call.reject(NemconError.fromWire(item.error.reason, item.error.message));
  }

  /** Fails all open calls to `node`, whose link is down; null: fails all calls, since this node stops. */
  drop(node: NodeId | null, error: NemconError): void {
    for (const [id, call] of this.open) {
      if (node !== null && call.to !== node) continue;
      this.forget(id, call);
      call.reject(error);
    }
  }

  private openTo(node: NodeId): number {
    let count = 0;
    for (const call of this.open.values()) if (call.to === node) count += 1;
    return count;
  }

  private forget(id: number, call: OpenCall): void {
    clearTimeout(call.timer);
    this.open.delete(id);
  }
}
