/** The work of an open transaction on its way: order, tokens, resending and timeouts (protocols §0.3). */

import { expect, test } from "vitest";
import type { Session } from "../../../../coordinator/transactions/sessions.ts";
import { unlinked } from "../../../../protocols/index.ts";
import { packWork, SPARE_MS, withHeading } from "../../../../runtime/values/index.ts";
import { IDLE_MS, KEY, RESEND_MS, RESULT, settled, Stage, TOKEN, WAITING } from "./stage.ts";

const WORK = packWork([]);
const CANCELLED = { reason: "CANCELLED", detail: "", participant: null } as const;

/** Participants answer only as the test says. */
function setUp() {
  const stage = new Stage();
  stage.reply = () => null;
  const { sessions } = stage;
  const session = stage.begin();
  return {
    stage,
    sessions,
    session,
    send: (to = "a", timeoutMs = 1_200, of: Session = session) => sessions.execute(of, to, WORK, timeoutMs),
    answer: (item: number, token = TOKEN, from = "a", id = session.id) =>
      sessions.answer(from, id, { kind: "worked", token, item, result: RESULT }),
  };
}

test("a branch gets one item at a time, under the token of its first answer", () => {
  const { stage, sessions, session, send, answer } = setUp();
  void send();
  void send();
  expect(stage.sent).toHaveLength(1);
  answer(1);
  answer(2);
  expect(stage.sent.map(({ envelope }) => envelope.body)).toMatchObject([
    { item: 1, token: null },
    { item: 2, token: TOKEN },
  ]);
  expect(sessions.plans(session)).toEqual([{ participant: "a", token: TOKEN, workCount: 2, work: null }]);
});

test("an answer counts only from the branch that was asked, for the item that waits, and with the same token", async () => {
  const { send, answer } = setUp();
  void send();
  answer(1);
  answer(1);
  const second = send();
  answer(1);
  answer(2, TOKEN, "b");
  answer(2, TOKEN, "a", "c.0001.00000009");
  answer(2, { ...TOKEN, incarnation: 2 });
  answer(2, { ...TOKEN, number: 2 });
  expect(await settled(second)).toBe(WAITING);
  answer(2);
  expect(await settled(second)).toEqual({ kind: "done", result: RESULT });
});

test("a participant that has lost the branch aborts the transaction without its token", () => {
  const { stage, sessions, session, send, answer } = setUp();
  void send();
  void send();
  answer(1);
  const cause = { reason: "BRANCH_LOST", detail: "why" } as const;
  sessions.answer("a", session.id, { kind: "work-failed", token: null, item: 2, usable: false, ...cause });
  expect(stage.abandoned).toEqual([{ ...cause, participant: "a" }]);
});

test.for([
  [false, { reason: "TIMEOUT", detail: "a did not answer work in time", participant: null }],
  [true, unlinked(["a"])],
] as const)(
  "work is sent again with the time that is left, and aborts at its deadline; down: %s",
  async ([isDown, cause]) => {
    const { stage, send } = setUp();
    await stage.timeline.run(100);
    void send();
    if (isDown) stage.down.add("a");
    await stage.timeline.run(1_299);
    expect(stage.sent.map(({ envelope }) => envelope.timeoutMs)).toEqual([1_200, 700, 200]);
    expect(stage.abandoned).toEqual([]);
    await stage.timeline.run(1_300);
    expect(stage.abandoned).toEqual([cause]);
  },
);

test("answered work leaves no timer but the idle timeout, which starts with the answer", async () => {
  const { stage, send, answer } = setUp();
  void send();
  await stage.timeline.run(100);
  answer(1);
  await stage.timeline.run(2 * IDLE_MS, () => true);
  expect(stage.timeline.nowMs).toBe(100 + IDLE_MS);
  expect(stage.abandoned).toMatchObject([{ reason: "IDLE_TIMEOUT", participant: null }]);
});

test("a transaction aborts when it has been open for as long as its client allows", async () => {
  const stage = new Stage();
  stage.begin({ openMs: 300 });
  await stage.timeline.run(299);
  expect(stage.abandoned).toEqual([]);
  await stage.timeline.run(300);
  expect(stage.abandoned).toMatchObject([{ reason: "TIMEOUT", participant: null }]);
});

test("a link that comes or goes concerns only transactions that wait for that participant", () => {
  const { stage, sessions, session, send, answer } = setUp();
  void send();
  answer(1);
  const [waiting, elsewhere] = [stage.begin(), stage.begin()];
  void send("a", 1_200, waiting);
  void send("b", 1_200, elsewhere);
  sessions.reconnected("a");
  expect(stage.sent.slice(3)).toMatchObject([{ to: "a", envelope: { transaction: waiting.id } }]);
  sessions.lost("a");
  expect(stage.abandoned).toEqual([unlinked(["a"])]);
  expect([...sessions.all()]).toEqual([session, elsewhere]);
});

test.for([
  ["bank", "it broke", "bank: it broke"],
  ["bank", "no link to bank", "no link to bank"],
  [null, "it broke", "it broke"],
] as const)("calls that wait are told the cause, which names %s once: %s", async ([participant, detail, told]) => {
  const { sessions, session, send } = setUp();
  const waiting = Promise.all([send(), send()]);
  sessions.end(session, { reason: "TIMEOUT", detail, participant });
  const ending = { kind: "aborted", reason: "TIMEOUT", detail: told };
  expect(await settled(waiting)).toEqual([ending, ending]);
});

test("a caller's share counts each of its open transactions once", () => {
  const { stage, sessions, session } = setUp();
  stage.begin();
  expect(sessions.shares.of("ann")).toBe(2);
  sessions.end(session, CANCELLED);
  sessions.end(session, CANCELLED);
  expect(sessions.shares.of("ann")).toBe(1);
});

test("a spare is shown only when it is older than an unused one can be", async () => {
  const { stage, sessions, session } = setUp();
  const spare = stage.begin({ spare: true });
  const plain = sessions.begin("c.0001.00000009", "2pc", { timeoutMs: 0, began: 1 });
  expect(plain).toMatchObject({ isRetry: false, isSpare: false });
  await stage.timeline.run(2 * SPARE_MS);
  expect([...sessions.shown()]).toEqual([session, plain]);
  await stage.timeline.run(2 * SPARE_MS + 1);
  expect([...sessions.shown()]).toEqual([session, spare, plain]);
});

test("a call too many is told to come back after the time of a resend", () => {
  const { send } = setUp();
  for (let call = 0; call < 64; call += 1) void send();
  expect(send).toThrow(expect.objectContaining({ reason: "OVERLOADED", retryAfterMs: RESEND_MS }));
});

test("work that has a heading gets no other", () => {
  const stage = new Stage();
  const work = withHeading({ kind: "value", value: "1" });
  expect(stage.sessions.withHeadings(stage.begin({ key: KEY }), "a", work)).toBe(work);
});
