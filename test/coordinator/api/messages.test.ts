/** A consumer that nobody knows yet is registered by its first read. */

import { expect, test } from "vitest";
import { LocalMessages, type MessagesOptions } from "../../../coordinator/api/messages.ts";
import type { AbortReason } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { MessageBatch, MessagesRequest } from "../../../runtime/base/values/index.ts";
import { Stage } from "../stage/stage.ts";

const request: MessagesRequest = {
  participant: "a",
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
function readAfter(reason: AbortReason) {
  let reads = 0;
  const stage = new Stage();
  stage.a.votesNo(reason);
  const options = {
    coordinator: stage.coordinator,
    read: () => {
      reads += 1;
      return reads === 1 ? Promise.reject(new NemconError("UNKNOWN_CONSUMER", "unknown")) : Promise.resolve(batch);
    },
  };
  const caller = { leftMs: Number.POSITIVE_INFINITY, signal: null };
  return stage.settled(
    new LocalMessages(options as unknown as MessagesOptions, { compare: async () => {} }).read(caller, request),
  );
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
