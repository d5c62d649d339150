/** A command's call ends with its signal, and says that it was interrupted. */

import { Metadata, status } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { call } from "../../../../runtime/net/grpc/index.ts";

test.each(["before", "after"] as const)("a signal that aborts %s a call has begun cancels it", async (when) => {
  const interrupt = new AbortController();
  const cancelled = Object.assign(new Error(), { code: status.CANCELLED, details: "", metadata: new Metadata() });
  let answer = (): void => undefined;
  if (when === "before") interrupt.abort();
  const called = call({ address: "server", signal: interrupt.signal, option: "--at" }, 1_000, (_options, done) => {
    answer = () => done(null, "answered");
    return { cancel: () => done(cancelled) };
  });
  interrupt.abort();
  answer();
  await expect(called).rejects.toMatchObject({
    reason: "DEADLINE_EXCEEDED",
    message: expect.stringContaining("Interrupted"),
  });
});
