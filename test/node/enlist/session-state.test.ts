/** The loans of a part share one session of PostgreSQL: what is set back for them, and what they are refused. */

import { expect, test } from "vitest";
import type { Loan } from "../../../node/enlist/core/ports.ts";
import { SessionState } from "../../../node/enlist/routes/postgres/session-state.ts";
import { idleLoan, statementOf } from "./recording.ts";

const [one, other] = [idleLoan(1), idleLoan(2)];

function session(ofFunctions: string[] = []) {
  const reads: string[] = [];
  const state = new SessionState(
    async (names) => (reads.push(names.join()), names.map((name) => `${name}${reads.length}`)),
    ofFunctions,
  );
  const send = (text: string, loan = one, ...values: unknown[]) => state.note(statementOf(text, values), loan);
  /** The values that are set back. Each has the name of its setting, and the number of the read that found it. */
  const undone = () => state.undoing.map((sql) => /E'(.*?)'/.exec(sql)?.[1]);
  return { state, reads, send, undone };
}

async function isRefused(...steps: [text: string, loan: Loan, ...values: unknown[]][]): Promise<boolean> {
  const { send } = session();
  for (const step of steps.slice(0, -1)) await send(...step);
  return send(...steps.at(-1)!).then(
    () => false,
    (error: Error) => (expect(error.message).toContain("share one session"), true),
  );
}

test("local settings are set back, the role first, to values that are read once", async () => {
  const { state, reads, send, undone } = session();
  await send("SET LOCAL a = 1; SET LOCAL ROLE b");
  expect(undone()).toEqual(["role1", "a1"]);
  state.endTransaction();
  expect(undone()).toEqual([]);
  await send("SET LOCAL a = 2");
  expect([undone(), reads]).toEqual([["a1"], ["a,role"]]);
});

test("a value is quoted when it is set back", async () => {
  const state = new SessionState(async () => [String.raw`it's \a`], ["a"]);
  await state.note(statementOf("SELECT 1"), one);
  expect(state.undoing[0]).toContain(String.raw`E'it''s \\a'`);
});

test("a setting of the session is not set back, and is the base of later local ones", async () => {
  const { state, send, undone } = session(["a"]);
  await send("SELECT f()");
  expect(undone()).toEqual(["a1"]);
  await send("SET a = 1");
  await send("SELECT f()");
  expect(undone()).toEqual([]);
  await send("SET LOCAL a = 2");
  expect(undone()).toEqual(["a2"]);
  state.endTransaction();
  await send("SELECT f()");
  expect(undone()).toEqual(["a3"]);
});

test("RESET ALL covers each setting but the role", async () => {
  const { send, undone } = session();
  await send("SET LOCAL a = 1; SET LOCAL ROLE b");
  await send("RESET ALL");
  expect(undone()).toEqual(["role1"]);
  await send("RESET ROLE");
  expect(undone()).toEqual([]);
});

test("a setting that can't be set back is refused", async () => {
  for (const text of [
    "SELECT set_config(a, '', true)",
    "SELECT set_config('a', '', b)",
    "SET transaction_read_only = on",
    "SET default_transaction_isolation = a",
    "SET SESSION AUTHORIZATION a",
  ])
    await expect(session().send(text), text).rejects.toMatchObject({ reason: "INVALID_REQUEST" });
  await session().send("SET app.transaction_isolation = 1; SET transaction_isolation.own = 1");
});

test("a loan does not run under another's setting, unless that is harmless or the default", async () => {
  const passesOn = async (text: string) => !(await isRefused([text, one], ["SELECT 1", other]));
  for (const text of [
    "SET a = 1",
    "SET a = reset",
    "SET a_timeout.b = 1",
    "SET app.jit = 1",
    "SET work_mem.a = 1",
    "SET application_name.a = 1",
    "SET client_min_messages.a = 1",
  ])
    expect(await passesOn(text), text).toBe(false);
  for (const text of [
    "RESET a",
    "  RESET a",
    "SET a=DEFAULT",
    "SET a TO  DEFAULT",
    "SET lock_timeout = 1",
    "SET enable_seqscan = off",
    "SET work_mem = 1",
  ])
    expect(await passesOn(text), text).toBe(true);
  expect(await isRefused(["SET a = 1", one], ["SET LOCAL b = 1", other])).toBe(true);
});

test("a setting is inherited only from a connection that was back in the pool before", async () => {
  const after = (setter: Loan) => isRefused(["SET a = 1", setter], ["SELECT 1", other]);
  expect([await after(idleLoan(1, 1)), await after(idleLoan(1, 2)), await after(idleLoan(1, 1, true))]).toEqual([
    false,
    true,
    true,
  ]);
});

test("two loans may set the same value, and not different ones", async () => {
  const set = "SELECT set_config('a', $1, false)";
  const second = (value: string) => isRefused([set, one, "x"], [set, other, value], ["SELECT 1", one]);
  expect([await second("x"), await second("y")]).toEqual([false, true]);
  expect(await isRefused(["SET a = 1; SET b = 1", one], ["SET a = 1", other])).toBe(false);
  expect(await isRefused(["SET a = 1", one], ["SET b = 1", one], ["SELECT 1", one])).toBe(false);
});

test("lastval is refused to a loan whose write another one has overtaken", async () => {
  for (const [first, second, third, wanted] of [
    ["INSERT a", "INSERT a", "SELECT lastval()", true],
    ["SELECT nextval('s')", "INSERT a", "SELECT currval ('s')", true],
    ["INSERT a", "SELECT 1", "SELECT lastval()", false],
    ["SELECT 1", "INSERT a", "SELECT lastval()", false],
    ["INSERT a", "INSERT a", "SELECT 1", false],
  ] as const)
    expect(await isRefused([first, one], [second, other], [third, one]), first + second + third).toBe(wanted);
});

test("an advisory lock of the session has one holder", async () => {
  const lock = "SELECT pg_advisory_lock(10)";
  expect(await isRefused([lock, one], ["SELECT pg_try_advisory_lock (10)", other])).toBe(true);
  expect(await isRefused([lock, one], [lock, one], ["SELECT pg_advisory_lock(11)", other])).toBe(false);
  expect(await isRefused([lock, one], ["SELECT pg_advisory_unlock(10)", one], [lock, other])).toBe(false);
});

test("the session is discarded if a destroyed loan had settings or locks", async () => {
  for (const [text, isDestroyed, isDiscarded, hasLocks] of [
    ["SET a = 1", true, true, false],
    ["SET a = 1", false, false, false],
    ["SELECT pg_advisory_lock(1)", true, true, true],
    ["SELECT 1", true, false, false],
  ] as const) {
    const { state, send } = session();
    await send(text, idleLoan(1, 1, isDestroyed));
    expect([state.isDiscarded, state.hasLocks], text).toEqual([isDiscarded, hasLocks]);
  }
});
