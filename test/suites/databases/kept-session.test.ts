/** When a prepared branch keeps its session of MariaDB, and when a commit without that session waits (protocols §A.14). */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Postponed } from "../../../participant/resources/external/resource.ts";
import { checkNoOnlineBuild, mayChangeSchema } from "../../../participant/resources/mariadb/schema-changes.ts";
import { SqlBranch } from "../../../participant/resources/sql-common/branch.ts";
import { ConnectionPool } from "../../../participant/resources/sql-common/pool.ts";
import type { RunStatements } from "../../../participant/resources/sql-common/server.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { callOf, participantAt, sessionOf } from "./sql-parts.ts";

const BLOCKED = "Waiting for table metadata lock";

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let database: DatabaseServer;
  onEmptyServer("mariadb", async (empty) => {
    database = empty;
    await database.create(
      "shop",
      "CREATE DATABASE elsewhere",
      "CREATE DATABASE `web-shop`",
      "CREATE USER with_process, without_process",
      "GRANT ALL ON shop.* TO with_process, without_process",
      "GRANT PROCESS ON *.* TO with_process",
    );
  });

  async function participant(user = "with_process", name = "shop") {
    const { options, server, owner } = participantAt(database.urlOf(name, user));
    const { run, ask } = await sessionOf(server);
    const table = `item_${owner}`;
    await server.setUp(run);
    await ask(`CREATE TABLE ${table} (id INT PRIMARY KEY, n INT)`, `INSERT INTO ${table} VALUES (0, 0)`);
    /** Not `expect.poll`, which would move virtual time. */
    async function untilState(session: number, state: string | undefined): Promise<void> {
      while ((await ask(`SELECT state FROM information_schema.processlist WHERE id = ${session}`))[0] !== state)
        await ask("DO SLEEP(0.005)");
    }
    /** Starts a statement in which `item` is this participant's table, and returns when it is in this state. */
    async function start(text: string, state: string): Promise<void> {
      const other = await sessionOf(server);
      void other.ask(text.replace("item", table)).catch(() => undefined);
      onTestFinished(async () => {
        await run(...server.terminate(other.connection.id));
        await untilState(other.connection.id, undefined);
      });
      await untilState(other.connection.id, state);
    }
    const connect = async () => (await sessionOf(server, "branches")).connection;
    const pool = new ConnectionPool({ size: 1, connect, onShortage: () => undefined });
    const ownership = { run, cannotPrepare: null };
    const call = callOf("t", [`INSERT INTO ${table} VALUES (1, 1)`]);
    const branch = new SqlBranch({ ...options, pool, ownership }, call, `nc1:${owner}:t`);
    return { server, run, ask, table, pool, ownership, branch, start, untilState, prepare: () => branch.execute(call) };
  }

  async function pinned(user?: string) {
    const made = await participant(user);
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    await made.prepare();
    const connection = made.branch.connection ?? expect.unreachable();
    onTestFinished(() => void vi.useRealTimers());
    /** Lets a second pass, and waits for the statements with which the branch decides about its session. */
    async function keepsSession(): Promise<boolean> {
      vi.advanceTimersByTime(1_000);
      await connection.runAll([], { rows: 0, bytes: 0 }, 60_000).catch(() => undefined);
      for (const _ of [1, 2, 3]) await made.ask("DO 1");
      return made.branch.connection !== null;
    }
    return { ...made, connection, keepsSession };
  }

  test("a branch keeps its session until another branch waits for the connection", async () => {
    const { keepsSession, pool, connection } = await pinned();
    expect([await keepsSession(), await keepsSession()]).toEqual([true, true]);
    const next = pool.take();
    expect([await keepsSession(), connection.isOpen, (await next).isOpen]).toEqual([false, false, true]);
  });

  test.each(["waits for it", "can't be seen", "can't be asked for"])(
    "a branch keeps a connection that is waited for if a schema change %s",
    async (how) => {
      const { keepsSession, pool, start, ownership, branch } = await pinned(
        how === "can't be seen" ? "without_process" : undefined,
      );
      if (how === "waits for it") await start("ALTER TABLE item FORCE", BLOCKED);
      if (how === "can't be asked for") ownership.run = () => Promise.reject(new Error("the connection has ended"));
      const next = pool.take();
      expect([await keepsSession(), await branch.end("commit")]).toEqual([true, { did: "commit" }]);
      await next;
    },
  );

  test("a decision that arrives while the branch is about to give its session up still uses that session", async () => {
    const { keepsSession, pool, branch, server, connection } = await pinned();
    const answer = Promise.withResolvers<boolean>();
    Object.defineProperty(server, "mayChangeSchema", { value: () => answer.promise });
    const next = pool.take();
    await keepsSession();
    const ending = branch.end("commit");
    answer.resolve(false);
    expect([await ending, (await next).id]).toEqual([{ did: "commit" }, connection.id]);
  });

  test("a branch whose session was killed frees its place in the pool", async () => {
    const { keepsSession, pool, connection, run, server } = await pinned();
    await run(...server.terminate(connection.id));
    expect(await keepsSession()).toBe(false);
    expect((await pool.take()).isOpen).toBe(true);
  });

  test("an index that is being built counts as a schema change", async () => {
    const { run, ask, table, start } = await participant();
    await ask(
      `INSERT INTO ${table} SELECT seq, 1 FROM seq_1_to_20000`,
      `ALTER TABLE ${table} ADD slow CHAR(32) AS (MD5(REPEAT(n, 200000)))`,
    );
    await start("CREATE INDEX by_slow ON item (slow)", "altering table");
    expect(await mayChangeSchema(run)).toBe(true);
  });

  /** Holds an online build at its end, where it needs the table for itself. */
  async function building(change: string, user?: string, name?: string) {
    const made = await participant(user, name);
    const { server, table, start, untilState } = made;
    const [first, second] = [await sessionOf(server), await sessionOf(server)];
    await first.ask("BEGIN", `SELECT * FROM ${table}`);
    await start(change, BLOCKED);
    // This reader gets its lock as soon as the build has begun.
    const reading = second.ask("BEGIN", `SELECT * FROM ${table}`);
    await untilState(second.connection.id, BLOCKED);
    await first.ask("COMMIT");
    await reading;
    return made;
  }

  test.each([
    ["ALTER TABLE item FORCE", "with_process"],
    ["optimize table item", "with_process"],
    ["CREATE INDEX by_n ON item (n)", "with_process"],
    ["ALTER TABLE item FORCE", "without_process"],
  ])("%s postpones a commit without the branch's session, as the user %s", async (change, user) => {
    const { server, run, branch } = await building(change, user);
    await expect(server.finish(run, branch.name, "commit")).rejects.toThrow(Postponed);
    const others = [
      await server.finish(run, branch.name, "abort"),
      await server.finish(run, branch.name, "commit", true),
    ];
    expect(others, "but no rollback, and no commit in that session").toEqual([false, false]);
  });

  test("a build is found although the server has cut its text before the verb", async () => {
    const { run } = await building(`/* ${"x".repeat(70_000)} */ ALTER TABLE item FORCE`);
    await expect(checkNoOnlineBuild(run)).rejects.toThrow(Postponed);
  });

  test("a build is found in a database whose name InnoDB writes in another way", async () => {
    const { run } = await building("ALTER TABLE item FORCE", "root", "web-shop");
    await expect(checkNoOnlineBuild(run)).rejects.toThrow(Postponed);
  });

  test("a build in a database without rights postpones nothing", async () => {
    await building("ALTER TABLE item FORCE", "root", "elsewhere");
    await expect(checkNoOnlineBuild((await participant()).run)).resolves.toBeUndefined();
  });

  test.each(["SELECT SLEEP(600), 'ALTER TABLE'", "DO SLEEP(600)"])("%s is no schema change", async (text) => {
    const { run, start } = await participant("without_process");
    await start(text, "User sleep");
    await expect(checkNoOnlineBuild(run)).resolves.toBeUndefined();
  });

  /** A prepared branch without its session, and a schema change that waits for its row locks. */
  async function waitingFor(change: string, state: string, user?: string) {
    const made = await participant(user);
    await made.prepare();
    const connection = made.branch.connection ?? expect.unreachable();
    connection.close();
    await made.untilState(connection.id, undefined);
    // InnoDB takes the branch over after the session has left the process list.
    const attached = `SELECT 1 FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = ${connection.id}`;
    while ((await database.sql("", "DO SLEEP(0.11)", attached)).length > 0);
    await made.start(change, state);
    return made;
  }
  const LOCKING_COPY = "ALTER TABLE item FORCE, ALGORITHM = COPY, LOCK = SHARED";

  test.each([
    [LOCKING_COPY, "copy to tmp table", "with_process"],
    ["ALTER TABLE item FORCE, LOCK = SHARED", "preparing for alter table", "without_process"],
  ])("%s waits for the branch before it reads, so the branch commits", async (change, state, user) => {
    const { server, run, branch } = await waitingFor(change, state, user);
    expect(await mayChangeSchema(run)).toBe(true);
    await expect.poll(() => server.finish(run, branch.name, "commit")).toBe(true);
  });

  test("a copy that waits for a parent row has read already, and so postpones a commit", async () => {
    await database.sql("shop", "CREATE TABLE child (parent INT)", "INSERT INTO child VALUES (1)");
    const { run } = await waitingFor(
      "ALTER TABLE child ADD FOREIGN KEY (parent) REFERENCES item (id)",
      "copy to tmp table",
    );
    await expect(checkNoOnlineBuild(run)).rejects.toThrow(Postponed);
  });

  test("a copy that does not wait for a row postpones a commit, and names its own session", async () => {
    const { run, ask, start } = await waitingFor(LOCKING_COPY, "copy to tmp table");
    const [copier] = await ask("SELECT id FROM information_schema.processlist WHERE state = 'copy to tmp table'");
    await start("ALTER TABLE item ADD note INT", BLOCKED);
    // Before 11.2 no copy reads a snapshot, so the wait of this one is hidden.
    const unseen: RunStatements = (...all) =>
      run(...all.map((each) => ({ ...each, text: each.text.replace("'LOCK WAIT'", "'none'") })));
    await expect(checkNoOnlineBuild(unseen)).rejects.toThrow(`Session ${copier} `);
    await expect(checkNoOnlineBuild(run), "the change behind it has built nothing").resolves.toBeUndefined();
  });
});
