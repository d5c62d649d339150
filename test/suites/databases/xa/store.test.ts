/** What the participant's store of tickets answers in each state of a ticket's row, on a real MySQL. */

import { readFileSync } from "node:fs";
import { createConnection, type SqlError } from "mariadb";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { hiddenReadsIn } from "../../../../participant/resources/mariadb/hidden-reads.ts";
import { quotedName } from "../../../../participant/resources/mariadb/quoting.ts";
import { partName } from "../../../../participant/resources/mariadb/ticket-script.ts";
import { MysqlTickets } from "../../../../participant/resources/mariadb/tickets.ts";
import {
  ServerRefusal,
  statement,
  type RunStatements,
  type SqlServerOptions,
} from "../../../../participant/resources/sql-common/server.ts";
import { hashOfTicket } from "../../../../runtime/base/values/index.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { xaHolder } from "../../../support/xa-holder.ts";
import { until } from "../../../support/databases/cluster.ts";
import { sharedServer } from "../../../support/enlist/servers.ts";
import { STOCK, TAKE } from "../../../support/databases/xa-site.ts";

const [OWNER, EARLIER] = ["o".repeat(22), "e".repeat(22)];
const ID = "t/1";
const NAME = partName(OWNER, ID);
const TABLES = [
  ...STOCK,
  "CREATE TABLE nemcon_marks (owner char(22), id varchar(100), PRIMARY KEY (owner, id))",
  "CREATE TABLE nemcon_nodes (owner char(22), participant text)",
];

describe.skipIf(isMissing("mysql"))("on MySQL", () => {
  const server = sharedServer("mysql");

  async function opened(database: string, ...setUp: string[]) {
    await server().create(database, ...TABLES, ...setUp);
    const own = await createConnection(server().urlOf(database).replace(/^\w+/, "mariadb"));
    const db = await xaHolder(server().urlOf(database));
    onTestFinished(async () => {
      for (const each of [() => own.destroy(), db.close]) each();
      for (const name of await server().prepared()) await server().endByHand(database, name, "ROLLBACK");
      await server().sql("", `DROP DATABASE ${database}`);
    });
    const sent: string[] = [];
    const run: RunStatements = async (...statements) => {
      let result: unknown[][] & { affectedRows?: number } = [];
      for (const each of statements) {
        sent.push(each.text);
        result = await own.query({ sql: each.text, rowsAsArray: true }).catch((error: SqlError) => {
          const failure = { sqlState: error.sqlState ?? "", errorNumber: error.errno };
          throw new ServerRefusal("STATEMENT_REFUSED", error.message, failure, each);
        });
      }
      const rows = Array.isArray(result) ? result.map((row) => row.map(String)) : [];
      return { rows, columns: [], rowsAffected: result.affectedRows ?? 0 };
    };
    const storeOf = (owner: string, hasParts?: boolean) =>
      new MysqlTickets({ owner, warn: () => undefined, hasParts } as unknown as SqlServerOptions, () => true);
    const store = storeOf(OWNER, true);
    await store.setUp(run);
    const give = (id = ID, by = store) => by.give(run, [{ id, hash: hashOfTicket(id) }]);
    await give();
    const look = async () => (await store.look(run, [ID]))[0]?.kind;
    const sql = (...texts: string[]) => server().sql(database, ...texts);
    /** @returns the statements that this work has sent */
    const sentBy = async (work: () => Promise<unknown>) => {
      sent.length = 0;
      await work();
      return [...sent];
    };
    return { store, storeOf, run, db, give, look, sql, sentBy, withdraw: () => store.withdraw(run, ID) };
  }

  test("a part that has lost its fence is at work until the server lists it", async () => {
    const { store, db, look } = await opened("unfenced");
    const row = await db.join(ID);
    await db.sql("DO RELEASE_ALL_LOCKS()");
    expect([await look(), store.takeProof(NAME)]).toEqual(["working", false]);
    await db.run(row.last);
    expect([await look(), store.takeProof(NAME), store.takeProof(NAME)]).toEqual(["prepared", true, false]);
  });

  test("a ticket is withdrawn only when no part holds its row, and stays so", async () => {
    const { store, db, look, withdraw, sentBy } = await opened("withdrawn");
    const row = await db.join(ID);
    // The server lists a statement for a moment after its answer, and nobody cancels this one.
    await db.sql("DO RELEASE_LOCK('other')");
    expect(await sentBy(async () => expect(await withdraw()).toBe("held"))).not.toContainEqual(
      expect.stringContaining("KILL"),
    );
    await db.run(row.last);
    await look();
    expect([await withdraw(), store.takeProof(NAME)]).toEqual(["held", false]);
    await server().endByHand("withdrawn", NAME, "ROLLBACK");
    expect([await withdraw(), await withdraw(), await look()]).toEqual(["withdrawn", "withdrawn", "rolled-back"]);
  });

  test("a ticket is gone if its part has committed, or its row or its table is missing", async () => {
    const { store, run, db, withdraw, sql } = await opened("gone");
    await db.part(ID, TAKE);
    await server().endByHand("gone", NAME, "COMMIT");
    expect([await withdraw(), await store.withdraw(run, "other/1")]).toEqual(["gone", "gone"]);
    await sql("ALTER TABLE nemcon_tickets DROP state");
    await expect(withdraw()).rejects.toThrow("state");
    await sql("DROP TABLE nemcon_tickets");
    expect(await withdraw()).toBe("gone");
  });

  test("a cancellation reads no table, and outlives a refused KILL but not a lost connection", async () => {
    const { store, run, db, withdraw, sql, sentBy } = await opened("cancelled");
    await db.join(ID);
    const slept = db.sql("SELECT SLEEP(600)");
    const isAsleep = "SELECT 1 FROM information_schema.processlist WHERE info = 'SELECT SLEEP(600)'";
    await until("it sleeps", async () => (await sql(isAsleep)).length > 0);
    const killing = (instead: RunStatements): RunStatements => {
      return (first, ...rest) => (first.text.startsWith("KILL") ? instead(first) : run(first, ...rest));
    };
    const ofNobody = killing((kill) => run({ ...kill, text: "KILL QUERY 4000000000" }));
    expect(await store.withdraw(ofNobody, ID)).toBe("held");
    const lost = killing(() => Promise.reject(new Error("The connection is lost.")));
    await expect(store.withdraw(lost, ID)).rejects.toThrow("lost");
    expect(await sentBy(withdraw)).not.toContainEqual(expect.stringContaining("nemcon_tickets"));
    expect(await slept).toEqual([["1"]]);
  });

  test("a rollback ends the ticket of an earlier journal, and leaves an own one to its branch", async () => {
    const { store, storeOf, run, give, sql } = await opened("noted");
    await give(ID, storeOf(EARLIER, true));
    const states = async () => (await sql("SELECT state FROM nemcon_tickets WHERE hash = '' ORDER BY owner")).join();
    await storeOf(OWNER).noteRollback(run, partName(EARLIER, ID));
    await store.noteRollback(run, NAME);
    expect(await states()).toBe("unused,unused");
    await store.noteRollback(run, partName(EARLIER, ID));
    expect(await states()).toBe("aborted,unused");
  });

  test("without the setting the store declines, and sends nothing", async () => {
    const { storeOf, run, give, sentBy } = await opened("unoffered");
    const store = storeOf(OWNER);
    const sent = await sentBy(async () => {
      await store.tidy(run);
      expect([await give("u/1", store), await store.ids(run), store.canBeJoined]).toEqual(["declined", null, false]);
    });
    expect(sent).toEqual([]);
  });

  test("a part checks for writes that can't be undone only on a server that has such a table", async () => {
    const { storeOf, db, give, sql } = await opened("safe");
    expect((await db.read(ID))?.last).toMatch(/^XA END/);
    await server().create("unsafe", "CREATE TABLE audit (n int) ENGINE = MyISAM");
    onTestFinished(async () => void (await server().sql("", "DROP DATABASE unsafe")));
    await give("u/1", storeOf(OWNER, true));
    await expect(db.part("u/1", "INSERT INTO unsafe.audit VALUES (1)")).rejects.toThrow("not InnoDB");
    expect(await sql("XA RECOVER")).toEqual([]);
  });

  test("a ticket costs one statement, and a look at the engines and the stored code every two seconds", async () => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const { give, sentBy } = await opened("cheap");
    clock.mockReturnValue(2_000);
    expect(await sentBy(() => give("u/1"))).toHaveLength(1);
    clock.mockReturnValue(2_001);
    expect(await sentBy(() => give("v/1"))).toHaveLength(5);
    expect(await sentBy(() => expect(give("v/1")).rejects.toThrow("Duplicate"))).toHaveLength(1);
  });

  test("a ticket names what hides reads, and the ticket of a rerun has its part lock them", async () => {
    const { store, run, db } = await opened(
      "hidden",
      "CREATE VIEW `Free Stock` AS SELECT sum(free) AS n FROM stock",
      "CREATE FUNCTION pure(a text) RETURNS text DETERMINISTIC RETURN REPLACE(a, '-', '')",
      "CREATE FUNCTION counts() RETURNS int READS SQL DATA RETURN (SELECT count(*) FROM stock)",
      "CREATE FUNCTION wraps() RETURNS int READS SQL DATA RETURN COUNTS()",
      "CREATE FUNCTION takes() RETURNS int DETERMINISTIC BEGIN UPDATE stock SET free = 1; RETURN 1; END",
      "CREATE FUNCTION wipes() RETURNS int DETERMINISTIC BEGIN DELETE FROM log; RETURN 1; END",
      "CREATE PROCEDURE lists() TABLE stock",
      "CREATE PROCEDURE clears() BEGIN UPDATE stock SET id = id; SELECT 1; END",
      ...["audited", "checked", "chained", "log"].map((table) => `CREATE TABLE ${table} (n int)`),
      "CREATE TRIGGER a AFTER INSERT ON audited FOR EACH ROW INSERT INTO log VALUES (pure(NEW.n))",
      "CREATE TRIGGER b BEFORE INSERT ON checked FOR EACH ROW SET NEW.n = wraps()",
      "CREATE TRIGGER c AFTER INSERT ON chained FOR EACH ROW INSERT INTO checked VALUES (1)",
    );
    await server().create("reports", "CREATE VIEW one AS SELECT 1");
    onTestFinished(async () => void (await server().sql("", "DROP DATABASE reports")));
    const hidden = (await hiddenReadsIn(run)) ?? [];
    expect(hidden).toEqual(expect.arrayContaining(["read free stock", "read lists", "read reports"]));
    expect(hidden.filter((line) => ["read hidden", "read clears"].includes(line) || !line.startsWith("read "))).toEqual(
      ["call counts", "call json_table", "call takes", "call wipes", "call wraps", "write chained", "write checked"],
    );
    expect((await db.read(ID))?.unsafe_tables).toContain("call wraps\nread ");
    const level = `SELECT isolation_level FROM performance_schema.events_transactions_current
      WHERE thread_id = PS_CURRENT_THREAD_ID()`;
    for (const [id, ofPool, ofPart] of [
      ["u/1", "REPEATABLE READ", "SERIALIZABLE"],
      ["v/1", "READ COMMITTED", "READ COMMITTED"],
    ] as const) {
      await store.give(run, [{ id, hash: hashOfTicket(id), locksReads: true }]);
      await db.sql(`SET SESSION TRANSACTION ISOLATION LEVEL ${ofPool}`);
      const row = await db.join(id);
      expect([row.unsafe_tables, await db.sql(level)]).toEqual(["level serializable", [[ofPart]]]);
      await db.run(row.abandon);
    }
  });

  test("another database counts as a hidden read until the participant may see its stored code", async () => {
    const { sql } = await opened("seeing");
    await server().create("Ledger", "CREATE TABLE entry (n int)");
    onTestFinished(async () => void (await server().sql("", "DROP DATABASE Ledger", "DROP USER seeing")));
    await sql("CREATE USER seeing", "GRANT ALL ON seeing.* TO seeing", "GRANT SELECT ON Ledger.* TO seeing");
    const hidden = async () => {
      const own = await createConnection(server().urlOf("seeing", "seeing").replace(/^\w+/, "mariadb"));
      const run: RunStatements = async ({ text }) => {
        return { rows: await own.query({ sql: text, rowsAsArray: true }), columns: [], rowsAffected: 0 };
      };
      return hiddenReadsIn(run).finally(() => own.destroy());
    };
    expect(await hidden()).toContain("read ledger");
    await sql("GRANT TRIGGER, EXECUTE ON Ledger.* TO seeing");
    expect(await hidden()).not.toContain("read ledger");
  });

  test.for([
    ["2024_saldo", true],
    ["a`b", true],
    ["ΠΟΣΟΣ", true],
    ["saldó", true],
    ["余额", false],
  ] as const)("whether a view named %s makes all parts lock their reads: %s", async ([view, locks]) => {
    const { db } = await opened("odd", `CREATE VIEW ${quotedName(view)} AS SELECT 1`);
    expect((await db.read(ID))?.unsafe_tables === "level serializable").toBe(locks);
  });

  test("no ticket waits for the parts of others, wherever a page of the table ends", async () => {
    const { store, run, db, give, sql } = await opened("apart");
    const ids = Array.from({ length: 200 }, (_, at) => `t${1_000 + at}${"x".repeat(at % 40)}/1`);
    const [open, late] = [0, 1].map((rest) => ids.filter((_, at) => at % 2 === rest));
    for (const id of open!) await give(id);
    for (const id of open!) await db.part(id);
    await run(statement("SET innodb_lock_wait_timeout = 1"));
    for (const id of [...late!, ...open!.map((each) => each.replace(/1$/, "2"))]) await give(id);
    await db.sql("SET innodb_lock_wait_timeout = 1");
    for (const id of late!) await db.part(id);
    expect([(await sql("XA RECOVER")).length, (await store.ids(run))?.length]).toEqual([200, 301]);
  });

  test("a part writes its statements into the binary log only once", async () => {
    const { db, give, sql } = await opened("logged");
    const logged = async () => (await sql("SHOW BINARY LOGS")).reduce((sum, [, bytes]) => sum + Number(bytes), 0);
    const sizes = [];
    // Other tests may write to this server meanwhile.
    for (const id of ["u/1", "v/1", "w/1"]) {
      const before = await logged();
      await give(id);
      await db.part(id);
      sizes.push((await logged()) - before);
    }
    expect(Math.min(...sizes)).toBeLessThan(6_000);
  });

  test("a ticket that is given back loses both its rows, unless it has been used", async () => {
    const { store, run, db, give, sql } = await opened("returned");
    await give("u/1");
    await db.run((await db.join("u/1")).abandon);
    expect([await store.release(run, ID), await store.release(run, "u/1")]).toEqual([true, false]);
    expect(await sql("SELECT id FROM nemcon_tickets ORDER BY id")).toEqual([["u/1\t"], ["u/1"]]);
  });

  test.for([1, 2])("a ticket that was left in a table of version %i is listed, ended and deleted", async (version) => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const fixture = readFileSync(
      new URL(`../../../released/data/mysql-tickets/${version}.sql`, import.meta.url),
      "utf8",
    );
    const oneRow = `INSERT INTO nemcon_tickets VALUES ('${OWNER}', 'stored/1', 'hash', 'joined', 'DO 1', 'DO 2', 'DO 3', 'DO 4', '')`;
    const { store, run, sql } = await opened(
      "inherited",
      ...fixture.trim().split("\n"),
      ...(version === 1 ? [oneRow] : []),
    );
    expect([(await store.ids(run))?.toSorted(), await store.withdraw(run, "stored/1")]).toEqual([
      ["stored/1", ID],
      "withdrawn",
    ]);
    await store.tidy(run);
    clock.mockReturnValue(60_000);
    await store.tidy(run);
    expect(await sql("SELECT id FROM nemcon_tickets ORDER BY id")).toEqual([[`${ID}\t`], [ID]]);
  });

  test("ended rows are deleted after a minute, in statements of a bounded size", async () => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const { store, run, sql, sentBy } = await opened("many");
    const ids = Array.from({ length: 300 }, (_, at) => `t${at}/1`);
    await store.give(
      run,
      ids.map((id) => ({ id, hash: hashOfTicket(id) })),
    );
    await sql("UPDATE nemcon_tickets SET state = 'aborted' WHERE hash = ''");
    const deletions = async () => (await sentBy(() => store.tidy(run))).filter((text) => text.startsWith("DELETE"));
    expect(await deletions()).toEqual([]);
    clock.mockReturnValue(60_000);
    expect((await deletions()).map((text) => text.split("UNION ALL").length)).toEqual([500, 102]);
    expect(await sql("TABLE nemcon_tickets")).toEqual([]);
  });
});
