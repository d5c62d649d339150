/** While a party's local transaction is open in a branch, the native statements of others wait (protocols §A.18-9). */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { LocalTurns, STUCK_TURN } from "../../../../coordinator/transactions/tickets/local-turns.ts";
import { BEGINS_LOCAL, LOCAL_TRANSACTION } from "../../../../runtime/base/values/index.ts";
import { Stage } from "../../stage/stage.ts";
import { sender, settled, sql, WAITING } from "../../stage/values.ts";

const { begin, end } = LOCAL_TRANSACTION;

beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
afterEach(() => void vi.useRealTimers());

function setUp() {
  const state = { isOpen: true };
  const turns = new LocalTurns(() => state.isOpen);
  return { state, turns, run: (party: string, statement: string) => turns.run(party, statement, async () => "sent") };
}

test("local transactions take turns, and the last one leaves no timer", async () => {
  const { run } = setUp();
  expect([await settled(run("A", "SELECT")), await settled(run("B", begin))]).toEqual(["sent", "sent"]);
  const [second, third] = [run("A", begin), run("C", "SELECT")];
  expect([await settled(run("B", "UPDATE")), await settled(second)]).toEqual(["sent", WAITING]);
  await settled(run("B", end));
  expect([await settled(second), await settled(third)]).toEqual(["sent", WAITING]);
  await settled(run("A", end));
  expect(await settled(third)).toBe("sent");
  expect(vi.getTimerCount()).toBe(0);
});

test("a late answer to one party's end does not end another's turn", async () => {
  const { turns, run } = setUp();
  const answer = Promise.withResolvers<string>();
  const ending = turns.run("A", end, () => answer.promise);
  await settled(run("B", begin));
  answer.resolve("sent");
  await settled(ending);
  expect(await settled(run("C", "SELECT"))).toBe(WAITING);
});

test("a statement gives up after 3 seconds in which the local transaction has neither run nor finished one", async () => {
  const { turns, run } = setUp();
  await settled(run("A", begin));
  const waiting = run("B", "SELECT");
  vi.advanceTimersByTime(2_900);
  await settled(run("A", "UPDATE"));
  vi.advanceTimersByTime(2_900);
  const slow = Promise.withResolvers<string>();
  const running = turns.run("A", "UPDATE", () => slow.promise);
  vi.advanceTimersByTime(4_000);
  slow.resolve("sent");
  await settled(running);
  // The first look sees the statement that has finished.
  vi.advanceTimersByTime(3_000);
  expect(await settled(waiting)).toBe(WAITING);
  vi.advanceTimersByTime(100);
  expect(await settled(waiting)).toBeNull();
});

test("a statement waits no longer once the transaction has ended", async () => {
  const { state, run } = setUp();
  await settled(run("A", begin));
  const waiting = run("B", "SELECT");
  state.isOpen = false;
  vi.advanceTimersByTime(100);
  expect(await settled(waiting)).toBe("sent");
});

async function behindBob() {
  const stage = new Stage();
  const open = stage.begin();
  await stage.work(open, sql(begin, { native: "query" }), { ticket: await stage.joined(open) }, sender("bob"));
  return { stage, open };
}

test("only native statements in the same branch wait, and one whose turn does not come aborts", async () => {
  const { stage, open } = await behindBob();
  const native = sql("SELECT", { native: "query" });
  expect(await stage.work(open, sql("SELECT"))).toMatchObject({ kind: "done" });
  expect(await stage.work(open, native, { participant: "b" })).toMatchObject({ kind: "done" });
  const waiting = stage.work(open, native);
  vi.advanceTimersByTime(3_000);
  expect(await waiting).toEqual({ kind: "aborted", reason: "STATEMENT_REFUSED", detail: `a: ${STUCK_TURN}` });
  expect(stage.aborts).toMatchObject([{ reason: "STATEMENT_REFUSED" }]);
});

test("a statement that waits for its turn is told why the transaction has aborted meanwhile", async () => {
  const { stage, open } = await behindBob();
  const waiting = stage.work(open, sql("SELECT", { native: "query" }));
  stage.interactive.abort(open.id, () => undefined);
  vi.advanceTimersByTime(100);
  expect(await waiting).toMatchObject({ reason: "CANCELLED" });
});

test("a local transaction that begins with its first statement ends when its holder leaves, and so do its settings", async () => {
  const stage = new Stage();
  const open = stage.begin();
  const ticket = await stage.joined(open);
  await stage.work(open, sql(`${BEGINS_LOCAL} SET LOCAL ROLE bob`, { native: "query" }), { ticket }, sender("bob"));
  const waiting = stage.startWork(open, sql("SELECT", { native: "query" }));
  expect(await stage.settled(waiting)).toBe(WAITING);
  await stage.calls.parties.leave(sender("bob"), { ticket, failed: "" });
  expect(await stage.settled(waiting)).toMatchObject({ kind: "done" });
});
