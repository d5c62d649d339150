/** When submits leave as a convoy, how large it is, and what its end means for them. The test votes for `a`. */

import { beforeEach, describe, expect, test } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import type { AbortReason } from "../../../protocols/index.ts";
import { packResults, unpackResults } from "../../../runtime/base/values/index.ts";
import { Stage } from "../stage/stage.ts";
import { branchesAt, CALENDAR_MS, COMMITTED, EARLIER_ID, RESULT, row, UNGIVEN_ID } from "../stage/values.ts";

let stage: Stage;
beforeEach(() => setUp());

function setUp(convoyAfter = 4): void {
  stage = new Stage({ convoyAfter });
  stage.reportServers(["a@1", "b@1", "c@1"]);
  stage.a.neverVotes();
}

const convoys = () => stage.coordinator.runner.convoys;
const submit = (count: number, more: Partial<SubmitCall> = {}): string[] =>
  Array.from({ length: count }, () => stage.submit({ timeoutMs: 10_000, ...more }).id);

/** Submits that arrive in one message. */
async function arrive(count: number, more: Partial<SubmitCall> = {}): Promise<string[]> {
  const ids = submit(count, more);
  await stage.pass();
  return ids;
}

/** The transactions that wait for the vote of `a`. One that runs alone has the size 0. */
const undecided = () =>
  stage.prepares
    .filter(({ to, transaction }) => to === "a@1" && stage.coordinator.engine.isLive(transaction))
    .map(({ transaction: id, timeoutMs }) => ({ id, timeoutMs, size: convoys().relativesOf(id).members.length }));
const sizes = () =>
  undecided()
    .map(({ size }) => size)
    .filter((size) => size > 0);
const alone = () => undecided().filter(({ size }) => size === 0);
const aloneIds = () => alone().map(({ id }) => id);

/** `a` votes on the oldest transactions. @param reason null: it votes yes */
function decide(reason: AbortReason | null = null, count = 1): Promise<void> {
  for (const { id, size } of undecided().slice(0, count)) {
    const result = packResults(Array.from({ length: Math.max(1, size) }, () => unpackResults(RESULT)).flat());
    const vote = reason === null ? ({ vote: "yes", result } as const) : ({ vote: "no", reason, detail: "" } as const);
    stage.deliver("a@1", id, { kind: "vote", ...vote });
  }
  return stage.pass();
}

/** Submits, and ends everything that runs with this vote. @returns the sizes of the convoys */
async function round(count: number, reason: AbortReason | null = null): Promise<number[]> {
  await arrive(count);
  const seen: number[] = [];
  while (undecided().length > 0) {
    seen.push(...sizes());
    await decide(reason, Infinity);
  }
  return seen;
}

/** Submits until one waits for a convoy, and lets all end alone. @returns how many did not wait */
async function pause(): Promise<number> {
  let count = 0;
  for (submit(1); stage.coordinator.engine.queuedCount > count && count < 100; submit(1)) count += 1;
  await round(0);
  return count;
}

/** Opens busy routes of other callers. Their submits never start, which would make the test slow. */
function openRoutes(count: number): void {
  const common = { transaction: UNGIVEN_ID, protocol: "2pc", branches: [], hasKey: false, timeoutMs: 1 } as const;
  for (let other = 0; other < count; other += 1)
    convoys().submit({ ...common, caller: `caller ${other}`, runAlone: () => undefined, ended: () => undefined });
}

describe("departure", () => {
  test.each([
    [1, ["a", "b"], [2]],
    [0, ["a", "b"], []],
    [1, ["a"], []],
    [1, ["a", "embedded"], []],
  ])("with convoys after %d, two submits at %j form convoys of %j", async (after, participants, expected) => {
    setUp(after);
    stage.admit("embedded");
    await arrive(2, { branches: branchesAt(participants) });
    expect(sizes()).toEqual(expected);
  });

  test("a submit with two seconds has time for a convoy, and one with less runs alone at once", async () => {
    submit(5, { timeoutMs: 2_000 });
    const [id] = await arrive(1, { timeoutMs: 1_999 });
    expect([alone(), sizes()]).toMatchObject([[{ id, timeoutMs: 1_999 }], [5]]);
  });

  test("a submit whose id has an outcome already gets that, and joins no convoy", async () => {
    const id = stage.givenId();
    stage.coordinator.engine.keepOutcome(id, "2pc", row("aborted"), 0);
    const { answers } = stage.submit({ id });
    await arrive(5);
    expect([answers, sizes()]).toMatchObject([[{ outcome: "aborted" }], [5]]);
  });

  test("the 64th submit makes a convoy leave within its message, and one turn is asked for until then", async () => {
    await stage.pass();
    const { turnCount } = stage;
    const [first = ""] = submit(63);
    expect([convoys().relativesOf(first).convoy, stage.turnCount]).toEqual([null, turnCount + 1]);
    await arrive(2);
    expect(sizes()).toEqual([64]);
  });

  test("the order of the branches does not part submits, and other participants do", async () => {
    submit(3);
    submit(1, { branches: branchesAt(["a", "c"]) });
    await arrive(2, { branches: branchesAt(["b", "a"]) });
    expect([sizes(), alone().length]).toEqual([[5], 1]);
  });

  test("submits do not wait on a route that is not busy, however many transactions have started", async () => {
    const ids = [...(await arrive(3)), ...(await arrive(1))];
    expect(aloneIds()).toEqual(ids);
  });

  test("transactions that run alone make a route busy, and submits wait until fewer than two are undecided", async () => {
    await arrive(3);
    const { timerCount } = stage;
    await arrive(5);
    await decide();
    expect([sizes(), stage.timerCount]).toEqual([[], timerCount + 1]);
    await decide();
    expect([sizes(), stage.timerCount]).toEqual([[5], timerCount]);
  });

  test("two convoys run at once, and a third leaves when one is decided", async () => {
    for (const count of [5, 2, 3]) await arrive(count);
    expect(sizes()).toEqual([5, 2]);
    await decide();
    expect(sizes()).toEqual([2, 3]);
  });

  test("one submit is no convoy: after 50 ms it runs alone, with the rest of its time", async () => {
    for (const count of [5, 5, 1]) await arrive(count);
    await stage.pass(49);
    expect(alone()).toEqual([]);
    await stage.pass(1);
    expect([alone(), sizes()]).toMatchObject([[{ timeoutMs: 9_950 }], [5, 5]]);
  });

  test("a convoy has half the time of its most urgent member, and a member without time left gets 1 ms", async () => {
    submit(4);
    submit(1, { timeoutMs: 3_000 });
    // The process stalls twice, so the time passes and nothing runs.
    stage.timeline.nowMs += 200;
    await stage.pass();
    expect(undecided()).toMatchObject([{ timeoutMs: 1_400, size: 5 }]);
    stage.timeline.nowMs += 3_000;
    await stage.pass();
    expect(alone().map(({ timeoutMs }) => timeoutMs)).toEqual([6_800, 6_800, 6_800, 6_800, 1]);
  });

  test("nothing leaves after the close", async () => {
    for (const count of [5, 6, 7]) await arrive(count);
    await arrive(1, { caller: "without a timer" });
    convoys().close();
    await decide();
    await stage.pass(1_000);
    expect(sizes()).toEqual([6]);
  });
});

describe("the size of a convoy", () => {
  test("is halved by an abort, and grows by one with eight committed members", async () => {
    await round(16, "CONSTRAINT");
    expect(await round(8 + 9)).toEqual([8, 8]);
    expect(await round(11)).toEqual([10]);
  });

  test("never grows past 64", async () => {
    await round(64);
    expect(await round(70)).toEqual([64, 6]);
  });

  test.each(["RESOURCE_FAILED", "PARTICIPANT_UNREACHABLE", "BRANCH_LOST", "DISK_FULL"] as const)(
    "stays after an abort for %s",
    async (reason) => {
      await round(5, reason);
      expect(await round(64)).toEqual([64]);
    },
  );

  test("below four an abort pauses convoys: for 16 submits, then twice as many, and half as many after a commit", async () => {
    setUp(1);
    const pauseAfter = async (count: number): Promise<number> => {
      await round(count, "CONSTRAINT");
      return pause();
    };
    const pauses = [];
    for (const count of [8, 4, 2, 2, 2]) pauses.push(await pauseAfter(count));
    expect(pauses).toEqual([0, 0, 16, 32, 64]);
    for (const _ of [1, 2]) await round(2);
    expect(await pauseAfter(2)).toBe(32);
  });

  test.each([
    [1_023, [5, 5]],
    [1_024, [10]],
  ])("of an idle route is known beside %d others as %j", async (others, expected) => {
    await round(10, "CONSTRAINT");
    openRoutes(others);
    expect(await round(10)).toEqual(expected);
  });

  test("routes with submits that run or wait are not forgotten", async () => {
    await arrive(2);
    submit(2);
    openRoutes(1_024);
    submit(1);
    await stage.pass(50);
    expect(sizes()).toEqual([3]);
  });
});

describe("the end of a convoy", () => {
  test("a commit writes the members' outcomes once, in the row of its decision", async () => {
    const ids = await arrive(5);
    const convoy = undecided()[0]!.id;
    await decide();
    await stage.pass(200);
    const kept = { protocol: "2pc", closed: memberOutcome(convoy, ["a@1", "b@1"]), atMs: CALENDAR_MS };
    expect(ids.map((id) => stage.coordinator.engine.outcomes.get(id))).toMatchObject(ids.map(() => kept));
    const written = stage.journal.disk.rows.map(({ entries }) =>
      entries.flatMap((entry) => ("transaction" in entry ? [entry.transaction] : [])).toSorted(),
    );
    expect(written.filter((inRow) => inRow.length > 0)).toEqual([[...ids, convoy], [convoy]]);
    expect(stage.endedSpans).toEqual(ids.map((id) => ({ id, outcome: "committed" })));
  });

  test("convoys are counted by outcome, with the members of those that commit", async () => {
    for (const reason of [null, null, "CONSTRAINT"] as const) await round(6, reason);
    expect(convoys().counts).toEqual({ committed: 2, aborted: 1, members: 12 });
  });

  test.each([
    ["committed", null, "(a convoy of 5 transactions)"],
    ["aborted", "CONSTRAINT", "(a convoy of 5 transactions, which then ran one by one)"],
  ] as const)("a convoy that has %s keeps only the number of its members", async (state, reason, detail) => {
    const ids = await arrive(5);
    const convoy = undecided()[0]!;
    expect(await stage.status(convoy)).toMatchObject({ detail: `a convoy of ${ids.join(", ")}` });
    await decide(reason);
    expect(await stage.status(convoy)).toMatchObject({ state, detail });
    expect(convoys().describe(convoy.id)).toBe("");
  });

  test("a member is aborted by cancelling its convoy, and the others run alone", async () => {
    const [id = "", ...others] = await arrive(5);
    expect(convoys().relativesOf(id)).toEqual({ convoy: undecided()[0]?.id, members: [] });
    expect(await stage.abort({ id })).toMatchObject({ reason: "CANCELLED" });
    expect([aloneIds(), sizes()]).toEqual([others, []]);
  });

  test("a member can't be aborted once its convoy is decided", async () => {
    const [id = ""] = await arrive(5);
    await decide();
    expect([await stage.abort({ id }), convoys().relativesOf(id).convoy]).toEqual([COMMITTED, null]);
  });

  test.each([0, 2])(
    "the waiting submit at place %d is separated from the others, which stay together",
    async (place) => {
      const id = submit(6)[place] ?? "";
      stage.interactive.abort(EARLIER_ID, () => undefined);
      expect(await stage.abort({ id })).toMatchObject({ reason: "CANCELLED" });
      expect([alone(), sizes()]).toEqual([[], [5]]);
    },
  );

  test("after a restart an open convoy knows its members from their outcomes, and none runs again", async () => {
    await round(6);
    const ended = stage.prepares[0]!.transaction;
    const members = await arrive(5);
    const convoy = undecided()[0]!;
    stage.a.neverAcknowledges();
    await decide();
    stage = new Stage({ journal: stage.journal, incarnation: 3 });
    expect([convoy.id, ended].map((id) => convoys().relativesOf(id).members)).toEqual([members, []]);
    await stage.pass();
    expect([await stage.status(convoy), stage.prepares]).toMatchObject([
      { detail: "(a convoy of 5 transactions)" },
      [],
    ]);
  });

  test("after a restart a convoy's note counts before its members' outcomes, and none runs again after its abort", async () => {
    const { coordinator, journal } = stage;
    const convoy = stage.submit({ protocol: "2pc-presumed-commit" });
    const members = [stage.givenId(), stage.givenId(), stage.givenId()] as const;
    coordinator.engine.keepConvoy(convoy.id, members);
    coordinator.engine.keepOutcome(members[0], "2pc", memberOutcome(convoy.id, []), 0);
    await stage.pass();
    stage = new Stage({ journal, incarnation: 3 });
    expect(convoys().relativesOf(convoy.id).members).toEqual(members);
    await stage.pass();
    const detail = expect.stringContaining("(a convoy of 3 transactions)");
    expect([await stage.status(convoy), stage.prepares]).toMatchObject([{ state: "aborted", detail }, []]);
  });
});
