/** A consumer that nobody knows yet is registered by its first read. */

import { expect, test } from "vitest";
import { LocalMessages, type MessagesOptions } from "../../../coordinator/api/messages.ts";
import type { AbortReason } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/errors/index.ts";
import type { MessageBatch, MessagesRequest } from "../../../runtime/values/index.ts";

const request: MessagesRequest = {
  participant: "shop",
  topic: "orders",
  consumer: "shipping",
  lanes: 1,
  after: 0,
  limit: 0,
  waitMs: 0,
  worker: "a",
  holdMs: 1_000,
  busy: [],
};
const batch = { topic: "orders", through: 7 } as MessageBatch;

/** Reads while the registration aborts for this reason. */
function readAfter(reason: AbortReason): Promise<MessageBatch> {
  let reads = 0;
  const submits = {
    submit: (_call: unknown, tell: (answer: unknown, id: string) => void) => {
      tell({ outcome: "aborted", reason, detail: "why", participant: "shop" }, "c.0001.00000001");
      return "c.0001.00000001";
    },
  };
  const options = {
    coordinator: { checks: { nodeOf: (name: string) => name }, submits },
    read: () => {
      reads += 1;
      return reads === 1 ? Promise.reject(new NemconError("UNKNOWN_CONSUMER", "unknown")) : Promise.resolve(batch);
    },
  };
  const caller = { leftMs: Number.POSITIVE_INFINITY, signal: null };
  return new LocalMessages(options as unknown as MessagesOptions).read(caller, request);
}

test.each<AbortReason>(["CURSOR_MOVED", "CONFLICT"])(
  "if another worker was faster (%s), it reads on",
  async (reason) => {
    expect(await readAfter(reason)).toBe(batch);
  },
);

test("if there is no space for it, the worker is told why", async () => {
  await expect(readAfter("STORE_FULL")).rejects.toThrow(/could not be registered, and nothing was read: why/);
});
