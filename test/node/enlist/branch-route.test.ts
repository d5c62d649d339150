/** What the route `branch` refuses before it sends it, for every database. */

import { expect, test } from "vitest";
import { LocalControl } from "../../../node/enlist/routes/branch/local-control.ts";
import { BranchRoute } from "../../../node/enlist/routes/branch/route.ts";
import { factsOf, mysql, postgres } from "../../../runtime/databases/sql/index.ts";
import { LOCAL_TRANSACTION } from "../../../runtime/base/values/index.ts";
import { idleLoan, statementOf } from "./recording.ts";

const [one, other] = [idleLoan(), idleLoan()];

function branch(...lasting: string[]) {
  const sent: string[] = [];
  const control = async (...texts: string[]) => void sent.push(...texts);
  const session = {
    control,
    local: new LocalControl(control),
    leave: () => control("left"),
    hasCommitted: async () => true,
    scope: { refuse: Error },
  } as never;
  const route = new BranchRoute({
    session,
    isolation: "serializable",
    connection: null,
    target: {},
    lasting: new Set(lasting),
  });
  const send = (how: "alone" | "within" | "beside", text: string, loan = one) =>
    route[how](statementOf(text, [], mysql()), loan).catch(String);
  return { route, sent, send };
}

test("a local transaction is a savepoint, which is released after a rollback too", async () => {
  const [{ route, sent }, { begin, undo, end }] = [branch(), LOCAL_TRANSACTION];
  await route.begin();
  expect(await route.commit()).toBe(true);
  for (const step of ["begin", "rollback", "end"] as const) await route[step]();
  expect([sent, await route.hasCommitted()]).toEqual([[begin, end, begin, undo, end, "left"], true]);
});

test("a read-only transaction refuses writes and locking reads, and the next one does not", async () => {
  const { route, send } = branch();
  await route.setReadOnly();
  for (const text of ["UPDATE a SET b = 1", "TRUNCATE a", "SELECT 1 FOR SHARE"])
    expect(await send("within", text)).toContain("READ ONLY");
  for (const text of [
    "SET LOCAL a = 1",
    "  SET LOCAL a = 1",
    "SAVEPOINT share",
    "SELECT 'a into', \"a update\", `a share`",
  ])
    expect(await send("within", text)).toBe(text);
  await route.begin();
  expect(await send("within", "DELETE a")).toBe("DELETE a");
});

test("a function that another loan has called keeps its transaction from rolling back", async () => {
  const { route, send } = branch();
  expect(await send("beside", "SELECT 1 FOR UPDATE")).toBeNull();
  for (const text of ["SELECT sell()", "SELECT 1"]) expect(await send("beside", text)).toEqual({ result: text });
  for (const text of ["RELEASE s", "SELECT 'rollback'"]) expect(await send("within", text)).toBe(text);
  expect(await send("within", "ROLLBACK TO s")).toContain("sell() may have written");
  await expect(route.rollback()).rejects.toThrow("sell() may have written");
  await route.begin();
  await route.rollback();
});

test("any function may write, but for those that are known", () => {
  for (const name of ["recount", "counter", '"sell"'])
    expect(factsOf(`SELECT count(*), ${name}  (1)`, postgres).calls).toEqual([name.replaceAll('"', "")]);
  expect(factsOf("SELECT json_agg(a), jsonb_agg(a), 'a sell()' WHERE a IN (1)", postgres).calls).toEqual([]);
});

test("a loan can't ask about its last statement or id once another has overtaken it", async () => {
  for (const [first, second, question, isRefused] of [
    ["INSERT a", "CALL b", "SELECT last_insert_id()", true],
    ["INSERT a", "REPLACE b", "SELECT last_insert_rowid ( )", true],
    ["INSERT a", "SELECT 1", "SELECT last_insert_id()", false],
    ["SELECT 1", "INSERT b", "SELECT last_insert_id()", false],
    ["DELETE a", "SELECT 1", "SELECT row_count()", true],
    ["DELETE a", "SELECT 1", "SELECT changes ( )", true],
    ["DELETE a", "SELECT 1", "  SHOW  WARNINGS", true],
    ["DELETE a", "SELECT 1", "SELECT 'show errors'", false],
  ] as const) {
    const { send } = branch();
    await send("alone", first);
    await send("alone", second, other);
    expect(await send("alone", question)).toContain(isRefused ? "for another connection" : question);
  }
});

test("a write that names a table without rollback is refused", async () => {
  const { send } = branch("visit2", "old-log", "café", "2fa");
  for (const text of ["DELETE FROM Visit2", "DELETE FROM 2fa", "UPDATE `old-log`", "UPDATE a, café SET b = 'c'"])
    expect(await send("alone", text)).toContain("no abort would undo");
  for (const text of ["SELECT * FROM visit2", String.raw`UPDATE visit22 SET a = ' visit2 it\'s visit2 '`, "?"])
    expect(await send("alone", text)).toBe(text);
});
