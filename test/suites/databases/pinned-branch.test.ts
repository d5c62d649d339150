/** MariaDB's online schema changes can lose the rows of a prepared branch that has no session (protocols §A.14). */

import { createConnection } from "mariadb";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { findingsIn } from "../../../participant/resources/mariadb/inspect.ts";
import { freshDirectory, nemconAlone } from "../../cli/nemcon.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { add, ADD, ExternalCluster, until } from "../../support/databases/cluster.ts";

/** The server frees a session's variables after its metadata locks, and before InnoDB takes its branch over. */
const SLOW_DISCONNECT = `CREATE PROCEDURE slow_disconnect() BEGIN
  SET @text = (SELECT CONCAT('SET ', GROUP_CONCAT('@v', seq, '=1')) FROM seq_1_to_90000); EXECUTE IMMEDIATE @text; END`;

test.each([
  ["11.8.9-MariaDB", "UTF8_IS_UTF8MB3", "UTF8_IS_UTF8MB3,LOCK_ALTER_TABLE_COPY"],
  ["11.2.0-MariaDB", "", "LOCK_ALTER_TABLE_COPY"],
  ["11.8.9-MariaDB", "UTF8_IS_UTF8MB3,LOCK_ALTER_TABLE_COPY", undefined],
  ["11.1.6-MariaDB", "", undefined],
  ["26.7.0", "", undefined],
])("version %s with the old_mode '%s' is told to set it to %s", (version, mode, wanted) => {
  const said = JSON.stringify(findingsIn({ version, old_mode: mode }));
  expect(/SET GLOBAL old_mode = '(.*?)'/.exec(said)?.[1]).toBe(wanted);
});

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  let server: DatabaseServer;
  beforeAll(async () => {
    server = await startServer("mariadb", {
      "general-log": 1,
      "log-output": "TABLE",
    });
    const users = "with_process, without_process";
    await server.sql(
      "",
      `CREATE USER ${users}`,
      `GRANT ALL ON \`bank%\`.* TO ${users}`,
      "GRANT PROCESS ON *.* TO with_process",
    );
  });
  afterAll(() => server.close());

  test("a branch in doubt keeps its session in use until another branch needs the connection", async () => {
    const cluster = await ExternalCluster.start();
    const bank = await cluster.bank(server, "a", { connections: "1" });
    const { decide } = await cluster.inDoubt([add("a", 5)]);
    await server.sql("", "TRUNCATE mysql.general_log");
    const pings = "SELECT 1 FROM mysql.general_log WHERE argument = 'SELECT 1'";
    await until("the session was used twice", async () => (await bank.sql(pings)).length >= 2);
    await expect(bank.sql("LOCK TABLES account WRITE NOWAIT")).rejects.toThrow("Lock wait timeout");
    expect(await cluster.client.submit({ branches: [add("a", 1, 2)] })).toMatchObject({ kind: "committed" });
    await decide("yes");
    expect(await bank.balances()).toEqual([105, 101]);
  });

  test("a participant whose user lacks PROCESS runs no statement, and names the grant", async () => {
    const cluster = await ExternalCluster.start();
    await server.create("bank_blind");
    await cluster.serve("a", { database: server.urlOf("bank_blind", "without_process") });
    await expect(cluster.rows("a", "SELECT 1")).rejects.toThrow("GRANT PROCESS ON *.* TO 'without_process'");
  });

  test("nemcon serve ends at its start if the user lacks PROCESS", async () => {
    await server.create("bank_unserved");
    const flags = ["--listen", "127.0.0.1:0", "--directory", freshDirectory()];
    const { code, stderr } = await nemconAlone([
      "serve",
      `a=${server.urlOf("bank_unserved", "without_process")}`,
      ...flags,
    ]);
    expect([code, stderr]).toEqual([78, expect.stringMatching(/DATABASE_UNUSABLE.*GRANT PROCESS ON/)]);
  });

  test("a write to a table that can't roll back is refused before it runs, also by a trigger", async () => {
    const cluster = await ExternalCluster.start();
    const bank = await cluster.bank(server, "a");
    await bank.sql(
      "CREATE TABLE Legacy (n INT) ENGINE = MyISAM",
      "CREATE TABLE audited (n INT)",
      "CREATE TRIGGER audit AFTER INSERT ON audited FOR EACH ROW BEGIN INSERT IGNORE INTO `Legacy` VALUES (1); END",
    );
    const submit = (sql: string) => cluster.client.submit({ branches: [{ participant: "a", operations: [{ sql }] }] });
    for (const table of ["Legacy", "audited"])
      expect(await submit(`INSERT INTO ${table} VALUES (1)`)).toMatchObject({
        reason: "STATEMENT_REFUSED",
        detail: expect.stringContaining("ALTER TABLE `Legacy` ENGINE = InnoDB") as string,
      });
    expect([await bank.sql("SELECT n FROM Legacy"), (await submit("SELECT n FROM Legacy")).kind]).toEqual([
      [],
      "committed",
    ]);
    await bank.sql("ALTER TABLE `Legacy` ENGINE = InnoDB");
    expect((await submit("INSERT INTO audited VALUES (1)")).kind).toBe("committed");
  });

  test("such a write is refused also behind a view, a procedure or a function, or one that can't be read", async () => {
    const cluster = await ExternalCluster.start();
    const routines = [
      "PROCEDURE note() INSERT INTO legacy VALUES (1)",
      "PROCEDURE outer_note() BEGIN DO 1; CALL `Note`; END",
      "FUNCTION noted() RETURNS INT BEGIN UPDATE plain, legacy l SET l.n = 1; RETURN 1; END",
      "PROCEDURE dynamic() EXECUTE IMMEDIATE CONCAT('DELETE FROM leg', 'acy')",
      "PROCEDURE copy() BEGIN /* UPDATE legacy */ INSERT INTO plain SELECT n FROM legacy FOR UPDATE; END",
    ];
    await server.create(
      "bank_routines",
      "CREATE TABLE legacy (n INT) ENGINE = MyISAM",
      "CREATE TABLE plain (note INT)",
      "CREATE TABLE audited (n INT)",
      ...routines.map((routine) => `CREATE DEFINER = with_process ${routine}`),
      "CREATE TRIGGER audit AFTER INSERT ON audited FOR EACH ROW CALL outer_note()",
      "CREATE VIEW shown AS SELECT n FROM legacy",
      "CREATE VIEW shown_again AS SELECT n FROM shown",
      "CREATE VIEW calling AS SELECT noted() AS n",
      "CREATE PROCEDURE secret() DO 1",
      "CREATE FUNCTION declared() RETURNS INT NO SQL RETURN 1",
      "SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'",
      String.raw`CREATE DEFINER = with_process PROCEDURE ansi() BEGIN DO '\'; INSERT INTO "legacy" VALUES (1); END`,
      "SET sql_mode = 'ORACLE'",
      "CREATE DEFINER = with_process PROCEDURE oracle AS BEGIN note; END",
    );
    await cluster.serve("a", { database: server.urlOf("bank_routines", "with_process") });
    await cluster.rows("a", "SELECT 1");
    const submit = async (sql: string) => {
      const outcome = await cluster.client.submit({ branches: [{ participant: "a", operations: [{ sql }] }] });
      return outcome.kind === "aborted" ? `${outcome.reason} ${outcome.detail}` : outcome.kind;
    };
    const refused = [
      "INSERT INTO shown_again VALUES (1)",
      "INSERT INTO audited VALUES (1)",
      "CALL outer_note",
      "CALL ansi",
      "CALL oracle",
    ];
    for (const sql of [...refused, "SELECT noted()", "SELECT n FROM calling", "CALL bank_routines.dynamic()"])
      expect(await submit(sql), sql).toMatch(/^STATEMENT_REFUSED .*ALTER TABLE `legacy` ENGINE = InnoDB/);
    for (const sql of ["SELECT n FROM shown_again", "CALL copy()", "SELECT note, declared() FROM plain"])
      expect(await submit(sql), sql).toBe("committed");
    await server.sql("bank_routines", "CREATE DEFINER = with_process PROCEDURE late() CALL note()");
    expect(await submit("CALL late()")).toContain("ENGINE = InnoDB");
    expect(await submit("CALL secret()")).toContain("may not read");
    expect(await server.sql("bank_routines", "SELECT n FROM legacy")).toEqual([]);
    await server.sql("bank_routines", "ALTER TABLE legacy ENGINE = InnoDB");
    expect(await submit("CALL secret()")).toBe("committed");
  });

  test("a branch in doubt keeps even a needed connection while a schema change of another user waits for it", async () => {
    const cluster = await ExternalCluster.start();
    await server.sql("", "TRUNCATE mysql.general_log");
    const bank = await cluster.bank(server, "a", (name) => ({
      database: server.urlOf(name, "with_process"),
      connections: "1",
    }));
    const vote = Promise.withResolvers<{ vote: string }>();
    (await cluster.application("slow")).vote = () => vote.promise;
    const tx = await cluster.client.begin();
    await tx.on("a").sql(ADD, [5, 1]);
    await tx.on("slow").call("wait");
    const rebuilt = bank.sql("ALTER TABLE account FORCE");
    const state = "SELECT state FROM information_schema.processlist WHERE info LIKE 'ALTER%'";
    const waits = async () => String(await bank.sql(state)) === "Waiting for table metadata lock";
    await until("the change waits for the branch", waits);
    const outcome = tx.commit();
    const next = cluster.client.submit({ branches: [{ participant: "a", operations: [{ sql: "SELECT 2" }] }] });
    const looks =
      "SELECT 1 FROM mysql.general_log WHERE argument LIKE 'SELECT count(*) FROM information_schema.innodb_buffer%'";
    await until(
      "the participant has looked twice",
      async () => (await bank.sql(looks)).length >= 2 || !(await waits()),
    );
    const hasKept = await waits();
    vote.resolve({ vote: "yes" });
    await Promise.all([rebuilt, next]);
    expect([hasKept, (await outcome).kind, await bank.balances()]).toEqual([true, "committed", [105, 100]]);
  });

  /** Stops a participant while a schema change waits for its prepared branch, and starts it again after the decision. */
  async function restartDuring(change: string, { user = "with_process", vote = "yes", waitSeconds = 3600 } = {}) {
    const cluster = await ExternalCluster.start();
    const bank = await cluster.bank(server, "a", (name) => ({ database: server.urlOf(name, user) }));
    await bank.sql(SLOW_DISCONNECT, "CREATE INDEX spare ON account (id)");
    const voted = Promise.withResolvers<{ vote: string }>();
    (await cluster.application("slow")).vote = () => voted.promise;
    const tx = await cluster.client.begin();
    await tx.on("a").sql(ADD, [5, 1]);
    await tx.on("a").sql("INSERT INTO account VALUES (3, 7)");
    await tx.on("a").sql("CALL slow_disconnect()");
    await tx.on("slow").call("wait");
    const session = await createConnection(server.urlOf(bank.database, user));
    onTestFinished(() => session.destroy());
    await session.query(`SET innodb_lock_wait_timeout = ${waitSeconds}`);
    const changed = session.query(change).then(
      () => "done",
      () => "failed",
    );
    const state = `SELECT state FROM information_schema.processlist WHERE id = ${session.threadId}`;
    await until("the change waits", async () => String(await bank.sql(state)) === "Waiting for table metadata lock");
    const outcome = tx.commit();
    await until("the branch is prepared", () => cluster.stateOf("a", tx.id) === "in-doubt");
    await cluster.stop("a");
    voted.resolve({ vote });
    await cluster.serve("a");
    const result = { change: await changed, outcome: (await outcome).kind, balances: await bank.balances() };
    expect(await bank.sql("CHECK TABLE account")).toMatchObject([[expect.anything(), "check", "status", "OK"]]);
    return result;
  }

  test.each([
    "OPTIMIZE TABLE account",
    "/* migration 7 */ create index richest on account (balance)",
    "ALTER TABLE account MODIFY id BIGINT",
    "ALTER TABLE account FORCE",
  ])("%s loses no commit of a participant that restarts", async (change) => {
    expect(await restartDuring(change, { waitSeconds: 3 })).toMatchObject({
      outcome: "committed",
      balances: [105, 100, 7],
    });
  });

  test.each([
    "ALTER TABLE account ADD COLUMN note INT",
    "DROP INDEX spare ON account",
    "ALTER TABLE account FORCE, ALGORITHM = COPY, LOCK = SHARED",
  ])("%s reads no snapshot, and so holds no commit back", async (change) => {
    expect(await restartDuring(change)).toEqual({ change: "done", outcome: "committed", balances: [105, 100, 7] });
  });

  test("a rollback does not wait for a schema change", async () => {
    const result = await restartDuring("ALTER TABLE account FORCE", { vote: "no" });
    expect(result).toEqual({ change: "done", outcome: "aborted", balances: [100, 100] });
  });
});
