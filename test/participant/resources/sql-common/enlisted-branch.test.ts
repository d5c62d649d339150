/** The level at which a branch runs for enlisted services, when it is a conflict instead, and which writes are guarded. */

import { expect, test } from "vitest";
import { postgresServer } from "../../../../participant/resources/postgres/resource.ts";
import { EnlistedBranch } from "../../../../participant/resources/sql-common/enlisted-branch.ts";
import { mariadbServer } from "../../../../participant/resources/mariadb/resource.ts";
import type { SqlServer, SqlServerOptions } from "../../../../participant/resources/sql-common/server.ts";
import { levelComment, type IsolationName } from "../../../../runtime/databases/sql/index.ts";
import { LOCAL_TRANSACTION, type SqlOperation } from "../../../../runtime/base/values/index.ts";

/** Nothing here connects. */
const OPTIONS = { owner: "a", connections: 1, lockWaitMs: 1, statementMs: 1, warn: String };
type Isolation = SqlServerOptions["isolation"];
const postgres = (isolation: Isolation = "repeatable-read") =>
  postgresServer({ ...OPTIONS, isolation, url: "postgres://app@127.0.0.1/shop" });
const mariadb = (isolation: Isolation = "repeatable-read") =>
  mariadbServer({ ...OPTIONS, isolation, url: "mariadb://app@127.0.0.1/shop" });

const caller = (statement: string, more: Partial<SqlOperation> = {}): SqlOperation => ({
  kind: "sql",
  statement,
  parameters: [],
  expectRows: null,
  ...more,
});
const service = (statement: string) => caller(statement, { native: "query" });
const asking =
  (kind: "join" | "change") =>
  (isolation: IsolationName, hasGuard = true) =>
    service(`${levelComment({ kind, isolation, hasGuard })}SELECT 1`);
const join = asking("join");
const change = asking("change");
const READ = "SELECT free FROM stock";
const WRITE = "UPDATE stock SET free = 1";
const WEAK = join("read committed");
const CONFLICT = { reason: "CONFLICT" };

type Call = SqlOperation | SqlOperation[];

/** @returns the branch's level after these calls, and the statements and the guard of the last one */
async function attempt(
  server: SqlServer,
  calls: Call[],
  { id = "c.0001.00000001", began = 1, hasWritten = false } = {},
) {
  const branch = new EnlistedBranch(server, id, began);
  const taken = [];
  for (const call of calls) {
    const operations = [call].flat();
    await branch.note(operations, async () => !hasWritten);
    const statements = operations.map((operation) => branch.translate(operation));
    taken.push({ text: statements[0]?.text, guard: branch.guardOf(statements) });
  }
  return { level: branch.level, ...taken.at(-1) };
}

test.for<[string, Call]>([
  ["a read", service(READ)],
  ["a call without SQL", []],
  ["the start of a local transaction", service(LOCAL_TRANSACTION.begin)],
  ["a write that was only prepared", caller(WRITE, { native: "prepare" })],
])("after %s a branch begins again at a stronger level", async ([, call]) => {
  expect((await attempt(mariadb(), [WEAK, call, change("serializable")])).level).toBe("serializable");
});

test.for<[string, Call[]]>([
  ["a write", [WEAK, service(WRITE), service(READ)]],
  ["a write beside a read", [WEAK, [service(READ), service(WRITE)]]],
  ["a lock", [WEAK, service(`${READ} FOR UPDATE`)]],
  ["a function", [WEAK, service("SELECT take()")]],
  ["a variable", [WEAK, service("SELECT @kept := 1")]],
  ["a statement of the caller", [WEAK, caller("SELECT 1")]],
  ["a second part", [WEAK, WEAK]],
  ["a read by a service that has asked for no level", [service(READ), WEAK]],
])("after %s a stronger level is a conflict, and the next attempt has it from its start", async ([, calls]) => {
  const server = mariadb("read-committed");
  const all = [...calls, change("serializable")];
  await expect(attempt(server, all)).rejects.toMatchObject(CONFLICT);
  expect((await attempt(server, all, { id: "c.0001.00000002" })).level).toBe("serializable");
});

test("a level for the next attempt is kept beside others, and only for its own transaction", async () => {
  const server = postgres();
  for (const began of [1, 2])
    await expect(attempt(server, [join("serializable")], { began, hasWritten: true })).rejects.toMatchObject(CONFLICT);
  const next = await Promise.all(
    [{}, { began: 2 }, { began: 3 }, { id: "d.0001.00000001" }].map((each) => attempt(server, [], each)),
  );
  expect(next.map(({ level }) => level)).toEqual(["serializable", "serializable", undefined, undefined]);
});

test("a branch that has written is lowered only on demand, and never below what a service has chosen", async () => {
  const server = postgres();
  const lower = change("read committed");
  for (const request of [WEAK, change("repeatable read")])
    expect((await attempt(server, [caller(WRITE), request])).level).toBeUndefined();
  expect((await attempt(server, [join("serializable"), service(WRITE), lower])).level).toBe("serializable");
  await expect(attempt(server, [caller(WRITE), lower])).rejects.toMatchObject(CONFLICT);
  expect((await attempt(server, [])).level).toBe("read committed");
  expect((await attempt(server, [join("serializable")])).level).toBe("serializable");
});

test.for([
  caller(WEAK.statement),
  service(`SELECT '${WEAK.statement}'`),
  service(WEAK.statement.replace("read", "half")),
])("only a service's leading comment with a known level changes the level: $statement", async (call) => {
  expect(await attempt(postgres(), [call, service(READ), service(WRITE)])).toMatchObject({
    level: undefined,
    guard: null,
  });
});

test.for<[boolean, Isolation, Call[]]>([
  [true, "repeatable-read", [WEAK, caller(READ)]],
  [false, "repeatable-read", [WEAK, service(READ)]],
  [false, "repeatable-read", [caller(READ)]],
  [false, "repeatable-read", [join("serializable"), caller(READ)]],
  [false, "read-committed", [WEAK, caller(READ)]],
])(
  "only the caller's reads get a lock, and only below the participant's level (%#)",
  async ([locks, isolation, calls]) => {
    expect((await attempt(postgres(isolation), calls)).text).toBe(locks ? `${READ}\nFOR UPDATE` : READ);
  },
);

test("a read that can't be locked is refused if the caller wants the lock, and otherwise forbids a later write", async () => {
  const text = `SELECT (${READ})`;
  await expect(attempt(postgres(), [WEAK, caller(text, { forUpdate: true })])).rejects.toThrow("would not lock");
  await expect(attempt(postgres(), [WEAK, caller(text), caller(WRITE)])).rejects.toMatchObject(CONFLICT);
});

test.for([
  WRITE,
  "DELETE FROM stock",
  "INSERT INTO stock VALUES (1) ON CONFLICT (id) DO UPDATE SET free = 1",
  `WITH gone AS (DELETE FROM room) ${WRITE}`,
])("after an unlocked read, the caller's %s runs again at the participant's level", async (text) => {
  const server = postgres();
  const calls = [WEAK, service(READ), caller(text)];
  await expect(attempt(server, calls)).rejects.toMatchObject(CONFLICT);
  expect((await attempt(server, calls)).level).toBe("repeatable read");
});

test.for(["INSERT INTO stock VALUES (1)", "DELETE FROM room", "SELECT 1"])(
  "the caller's %s needs no stronger level",
  async (text) => {
    for (const server of [postgres(), mariadb()])
      expect((await attempt(server, [WEAK, service(READ), caller(text)])).level).toBe("read committed");
  },
);

test.for([READ, `SELECT (${READ})`])("row locks never stand in for serializable in the caller's %s", async (text) => {
  await expect(attempt(mariadb(), [WEAK, caller(text)])).rejects.toMatchObject(CONFLICT);
});

test.for<[string, boolean, Call[]]>([
  ["after an unlocked read", true, [WEAK, service(READ), service(WRITE)]],
  [
    "that only an earlier part wants guarded",
    true,
    [WEAK, join("read committed", false), service(READ), service(WRITE)],
  ],
  ["that no part wants guarded", false, [join("read committed", false), service(READ), service(WRITE)]],
  ["after a read of another table", true, [WEAK, service("SELECT id FROM room"), service(WRITE)]],
  ["after a read of its own table pg_search", true, [WEAK, service("SELECT id FROM pg_search"), service(WRITE)]],
  ["after a read of the catalog", false, [WEAK, service("SELECT oid FROM pg_type"), service(WRITE)]],
  ["at a stronger level", false, [join("serializable"), service(READ), service(WRITE)]],
  ["of the caller", false, [WEAK, service(READ), caller(WRITE)]],
  ["that is only prepared", false, [WEAK, service(READ), caller(WRITE, { native: "prepare" })]],
  ["before a statement that the guard would drop", false, [WEAK, service(READ), [service(WRITE), service(READ)]]],
])("an overwrite %s has the guard: %s", async ([, isGuarded, calls]) => {
  expect((await attempt(mariadb("read-committed"), calls)).guard !== null).toBe(isGuarded);
});

test("the guard's refusal is a conflict, so that the transaction runs again", async () => {
  const { guard } = await attempt(postgres(), [WEAK, service(READ), service(WRITE)]);
  expect(() => guard?.waiting.results([])).toThrow(expect.objectContaining(CONFLICT));
});

test.for([
  ["read-committed", "read committed", "read committed"],
  ["repeatable-read", "serializable", "read committed"],
  ["locking-reads", "serializable", "serializable"],
  ["serializable", "serializable", "serializable"],
] as const)("MariaDB's participant at %s runs at %s, and a service gets at least %s", ([isolation, usual, least]) => {
  const server = mariadb(isolation);
  expect([server.levelFor(), server.levelFor("read uncommitted"), server.levelFor("repeatable read")]).toEqual([
    usual,
    least,
    "serializable",
  ]);
});
