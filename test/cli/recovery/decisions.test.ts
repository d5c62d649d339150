/** How a restore asks a coordinator that can't answer yet. */

import { expect, test } from "vitest";
import { known } from "../../../cli/recovery/participant-copy.ts";
import { NemconError, type Reason } from "../../../runtime/base/errors/index.ts";

function ask(refusals: Reason[], untilMs: number) {
  const get = async () => {
    const reason = refusals.shift();
    if (reason !== undefined) throw new NemconError(reason, "not yet", { retryAfterMs: 1 });
    return { state: "committed" } as never;
  };
  return known({ get }, { leftMs: 1, signal: null }, "t", untilMs);
}

test("it waits for a journal's confirmation, and for a replica to learn of the transaction's coordinator", async () => {
  expect(await ask(["JOURNAL_UNAVAILABLE", "NOT_CONFIRMED"], Infinity)).toEqual({ state: "committed" });
});

test("after that wait an unconfirmed journal knows nothing, and a journal that is away stops the restore", async () => {
  expect(await ask(["NOT_CONFIRMED"], 0)).toBeNull();
  await expect(ask(["JOURNAL_UNAVAILABLE"], 0)).rejects.toThrow("not yet");
  await expect(ask(["CALLER_REFUSED"], Infinity)).rejects.toThrow("not yet");
});
