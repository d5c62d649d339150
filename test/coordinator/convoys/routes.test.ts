/** When submits leave as a convoy, how large it is, and what its end means for them. The test decides each transaction. */

import { beforeEach, describe, expect, test, vi } from "vitest";
import {
  Convoys,
  type ConvoysOptions,
  type ConvoySubmit,
  type StartedConvoy,
} from "../../../coordinator/convoys/convoys.ts";
import type { ConvoyNotice } from "../../../coordinator/convoys/notices.ts";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import type { Answer } from "../../../protocols/index.ts";
import type { WriteHooks } from "../../../runtime/engine/index.ts";
import { packWork } from "../../../runtime/values/index.ts";
import { ABORTED, COMMITTED, EngineMemory, fake, ManualTime, row } from "../transactions/fakes.ts";

const work = packWork([{ kind: "sql", statement: "s", parameters: [], expectRows: null }]);
const branchesAt = (...at: string[]) => at.map((participant) => ({ participant, token: null, workCount: 0, work }));

function setUp(after = 4) {
  const [time, memory] = [new ManualTime(), new EngineMemory()];
  const started: StartedConvoy[] = [];
  const alone: { id: string; leftMs: number; decided: () => void }[] = [];
  const ended: [string, Answer["outcome"], string][] = [];
  const hooks = new Map<string, WriteHooks>();
  const engine = {
    ...memory.engine,
    keepOutcome: vi.fn<typeof memory.engine.keepOutcome>(memory.engine.keepOutcome),
    reserve: vi.fn<(id: string) => boolean>(() => true),
    endReservation: vi.fn<(id: string) => void>(),
    operate: vi.fn<() => void>(),
    hook: (id: string, hook: WriteHooks) => hooks.set(id, hook),
  };
  const notices = {
    acceptorsOf: vi.fn<(group: string) => string[] | null>(() => ["A1", "A2"]),
    send: vi.fn<(notice: ConvoyNotice, onEnd: (isNoted: boolean) => void) => void>(),
    decided: vi.fn<() => void>(),
    close: vi.fn<() => void>(),
  };
  let [convoyCount, submitCount] = [0, 0];
  const resources = { takesConvoys: (node: string) => node !== "embedded" };
  const newId = () => `convoy${(convoyCount += 1)}`;
  const start = (convoy: StartedConvoy) => started.push(convoy);
  const options = { after, engine, notices, resources, clock: time, scheduler: time, newId, start };
  const convoys = new Convoys(fake<ConvoysOptions>(options));
  const submit = (count: number, more: Partial<ConvoySubmit> = {}, group = ""): string[] =>
    Array.from({ length: count }, () => {
      const id = `C.0001.${String((submitCount += 1)).padStart(8, "0")}${group}`;
      convoys.submit({
        transaction: id,
        protocol: "2pc",
        caller: "",
        branches: branchesAt("P1", "P2"),
        hasKey: false,
        timeoutMs: 10_000,
        runAlone: (leftMs, decided) => void alone.push({ id, leftMs, decided }),
        ended: ({ outcome }, convoy) => void ended.push([id, outcome, convoy]),
        ...more,
      });
      return id;
    });
  return { time, memory, started, alone, ended, hooks, engine, notices, convoys, submit };
}

let at: ReturnType<typeof setUp>;
beforeEach(() => void (at = setUp()));

/** Submits that arrive in one message. */
function arrive(count: number, more: Partial<ConvoySubmit> = {}, group = ""): string[] {
  const ids = at.submit(count, more, group);
  at.time.pass();
  return ids;
}

const sizes = () => at.started.map(({ transaction }) => at.convoys.relativesOf(transaction).members.length);
const aloneIds = () => at.alone.map(({ id }) => id);

/** Ends everything that runs, convoys with this answer. @returns the sizes of the convoys */
function round(count: number, answer: Answer): number[] {
  arrive(count);
  const seen: number[] = [];
  while (at.started.length + at.alone.length > 0) {
    seen.push(...sizes());
    for (const { decided } of at.started.splice(0)) decided(answer);
    for (const { decided } of at.alone.splice(0)) decided();
  }
  return seen;
}

/** Submits until one waits for a convoy, and lets all end alone. @returns how many did not wait */
function pause(): number {
  let count = 0;
  for (at.submit(1); at.alone.length > 0 && count < 5_000; at.submit(1)) {
    at.alone.pop()?.decided();
    count += 1;
  }
  round(0, COMMITTED);
  return count;
}

describe("departure", () => {
  test.each([
    [1, ["P1", "P2"], true],
    [0, ["P1", "P2"], false],
    [1, ["P1"], false],
    [1, ["P1", "embedded"], false],
  ])("with convoys after %d, a submit at %j is served: %s", (after, participants, isServed) => {
    expect(setUp(after).convoys.serves(participants)).toBe(isServed);
  });

  test("a submit with two seconds has time for a convoy, and one with less runs alone at once", () => {
    at.submit(1, { timeoutMs: 2_000 });
    const short = at.submit(1, { timeoutMs: 1_999 });
    expect(at.alone).toMatchObject([{ id: short[0], leftMs: 1_999 }]);
  });

  test("a submit whose id can't be reserved runs alone at once", () => {
    at.engine.reserve.mockReturnValue(false);
    const ids = at.submit(5);
    expect(aloneIds()).toEqual(ids);
  });

  test("the 64th submit makes a convoy leave within its message, and one turn is asked for until then", () => {
    at.submit(63);
    expect([sizes(), at.time.timerCount]).toEqual([[], 1]);
    at.submit(1);
    expect(sizes()).toEqual([64]);
  });

  test("the order of the branches does not part submits, and other participants do", () => {
    at.submit(3);
    at.submit(1, { branches: branchesAt("P1", "P3") });
    arrive(2, { branches: branchesAt("P2", "P1") });
    expect([sizes(), at.alone.length]).toEqual([[5], 1]);
  });

  test("submits do not wait on a route that is not busy, however many transactions have started", () => {
    const ids = [...arrive(3), ...arrive(1)];
    expect(aloneIds()).toEqual(ids);
  });

  test("transactions that run alone make a route busy, and submits wait until fewer than two are undecided", () => {
    arrive(3);
    arrive(5);
    at.alone[0]?.decided();
    expect([sizes(), at.time.timerCount]).toEqual([[], 1]);
    at.alone[1]?.decided();
    expect([sizes(), at.time.timerCount]).toEqual([[5], 0]);
  });

  test("two convoys run at once, and a third leaves when one is decided", () => {
    for (const count of [5, 2, 3]) arrive(count);
    expect(sizes()).toEqual([5, 2]);
    at.started.shift()?.decided(COMMITTED);
    expect(sizes()).toEqual([2, 3]);
  });

  test("one submit is no convoy: after 50 ms it runs alone, with the rest of its time", () => {
    for (const count of [5, 5, 1]) arrive(count);
    at.time.pass(49);
    expect(at.alone).toEqual([]);
    at.time.pass(1);
    expect([at.alone, sizes()]).toMatchObject([[{ leftMs: 9_950 }], [5, 5]]);
  });

  test("a convoy has half the time of its most urgent member, and a member without time left gets 1 ms", () => {
    at.submit(4);
    at.submit(1, { timeoutMs: 3_000 });
    at.time.pass(200);
    expect(at.started).toMatchObject([{ timeoutMs: 1_400, cancelled: null }]);
    at.time.pass(3_000);
    at.started[0]?.decided(ABORTED);
    expect(at.alone.map(({ leftMs }) => leftMs)).toEqual([6_800, 6_800, 6_800, 6_800, 1]);
  });

  test("nothing leaves after the close", () => {
    for (const count of [5, 5, 5]) arrive(count);
    arrive(1, { caller: "without a timer" });
    at.convoys.close();
    at.started[0]?.decided(COMMITTED);
    at.time.pass(1_000);
    expect(sizes()).toEqual([5, 5]);
    expect(at.notices.close).toHaveBeenCalledOnce();
  });
});

describe("the size of a convoy", () => {
  test("is halved by an abort, and grows by one with eight committed members", () => {
    round(16, ABORTED);
    expect(round(8 + 9, COMMITTED)).toEqual([8, 8]);
    expect(round(11, COMMITTED)).toEqual([10]);
  });

  test("never grows past 64", () => {
    round(64, COMMITTED);
    expect(round(70, COMMITTED)).toEqual([64, 6]);
  });

  test.each(["RESOURCE_FAILED", "PARTICIPANT_UNREACHABLE", "BRANCH_LOST", "DISK_FULL"] as const)(
    "stays after an abort for %s",
    (reason) => {
      round(10, { ...ABORTED, reason });
      expect(round(64, COMMITTED)).toEqual([64]);
    },
  );

  test("below four an abort pauses convoys: for 16 submits, then twice as many, and half as many after a commit", () => {
    at = setUp(1);
    const pauseAfter = (count: number): number => {
      round(count, ABORTED);
      return pause();
    };
    expect([8, 4, 2, 2, 2].map(pauseAfter)).toEqual([0, 0, 16, 32, 64]);
    for (const _ of [1, 2]) round(2, COMMITTED);
    expect(pauseAfter(2)).toBe(32);
  });

  test.each([
    [1_023, [5, 5]],
    [1_024, [10]],
  ])("of an idle route is known beside %d others as %j", (others, expected) => {
    round(10, ABORTED);
    for (let other = 0; other < others; other += 1) at.submit(1, { caller: `caller ${other}`, timeoutMs: 1 });
    expect(round(10, COMMITTED)).toEqual(expected);
  });

  test("routes with submits that run or wait are not forgotten", () => {
    arrive(2);
    at.submit(2);
    for (let other = 0; other < 1_024; other += 1) at.submit(1, { caller: `caller ${other}`, timeoutMs: 1 });
    at.submit(1);
    at.time.pass();
    at.time.pass(50);
    expect(sizes()).toEqual([3]);
  });
});

describe("the end of a convoy", () => {
  test("a commit keeps the members' outcomes once, before any of them is told", () => {
    const ids = arrive(5);
    const { hooks, decided } = at.started[0]!;
    for (const _ of [1, 2]) hooks.committing?.();
    const outcome = memberOutcome("convoy1", ["P1", "P2"]);
    expect(at.engine.keepOutcome.mock.calls).toEqual(ids.map((id) => [id, "2pc", outcome, at.time.calendarMs()]));
    expect(at.ended).toEqual([]);
    decided(COMMITTED);
    expect(at.ended).toEqual(ids.map((id) => [id, "committed", "convoy1"]));
    expect(at.notices.decided.mock.calls).toEqual([["convoy1", COMMITTED]]);
  });

  test("convoys are counted by outcome, with the members of those that commit", () => {
    for (const answer of [COMMITTED, COMMITTED, ABORTED]) round(6, answer);
    expect(at.convoys.counts).toEqual({ committed: 2, aborted: 1, members: 12 });
  });

  test.each([
    ["committed", "(a convoy of 5 transactions)"],
    ["aborted", "(a convoy of 5 transactions, which then ran one by one)"],
  ] as const)("a convoy that has %s keeps only the number of its members", (outcome, detail) => {
    const ids = arrive(5);
    expect(at.convoys.describe("convoy1")).toBe(`a convoy of ${ids.join(", ")}`);
    expect(at.started[0]?.hooks.closing(row(outcome))).toEqual(row(outcome, { detail }));
    expect(at.convoys.describe("convoy1")).toBe("");
  });

  test("if its outcome is lost, the members are told so and their ids are free, and none runs again", () => {
    const ids = arrive(5);
    at.started[0]?.decided({ outcome: "forgotten" });
    expect(at.ended).toEqual(ids.map((id) => [id, "forgotten", "convoy1"]));
    expect(at.engine.endReservation.mock.calls.flat()).toEqual(ids);
    expect([at.alone, sizes()]).toEqual([[], [0]]);
  });

  test("a member is separated by cancelling its convoy, until that is decided", () => {
    const [id = ""] = arrive(5);
    expect(at.convoys.relativesOf(id)).toEqual({ convoy: "convoy1", members: [] });
    at.convoys.separate(id);
    at.started[0]?.decided(COMMITTED);
    at.convoys.separate(id);
    expect(at.engine.operate.mock.calls).toEqual([["convoy1", "2pc", "cancel", "", null]]);
    expect(at.convoys.relativesOf(id).convoy).toBeNull();
  });

  test.each([0, 2])("the waiting submit at place %d is separated from the others, which stay together", (place) => {
    const id = at.submit(6)[place] ?? "";
    at.convoys.separate("another");
    at.convoys.separate(id);
    at.time.pass();
    expect([aloneIds(), sizes()]).toEqual([[id], [5]]);
  });

  test("after a restart an open convoy knows its members from its note or their outcomes, and none runs again", () => {
    for (const convoy of ["noted", "decided"]) at.memory.open(convoy, "committing");
    at.engine.keepConvoy("noted", ["a", "b", "c"]);
    for (const [id, convoy] of Object.entries({ a: "noted", d: "decided", e: "decided", f: "ended" }))
      at.memory.end(id, memberOutcome(convoy, []));
    at.convoys.restored();
    expect(["noted", "decided", "ended"].map((id) => at.convoys.relativesOf(id).members)).toEqual([
      ["a", "b", "c"],
      ["d", "e"],
      [],
    ]);
    expect(at.hooks.get("noted")?.closing(row("aborted")).detail).toBe("(a convoy of 3 transactions)");
    expect(at.hooks.get("decided")?.closing(row("committed")).detail).toBe("(a convoy of 2 transactions)");
  });
});

describe("where acceptors decide", () => {
  const arriveWithGroup = () => arrive(5, { protocol: "paxos-commit" }, "-0000000a");

  test("a convoy's id is reserved, and it starts when its members are noted", () => {
    const members = arriveWithGroup();
    const [notice, onEnd] = at.notices.send.mock.calls[0]!;
    expect(at.notices.acceptorsOf).toHaveBeenCalledWith("0000000a");
    expect(notice).toEqual({ transaction: "convoy1", protocol: "paxos-commit", members, acceptors: ["A1", "A2"] });
    expect(at.engine.reserve).toHaveBeenLastCalledWith("convoy1");
    expect(at.started).toEqual([]);
    onEnd(true);
    expect(at.started).toMatchObject([{ cancelled: null, branches: [{ participant: "P1" }, { participant: "P2" }] }]);
  });

  test("a convoy whose members were not noted is cancelled as by an outage, and has no branches", () => {
    arriveWithGroup();
    at.notices.send.mock.calls[0]?.[1](false);
    expect(at.started).toMatchObject([{ cancelled: { reason: "RESOURCE_FAILED" }, branches: [] }]);
  });

  test("submits run alone if too few acceptors can note them", () => {
    at.notices.acceptorsOf.mockReturnValue(null);
    const ids = arriveWithGroup();
    expect([aloneIds(), at.started]).toEqual([ids, []]);
  });
});
