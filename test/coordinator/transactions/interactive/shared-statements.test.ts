/** How statements are read in a branch that several parties share (protocols §A.18-7). A and B hold tickets; C is the caller. */

import { expect, test } from "vitest";
import { CALLER, hasRun, SharedBranch } from "../../../../coordinator/transactions/tickets/shared-branch.ts";
import { LOCAL_TRANSACTION, packResults, type BranchOperation } from "../../../../runtime/base/values/index.ts";
import { sql } from "../../stage/values.ts";

const special: Readonly<Record<string, BranchOperation>> = {
  "(call)": { kind: "call", name: "reserve", arguments: {} },
  "(message)": { kind: "message", topic: "t", key: "", body: "1", delayMs: 0 },
  "(begin)": sql(LOCAL_TRANSACTION.begin, { native: "query" }),
  "(end)": sql(LOCAL_TRANSACTION.end, { native: "query" }),
  "(native)": sql("SELECT 1", { native: "query" }),
  "(tenant 1)": sql("SELECT set_config('app.tenant', $1, true)", { parameters: [1n] }),
  "(tenant 2)": sql("SELECT set_config('app.tenant', $1, true)", { parameters: [2n] }),
};

/** The first step that aborts the transaction, counted from the end, with the cause. `A:` sends a native statement. */
function abortIn(script: string) {
  const branch = new SharedBranch();
  const steps = script.split(" | ");
  for (const [at, step] of steps.entries()) {
    const text = step.slice(2);
    const operation = special[text] ?? sql(text, step[1] === ":" ? { native: "query" } : {});
    const found = branch.add(step.startsWith("C") ? CALLER : step.charAt(0), [operation]);
    if (found !== null) return { stepsLeft: steps.length - 1 - at, ...found };
  }
  return null;
}

const REFUSED = { stepsLeft: 0, reason: "STATEMENT_REFUSED" };

test.for([
  "ROLLBACK TO s",
  "ROLLBACK TRANSACTION TO SAVEPOINT s",
  "  \n\tROLLBACK \n  TO\ts",
  "-- a note\nROLLBACK TO s",
  "# one\n# two\nROLLBACK TO s",
  "# it's\nROLLBACK TO s -- it's",
  "  # a /* note\n # b /* note\nROLLBACK TO s",
  "/* a note */ # another\nROLLBACK TO s",
  "/* a /* nested */ note */ROLLBACK TO s",
  "/* a /* nested */ note */  ROLLBACK TO s",
  "ROLLBACK/* why */TO s",
  "ROLLBACK TO s/* not closed",
  'ROLLBACK TO"s"',
  "ROLLBACK TO `s`",
  "ROLLBACK TO S;",
])("%j rolls back to s, which only the party that has worked since may do", (statement) => {
  expect(abortIn(`A SAVEPOINT s | A ${statement}`)).toBeNull();
  expect(abortIn(`A SAVEPOINT s | B UPDATE | A ${statement}`)).toMatchObject(REFUSED);
});

test.for([
  ["step_1", '"step_1"', true],
  ["`step_1`", "STEP_1", true],
  ['"a b"', '"a b"', true],
  ['"a b"', '"a c"', false],
  ["`a b`", "`a c`", false],
  ['"Step"', '"step"', false],
  ['"a--b"', '"a--c"', false],
  ["`a--b`", "`a--c`", false],
  ["one", "other", false],
] as const)("whether the savepoints %s and %s are the same: %s", ([set, named, isSame]) => {
  expect(abortIn(`A SAVEPOINT ${set} | A ROLLBACK TO ${named}`) === null).toBe(isSame);
});

test.for([
  "A ROLLBACK TO s",
  "C ROLLBACK TO s",
  "A SAVEPOINT s | B (call) | A ROLLBACK TO s",
  "A SAVEPOINT s | A SAVEPOINT t | A RELEASE s | A ROLLBACK TO t",
  "A SET LOCAL ROLE a | B (call)",
  'A SET LOCAL "app.tenant" = 1 | B SELECT 1',
  "A SELECT set_config ( 'app.tenant', '1', true) | B SELECT 1",
  "A SELECT set_config($1, $2, true) | B SELECT 1",
  "A SELECT '--', set_config('x', '1', true) | B SELECT 1",
  "A SELECT 1 /* a */, set_config('x', '1', true) /* b */ | B SELECT 1",
  "A SELECT 1 # 2, set_config('x', '1', true) | B SELECT 1",
  "A SELECT set_config('jit', 'off', true), set_config('x', '1', true) | B SELECT 1",
  "A SET LOCAL app.one = 1 | B SET LOCAL app.two = 1 | B SELECT 1",
  "A SELECT set_config('app.one', '1', true) | B SELECT set_config('app.two', '1', true) | B SELECT 1",
  "A SET LOCAL x = default_value | B SELECT 1",
  "A SET LOCAL x = 'DEFAULT' | B SELECT 1",
  "A SELECT set_config('x', '1', true) -- a\n, 'SET LOCAL x' AS default | B SELECT 1",
  "A (tenant 1) | B (tenant 2) | A SELECT 1",
  "A SET LOCAL ROLE a | B SET LOCAL ROLE NONE | A SELECT 1",
  "A SET LOCAL ROLE a | A (begin) | A SET LOCAL ROLE b | A (end) | B SELECT 1",
  "A (begin) | A SET LOCAL ROLE a | A (native) | B SELECT 1",
  "A (begin) | B SET LOCAL ROLE b | A (end) | A SELECT 1",
  "B SET LOCAL ROLE b | C SET LOCAL ROLE c | A (begin) | A (end) | B SELECT 1",
  `A ${LOCAL_TRANSACTION.begin} | A SET LOCAL ROLE a | A ${LOCAL_TRANSACTION.end} | B SELECT 1`,
  ...["a_timeout_b", "a_memo", "a_costs", "a.enable_b", "jitter", "app.jit"].map(
    (name) => `A SET LOCAL ${name} = 1 | B SELECT 1`,
  ),
])("the last step is refused: %j", (script) => expect(abortIn(script)).toMatchObject(REFUSED));

test.for([
  "A SAVEPOINT s | B (message) | A ROLLBACK TO s",
  "A SAVEPOINT s | A SAVEPOINT t | A RELEASE t | A ROLLBACK TO s",
  "A SAVEPOINT s | A SET LOCAL ROLE a | A ROLLBACK TO s | B SELECT 1",
  "A SET LOCAL ROLE a | B (message)",
  "A SELECT 'ROLLBACK TO s'",
  "A SELECT 'SET LOCAL x' | B SELECT 1",
  "A SELECT 1 -- set_config('x', '1', true) | B SELECT 1",
  "A SELECT 1 /* set_config('x', '1', true) | B SELECT 1",
  "A SET LOCAL x TO DEFAULT | B SELECT 1",
  "A SET LOCAL x = default ; | B SELECT 1",
  "A SET LOCAL ROLE a | B SET LOCAL role b | B SELECT 1",
  "A SET LOCAL x = 1 | B SELECT set_config( 'X', '2', true) | B SELECT 1",
  "A SET LOCAL x = 1 | B SET  LOCAL\nx = 1 | A SELECT 1",
  "A (tenant 1) | B (tenant 1) | A SELECT 1",
  "A (begin) | A SET LOCAL ROLE a | A (end) | B SELECT 1",
  "C SET LOCAL ROLE c | A (begin) | A SET LOCAL ROLE a | A (native) | A (end) | A SELECT 1 | C SELECT 1",
  "A SET LOCAL ROLE a | B SAVEPOINT s | B SET LOCAL ROLE b | B ROLLBACK TO s | A SELECT 1",
  ...["statement_timeout", "work_mem", "cpu_tuple_cost", "enable_seqscan", "JIT", "application_name"].map(
    (name) => `A SET LOCAL ${name} = 1 | B SELECT 1`,
  ),
  "A SELECT lastval()",
  "C SELECT row_count()",
  "B UPDATE | A UPDATE | A SELECT row_count()",
  "A INSERT | B SELECT 'INSERT' | A SELECT lastval()",
  "A INSERT | B WITH x AS (SELECT 1) SELECT 2 | A SELECT lastval()",
])("nothing aborts: %j", (script) => expect(abortIn(script)).toBeNull());

test.for([
  ["B REPLACE INTO t", "last_insert_rowid()"],
  ["B (call)", "lastval ( )"],
  ["B WITH x AS (SELECT 1) INSERT INTO t", "lastval()"],
  ["B SELECT 1", "found_rows ( )"],
] as const)("after %j, another party's %s is a conflict that names the function", ([step, call]) => {
  const detail = expect.stringMatching(`^${call.replace(/\W+/, "")}\\(\\) would answer`);
  expect(abortIn(`A INSERT | ${step} | A SELECT ${call}`)).toEqual({ stepsLeft: 0, reason: "CONFLICT", detail });
});

test.for([
  "CREATE TEMP TABLE Cart (id int) ON COMMIT DROP",
  'CREATE LOCAL TEMPORARY TABLE IF NOT EXISTS "cart" (id int) ON COMMIT DELETE ROWS',
])("after %j, only that enlisted service may use the table", (create) => {
  expect(abortIn(`A:${create} | B:SELECT * FROM item | A:SELECT * FROM cart`)).toBeNull();
  expect(abortIn(`A ${create} | B SELECT * FROM cart`)).toBeNull();
  for (const use of ["SELECT * FROM cart", "INSERT INTO cart VALUES (1)"])
    expect(abortIn(`A:${create} | B:${use}`)).toMatchObject(REFUSED);
  expect(abortIn(`A:${create} | B:${create} | B:SELECT * FROM cart`)).toMatchObject({ reason: REFUSED.reason });
});

test("an enlisted service's currval after another party's insert is a conflict", () => {
  expect(abortIn("A INSERT | B INSERT | A:SELECT 1 | A SELECT currval('s')")).toBeNull();
  expect(abortIn("A INSERT | B INSERT | A:SELECT currval('s')")).toMatchObject({ stepsLeft: 0, reason: "CONFLICT" });
});

test("a party still wants its earlier setting after a local transaction", () => {
  const before = "A (tenant 1) | A (begin) | A (tenant 2) | A (end)";
  expect(abortIn(`${before} | B (tenant 1) | A SELECT 1`)).toBeNull();
  expect(abortIn(`${before} | C (tenant 2) | A SELECT 1`)).toMatchObject(REFUSED);
});

test("only a native statement can have a result without having run", () => {
  const failed = packResults([["n"], ["nemcon.error.1"]].map((columns) => ({ rowsAffected: 0, columns, rows: [] })));
  const works = [[], [sql("SELECT")], [sql("SELECT", { native: "query" })]];
  expect(works.map((operations) => hasRun(operations, failed))).toEqual([true, true, false]);
});
