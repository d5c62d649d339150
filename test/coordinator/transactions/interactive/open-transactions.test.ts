/** The work of an open transaction on its way: order, tokens, resending and timeouts (protocols §0.3). */

import { expect, test } from "vitest";
import type { OpenTransaction } from "../../../../coordinator/transactions/open-transactions.ts";
import { unlinked } from "../../../../protocols/index.ts";
import { withHeading } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { EARLIER_ID, IDLE_MS, KEY, RESULT, settled, TOKEN, WAITING, WORK } from "../../stage/values.ts";

const RESEND_MS = 500;
const CANCELLED = { reason: "CANCELLED", detail: "", participant: null } as const;

/** Participants answer only as the test says. */
function setUp() {
  const stage = new Stage();
  stage.a.neverWorks();
  stage.b.neverWorks();
  const { openTransactions } = stage;
  const open = stage.begin();
  return {
    stage,
    openTransactions,
    open,
    send: (to = "a@1", timeoutMs = 1_200, of: OpenTransaction = open) =>
      openTransactions.execute(of, to, WORK, timeoutMs),
    answer: (item: number, token = TOKEN, from = "a@1", id = open.id) =>
      stage.deliver(from, id, { kind: "worked", token, item, result: RESULT }),
  };
}

test("a branch gets one item at a time, under the token of its first answer", () => {
  const { stage, openTransactions, open, send, answer } = setUp();
  void send();
  void send();
  expect(stage.sent).toHaveLength(1);
  answer(1);
  answer(2);
  expect(stage.sent.map(({ body }) => body)).toMatchObject([
    { item: 1, token: null },
    { item: 2, token: TOKEN },
  ]);
  expect(openTransactions.plans(open)).toEqual([{ participant: "a@1", token: TOKEN, workCount: 2, work: null }]);
});

test("an answer counts only from the branch that was asked, for the item that waits, and with the same token", async () => {
  const { send, answer } = setUp();
  void send();
  answer(1);
  answer(1);
  const second = send();
  answer(1);
  answer(2, TOKEN, "b@1");
  answer(2, TOKEN, "a@1", EARLIER_ID);
  answer(2, { ...TOKEN, incarnation: 2 });
  answer(2, { ...TOKEN, number: 2 });
  expect(await settled(second)).toBe(WAITING);
  answer(2);
  expect(await settled(second)).toEqual({ kind: "done", result: RESULT });
});

test("a participant that has lost the branch aborts the transaction without its token", async () => {
  const { stage, open, send, answer } = setUp();
  void send();
  const second = send();
  answer(1);
  const cause = { reason: "BRANCH_LOST", detail: "why" } as const;
  stage.deliver("a@1", open.id, { kind: "work-failed", token: null, item: 2, usable: false, ...cause });
  expect(await stage.settled(second)).toMatchObject({ kind: "aborted", detail: "a@1: why" });
  expect(stage.aborts).toEqual([cause]);
});

test.for([
  [false, { reason: "TIMEOUT", detail: "a@1 did not answer work in time", participant: null }],
  [true, unlinked(["a@1"])],
] as const)(
  "work is sent again with the time that is left, and aborts at its deadline; down: %s",
  async ([isDown, cause]) => {
    const { stage, send } = setUp();
    await stage.pass(100);
    void send();
    await stage.pass(1_199);
    if (isDown) stage.unlink("a@1");
    expect(stage.sent.map(({ timeoutMs }) => timeoutMs)).toEqual([1_200, 700, 200]);
    expect(stage.aborts).toEqual([]);
    await stage.pass(1);
    expect(stage.aborts).toEqual([{ reason: cause.reason, detail: cause.detail }]);
  },
);

test("answered work leaves no timer but the idle timeout, which starts with the answer", async () => {
  const { stage, send, answer } = setUp();
  void send();
  await stage.pass(100);
  const { timerCount } = stage;
  answer(1);
  expect(stage.timerCount).toBe(timerCount - 1);
  await stage.pass(IDLE_MS - 1);
  expect(stage.aborts).toEqual([]);
  await stage.pass(1);
  expect(stage.aborts).toMatchObject([{ reason: "IDLE_TIMEOUT" }]);
});

test.for([
  [3 * IDLE_MS, "TIMEOUT"],
  [0, "IDLE_TIMEOUT"],
] as const)("work that no server sees is ended by its deadline, if it has one: %i ms", async ([openMs, reason]) => {
  const stage = new Stage();
  const open = stage.begin({ openMs });
  stage.a.neverWorks();
  void stage.openTransactions.execute(open, "a@1", WORK, 1_200);
  stage.deliver("a@1", open.id, { kind: "worked", token: TOKEN, item: 1, result: RESULT });
  stage.openTransactions.keepAlive(open);
  const copies = () => stage.messages.filter(({ body }) => body.kind === "work" && body.work.length === 0).length;
  await stage.pass(4 * IDLE_MS);
  const sentByEnd = copies();
  await stage.pass(IDLE_MS);
  expect([stage.aborts, copies()]).toMatchObject([[{ reason }], sentByEnd]);
  expect(sentByEnd > 10).toBe(openMs > 0);
});

test("a transaction aborts when it has been open for as long as its client allows", async () => {
  const stage = new Stage();
  stage.begin({ openMs: 300 });
  await stage.timeline.run(299);
  expect(stage.aborts).toEqual([]);
  await stage.timeline.run(300);
  expect(stage.aborts).toMatchObject([{ reason: "TIMEOUT" }]);
});

test("a link that comes or goes concerns only transactions that wait for that participant", async () => {
  const { stage, openTransactions, open, send, answer } = setUp();
  void send();
  answer(1);
  const [waiting, elsewhere] = [stage.begin(), stage.begin()];
  void send("a@1", 1_200, waiting);
  void send("b@1", 1_200, elsewhere);
  stage.link("a@1");
  expect(stage.sent.slice(3)).toMatchObject([{ to: "a@1", transaction: waiting.id }]);
  await stage.takeDown("a@1");
  expect(stage.aborts).toEqual([{ reason: "PARTICIPANT_UNREACHABLE", detail: unlinked(["a@1"]).detail }]);
  expect([...openTransactions.all()]).toEqual([open, elsewhere]);
});

test.for([
  ["bank", "it broke", "bank: it broke"],
  ["bank", "no link to bank", "no link to bank"],
  [null, "it broke", "it broke"],
] as const)("calls that wait are told the cause, which names %s once: %s", async ([participant, detail, told]) => {
  const { openTransactions, open, send } = setUp();
  const waiting = Promise.all([send(), send()]);
  openTransactions.end(open, { reason: "TIMEOUT", detail, participant });
  const ending = { kind: "aborted", reason: "TIMEOUT", detail: told };
  expect(await settled(waiting)).toEqual([ending, ending]);
});

test("a caller's share counts each of its open transactions once", () => {
  const { stage, openTransactions, open } = setUp();
  stage.begin();
  expect(openTransactions.shares.of("ann")).toBe(2);
  openTransactions.end(open, CANCELLED);
  expect(() => openTransactions.end(open, CANCELLED)).toThrow("a transaction ends once");
  expect(openTransactions.shares.of("ann")).toBe(1);
});

test("a call too many is told to come back after the time of a resend", () => {
  const { send } = setUp();
  for (let call = 0; call < 64; call += 1) void send();
  expect(send).toThrow(expect.objectContaining({ reason: "OVERLOADED", retryAfterMs: RESEND_MS }));
});

test("work that has a heading gets no other", () => {
  const stage = new Stage();
  const work = withHeading({ kind: "value", value: "1" });
  expect(stage.openTransactions.withHeadings(stage.begin({ key: KEY, keyAt: "a" }), "a@1", work)).toBe(work);
});
