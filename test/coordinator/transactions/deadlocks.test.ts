/** Which transactions the coordinator aborts for its participants' reports. A lower number has begun earlier. */
import { expect, test } from "vitest";
import { Deadlocks } from "../../../coordinator/transactions/deadlocks.ts";
import { Sessions } from "../../../coordinator/transactions/sessions.ts";
import { transactionId, type LockReport } from "../../../protocols/index.ts";

const id = (number: number, node = "c") => transactionId(node, 1, number);

/** Four transactions, each with unanswered work at A and B, which have reported before. */
function coordinator() {
  const time = { nowMs: 1_000 };
  const aborted: string[] = [];
  const clock = { nowMs: () => time.nowMs, calendarMs: () => 0 };
  const scheduler = { after: () => ({ cancel: String }) } as never;
  const ports = { clock, scheduler, send: String, isUp: () => true, abandon: String };
  const sessions = new Sessions(ports, { idleMs: 1, resendMs: 1 });
  const work = (number: number, at: string) =>
    sessions.work(sessions.get(id(number))!, at, Uint8Array.of(0), 1, String);
  const deadlocks = new Deadlocks({
    node: "c",
    sessions,
    nowMs: clock.nowMs,
    hidesWaits: (participant) => participant === "old",
    reporters: new Set(),
    abandon: (session, cause) => {
      aborted.push(`${session.began} ${cause.reason} at ${cause.participant}`);
      sessions.end(session, cause);
    },
  });
  const report = (from: string, number: number, said: Partial<LockReport> = {}) => {
    deadlocks.take(from, id(number), {
      kind: "lock-report",
      waitsFor: [],
      waitsForSubmit: false,
      blocks: null,
      ...said,
    });
    return aborted;
  };
  for (const began of [1, 2, 3, 4]) {
    sessions.begin(id(began), "2pc", { timeoutMs: 0, began });
    for (const at of ["A", "B"]) {
      work(began, at);
      report(at, began);
    }
  }
  /** The first waits for the second at A. */
  const block = () => {
    report("A", 1, { waitsFor: [id(2)] });
    return report("A", 2, { blocks: id(1) });
  };
  return { time, aborted, sessions, deadlocks, report, work, block };
}

test("whichever report closes a cycle, one transaction that blocks an older one is aborted", () => {
  const { report, block } = coordinator();
  block();
  report("B", 2, { waitsFor: [id(3)] });
  expect(report("B", 3, { blocks: id(2) })).toEqual([]);
  report("A", 3, { waitsFor: [id(4)] });
  expect(report("B", 4, { waitsFor: [id(1)] })).toEqual(["2 CONFLICT at A"]);
});

test("waits that end at a working or a committing transaction abort nobody, however long they last", () => {
  const { report, block, time } = coordinator();
  for (; time.nowMs < 3_000; time.nowMs += 100) {
    report("B", 2, { waitsFor: [id(3), id(9)] });
    expect(block()).toEqual([]);
  }
});

test.each([
  [499, 1],
  [500, 0],
])("a report that is %i ms old closes %i cycles, and a replaced one none", (ageMs, cycles) => {
  const { report, block, time } = coordinator();
  report("B", 2, { waitsFor: [id(1)] });
  time.nowMs += ageMs;
  expect(block()).toHaveLength(cycles);
  report("B", 4, { waitsFor: [id(3)] });
  report("B", 4);
  report("A", 3, { waitsFor: [id(4)] });
  expect(report("A", 4, { blocks: id(3) })).toHaveLength(cycles);
});

test.each([{ waitsForSubmit: true }, { waitsFor: [id(4), id(1, "other")] }])(
  "a wait out of sight may be a cycle: %j",
  (said) => {
    const { report, block } = coordinator();
    block();
    expect(report("B", 3, said)).toEqual([]);
    expect(report("B", 2, { waitsFor: [id(3)] })).toEqual(["2 CONFLICT at A"]);
  },
);

test("a transaction with a branch at an earlier release's database server gives way at once", () => {
  const { work, block } = coordinator();
  work(2, "old");
  expect(block()).toEqual(["2 CONFLICT at A"]);
});

test("work at a participant that never reports may be waiting once it has had no answer for a while", () => {
  const { work, block, time, sessions } = coordinator();
  const after = (ms: number) => {
    time.nowMs += ms;
    return block().length;
  };
  work(2, "sqlite");
  expect([after(0), after(99)]).toEqual([0, 0]);
  const token = { incarnation: 1, number: 1 };
  sessions.answer("sqlite", id(2), { kind: "worked", token, item: 1, result: new Uint8Array(0) });
  expect(after(500)).toBe(0);
  work(2, "sqlite");
  expect([after(0), after(99), after(1)]).toEqual([0, 0, 1]);
});

test("a lost conflict aborts an open transaction, if one of its own participants reports it", () => {
  const { deadlocks, aborted } = coordinator();
  for (const from of ["stranger", "B", "A"]) deadlocks.take(from, id(1), { kind: "conflict", detail: "" });
  expect(aborted).toEqual(["1 CONFLICT at B"]);
});

test("a holder without any report waits for nobody", () => {
  const { sessions, report, block } = coordinator();
  sessions.begin(id(5), "2pc", { timeoutMs: 0, began: 5 });
  report("B", 2, { waitsFor: [id(5)] });
  expect(block()).toEqual([]);
});
