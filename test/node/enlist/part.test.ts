/** How the loans of one request take turns on their route. */

import { expect, test } from "vitest";
import { PoolPart } from "../../../node/enlist/scope/part.ts";
import type { PartRoute } from "../../../node/enlist/core/ports.ts";
import { ticketOrigin } from "../../../node/enlist/scope/origins.ts";
import { RunningScope } from "../../../node/enlist/scope/scope.ts";
import { stateOf, turns, virtualIntervals, watchWarnings } from "./globals.ts";
import { recordingPool, refuse, saying, statementOf, TICKET } from "./recording.ts";

async function twoLoans(route: Partial<PartRoute> = {}) {
  const { pool, steps } = recordingPool({}, route);
  const scope = new RunningScope(pool, ticketOrigin(TICKET));
  const part = new PoolPart(scope, await pool.openRoute(scope), {});
  const borrow = () => {
    const loan = part.borrow();
    return Object.assign(
      (...texts: string[]) => Promise.all(texts.map((text) => loan.run(statementOf(text)).catch(String))),
      loan,
    );
  };
  return { scope, part, steps, one: borrow(), other: borrow() };
}

test("transaction control reaches the route only where PostgreSQL would act on it", async () => {
  const { one, steps, scope, part } = await twoLoans();
  const only = "SET TRANSACTION READ ONLY";
  expect([await one("COMMIT", "ROLLBACK", only), steps]).toEqual([["COMMIT", "ROLLBACK", "SET"], []]);
  await one("BEGIN", "BEGIN", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SAVEPOINT s", only, "TABLE a");
  expect(await one("COMMIT", "BEGIN READ ONLY", "ROLLBACK", "TABLE b")).toEqual([
    "COMMIT",
    "BEGIN",
    "ROLLBACK",
    "TABLE b",
  ]);
  await part.end();
  expect([scope.failure, steps.join()]).toEqual([
    null,
    "begin,within SAVEPOINT s,read only,within TABLE a,commit,begin,read only,rollback,alone TABLE b,prepared",
  ]);
});

test("a COMMIT that the route rolls back answers ROLLBACK", async () => {
  expect(await (await twoLoans({ commit: async () => false })).one("BEGIN", "COMMIT")).toEqual(["BEGIN", "ROLLBACK"]);
});

test.for([
  ["COMMIT AND CHAIN", "AND CHAIN is refused"],
  ["SAVEPOINT s", "send BEGIN first"],
  ["BEGIN ISOLATION LEVEL SERIALIZABLE", "asks for serializable"],
  ["SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "asks for serializable"],
] as const)("%s fails the request, and nothing runs after it", async ([text, cause]) => {
  const { one, steps } = await twoLoans();
  expect([await one(text, "TABLE a"), steps]).toEqual([[saying(cause), saying(cause)], []]);
});

test("writes and transactions wait for another loan's transaction, and a read passes it", async () => {
  const { one, other, steps } = await twoLoans();
  await one("BEGIN", "UPDATE a");
  expect(await stateOf(other("TABLE b"))).toEqual(["TABLE b"]);
  const waiting = other("DELETE b", "BEGIN");
  expect(await stateOf(waiting)).toBe("pending");
  await Promise.all([one("ROLLBACK"), waiting]);
  expect(await stateOf(one("BEGIN"))).toBe("pending");
  await other("COMMIT").then(turns);
  expect(steps.join()).toBe("begin,within UPDATE a,beside TABLE b,rollback,alone DELETE b,begin,commit,begin");
});

test("a read that can't pass waits like a write, and fails after two idle seconds", async () => {
  const [pass, { one, other }] = [virtualIntervals(), await twoLoans({ beside: async () => null })];
  await one("BEGIN");
  const reading = other("");
  await pass(1_999);
  expect(await stateOf(reading)).toBe("pending");
  await pass(1);
  expect(await stateOf(reading)).toEqual([saying("A write waits")]);
});

test("a read of a table that the open transaction has changed waits for its end", async () => {
  virtualIntervals();
  for (const write of [
    "INSERT INTO Item(a)",
    'UPDATE  ONLY  shop."item"',
    "DELETE  FROM `item`",
    "TRUNCATE item",
    "TRUNCATE  TABLE item",
  ]) {
    const { one, other, steps } = await twoLoans();
    await one("BEGIN", write);
    const reading = other("TABLE ITEM");
    await turns();
    await Promise.all([one("ROLLBACK"), reading]);
    expect(steps.slice(2), write).toEqual(["rollback", "alone TABLE ITEM"]);
  }
});

test.for([
  ["COMMIT", {}, "null"],
  ["SAVEPOINT s", {}, "null"],
  ["ROLLBACK", {}, "rolls back changes of item"],
  ["ROLLBACK TO s", {}, "rolls back changes of item"],
  ["COMMIT", { commit: refuse }, "rolls back changes of item"],
] as const)("changes that another loan has read must stay: %s, case %#", async ([end, route, failure]) => {
  const [pass, { one, other, scope }] = [virtualIntervals(), await twoLoans(route)];
  await one("BEGIN", "UPDATE item");
  await Promise.all([other("TABLE item", "TABLE b"), pass(100)]);
  await one(end);
  expect(String(scope.failure)).toContain(failure);
});

test("a destroyed loan rolls back only its own transaction, and a released one must have none", async () => {
  const { one, other, steps, scope } = await twoLoans();
  await one("BEGIN");
  other.release(false);
  await turns();
  expect(other.period).toEqual({ from: 2, to: 2, isDestroyed: false });
  expect(one.period).toEqual({ from: 1, to: Number.POSITIVE_INFINITY, isDestroyed: false });
  one.release(true);
  expect([await stateOf(scope.close()), steps]).toEqual([undefined, ["begin", "rollback"]]);
  const careless = await twoLoans();
  await careless.one("BEGIN");
  careless.one.release(false);
  expect(await stateOf(careless.scope.close())).toContain("left open");
});

test.for([true, false])("a rollback that fails ends the request (of a destroyed loan: %s)", async (isDestroyed) => {
  const { one, scope } = await twoLoans({ rollback: refuse });
  await one("BEGIN");
  if (isDestroyed) one.release(true);
  else expect(await one("ROLLBACK")).toEqual(["ROLLBACK"]);
  expect(await stateOf(scope.close())).toBe("Error: no");
});

test("a loan runs nothing after its request, which stays prepared", async () => {
  watchWarnings();
  const { one, other, scope } = await twoLoans();
  for (const loan of [one, other]) loan.release(false);
  await scope.close();
  expect([await one("TABLE a", "SAVEPOINT s"), scope.failure]).toEqual([
    [saying("has ended"), saying("BEGIN first")],
    null,
  ]);
});

test("only a change of the schema is warned of", async () => {
  const { one } = await twoLoans();
  for (const [text, count] of [
    ["CREATE TABLE a", 1],
    ["  alter table a", 1],
    ["GRANT CREATE ON a", 0],
  ] as const) {
    const warnings = watchWarnings();
    await one(text);
    expect(warnings(), text).toHaveLength(count);
  }
});
