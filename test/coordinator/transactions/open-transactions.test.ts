/** Interactive transactions before their commit: how much may wait in one. */

import { expect, test } from "vitest";
import { OpenTransactions, type OpenTransaction } from "../../../coordinator/transactions/open-transactions.ts";
import type { Envelope } from "../../../runtime/engine/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { Timeline } from "../../../lab/simulate/world/timeline.ts";

test("calls that wait in a branch are bounded; what was taken goes on, and then more is taken", async () => {
  const sent: Envelope[] = [];
  const openTransactions = new OpenTransactions(
    {
      clock: { nowMs: () => 0, calendarMs: () => 0 },
      scheduler: { soon: () => undefined, after: () => ({ cancel: () => undefined }) },
      send: (_to, envelopes) => void sent.push(...envelopes),
      isUp: () => true,
      abandon: () => expect.unreachable(),
    },
    { idleMs: 60_000, resendMs: 500 },
  );
  const open = openTransactions.begin("c.0001.00000001", "2pc", { timeoutMs: 0, began: 1 });
  const execute = () => openTransactions.execute(open, "bank-a", new Uint8Array(1), 1_000);
  const taken = Array.from({ length: 64 }, execute);
  expect(execute).toThrow(NemconError);
  expect(execute).toThrow(/64 calls/);
  const token = { incarnation: 1, number: 1 };
  for (let item = 1; item <= 64; item += 1)
    openTransactions.answer("bank-a", open.id, { kind: "worked", token, item, result: new Uint8Array(0) });
  expect((await Promise.all(taken)).map(({ kind }) => kind)).toEqual(Array(64).fill("done"));
  expect(sent.map(({ body }) => body.kind === "work" && body.item)).toEqual(Array.from(taken, (_, index) => index + 1));
  const more = execute();
  openTransactions.answer("bank-a", open.id, { kind: "worked", token, item: 65, result: new Uint8Array(0) });
  expect((await more).kind).toBe("done");
});

test("a transaction is not idle while its work is under way, nor right after it, and ends with work that lost its branch", async () => {
  const timeline = new Timeline();
  const endings: string[] = [];
  const openTransactions = new OpenTransactions(
    {
      clock: { nowMs: () => timeline.nowMs, calendarMs: () => timeline.nowMs },
      scheduler: { soon: (run) => timeline.after(0, run), after: (ms, run) => timeline.after(ms, run) },
      send: () => undefined,
      isUp: () => true,
      abandon: (open, ending) => {
        endings.push(ending.reason);
        openTransactions.end(open, ending);
      },
    },
    { idleMs: 1_000, resendMs: 500 },
  );
  const open = openTransactions.begin("c.0001.00000001", "2pc", { timeoutMs: 0, began: 1 });
  const first = openTransactions.execute(open, "bank-a", new Uint8Array(1), 60_000);
  await timeline.run(29_900);
  openTransactions.answer("bank-a", open.id, {
    kind: "worked",
    token: { incarnation: 1, number: 1 },
    item: 1,
    result: new Uint8Array(0),
  });
  expect((await first).kind).toBe("done");
  await timeline.run(30_800);
  expect(endings).toEqual([]);
  const executed = openTransactions.execute(open, "bank-a", new Uint8Array(1), 60_000);
  const failed = { kind: "work-failed", token: null, item: 2, reason: "CONFLICT", detail: "", usable: false } as const;
  openTransactions.answer("bank-a", open.id, failed);
  expect(endings).toEqual(["CONFLICT"]);
  expect((await executed).kind).toBe("aborted");
});

const cause = { reason: "CANCELLED", detail: "", participant: null } as const;

test.each<[how: string, end: (openTransactions: OpenTransactions, open: OpenTransaction) => void]>([
  ["its process stops, which may then end", (openTransactions) => openTransactions.close()],
  ["it is over, which then happens once", (openTransactions, open) => openTransactions.end(open, cause)],
])("no timer is left when %s", async (_how, end) => {
  const timeline = new Timeline();
  const timers = new Set<symbol>();
  const after = (ms: number, run: () => void) => {
    const timer = Symbol(ms);
    timers.add(timer);
    const event = timeline.after(ms, () => {
      timers.delete(timer);
      run();
    });
    return {
      cancel: () => {
        timers.delete(timer);
        event.cancel();
      },
    };
  };
  const openTransactions = new OpenTransactions(
    {
      clock: { nowMs: () => timeline.nowMs, calendarMs: () => timeline.nowMs },
      scheduler: { soon: (run) => timeline.after(0, run), after },
      send: () => undefined,
      isUp: () => true,
      abandon: () => expect.unreachable(),
    },
    { idleMs: 1_000, resendMs: 500 },
  );
  const open = openTransactions.begin("c.0001.00000001", "2pc", { timeoutMs: 0, began: 1, openMs: 60_000 });
  void openTransactions.execute(open, "bank-a", new Uint8Array(1), 60_000);
  await timeline.run(700);
  expect(timers.size).toBeGreaterThan(0);
  end(openTransactions, open);
  expect(timers.size).toBe(0);
});
