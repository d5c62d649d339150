/** The conditions, locks and settings within a participant's SQL for MariaDB, each by a direct call on one server. */

import { describe, expect, onTestFinished, test } from "vitest";
import { mariadbServer } from "../../../participant/resources/mariadb/resource.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { statement, type ConnectionUse } from "../../../participant/resources/sql-common/server.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { participantAt, sessionOf } from "./sql-parts.ts";

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let database: DatabaseServer;
  let owners = 0;
  onEmptyServer("mariadb", async (empty) => {
    database = empty;
    await database.create("copy", "CREATE TABLE visit (n INT) ENGINE = MyISAM");
    await database.create(
      "shop",
      "CREATE TABLE item (id INT PRIMARY KEY AUTO_INCREMENT, n INT)",
      "INSERT INTO item VALUES (1, 0)",
      "CREATE VIEW items AS SELECT * FROM item",
      ...["ann", "bob"].flatMap((user) => [
        `CREATE USER ${user}`,
        `GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, PROCESS ON *.* TO ${user}`,
      ]),
    );
  });

  const sql = async (...texts: string[]) => (await database.sql("shop", ...texts)).flat();

  /** Participants of one database share its tables. */
  async function participant({
    owner = String((owners += 1)).padEnd(22, "f"),
    user = "root",
    name = "shop",
    query = "",
    lockWaitMs = 1_000,
  } = {}) {
    const limits = { lockWaitMs, statementMs: 20_000, connections: 1 };
    const url = database.urlOf(name, user) + query;
    const server = mariadbServer({ ...limits, url, owner, isolation: "repeatable-read", warn: String });
    async function connect(purpose: ConnectionUse) {
      const connection = new ServerConnection(await server.connect(purpose));
      onTestFinished(() => connection.close());
      const ask = async (text: string) => (await connection.run(statement(text))).rows.flat().map(String);
      return { run: connection.run, session: connection.id, ask };
    }
    /** Prepares a branch, and rolls it back when the test ends. */
    async function prepare(id: string, work = "DO 1") {
      const [branch, xid] = [await connect("branches"), `nc1:${owner}:${id}`];
      await branch.run(...server.begin(xid), statement(work), ...server.mark(xid, id), server.prepare(xid));
      onTestFinished(async () => void (await server.finish(branch.run, xid, "abort", true)));
      return { ...branch, xid };
    }
    const own = await connect("own");
    await server.setUp(own.run);
    const marks = () => sql(`SELECT id FROM nemcon_marks WHERE owner = '${owner}' ORDER BY id`);
    return { ...own, owner, server, connect, prepare, marks };
  }

  test("nemcon's own session has its settings, whatever the session began with", async () => {
    const settings = {
      sql_mode: ["'ANSI_QUOTES'", "STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION"],
      sql_safe_updates: ["1", "0"],
      sql_big_selects: ["0", "1"],
      unique_checks: ["0", "1"],
      sql_select_limit: ["1", "18446744073709551615"],
      max_statement_time: ["100", "0"],
      autocommit: ["0", "1"],
      completion_type: ["'RELEASE'", "NO_CHAIN"],
      tx_isolation: ["'READ-UNCOMMITTED'", "READ-COMMITTED"],
      innodb_lock_wait_timeout: ["99", "1"],
      lock_wait_timeout: ["99", "1"],
      wait_timeout: ["99", "30"],
    };
    const all = Object.entries(settings);
    const command = `SET ${all.map(([name, [first]]) => `SESSION ${name} = ${first}`).join()}`;
    const { ask } = await participant({ query: `?init_command=${encodeURIComponent(command)}` });
    expect(await ask(`SELECT ${all.map(([name]) => `@@${name}`).join()}`)).toEqual(all.map(([, [, wanted]]) => wanted));
  });

  test("a branch locks what it reads, and a query writes nothing", async () => {
    const { server, prepare, connect } = await participant();
    await prepare("a", "SELECT * FROM item WHERE id = 1");
    await expect(sql("SELECT * FROM item FOR UPDATE NOWAIT")).rejects.toThrow("Lock wait");
    const { run } = await connect("queries");
    await expect(run(...server.beginQuery(), statement("DELETE FROM item"))).rejects.toThrow("READ ONLY");
  });

  test("a lock excludes only the same name in the same database", async () => {
    const [first, second, copy] = [await participant(), await participant(), await participant({ name: "copy" })];
    const { server } = first;
    expect([await server.isLocked(second.run, "a"), await server.lock(first.run, "a")]).toEqual([false, true]);
    expect([await server.isLocked(second.run, "a"), await server.lock(second.run, "a")]).toEqual([true, false]);
    expect([await server.lock(second.run, "b"), await server.lock(copy.run, "a")]).toEqual([true, true]);
  });

  test("an owner's sessions are not those of another owner or of a copy", async () => {
    const { owner, server, run, session } = await participant();
    await participant();
    await participant({ owner, name: "copy" });
    expect(await server.sessions(run)).toEqual([session]);
  });

  test("an original and its copy each list only the branch whose mark is locked in its own database", async () => {
    const original = await participant();
    const copy = await participant({ owner: original.owner, name: "copy" });
    const [own, copied] = [await original.prepare("a"), await copy.prepare("A")];
    const foreign = await (await participant()).prepare("A");
    const listed = async ({ server, run }: typeof copy) =>
      (await server.prepared(run)).filter((xid) => xid !== foreign.xid);
    expect([await listed(original), await listed(copy)]).toEqual([[own.xid], [copied.xid]]);
  });

  test("a copy leaves the branch of its original alone while the original is down", async () => {
    const owner = "down".padEnd(22, "f");
    await participant();
    await database.create(
      "dump",
      ...["marks", "nodes"].map((table) => `CREATE TABLE nemcon_${table} LIKE shop.nemcon_${table}`),
      "INSERT INTO nemcon_nodes SELECT * FROM shop.nemcon_nodes",
    );
    const xid = `nc1:${owner}:a`;
    const { ask } = await participant();
    for (const text of [`XA START '${xid}'`, "UPDATE item SET n = 1", `XA END '${xid}'`, `XA PREPARE '${xid}'`])
      await ask(text);
    onTestFinished(async () => void (await ask(`XA ROLLBACK '${xid}'`)));
    const { server, run } = await participant({ owner, name: "dump" });
    expect(await server.prepared(run)).toEqual([]);

    // A lock on the table is not taken for the lock of a branch.
    await (await participant({ name: "dump" })).ask("LOCK TABLES nemcon_marks WRITE");
    await expect(server.prepared(run)).rejects.toThrow("Lock wait");
  });

  /** Prepares a branch that has no mark in any database. */
  async function preparedWithoutMark(owner: string) {
    const { ask } = await participant();
    const xid = `nc1:${owner}:a`;
    for (const verb of ["START", "END", "PREPARE"]) await ask(`XA ${verb} '${xid}'`);
    onTestFinished(async () => void (await ask(`XA ROLLBACK '${xid}'`)));
    return xid;
  }

  test("an original without a running copy lists its branches without a look at their marks", async () => {
    await participant();
    await sql("INSERT INTO nemcon_nodes VALUES ('0', '', 0)");
    const { server, run, owner } = await participant();
    const xid = await preparedWithoutMark(owner);
    expect(await server.prepared(run)).toEqual([xid]);
  });

  test("a copy with a restored journal neither lists nor ends the original's branches of the earlier journal", async () => {
    await database.create("restored");
    const { server, run, ask } = await participant({ name: "restored" });
    await ask("REPLACE INTO nemcon_nodes VALUES ('home', '', CRC32('shop')), ('earlier', 'a', 1), ('it''s', '', 0)");
    await server.setUp(run);
    const [xid, stranger] = [await preparedWithoutMark("earlier"), await preparedWithoutMark("it''s")];
    expect(await server.prepared(run)).toEqual([stranger.replace("''", "'")]);
    const sent: string[] = [];
    const noting: typeof run = (...statements) => {
      sent.push(...statements.map(({ text }) => text));
      return run(...statements);
    };
    expect(await server.finish(noting, xid, "abort")).toBe(false);
    expect(sent.join()).not.toContain("XA ROLLBACK");
  });

  test("a user who may not create tables serves once an administrator has run the statements that it names", async () => {
    await database.create(
      "granted",
      "CREATE TABLE item (id INT)",
      "CREATE USER eve",
      "GRANT SELECT ON granted.* TO eve",
    );
    const { server } = participantAt(database.urlOf("granted", "eve"));
    let { run } = await sessionOf(server);
    const detailsOf = async (wanted: string) =>
      (await server.inspect(run)).findings.filter(({ verdict }) => verdict === wanted).map(({ detail }) => detail);
    const remedy = (await detailsOf("failed")).join(" ");
    expect(remedy).toContain("GRANT PROCESS");
    await database.sql("granted", ...(remedy.match(/(CREATE|GRANT) [^;]*/g) ?? []));
    // A session keeps the global rights with which it has begun.
    ({ run } = await sessionOf(server));
    await server.setUp(run);
    expect(await detailsOf("failed")).toEqual([]);
    for (const right of [
      "INSERT ON nemcon_marks",
      "DELETE ON nemcon_marks",
      "INSERT ON nemcon_nodes",
      "UPDATE ON nemcon_nodes",
    ]) {
      await database.sql("granted", `REVOKE ${right} FROM eve`);
      expect(await detailsOf("failed"), `without ${right}`).toHaveLength(1);
      expect(await server.takeoverRights?.(run, "stock")).toMatchObject([{ verdict: "failed" }]);
      await database.sql("granted", `GRANT ${right} TO eve`);
    }
  });

  test("two participants may set up a new database at once", async () => {
    await database.create("fresh");
    const [first, second] = [await participant({ name: "fresh" }), await participant({ name: "fresh" })];
    await first.ask("DELETE FROM nemcon_nodes");
    await first.server.setUp(async (...statements) => {
      if (statements[0]?.text.startsWith("INSERT")) await second.server.setUp(second.run);
      return first.run(...statements);
    });
    expect(await first.ask("SELECT owner FROM nemcon_nodes")).toEqual(["home"]);
  });

  test("marks are probed and deleted by owner and exact id, without a wait for prepared branches", async () => {
    const [own, other] = [await participant(), await participant()];
    for (const { server, run } of [own, other])
      await run(...["A", "a", "a", "c", "d", "e"].map((id) => server.probeMark(id)));
    await own.prepare("b");
    const absent = Array.from({ length: 100 }, (_, at) => `x${at}`);
    await own.run(...own.server.deleteMarks(["a", "c", "d", ...absent]));
    expect([await own.marks(), await other.marks()]).toEqual([
      ["A", "e"],
      ["A", "a", "c", "d", "e"],
    ]);
    await expect(own.run(own.server.probeMark("b"))).rejects.toThrow("Lock wait");
  });

  test("only the session that holds a row is named as its holder, and a cancelled waiter keeps its session", async () => {
    const { server, run, prepare, connect } = await participant({ lockWaitMs: 60_000 });
    const [holder, waiter] = [await prepare("a", "UPDATE item SET n = 1"), await connect("branches")];
    await prepare("b");
    const ended = waiter.ask("UPDATE item SET n = 2").catch(String);
    await expect
      .poll(() => server.lockWaits(run), { interval: 150 })
      .toEqual([{ waiter: waiter.session, holder: holder.session }]);
    await run(...server.cancel(waiter.session));
    expect([await ended, await waiter.ask("SELECT 1")]).toEqual([expect.stringContaining("interrupted"), ["1"]]);
    await run(...server.terminate(waiter.session));
    await expect.poll(() => server.sessions(run)).not.toContain(waiter.session);
  });

  test("a member of a convoy sees no inserted id of another, and only a caller's variable is an obstacle", async () => {
    const { server, connect } = await participant();
    const { run, ask } = await connect("branches");
    const obstacles = async () => (await run(...server.convoy.obstacles())).rows.flat();
    await run(server.convoy.beforeBegin!(), statement("DO LAST_INSERT_ID(7)"));
    await run(...server.convoy.between([{ text: "DO LAST_INSERT_ID(7)" } as never], { text: "DO 1" } as never));
    expect([await ask("SELECT LAST_INSERT_ID()"), await obstacles()]).toEqual([["0"], []]);
    await ask("SET @tenant = 1");
    expect(await obstacles()).toEqual([expect.stringContaining("@tenant")]);
  });

  test("a server that becomes read-only is noticed", async () => {
    const { server, ask } = await participant();
    expect(await ask(server.readOnly?.text ?? "")).toEqual([]);
    onTestFinished(async () => void (await sql("SET GLOBAL read_only = OFF")));
    await sql("SET GLOBAL read_only = ON");
    expect(await ask(server.readOnly?.text ?? "")).toEqual(["1"]);
  });

  test("views and the tables of other databases are not reported as tables without transactions", async () => {
    const warningsIn = async (name: string) => {
      const { server, run } = await participant({ name });
      return (await server.inspect(run)).findings.flatMap(
        ({ detail }) => /refused writes to (.*): only/.exec(detail)?.[1] ?? [],
      );
    };
    expect([await warningsIn("shop"), await warningsIn("copy")]).toEqual([[], ["visit"]]);
  });

  test("a replica needs the right to end sessions only if another user serves its service in its database", async () => {
    const { owner, server, run } = await participant({ user: "ann" });
    const other = await participant({ user: "bob" });
    await participant({ owner, user: "bob", name: "copy" });
    await sql(`INSERT INTO nemcon_nodes VALUES ('${owner}', 'stock', 1), ('${other.owner}', 'orders', 1)`);
    expect(await server.takeoverRights?.(run, "stock")).toEqual([]);
    expect(await server.takeoverRights?.(run, "orders")).toMatchObject([{ detail: expect.stringContaining("as bob") }]);
    await sql("GRANT CONNECTION ADMIN, RELOAD ON *.* TO ann", "GRANT SELECT ON shop.* TO ann");
    expect(await server.takeoverRights?.(run, "orders")).toEqual([]);
  });
});
