/** Convoys and held answers at a simulated coordinator. No message arrives: the test votes for the participants. */

import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { CoordinatorDescription } from "../../../coordinator/console/description.ts";
import type { SubmitCall } from "../../../coordinator/transactions/calls.ts";
import { C } from "../../../lab/simulate/setting.ts";
import { bytes } from "../../../lab/simulate/world/work.ts";
import { World } from "../../../lab/simulate/world/world.ts";
import type { Answer, Message, TransactionId } from "../../../protocols/index.ts";
import { consoleCalls, type FindRequest, type OperatedNode } from "../../../runtime/server/operator/index.ts";
import {
  limits,
  packResults,
  packWork,
  unpackResults,
  unpackWork,
  type BranchOperation,
} from "../../../runtime/base/values/index.ts";

const BOTH = ["P1", "P2"];
const sql = (statement: string): BranchOperation => ({ kind: "sql", statement, parameters: [], expectRows: null });

let world: World;
/** What P1 was asked to prepare, in order. */
let prepares: { readonly id: TransactionId; readonly statements: string[]; readonly caller: string }[];
const coordinator = () => world.coordinator.coordinator;

beforeEach(async () => {
  prepares = [];
  world = new World({ participants: 3 }, [
    {
      sent: (_from, to, { transaction: id, body }) => {
        if (to !== "P1" || !("work" in body) || body.work === null) return;
        const { operations, caller } = unpackWork(body.work);
        prepares.push({
          id,
          caller,
          statements: operations.map((each) => ("statement" in each ? each.statement : "")),
        });
      },
    },
  ]);
  world.startAll();
  await world.run(50);
  world.network.rule = ({ envelope }) => (envelope ? [] : [1]);
  for (const name of BOTH) coordinator().resources.report(name, true);
});

function submit(name: string, more: Partial<SubmitCall> = {}, operations = [sql(name)], at = BOTH) {
  const answers: Answer[] = [];
  const branches = at.map((participant) => ({ participant, work: () => packWork(operations) }));
  const request = { id: null, protocol: "", timeoutMs: 10_000, patienceMs: 10_000, branches, ...more };
  return { id: coordinator().submits.submit(request, (answer) => answers.push(answer)), answers };
}

async function submitMany(count: number, more: Partial<SubmitCall> = {}) {
  const all = Array.from({ length: count }, (_, at) => submit(`s${at}`, more));
  await world.run(1);
  return all;
}

async function say(transaction: TransactionId, body: Message, from = BOTH): Promise<void> {
  for (const name of from) coordinator().onEnvelopes(name, [{ transaction, protocol: "2pc", body }]);
  await world.run(1);
}

const counted = (...counts: number[]) => counts.map((rowsAffected) => ({ rowsAffected, columns: [], rows: [] }));
const yes = (...counts: number[]): Message => ({ kind: "vote", vote: "yes", result: packResults(counted(...counts)) });
const NO: Message = { kind: "vote", vote: "no", reason: "CONSTRAINT", detail: "" };
const ACK: Message = { kind: "ack", decision: "commit", heuristic: null };
const APPLIED: Message = { kind: "applied" };
const sizes = (): number[] => prepares.splice(0).map(({ statements }) => statements.length);
const firstId = (): TransactionId => prepares[0]?.id ?? "";
const stateOf = async (id: TransactionId): Promise<string> => {
  const status = coordinator().queries.status(id);
  await world.run(200);
  return (await status).state;
};

describe("who is in a convoy", () => {
  test("four submits run alone, and five together, in their order", async () => {
    const four = await submitMany(4);
    expect(prepares.splice(0).map(({ id }) => id)).toEqual(four.map(({ id }) => id));
    for (const { id } of four) await say(id, NO);
    await submitMany(5);
    expect(prepares.map(({ statements }) => statements)).toEqual([["s0", "s1", "s2", "s3", "s4"]]);
  });

  test("a full convoy leaves at once; others wait for a decision, and for 50 ms at most", async () => {
    await submitMany(131);
    const first = firstId();
    expect(sizes()).toEqual([64, 64]);
    await say(first, yes());
    expect(sizes()).toEqual([3]);
    await submitMany(2);
    await world.run(40);
    expect(sizes()).toEqual([]);
    await world.run(15);
    expect(sizes()).toEqual([2]);
  });

  test("callers do not share a convoy, and it bears its caller's name", async () => {
    for (let at = 0; at < 10; at += 1) submit(`s${at}`, { caller: at % 2 === 0 ? "ada" : "ben" });
    await world.run(1);
    expect(prepares.map(({ caller, statements }) => `${caller} ${statements.join()}`)).toEqual([
      "ada s0,s2,s4,s6,s8",
      "ben s1,s3,s5,s7,s9",
    ]);
  });

  const message: BranchOperation = { kind: "message", topic: "t", key: "", body: "1", delayMs: 0 };
  test.each([
    ["another protocol", () => submit("s", { protocol: "2pc-presumed-nothing" })],
    ["a retry after a conflict", () => submit("s", { ageMs: 5 })],
    ["a short timeout", () => submit("s", { timeoutMs: 1_900 })],
    ["a message", () => submit("s", {}, [sql("s"), message])],
    [
      "many statements",
      () =>
        submit(
          "s",
          {},
          Array.from({ length: 16 }, () => sql("s")),
        ),
    ],
    ["a long statement", () => submit("s".repeat(20_000))],
    ["an embedded database", () => submit("s", {}, [sql("s")], ["P1", "P3"])],
  ])("submits with %s run alone", async (_, one) => {
    const ids = Array.from({ length: 8 }, () => one().id);
    await world.run(1);
    expect(prepares.map(({ id }) => id)).toEqual(ids);
  });

  test("convoys keep their size while a database is down", async () => {
    const members = await submitMany(12);
    const down = { ...NO, reason: "RESOURCE_FAILED" } as const;
    for (const id of [firstId(), ...members.map((each) => each.id)]) await say(id, down);
    prepares = [];
    await submitMany(12);
    expect(sizes()).toEqual([12]);
  });

  test("convoys get smaller after aborts, pause when small ones abort, and come again", async () => {
    const round = async (count: number, isRefused: boolean): Promise<number[]> => {
      await submitMany(count);
      const seen: number[] = [];
      while (prepares.length > 0) {
        const { id = "", statements = [] } = prepares.shift() ?? {};
        seen.push(statements.length);
        await say(id, isRefused && statements.length > 1 ? NO : yes());
      }
      return seen.filter((size) => size > 1);
    };
    expect(await round(12, true)).toEqual([12]);
    expect(await round(6, true)).toEqual([6]);
    expect(await round(6, true)).toEqual([3]);
    expect(await round(16, false)).toEqual([]);
    await round(64, false);
    expect(Math.max(...(await round(64, false)))).toBeGreaterThan(6);
  });
});

describe("the members of a convoy", () => {
  test("get their own results when the participants have committed", async () => {
    const members = [submit("", {}, [sql("a"), sql("b")], ["P2", "P1"]), ...(await submitMany(4))];
    const convoy = firstId();
    await say(convoy, yes(1, 2, 3, 4, 5, 6));
    await say(convoy, ACK, ["P1"]);
    expect(members.flatMap(({ answers }) => answers)).toEqual([]);
    await say(convoy, ACK, ["P2"]);
    const results = members.map(({ answers: [answer] }) =>
      answer?.outcome === "committed" ? unpackResults(answer.results.get("P2") ?? Buffer.of()) : answer,
    );
    expect(results).toEqual([counted(1, 2), counted(3), counted(4), counted(5), counted(6)]);
    expect(coordinator().runner.underway).toBe(0);
    expect(coordinator().runner.counts.metrics()[0]?.samples[0]?.value).toBe(5);
  });

  test.each([
    ["a no vote", (convoy: TransactionId) => say(convoy, NO, ["P2"])],
    ["half of their time without a vote", () => world.run(5_300)],
  ])("run alone under their own ids after %s", async (_, end) => {
    const members = await submitMany(5);
    const convoy = firstId();
    await end(convoy);
    const ids = new Set(prepares.map(({ id }) => id));
    expect([...ids]).toEqual([convoy, ...members.map(({ id }) => id)]);
    for (const [at, { id }] of members.entries()) await say(id, at === 2 ? NO : yes(1));
    for (const { id } of members) await say(id, ACK);
    expect(members.map(({ answers }) => answers.map(({ outcome }) => outcome).join())).toEqual([
      "committed",
      "committed",
      "aborted",
      "committed",
      "committed",
    ]);
  });

  test("are listed in place of their convoy, which names them while it is open or heuristic", async () => {
    const listed = () => coordinator().queries.list("", 100, "").transactions;
    const ids = (await submitMany(5)).map(({ id }) => id);
    expect(listed()).toMatchObject([{ transaction: firstId(), detail: `a convoy of ${ids.join(", ")}` }]);
    await say(firstId(), yes());
    await say(firstId(), ACK);
    expect(
      listed()
        .map(({ transaction }) => transaction)
        .toSorted(),
    ).toEqual(ids);
    prepares = [];
    const others = (await submitMany(5)).map(({ id }) => id);
    await say(firstId(), yes());
    await say(firstId(), { ...ACK, heuristic: "rolled back" }, ["P1"]);
    await say(firstId(), ACK, ["P2"]);
    const detail = listed().find(({ transaction }) => transaction === firstId())?.detail;
    expect(detail).toMatch(new RegExp(`commit was decided \\(a convoy of ${others.join(", ")}\\).*P1 rolled back$`));
    expect(await stateOf(others[0] ?? "")).toBe("heuristic");
    const retry = submit("again", { id: others[0] ?? "" });
    await world.run(1);
    expect(retry.answers).toMatchObject([{ outcome: "committed", heuristic: true }]);
  });

  test("are named by a convoy that becomes heuristic after a restart of the coordinator", async () => {
    const ids = (await submitMany(5)).map(({ id }) => id);
    await say(firstId(), yes());
    world.host(C).crash("lost");
    world.host(C).start();
    await world.run(200);
    await say(firstId(), { ...ACK, heuristic: "rolled back" }, ["P1"]);
    await say(firstId(), ACK, ["P2"]);
    expect(coordinator().queries.statusNow(firstId())?.detail).toContain(`a convoy of ${ids.join(", ")}`);
  });

  test("wait for the repair of their heuristic convoy, as the console is told", async () => {
    const [{ id } = { id: "" }] = await submitMany(5);
    await say(firstId(), yes());
    await say(firstId(), { ...ACK, heuristic: "rolled back" });
    const operated = { node: C, role: "coordinator", engine: coordinator().engine } as OperatedNode;
    const role = new CoordinatorDescription(coordinator(), operated, { nowMs: () => 0, calendarMs: () => 0 });
    onTestFinished(() => role.close());
    const calls = consoleCalls(operated, { software: "", isDiskFull: () => false, eventsOf: async () => [] }, role);
    const found = calls.FindTransactions?.({ transaction: id } as FindRequest, "");
    await world.run(200);
    expect(await found).toMatchObject({ transactions: [{ waiting: { transaction: firstId(), state: "heuristic" } }] });
  });

  test("answer any number of retries, and none before the participants have committed", async () => {
    const [{ id } = { id: "" }] = await submitMany(5);
    const retries = Array.from({ length: 150_000 }, () => submit("again", { id }, [], BOTH).answers);
    await say(firstId(), yes());
    await world.run(200);
    const counts = () =>
      Object.entries(Object.groupBy(retries.flat(), ({ outcome }) => outcome)).map(([outcome, all]) => [
        outcome,
        all.length,
      ]);
    const pastLimit = ["pending", retries.length - limits.waitingRetries];
    expect(counts()).toEqual([pastLimit]);
    await say(firstId(), ACK);
    expect(counts()).toEqual([["committed", limits.waitingRetries], pastLimit]);
  });

  test("have only the rest of their time when they run alone", async () => {
    const members = await submitMany(5);
    await world.run(9_700);
    expect(members.flatMap(({ answers }) => answers)).toEqual([]);
    await world.run(600);
    for (const { answers } of members) expect(answers).toMatchObject([{ outcome: "aborted" }]);
  });

  test("are not presumed aborted, or closed, while their convoy is undecided", async () => {
    const [{ id } = { id: "" }] = await submitMany(5);
    const [status, retry] = [coordinator().queries.status(id), submit("again", { id })];
    await world.run(2_500);
    expect(retry.answers).toEqual([]);
    expect(world.participant("P1").engine.outcomes.isClosed(C, id)).toBe(false);
    await say(firstId(), yes());
    await say(firstId(), ACK);
    await world.run(200);
    expect(await status).toMatchObject({ state: "committed", detail: `in the convoy ${firstId()}` });
    expect(retry.answers).toMatchObject([{ outcome: "committed" }]);
  });

  test.each([
    ["in its convoy", 5, 0],
    ["that waits for a convoy", 130, 129],
  ])("one %s can be aborted, and the others go on", async (_, count, at) => {
    const members = await submitMany(count);
    const answers: Answer[] = [];
    coordinator().interactive.abort(members[at]?.id ?? "", (answer) => answers.push(answer));
    await world.run(5);
    expect(answers).toMatchObject([{ outcome: "aborted", reason: "CANCELLED" }]);
    expect(members.flatMap((each) => each.answers)).toEqual(answers);
  });

  test.each([
    ["aborted", ["P1"]],
    ["committed", BOTH],
  ])("are all %s, like their convoy, after a crash of the coordinator", async (state, voters) => {
    const members = await submitMany(5);
    const convoy = firstId();
    await say(convoy, yes(), voters);
    world.host(C).crash("lost");
    world.host(C).start();
    await world.run(200);
    for (const { id } of members) expect(await stateOf(id)).toBe(state);
    expect(await stateOf(convoy)).toBe(state === "committed" ? "committing" : state);
  });
});

describe("a commit is answered", () => {
  test.each([
    ["with an external database after the last acknowledgement", {}, ["P1", "P3"], false],
    ["at the decision if the caller wants that", { answerWhen: "decided" }, ["P1", "P3"], true],
    ["with embedded databases at the decision", {}, ["P3", "P2"], true],
    ["after the last acknowledgement if the caller wants that", { answerWhen: "applied" }, ["P3", "P2"], false],
  ] as const)("%s", async (_, more, at, isAtOnce) => {
    // A new coordinator has no reports.
    world.host(C).crash("lost");
    world.host(C).start();
    await world.run(200);
    coordinator().resources.report("P1", false);
    const { id, answers } = submit("s", more, [sql("s")], [...at]);
    await say(id, yes(1), [...at]);
    expect(answers).toHaveLength(isAtOnce ? 1 : 0);
    await say(id, ACK, [...at]);
    expect(answers).toEqual([{ outcome: "committed", results: expect.any(Map), heuristic: false }]);
  });

  test.each([
    [10_000, 1_000],
    [300, 300],
  ])("with a timeout of %d ms after %d ms at most, and says what is missing", async (timeoutMs, waitMs) => {
    const { id, answers } = submit("s", { timeoutMs });
    await world.run(1);
    await say(id, yes(1));
    const retry = submit("s", { id });
    await world.run(waitMs - 10);
    expect([answers, retry.answers]).toEqual([[], []]);
    await world.run(20);
    const told = [{ outcome: "committed", detail: expect.stringContaining("has not confirmed") }];
    expect([answers, retry.answers]).toMatchObject([told, told]);
  });

  test.each([
    ["decided", 1],
    ["applied", 0],
  ] as const)("when it is %s also under 3pc, whose work runs before the commit", async (answerWhen, early) => {
    world.network.rule = ({ envelope }) => (envelope?.body.kind === "ack" ? [500] : [1]);
    const branches = ["P2", "P3"].map((participant) => ({ participant, work: () => bytes("add x 1") }));
    const { answers } = submit("", { protocol: "3pc", answerWhen, branches });
    await world.run(200);
    expect(answers).toHaveLength(early);
    await world.run(500);
    expect(answers).toEqual([{ outcome: "committed", results: expect.any(Map), heuristic: false }]);
  });

  test.each([
    ["all have said applied", APPLIED, APPLIED],
    ["one has said applied, and the other then acknowledges", APPLIED, ACK],
    ["one has acknowledged, and the other then says applied", ACK, APPLIED],
  ])("when %s, and not after the first", async (_, ofFirst, ofSecond) => {
    const { id, answers } = submit("s");
    await world.run(1);
    await say(id, yes(1));
    await say(id, ofFirst, ["P1", "P1"]);
    expect(answers).toEqual([]);
    await say(id, ofSecond, ["P2"]);
    expect(answers).toEqual([{ outcome: "committed", results: expect.any(Map), heuristic: false }]);
  });

  test.each([
    ["committed", BOTH],
    ["committing", ["P1"]],
  ])("as applied, and its status then waits a while for the ACKs: %s after those of %j", async (state, from) => {
    const { id } = submit("s");
    await world.run(1);
    await say(id, yes(1));
    await say(id, APPLIED);
    const status = coordinator().queries.status(id);
    await world.run(200);
    await say(id, ACK, from);
    await world.run(1_000);
    expect(await status).toMatchObject({ state });
  });

  test("before a coordinator that stops has drained", async () => {
    const { id, answers } = submit("s");
    await world.run(1);
    await say(id, yes(1));
    let isDrained = false;
    void coordinator()
      .drain()
      .then(() => (isDrained = true));
    await world.run(100);
    expect(isDrained).toBe(false);
    await say(id, ACK);
    await world.run(10);
    expect(isDrained).toBe(true);
    expect(answers).toEqual([{ outcome: "committed", results: expect.any(Map), heuristic: false }]);
  });

  test("to a retry after a restart only when participants that have not linked since have committed", async () => {
    const { id } = submit("s");
    await world.run(1);
    await say(id, yes(1));
    for (const name of ["P1", C]) world.host(name).crash("lost");
    world.host(C).start();
    await world.run(200);
    const { answers } = submit("again", { id });
    await world.run(500);
    expect(answers).toEqual([]);
    await say(id, ACK);
    expect(answers).toMatchObject([{ outcome: "committed" }]);
  });

  test("as heuristic if a participant's acknowledgement says so", async () => {
    const { id, answers } = submit("s");
    await world.run(1);
    await say(id, yes(1));
    await say(id, { ...ACK, heuristic: "rolled back by hand" });
    expect(answers).toMatchObject([{ outcome: "committed", heuristic: true }]);
  });
});
