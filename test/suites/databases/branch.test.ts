/** One branch and its connection at a real PostgreSQL: what a failure, an abort or a lost connection leaves behind. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import type { DatabaseCall } from "../../../participant/resources/external/branch.ts";
import { NoAnswer, ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { ConnectionPool } from "../../../participant/resources/sql-common/pool.ts";
import { SqlBranch, type SqlBranchSetting } from "../../../participant/resources/sql-common/branch.ts";
import { statement, type DriverConnection, type SqlServer } from "../../../participant/resources/sql-common/server.ts";
import { Refusal } from "../../../participant/sql/refusal.ts";
import { levelComment } from "../../../runtime/databases/sql/index.ts";
import { unpackResults, type SqlOperation } from "../../../runtime/base/values/index.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";

const NEVER_MS = 3_600_000;
const ANY = { rows: 100, bytes: 100_000 };
const ABORTED = { reason: "CANCELLED", detail: "aborted" } as const;
const sql = (statement: string, more: Partial<SqlOperation> = {}): SqlOperation => ({
  kind: "sql",
  statement,
  parameters: [],
  expectRows: null,
  ...more,
});
const native = (statement: string) => sql(statement, { native: "query" });
const insert = (number: number) => sql(`INSERT INTO entry VALUES (${number})`);
/** The server refuses the boolean, and takes the statement in another form: with 1. */
const insertTrue = (more = {}) => sql("INSERT INTO entry VALUES (?)", { parameters: [true], ...more });
const raise = (code: string, when = "true") =>
  sql(`DO $$ BEGIN IF ${when} THEN RAISE SQLSTATE '${code}'; END IF; END $$`);
const FAIL = raise("23000");
/** No rollback undoes it, so it shows what has run. */
const COUNT = sql("SELECT nextval('runs')");
const STALE_ONCE = raise("40001", "nextval('runs') = 1");
const WAIT = sql("SELECT pg_advisory_xact_lock_shared(1)");

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let database: DatabaseServer;
  let postgres: SqlServer;
  let own: ServerConnection;
  const ask = async (text: string) => (await own.run(statement(text))).rows.flat().map(Number);
  const entries = () => ask("SELECT * FROM entry ORDER BY 1");
  const runs = async () => (await ask("SELECT nextval('runs') - 1"))[0];
  const prepared = () => postgres.prepared(own.run);
  const waits = async () => {
    await expect.poll(() => ask("SELECT 1 FROM pg_locks WHERE NOT granted"), { interval: 5 }).toEqual([1]);
  };
  const letGo = () => ask("SELECT pg_advisory_unlock_all()");

  onEmptyServer("postgres", async (empty) => {
    database = empty;
    const times = { lockWaitMs: NEVER_MS, statementMs: NEVER_MS };
    const url = database.urlOf("postgres");
    postgres = sqlServerOf({
      ...times,
      url,
      owner: "a",
      isolation: "repeatable-read",
      connections: 1,
      warn: () => undefined,
    });
    own = new ServerConnection(await postgres.connect("own"));
    await postgres.setUp(own.run);
    await own.run(statement("CREATE TABLE entry (number int)"), statement("CREATE SEQUENCE runs"));
  });
  afterAll(() => own.close());

  /** A participant with one connection for branches. `WAIT` waits until `letGo`. */
  async function participant(changed: Partial<SqlServer> = {}, more: Partial<SqlBranchSetting> = {}) {
    await ask("SELECT pg_advisory_lock(1), setval('runs', 1, false)");
    /** What went to the server; and the statements that the driver is to refuse unsent, as MariaDB's does long ones. */
    const wire = { sent: [] as string[], refused: /^$/ };
    const drivers: DriverConnection[] = [];
    const connect = async (added: Pick<DriverConnection, "reset"> = {}) => {
      const driver = Object.assign(await postgres.connect("branches"), added);
      const run = driver.run.bind(driver);
      driver.run = (statements, most) => {
        const texts = statements.map(({ text }) => text);
        if (texts.some((text) => wire.refused.test(text)))
          return Promise.reject(new Refusal("LIMIT_EXCEEDED", "unsent"));
        wire.sent.push(...texts);
        return run(statements, most);
      };
      drivers.push(driver);
      return new ServerConnection(driver);
    };
    onTestFinished(async () => {
      vi.useRealTimers();
      for (const driver of drivers) driver.close();
      await letGo();
      const left = () =>
        ask(
          "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'nemcon a' AND pid <> pg_backend_pid()",
        );
      await expect.poll(left, { interval: 5 }).toEqual([]);
      for (const name of await prepared()) await postgres.finish(own.run, name, "abort");
      await own.run(statement("DELETE FROM entry"), statement("DELETE FROM nemcon.marks"));
    });
    const pool = new ConnectionPool({ size: 1, connect, onShortage: () => undefined });
    const times = { lockWaitMs: NEVER_MS, statementMs: NEVER_MS, convoyMs: NEVER_MS };
    const ownership = { run: own.run, cannotPrepare: null };
    const setting = { ...times, server: { ...postgres, ...changed }, pool, ownership, ...more };
    const begin = (transaction: string) => {
      const branch = new SqlBranch(setting, { transaction, began: 0 } as DatabaseCall, transaction);
      const execute = (request: object, operations: readonly SqlOperation[], more = {}) =>
        branch.execute({ transaction, request, operations, ...more } as unknown as DatabaseCall);
      const work = (...operations: SqlOperation[]) => execute({ act: "work", item: 0 }, operations);
      const prepare = (...operations: SqlOperation[]) => execute({ act: "prepare", work: null }, operations);
      const commit = async (...operations: SqlOperation[]) => {
        const vote = await execute({ act: "prepare", work: null, isOnePhase: true }, operations);
        expect([vote, "isLast" in vote]).toMatchObject([{ vote: "yes" }, false]);
        return branch.end("commit");
      };
      return { branch, execute, work, prepare, commit };
    };
    return { ...begin("t"), begin, connect, pool, wire };
  }

  test("a call that fails is undone as a whole, and the calls before it stay", async () => {
    const { work, commit } = await participant();
    await work(insert(1));
    expect(await work(insert(2), FAIL)).toMatchObject({ ok: false, reason: "CONSTRAINT", usable: true });
    expect(await work({ ...insert(3), expectRows: 2 })).toMatchObject({ reason: "EXPECTATION_FAILED", usable: true });
    expect([await commit(), await entries()]).toEqual([{ did: "commit" }, [1]]);
    expect(await ask("SELECT count(*) FROM nemcon.marks WHERE id = 't'")).toEqual([1]);
  });

  test("a call that fails before it has a savepoint ends the branch, and never undoes the call before", async () => {
    const { work, wire } = await participant();
    await work(insert(1));
    wire.refused = /\(2\)/;
    expect(await work(insert(2))).toMatchObject({ ok: false, usable: false });
  });

  test("a branch can't go on after a conflict or a failure of the server, and only its first call runs again", async () => {
    const { work } = await participant();
    await work(insert(1));
    expect(await work(STALE_ONCE)).toMatchObject({ reason: "CONFLICT", usable: false });
    expect(await work(raise("53000"))).toMatchObject({ reason: "RESOURCE_FAILED", usable: false });
  });

  test("a first call with a stale snapshot runs again, in a new transaction", async () => {
    const { commit } = await participant();
    await commit(insert(1), STALE_ONCE);
    expect(await entries()).toEqual([1]);
  });

  test("a first call does not run again when its time is over", async () => {
    const { prepare } = await participant({}, { lockWaitMs: 0 });
    expect(await prepare(STALE_ONCE)).toMatchObject({ vote: "no", reason: "CONFLICT" });
  });

  test("after a rollback without an answer nothing runs again, the connection ends, and the outcome is open", async () => {
    const { branch, prepare, wire, pool } = await participant();
    const connection = await pool.use((each) => Promise.resolve(each));
    wire.refused = /^ROLLBACK$/;
    expect(await prepare(STALE_ONCE)).toMatchObject({ vote: "no", reason: "CONFLICT" });
    expect([connection.isOpen, await branch.end("abort")]).toEqual([false, null]);
  });

  test("a later call that runs again in another form has its effect once", async () => {
    const { work, commit } = await participant();
    await work(insert(2));
    await commit(insert(3), insertTrue());
    expect(await entries()).toEqual([1, 2, 3]);
  });

  test("a branch that is refused after its prepare sends nothing more on the connection that it has given back", async () => {
    const { branch, work, prepare, wire } = await participant();
    await work(insert(1));
    expect(await prepare(sql("SELECT ?::boolean", { parameters: [true], expectRows: 2 }))).toMatchObject({
      vote: "no",
    });
    expect([await branch.end("abort"), wire.sent.at(-1)]).toEqual([null, "PREPARE TRANSACTION E't'"]);
  });

  test("a caller's savepoint outlasts its call, and a rollback to it may leave no message behind", async () => {
    const { execute, work, commit } = await participant();
    await work(insert(1), sql("SAVEPOINT mine"));
    await work(insert(2));
    const back = sql("ROLLBACK TO mine");
    const ownChanges = { before: 1, after: 1 };
    expect(await execute({ act: "work" }, [back], { ownChanges })).toMatchObject({ reason: "STATEMENT_REFUSED" });
    expect(await work(back)).toMatchObject({ ok: true });
    await commit();
    expect(await entries()).toEqual([1]);
  });

  test.each([FAIL, insertTrue()])(
    "nothing comes before a statement that looks back, so a failure after it ends the branch (%#)",
    async (failing) => {
      const { work, wire } = await participant({
        translate: (operation, purpose) => ({
          ...postgres.translate(operation, purpose),
          looksBack: operation === COUNT,
        }),
      });
      expect(await work(COUNT, FAIL)).toMatchObject({ usable: true });
      wire.sent.length = 0;
      expect(await work(COUNT, insert(2), failing)).toMatchObject({ ok: false, usable: false });
      expect([wire.sent[0], wire.sent.length]).toEqual([COUNT.statement, 3]);
    },
  );

  test("a branch goes on after a statement that looks back, and may if that statement itself fails", async () => {
    const { work, wire } = await participant({
      translate: (operation, purpose) => ({
        ...postgres.translate(operation, purpose),
        looksBack: [COUNT, FAIL].includes(operation),
      }),
    });
    for (const each of [insert(1), COUNT, insert(2)]) expect(await work(each)).toMatchObject({ ok: true });
    expect(wire.sent.filter((text) => text.startsWith("RELEASE"))).toEqual([]);
    expect(await work(FAIL)).toMatchObject({ ok: false, usable: true });
  });

  test("a prepare whose connection is lost has no answer, and its outcome is open", async () => {
    const { branch, prepare } = await participant();
    await expect(prepare(sql("SELECT pg_terminate_backend(pg_backend_pid())"))).rejects.toThrow("terminat");
    expect(await branch.end("abort")).toBeNull();
  });

  test("a prepared branch frees its connection, and no later stop ends it", async () => {
    const { branch, prepare, begin } = await participant();
    await prepare(insert(1));
    expect(branch.connection).toBeNull();
    branch.stop(ABORTED);
    expect([await begin("u").commit(insert(2)), await branch.end("commit")]).toEqual([{ did: "commit" }, null]);
    expect([await prepared(), branch.stopped]).toEqual([["t"], null]);
  });

  test("a database that can't prepare votes only as the last resource, never for a convoy, and commits alone", async () => {
    const { branch, execute, prepare, begin } = await participant(
      {},
      { ownership: { run: own.run, cannotPrepare: "no" } },
    );
    const last = { act: "prepare", work: null, mayBeLast: true };
    expect(await prepare(insert(1))).toMatchObject({ reason: "CANNOT_PREPARE" });
    expect(await execute(last, [insert(2)], { convoy: [1] })).toMatchObject({ reason: "CANNOT_PREPARE" });
    expect([await execute(last, [insert(3)]), await prepared()]).toMatchObject([{ vote: "yes", isLast: true }, []]);
    branch.stop(ABORTED);
    expect(await branch.end("commit")).toEqual({ did: "commit" });
    await begin("u").commit(insert(4));
    expect(await entries()).toEqual([3, 4]);
  });

  test("an abort rolls an open branch back, and the next one on its connection commits nothing of it", async () => {
    const { branch, work, begin } = await participant();
    await work(insert(1));
    expect(await branch.end("abort")).toEqual({ did: "abort" });
    await begin("u").commit(insert(2));
    expect(await entries()).toEqual([2]);
  });

  test("a commit that fails leaves the outcome open, and its connection serves nobody else", async () => {
    const { branch, work, commit, wire, begin } = await participant();
    await work(insert(1));
    wire.refused = /^COMMIT$/;
    expect([await commit(), branch.stopped?.reason]).toEqual([null, "LIMIT_EXCEEDED"]);
    wire.refused = /^$/;
    await begin("u").commit(insert(2));
    expect(await entries()).toEqual([2]);
  });

  test("a branch that is stopped between calls is rolled back at once, and its next call gets the first reason", async () => {
    const { branch, work, prepare, begin } = await participant();
    await work(insert(1));
    branch.stop(ABORTED);
    branch.stop({ reason: "TIMEOUT", detail: "" });
    expect(await begin("u").work(insert(2))).toMatchObject({ ok: true });
    expect(await prepare()).toMatchObject({ vote: "no", ...ABORTED });
  });

  test("a branch that is stopped as it gets a connection runs nothing", async () => {
    const { branch, prepare, pool } = await participant();
    pool.giveBack(await pool.take());
    const vote = prepare(COUNT);
    branch.stop(ABORTED);
    expect([await vote, await runs(), await branch.end("abort")]).toMatchObject([ABORTED, 0, { did: "abort" }]);
  });

  test("the wait for a connection ends with a stop, and for an interactive transaction also with its time", async () => {
    const { branch, prepare, begin, pool } = await participant({}, { lockWaitMs: 0 });
    await pool.take();
    const vote = prepare(insert(1));
    expect(await begin("u").work(insert(2))).toMatchObject({ reason: "CONFLICT" });
    branch.stop(ABORTED);
    expect(await vote).toMatchObject(ABORTED);
  });

  test.each([
    ["is cancelled", {}],
    ["can't be cancelled", { cancel: () => [statement("SELECT 1 / 0")] }],
  ])("a stop ends a statement that %s", async (_, changed) => {
    const { branch, prepare } = await participant(changed);
    const vote = prepare(WAIT);
    await waits();
    branch.stop(ABORTED);
    expect(await vote).toMatchObject({ vote: "no", ...ABORTED });
  });

  test.each(["work", "prepare"] as const)(
    "a cancel that comes too late for %s fails the call, and hits no other branch",
    async (act) => {
      const cancel = Promise.withResolvers<never>();
      const all = await participant({}, { ownership: { run: () => cancel.promise, cannotPrepare: null } });
      const answer = all[act](WAIT);
      await waits();
      all.branch.stop(ABORTED);
      await letGo();
      expect(await answer).toMatchObject(ABORTED);
      const [ended, taken] = [all.branch.end("abort"), vi.fn<() => void>()];
      const next = all.pool.take().then(taken);
      await nextTurn();
      expect([taken.mock.calls, all.wire.sent.includes("ROLLBACK")]).toEqual([[], false]);
      cancel.resolve(null as never);
      await Promise.all([ended, next]);
    },
  );

  test("the participant ends a slow convoy, and a slow statement where the server has no limit", async () => {
    const { branch, execute, begin } = await participant(
      { limitsStatements: false },
      { convoyMs: 1_000, statementMs: 2_000 },
    );
    const other = begin("u");
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const after = async (ms: number, answer: Promise<unknown>) => {
      while ((await ask("SELECT 1 FROM pg_locks WHERE NOT granted")).length === 0);
      vi.advanceTimersByTime(ms);
      return answer;
    };
    expect(await after(1_002, execute({ act: "prepare" }, [WAIT], { convoy: [1] }))).toMatchObject({
      reason: "TIMEOUT",
    });
    await branch.end("abort");
    await other.work(insert(1));
    vi.advanceTimersByTime(2_000);
    expect(await other.work(insert(2))).toMatchObject({ ok: true });
    expect(await after(2_000, other.work(WAIT))).toMatchObject({ reason: "TIMEOUT" });
  });

  test("where a branch is pinned, its own session ends it, or ends after a second so that another can", async () => {
    const { branch, prepare, begin } = await participant({ pinsBranches: true });
    const [late, lost] = [begin("u"), begin("v")];
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    await prepare(insert(1));
    const ended = branch.end("commit");
    vi.advanceTimersByTime(1_000);
    expect([await ended, await entries()]).toEqual([{ did: "commit" }, [1]]);
    await late.prepare(insert(2));
    const { connection } = late.branch;
    vi.advanceTimersByTime(1_000);
    expect(connection?.isOpen).toBe(false);
    await lost.prepare(insert(3));
    await postgres.finish(own.run, "v", "abort");
    expect([await late.branch.end("commit"), await lost.branch.end("commit")]).toEqual([null, null]);
  });

  test.each([
    [{ work: null }, "voted"],
    [{ work: new Uint8Array() }, "voted-at-once"],
    [{ isOnePhase: true }, "voted"],
  ])("a vote on %j has the phase %s", async (request, phase) => {
    const { branch, execute } = await participant();
    await execute({ act: "prepare", ...request }, [insert(1)]);
    expect(branch.phase).toBe(phase);
  });

  test.each(["work", "prepare"] as const)("the lock watch sees whether a waiting call of %s will vote", async (act) => {
    const all = await participant();
    const answer = all[act](WAIT);
    await waits();
    expect(all.branch.running?.isAtOnce).toBe(act === "prepare");
    await letGo();
    await answer;
  });

  test("a native statement's error is its result, unless it comes with the vote", async () => {
    const { work, prepare } = await participant();
    expect(await work(native(FAIL.statement))).toMatchObject({ ok: true });
    expect(await prepare(native(FAIL.statement))).toMatchObject({ vote: "no" });
  });

  test("the savepoints of calls don't pile up, since each holds one of the server's locks", async () => {
    const { work } = await participant();
    for (const number of [1, 2, 3]) await work(insert(number));
    expect(await ask("SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid'")).toEqual([2]);
  });

  test("a write runs without its guard only if the server has rejected the guard's own statement", async () => {
    const failing = { statements: [statement("SELECT missing")], results: () => [] };
    const { work, commit, wire } = await participant({
      guard: () => ({ atOnce: failing, waiting: failing, write: undefined, wouldWait: () => false }),
    });
    await work(native(`${levelComment({ kind: "join", isolation: "read committed", hasGuard: true })}TABLE entry`));
    await work(insert(1));
    await work(native("UPDATE entry SET number = 2"));
    expect(wire.sent).toContain("SELECT missing");
    failing.statements = [statement("SELECT 1")];
    failing.results = () => {
      throw new Refusal("LIMIT_EXCEEDED", "too large");
    };
    expect(await work(native("UPDATE entry SET number = 3"))).toMatchObject({ reason: "LIMIT_EXCEEDED" });
    await commit(native("UPDATE entry SET number = 4 WHERE number = 2"));
    expect(await entries()).toEqual([4]);
  });

  test("a branch that is stopped while its connection opens runs nothing", async () => {
    const { branch, prepare, pool, connect } = await participant();
    vi.spyOn(pool, "take").mockImplementation(() => connect().finally(() => branch.stop(ABORTED)));
    expect([await prepare(COUNT), await runs(), await prepared()]).toMatchObject([ABORTED, 0, []]);
  });

  test("an abort ends a pinned branch as a prepared one, in the session that is known to hold it", async () => {
    const { branch, prepare } = await participant({
      pinsBranches: true,
      finish: async (run, name, decision, isPinned) => isPinned === true && postgres.finish(run, name, decision),
    });
    await prepare(insert(1));
    expect([await branch.end("abort"), await prepared()]).toEqual([{ did: "abort" }, []]);
  });

  test("a convoy whose members could affect each other votes no", async () => {
    const { execute } = await participant();
    const members = [sql("SET CONSTRAINTS ALL DEFERRED"), insert(1)];
    expect(await execute({ act: "prepare" }, members, { convoy: [1, 1] })).toMatchObject({ vote: "no" });
  });

  test("an owner's operation has the result of its last statement, and says if any of them had no lock", async () => {
    const { work } = await participant();
    const part = { ...sql("SELECT count(*) FROM entry", { forUpdate: true }), isPart: true };
    const { result } = (await work(part, sql("SELECT 2"), sql("SELECT 3"))) as { result: Uint8Array };
    expect(unpackResults(result).map(({ rows, unlocked }) => [rows, unlocked])).toEqual([
      [[[2n]], true],
      [[[3n]], undefined],
    ]);
  });

  test("a connection without an answer in time is closed, and what waited behind it is never sent", async () => {
    const { connect, wire } = await participant();
    const connection = await connect();
    const [late, next] = [connection.runAll([statement(WAIT.statement)], ANY, 1), connection.run(statement("COMMIT"))];
    await Promise.all([expect(late).rejects.toThrow(NoAnswer), expect(next).rejects.toThrow("has ended")]);
    expect(wire.sent).toEqual([WAIT.statement]);
  });

  test("what is tried out is rolled back before the next request, also if it fails; or the connection ends", async () => {
    const { connect, wire } = await participant();
    const connection = await connect();
    const tryOut = (...texts: string[]) => connection.tryOut(["BEGIN", ...texts].map((text) => statement(text)));
    const count = async () => (await connection.run(statement("SELECT count(*) FROM entry"))).rows;
    expect(await Promise.all([tryOut(insert(1).statement), count()])).toMatchObject([{ rowsAffected: 1 }, [[0n]]]);
    expect(await Promise.all([tryOut(FAIL.statement).catch(() => "failed"), count()])).toEqual(["failed", [[0n]]]);
    wire.refused = /^ROLLBACK$/;
    await expect(tryOut()).rejects.toThrow("unsent");
    expect(connection.isOpen).toBe(false);
  });

  test.each(["runAll", "tryOut"] as const)(
    "a session that %s has spoilt serves nobody else, whatever ran after",
    async (way) => {
      const { connect } = await participant();
      const connection = await connect();
      const run = (text: string) => connection[way]([postgres.translate(sql(text), "branches")], ANY, NEVER_MS);
      await run("SELECT 1");
      expect([connection.clean(), connection.isOpen]).toEqual([null, true]);
      for (const text of ["SELECT pg_advisory_lock(2)", "SELECT 1"]) await run(text);
      expect([connection.clean(), connection.isOpen]).toEqual([null, false]);
    },
  );

  test("a driver that can reset a session does so after a caller's statement, or the connection ends", async () => {
    const { connect } = await participant();
    const reset = vi
      .fn<() => Promise<void>>()
      .mockResolvedValueOnce()
      .mockRejectedValue(new Refusal("RESOURCE_FAILED", ""));
    const connection = await connect({ reset });
    const after = async (text: string) => {
      await connection.run(postgres.translate(sql(text), "branches"));
      await connection.clean();
      return [reset.mock.calls.length, connection.isOpen];
    };
    expect(await after("SELECT pg_advisory_lock(2)")).toEqual([1, true]);
    await connection.run(statement("SELECT 1"));
    expect(connection.clean()).toBeNull();
    expect(await after("SELECT 1")).toEqual([2, false]);
  });
});
