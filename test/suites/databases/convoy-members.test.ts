/** What a member of a convoy, or a branch, can leave in its session: the next one does not see it, or the convoy is refused. */

import { Client } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { SqlDatabase, type SqlDatabaseOptions } from "../../../participant/resources/sql-common/database.ts";
import { statement } from "../../../participant/resources/sql-common/server.ts";
import { unpackResults } from "../../../runtime/base/values/index.ts";
import { isMissing, type DatabaseServer } from "../../support/database-servers.ts";
import { schemas } from "./bursts/schemas.ts";
import { onEmptyServer } from "./empty-server.ts";
import { callOf, closing, newOwner, participantAt, sqlOperation } from "./sql-parts.ts";

const NEW_ITEM = "INSERT INTO item (txn) VALUES (1)";
const refusedFor = (why: string) => expect.stringMatching(`^The convoy was refused: .*${why}`) as unknown;

/** A participant with one session for branches. Its functions return each statement's values, or why the vote was no. */
function participantOn(url: string, changed: Partial<SqlDatabaseOptions> = {}) {
  const database = closing(new SqlDatabase(participantAt(url, { connections: 1, ...changed }).options));
  let firstScan: Promise<unknown> | undefined;
  const vote = async (texts: readonly string[], more = {}): Promise<string[] | string> => {
    await (firstScan ??= database.prepared());
    const id = newOwner();
    const answer = await database.execute(callOf(id, texts, "prepare", more));
    await database.end(id, "abort");
    if (!("result" in answer)) return "detail" in answer ? answer.detail : expect.unreachable();
    return unpackResults(answer.result).map(({ rows }) => rows.flat().map(String).join(" "));
  };
  const convoy = (...members: readonly (readonly string[])[]) =>
    vote(members.flat(), { convoy: members.map(({ length }) => length) });
  return { database, vote, convoy, alone: (...texts: readonly string[]) => vote(texts) };
}

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let server: DatabaseServer;
  onEmptyServer("postgres", async (empty) => {
    server = empty;
    await server.create("shop", ...schemas.postgres);
  });
  const sql = async (...texts: readonly string[]) => (await server.sql("shop", ...texts)).flat();
  const participant = (changed = {}) => participantOn(server.urlOf("shop"), changed);
  const LAST_ITEM = "SELECT last_item()";
  const notify = (payload: string) => [`SELECT 1 FROM nemcon_notify.pg_notify('work', '${payload}')`];

  test("only queries and changes of rows run in a convoy, and each member gets the results of its own", async () => {
    const { convoy, vote } = participant();
    const merge = "MERGE INTO item USING (SELECT) one ON false WHEN MATCHED THEN DELETE";
    const writes = [NEW_ITEM, "UPDATE item SET txn = 2 RETURNING txn", "DELETE FROM item RETURNING 3", merge];
    const results = await convoy(["SELECT 1"], writes, [], ["WITH one AS (SELECT 4) TABLE one", "VALUES (5)"]);
    expect(results).toEqual(["1", "", "2", "3", "", "4", "5"]);
    expect(await convoy(["SELECT 1"], ["LOCK item"])).toEqual(refusedFor("LOCK"));
    const operations = [sqlOperation("SELECT 1", { native: "query" })];
    expect(await vote([], { convoy: [1], operations })).toEqual(refusedFor("SELECT"));
  });

  test("a member sees the last value of a sequence only if it has drawn that value", async () => {
    const { convoy } = participant();
    expect(await convoy([NEW_ITEM, LAST_ITEM], [LAST_ITEM])).toEqual(["", "1", "-1"]);
  });

  test("a branch sees no value of a sequence that an earlier one has drawn, whether that one has failed or not", async () => {
    const { alone } = participant();
    for (const ending of ["SELECT 1", "SELECT refuse()"]) {
      await alone(NEW_ITEM, ending);
      expect(await alone(LAST_ITEM)).toEqual(["-1"]);
    }
  });

  test("a sequence with a cache keeps its reserved numbers, unless a first statement asks for the last value", async () => {
    const { alone, convoy } = participant();
    const NEXT = "SELECT nextval('cached')";
    await sql("CREATE SEQUENCE cached CACHE 1000");
    onTestFinished(async () => void (await sql("DROP SEQUENCE cached")));
    expect([await alone(NEXT), await convoy([NEXT], [NEXT, "SELECT lastval()"])]).toEqual([["1"], ["2", "3", "3"]]);
    expect(await convoy([NEXT], ["SELECT lastval()"])).toContain("not yet defined");
    await alone(NEXT);
    expect(await alone("SELECT CURRVAL('cached')")).toContain("not yet defined");
  });

  test("a sequence that gets a cache while the participant runs keeps its reserved numbers too", async () => {
    const { database, alone } = participant();
    await alone("SELECT 1");
    await sql("CREATE SEQUENCE cached CACHE 1000");
    onTestFinished(async () => void (await sql("DROP SEQUENCE cached")));
    const next = async () => Number(await alone("SELECT nextval('cached')"));
    const step = async () => {
      await database.prepared();
      const first = await next();
      return (await next()) - first;
    };
    await expect.poll(step).toBe(1);
  });

  test("a branch whose first statement locks a table reads what was committed while it waited", async () => {
    const { alone } = participant({ isolation: "repeatable-read" });
    await alone("SELECT 1");
    const writer = await new Client(server.urlOf("shop")).connect();
    onTestFinished(() => writer.end());
    await writer.query("BEGIN; UPDATE account SET balance = 7 WHERE id = 1");
    const vote = alone("LOCK account", "SELECT balance FROM account WHERE id = 1");
    await expect.poll(() => sql("SELECT 1 FROM pg_locks WHERE NOT granted"), { interval: 5 }).toEqual(["1"]);
    await writer.query("COMMIT");
    expect(await vote).toEqual(["", "7"]);
  });

  test("a convoy is refused if a member leaves a cursor open", async () => {
    const { convoy } = participant();
    expect(await convoy(["SELECT open_list(1)"], ["SELECT next_of_list()"])).toEqual(refusedFor("cursor list"));
  });

  test("a convoy is refused if its notifications are equal, and only then, whatever role a member takes", async () => {
    const { convoy } = participant();
    const otherRole = "SELECT set_config('role', 'pg_monitor', true)";
    expect(await convoy(notify("a"), [...notify("b"), otherRole])).toEqual(["1", "1", "pg_monitor"]);
    expect(await convoy(notify("a"), notify("a"))).toEqual(refusedFor("equal notifications"));
  });

  test("a participant that can't read the notifications refuses each convoy that has recorded one", async () => {
    await participant().alone("SELECT 1");
    await sql(
      "DROP ROLE IF EXISTS guest",
      "CREATE ROLE guest LOGIN",
      "GRANT USAGE ON SCHEMA nemcon TO guest",
      "GRANT ALL ON nemcon.marks, nemcon.nodes TO guest",
    );
    const { convoy } = participantOn(server.urlOf("shop", "guest"));
    expect(await convoy(["SELECT 1"], ["SELECT 2"])).toEqual(["1", "2"]);
    expect(await convoy(notify("a"), notify("a"))).toEqual(refusedFor("equal notifications"));
  });

  test("a convoy is refused for a deferred trigger that is newer than its snapshot", async () => {
    const { convoy } = participant({ isolation: "repeatable-read" });
    await convoy(["SELECT 1"], ["SELECT 2"]);
    const migration = await new Client(server.urlOf("shop")).connect();
    onTestFinished(async () => {
      await migration.end();
      await sql("DROP TRIGGER IF EXISTS rule ON ledger");
    });
    await migration.query(
      "BEGIN; CREATE CONSTRAINT TRIGGER rule AFTER INSERT ON ledger INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced()",
    );
    const vote = convoy(["INSERT INTO ledger VALUES (1, 1, 5)"], ["INSERT INTO ledger VALUES (2, 1, -5)"]);
    await expect.poll(() => sql("SELECT 1 FROM pg_locks WHERE NOT granted"), { interval: 5 }).toEqual(["1"]);
    await migration.query("COMMIT");
    expect([await vote, await server.prepared()]).toEqual([refusedFor("ledger has a deferrable"), []]);
  });

  test("a convoy that fails after its prepare, or in it, leaves no prepared transaction", async () => {
    const made = participantAt(server.urlOf("shop"));
    const convoy = { ...made.server.convoy, lateObstacles: statement("SELECT refuse()") };
    const failing = participant({ owner: made.owner, server: { ...made.server, convoy } });
    expect(await failing.convoy([NEW_ITEM], [NEW_ITEM])).toContain("refused (P0001)");
    expect(await server.prepared()).toEqual([]);
    expect(await failing.convoy([NEW_ITEM], ["SELECT pg_notify('work', '')"])).toContain("cannot PREPARE");
    expect([await failing.alone("SELECT 1"), await server.prepared()]).toEqual([["1"], []]);
  });
});

for (const kind of ["mariadb", "mysql"] as const)
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    onEmptyServer(kind, async (empty) => {
      server = empty;
      await server.create(
        "shop",
        ...schemas[kind],
        "CREATE FUNCTION last_id() RETURNS INT DETERMINISTIC RETURN LAST_INSERT_ID()",
        "CREATE ROLE IF NOT EXISTS clerk",
        "GRANT clerk TO CURRENT_USER",
        "CREATE FUNCTION promote() RETURNS INT DETERMINISTIC SQL SECURITY INVOKER BEGIN SET ROLE clerk; RETURN 1; END",
      );
    });
    const participant = () => participantOn(server.urlOf("shop"));
    const THREE_ROWS = "SELECT 1 UNION SELECT 2 UNION SELECT 3";
    const LAST = "SELECT last_counts(), LAST_INSERT_ID()";

    test.each([NEW_ITEM, "REPLACE INTO item (txn) VALUES (1)", "SELECT 1 FROM DUAL WHERE last_insert_id(7) = 0"])(
      "a member's function does not see the id of an earlier member's %s",
      async (text) => {
        const { convoy } = participant();
        expect(await convoy([text, "SELECT 1"], ["SELECT last_id()"])).toEqual(["", "1", "0"]);
      },
    );

    test("a member's function does not see the id of the member before it, whatever the first one has done", async () => {
      const { convoy } = participant();
      expect(await convoy(["SELECT 1"], [NEW_ITEM], ["SELECT last_id()"])).toEqual(["1", "", "0"]);
    });

    test("a member's function gets no counts of rows from an earlier member", async () => {
      const { convoy } = participant();
      const run = () => convoy([THREE_ROWS], [LAST], [THREE_ROWS, "SELECT FOUND_ROWS()"], [LAST]);
      const alone = ["1 2 3", "0 0 0", "1 2 3", "3", "0 0 0"];
      // MariaDB's counts are cleared only after a first convoy has needed that.
      expect([await run(), await run()]).toEqual([kind === "mysql" ? alone : refusedFor("count of rows"), alone]);
    });

    test("a branch sees neither the counts nor the inserted id of the one before it", async () => {
      const { alone } = participant();
      expect(await alone(LAST)).toEqual(["0 0 0"]);
      await alone(NEW_ITEM, THREE_ROWS);
      expect(await alone(LAST)).toEqual(["0 0 0"]);
    });

    test("a branch does not inherit the role that a function has set", async () => {
      const { alone } = participant();
      const before = await alone("SELECT CURRENT_ROLE()");
      expect(await alone("SELECT promote()", "SELECT CURRENT_ROLE()")).toEqual(["1", expect.stringContaining("clerk")]);
      expect(await alone("SELECT CURRENT_ROLE()")).toEqual(before);
    });

    test.each([
      ["a setting, in a function", "SELECT use_zone()", "a setting"],
      ["a setting, in a trigger", "INSERT INTO note VALUES (1, 'set', '')", "a setting"],
      ["a variable, in an expression", "SELECT sign_in(7)", "@tenant"],
      ["a role", "SELECT promote()", kind === "mysql" ? "a role" : "a setting"],
      ...(kind === "mysql"
        ? []
        : [
            ["a temporary table", "SELECT basket_total(1)", "a temporary table"],
            ["a sequence's last value", "SELECT LASTVAL(numbers)", "SELECT"],
            ["a sequence's previous value", "SELECT PREVIOUS VALUE FOR numbers", "SELECT"],
            ["a sequence's last value, in a function", "SELECT last_number()", "a sequence"],
          ]),
    ])("a convoy is refused if a member uses %s, and the next one is not", async (_, text, why) => {
      const { convoy } = participant();
      // From here on no convoy is refused for counts of rows.
      await convoy([LAST], [LAST]);
      expect(await convoy(["SELECT ''"], [text], ["SELECT 1"])).toEqual(refusedFor(why));
      const draw = kind === "mysql" ? "SELECT 1" : "SELECT sign(NEXTVAL(numbers))";
      expect(await convoy([draw], ["SELECT '', 2 FROM account LIMIT 1"])).toEqual(["1", " 2"]);
    });

    test("a member that fails ends the convoy with its own error, and the session serves the next one", async () => {
      const { convoy } = participant();
      expect(await convoy(["SELECT refuse()"], [NEW_ITEM])).toContain("45000");
      expect(await convoy([NEW_ITEM], ["SELECT refuse()"])).toContain("45000");
      expect(await convoy(["SELECT count(*) FROM item"], ["SELECT 2"])).toEqual(["0", "2"]);
    });
  });
