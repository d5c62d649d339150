/** What can go wrong around a part on MySQL in Rails and Laravel. Each application has only one connection. */

import { setTimeout as delay } from "node:timers/promises";
import { createConnection } from "mariadb";
import { beforeEach, describe, expect, test } from "vitest";
import { ROWS, TABLES } from "../../contract/suite.ts";
import { postSteps, sendJoined } from "../../support/frameworks/joined.ts";
import {
  FRAMEWORKS,
  isFrameworkMissing,
  startApplication,
  type Additions,
  type Framework,
} from "../../support/frameworks/launch.ts";
import { shared } from "../../support/shared.ts";
import { isMissing } from "../../support/database-servers.ts";
import { until } from "../../support/databases/cluster.ts";
import { sharedCoordinator, sharedServer } from "../../support/enlist/servers.ts";

interface Setting extends Additions {
  readonly framework: Framework;
  readonly name: string;
  /** Whether double quotes enclose names, and a backslash is an ordinary character. */
  readonly isAnsi: boolean;
}

const ANSI = "ANSI_QUOTES,NO_BACKSLASH_ESCAPES";
const laravelWith = (settings: string) => ({
  "config/database.php": `<?php return ['connections' => ['own' => ${settings}]];`,
});
const SETTINGS: readonly Setting[] = [
  { framework: "rails", name: "defaults", isAnsi: false, env: { CONNECTION: '{"pool": 1}' } },
  {
    framework: "rails",
    name: "reconnects, prepared statements and ANSI modes",
    isAnsi: true,
    env: {
      SQL_MODE: ANSI,
      CONNECTION: '{"pool": 1, "reconnect": true, "prepared_statements": true, "flags": ["MULTI_STATEMENTS"]}',
    },
  },
  { framework: "laravel", name: "a persistent connection", isAnsi: false, env: { WORKERS: "1", PERSISTENT: "1" } },
  {
    framework: "laravel",
    name: "a replica, emulated prepares, unbuffered results and ANSI modes",
    isAnsi: true,
    env: { WORKERS: "1" },
    files: laravelWith(`[
      'modes' => ['${ANSI}'], 'read' => ['sticky' => false], 'write' => [],
      'options' => [PDO::ATTR_EMULATE_PREPARES => true, PDO::MYSQL_ATTR_USE_BUFFERED_QUERY => false],
    ]`),
  },
];
const SCHEMA = [
  ...Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`),
  "CREATE TABLE Legacy (n int) ENGINE = MyISAM",
  "CREATE VIEW hidden AS SELECT n FROM Legacy",
  "CREATE PROCEDURE hide() INSERT INTO Legacy VALUES (3)",
  "CREATE PROCEDURE note(n int) BEGIN INSERT INTO seen VALUES (n); SELECT n; END",
];
const WRITE = "INSERT INTO seen VALUES (1)";
const LATER_WRITE = "TRY INSERT INTO seen VALUES (2)";

describe.skipIf(isMissing("mysql") || FRAMEWORKS.some(isFrameworkMissing))("a part on MySQL", () => {
  const [server, coordinator] = [sharedServer("mysql"), sharedCoordinator()];
  const site = shared("framework-traps-mysql", async () => {
    await server().create("traps", ...SCHEMA);
    const database = server().urlOf("traps");
    const flags = { database, parts: "allowed", "times.lockWaitMs": "60000", "times.statementMs": "120000" };
    const served = await coordinator().serve("traps", flags);
    const connect = () => createConnection(`${database.replace(/^\w+/, "mariadb")}?rowsAsArray=true`);
    const [judge, rival] = await Promise.all([connect(), connect()]);
    const close = () => Promise.all([judge.end(), rival.end(), served.close()]);
    return { ...served, participant: "traps", database, judge, rival, close };
  });

  const column = async (sql: string) => (await site().judge.query<unknown[][]>(sql)).map(([value]) => Number(value));
  const seen = async () => {
    while (!site().isIdle()) await delay(1);
    return column("SELECT n FROM seen ORDER BY n");
  };
  /** @returns the session that waits for a row */
  async function waiter(): Promise<number> {
    const sql = `SELECT processlist_id FROM performance_schema.data_lock_waits
      JOIN performance_schema.threads ON thread_id = requesting_thread_id`;
    await until("the request waits for a row", async () => (await column(sql)).length > 0);
    return (await column(sql))[0]!;
  }
  async function asRival(...statements: readonly string[]): Promise<void> {
    for (const sql of statements) await site().rival.query(sql);
  }

  beforeEach(async () => {
    await asRival("ROLLBACK", ...[...Object.keys(TABLES), "Legacy"].map((table) => `DELETE FROM ${table}`), ...ROWS);
  });

  describe.for(SETTINGS)("in $framework with $name", (setting) => {
    const application = shared(`traps-mysql-${SETTINGS.indexOf(setting)}`, () =>
      startApplication(setting.framework, site().database, site().url, setting),
    );
    const joined = (...steps: readonly string[]) => sendJoined(site(), application(), steps);
    const evaluate = (code: Readonly<Record<Framework, string>>) =>
      `EVAL ${setting.framework === "rails" ? code.rails : php(code.laravel)}`;
    const php = (code: string) => String.raw`use Illuminate\Support\Facades\DB; ${code}`;

    /** Fails unless the request has left no row, and a request without a ticket commits on the same connection. */
    async function expectCleanConnection(): Promise<void> {
      const response = await postSteps(application(), ["INSERT INTO seen VALUES (7)"]);
      expect([response.status, await seen()], application().log()).toEqual([200, [7]]);
      await response.arrayBuffer();
      // A part that was left open would keep its locks.
      await asRival("UPDATE stock SET version = 1", "DELETE FROM seen");
    }

    async function expectFailure(request: ReturnType<typeof joined>, failure: RegExp): Promise<void> {
      const expected = { outcome: "aborted", status: 500, failure: expect.stringMatching(failure) };
      expect(await request, application().log()).toMatchObject(expected);
      await expectCleanConnection();
    }

    test.for([
      ["START TRANSACTION", "START"],
      ["/* */ COMMIT", "COMMIT"],
      ["/* */ ROLLBACK AND CHAIN", "ROLLBACK"],
      ["XA END 'a'", "XA"],
      ["SET autocommit = 0", "SET"],
      ["SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "SET"],
      ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "isolation level read committed"],
      ["USE mysql", "USE"],
      ["LOCK TABLES seen WRITE", "LOCK"],
      ["ALTER TABLE seen ADD m int", "ALTER"],
      ["CREATE TEMPORARY TABLE kept (n int)", "CREATE"],
      ["SELECT 1; DELETE FROM seen", "Several statements"],
      ["SELECT get_lock('a', 0)", "GET_LOCK"],
      ["DO RELEASE_LOCK ('a')", "RELEASE_LOCK"],
      ["SELECT 1 /*!80000 , RELEASE_ALL_LOCKS() */", "RELEASE_ALL_LOCKS"],
    ])("%s is refused by name, also if the handler catches that", ([sql, name]) =>
      expectFailure(joined(WRITE, `TRY ${sql}`, LATER_WRITE), new RegExp(`^INVALID_REQUEST .*${name}`)),
    );

    test.for([
      "INSERT INTO Legacy VALUES (2)",
      "INSERT LOW_PRIORITY IGNORE traps.`Legacy` SET n = 2",
      "REPLACE Legacy (n) SELECT id FROM room",
      "UPDATE IGNORE room STRAIGHT_JOIN Legacy l SET l.n = l.n + 1",
      "WITH one AS (SELECT 1 AS m) UPDATE one JOIN Legacy ON n = m SET n = 2",
      "DELETE QUICK FROM Legacy",
      "DELETE FROM l USING room, Legacy AS l",
    ])("%s is refused before it reaches a table that is not InnoDB's", async (sql) => {
      await asRival("INSERT INTO Legacy VALUES (1)");
      await expectFailure(joined(WRITE, `TRY ${sql}`), /^INVALID_REQUEST .* table legacy /);
      expect(await column("SELECT n FROM Legacy")).toEqual([1]);
    });

    test("such a table can be read, a procedure's write is noticed afterwards, and a view's is refused", async () => {
      await expectFailure(joined(WRITE, "call hide()"), /^INVALID_REQUEST .* no rollback undoes/);
      await expectFailure(joined(WRITE, "INSERT INTO hidden VALUES (4)"), /^INVALID_REQUEST .* not InnoDB/);
      await joined("INSERT INTO seen SELECT n FROM Legacy");
      expect(await seen()).toEqual([3]);
    });

    test("strings and names end where the connection's sql_mode ends them", async () => {
      const [data, hidden] = setting.isAnsi
        ? [String.raw`SELECT 'a\', '; COMMIT'`, String.raw`SELECT 'a\', GET_LOCK('a', 0) -- '`]
        : [String.raw`SELECT 'a\'; COMMIT', "a\"; COMMIT"`, String.raw`SELECT 'a\\', GET_LOCK('a', 0) -- '`];
      expect(await joined(data)).toMatchObject({ outcome: "committed" });
      await expectFailure(joined(hidden), /GET_LOCK/);
      if (setting.isAnsi) await expectFailure(joined('INSERT INTO "Legacy" VALUES (1)'), /table legacy/);
    });

    test("the connection's own level can be asked for, and READ ONLY lasts for one transaction", async () => {
      const readOnly = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY";
      await expectFailure(joined(readOnly, "BEGIN", "SELECT 1", WRITE, "COMMIT"), /READ ONLY/);
      await joined(readOnly, "BEGIN", "SELECT id FROM room", "COMMIT", WRITE);
      expect(await seen()).toEqual([1]);
    });

    test("a procedure's results need not be read", async () => {
      const call = evaluate({
        rails: 'db.execute("CALL note(4)"); nil',
        laravel: "($GLOBALS['kept'] = DB::getPdo()->prepare('CALL note(4)'))->execute();",
      });
      expect(await joined(call), application().log()).toMatchObject({ outcome: "committed" });
      expect(await seen()).toEqual([4]);
    });

    test("an exception leaves the connection outside a transaction, and open", async () => {
      const session = async () => {
        const response = await postSteps(application(), ["SELECT CONNECTION_ID()"]);
        return ((await response.json()) as { answers: unknown }).answers;
      };
      const before = await session();
      expect(await joined("BEGIN", WRITE, "RAISE")).toMatchObject({ outcome: "aborted", status: 500 });
      await expectCleanConnection();
      if (setting.framework === "rails" || setting.env?.["PERSISTENT"]) expect(await session()).toEqual(before);
    });

    describe.for([[[]], [["BEGIN"]]])("after %j", ([beginning = []]) => {
      const ending = beginning.map(() => "TRY COMMIT");

      /** The handler catches the error of a statement that waits for the rival's row, and writes on. */
      async function expectFailureBy(by: (session: number) => string, failure: RegExp): Promise<void> {
        // InnoDB ends a deadlock at the transaction that has changed less.
        const ballast = `INSERT INTO booking VALUES ${Array.from({ length: 50 }, () => "(1, 1)").join()}`;
        await asRival("BEGIN", ballast, "UPDATE stock SET free = 0 WHERE id = 2");
        const take = (id: number) => `TRY UPDATE stock SET free = free + 1 WHERE id = ${id}`;
        const request = joined(WRITE, ...beginning, take(1), take(2), LATER_WRITE, ...ending, LATER_WRITE);
        await asRival(by(await waiter()));
        await request;
        await asRival("ROLLBACK");
        await expectFailure(request, failure);
      }

      test("a deadlock fails the part", () =>
        expectFailureBy(() => "UPDATE stock SET free = 0 WHERE id = 1", /^CONFLICT/));
      test("a cancelled statement fails the part", () => expectFailureBy((id) => `KILL QUERY ${id}`, /70100/));
      test("a cut connection fails the part", () => expectFailureBy((id) => `KILL ${id}`, /^RESOURCE_FAILED/));
    });

    test("a connection that is cut between two statements is not replaced", async () => {
      const cut = evaluate({
        rails: `id = db.select_value("SELECT CONNECTION_ID()")
          Mysql2::Client.new(db.raw_connection.query_options).then { _1.query("KILL #{id}"); _1.close }
          3.times { db.active? }`,
        laravel: `$id = DB::getPdo()->query('SELECT CONNECTION_ID()')->fetchAll(PDO::FETCH_COLUMN)[0];
          app('db.factory')->make(config('database.connections.second') + ['driver' => 'mysql', 'host' => '127.0.0.1',
            'port' => ${server().port}, 'username' => DB::getConfig('username'), 'database' => ''])->getPdo()->exec("KILL $id");`,
      });
      await expectFailure(joined(WRITE, cut, LATER_WRITE, LATER_WRITE), /^RESOURCE_FAILED/);
    });

    describe.runIf(setting.env?.["PERSISTENT"])("on a persistent connection", () => {
      test.for([
        ["exit", "exit;"],
        ["a fatal error", "ini_set('memory_limit', '64M'); str_repeat('a', 1 << 30);"],
        ["exit with a result that nobody can read", "DB::unprepared('SELECT 1'); exit;"],
      ])("%s leaves no part open", async ([, code]) => {
        const request = joined(WRITE, "UPDATE stock SET free = 1", `EVAL ${php(code!)}`);
        expect(await request).toMatchObject({ outcome: "aborted" });
        await asRival("UPDATE stock SET version = 2");
        await expectCleanConnection();
      });

      test("a part that no shutdown function has ended does not swallow the next request's writes", async () => {
        // Laravel's own shutdown function comes first, and asks the exception handler to report the error.
        const code = String.raw`app(Illuminate\Contracts\Debug\ExceptionHandler::class)
          ->reportable(fn (Throwable $error) => exit); ini_set('memory_limit', '64M'); str_repeat('a', 1 << 30);`;
        expect(await joined(WRITE, `EVAL ${code}`)).toMatchObject({ outcome: "aborted" });
        await expectCleanConnection();
      });
    });

    test.for([
      ["has succeeded", "committed", [WRITE], [1]],
      ["has failed", "aborted", [WRITE, "RAISE"], []],
    ] as const)("a ticket whose request %s does not join again", async ([, outcome, steps, rows]) => {
      const tx = await site().client.begin();
      const repeated = await tx.on("traps").invite(async (ticket) => {
        await (await postSteps(application(), steps, { "Nemcon-Ticket": ticket })).arrayBuffer();
        return postSteps(application(), ["LOG the repeat runs", LATER_WRITE], { "Nemcon-Ticket": ticket });
      });
      expect([repeated.status, repeated.headers.get("nemcon-failure")]).toEqual([
        500,
        expect.stringMatching(/^TICKET_R/),
      ]);
      expect([(await tx.commit()).kind, await seen()]).toEqual([outcome, rows]);
      expect(application().log()).not.toContain("the repeat runs");
    });

    test("an unknown ticket does not run the handler", async () => {
      const response = await postSteps(application(), [WRITE], { "Nemcon-Ticket": `a~${"a".repeat(22)}` });
      expect(response.headers.get("nemcon-failure")).toMatch(/^TICKET_REFUSED .* unknown/);
      await expectCleanConnection();
    });

    const OVERWRITES = {
      "a model": (id: number) => `SAVE ${id} 5`,
      "values that the driver binds": (id: number) =>
        evaluate({
          rails: `Stock.count; Stock.where(id: ${id}, version: 0).order(:id).limit(1).update_all(free: 5)`,
          laravel: `DB::table('room')->count(); $id = 0;
            $update = DB::getPdo()->prepare('UPDATE stock SET free = :free WHERE id = :id AND version = :version');
            $update->bindParam('id', $id); $update->bindValue(':free', 5); $update->bindValue('version', 0);
            $id = ${id}; $update->execute();`,
        }),
    };
    test.for(Object.entries(OVERWRITES))("the guard finds the row of %s, and no other", async ([, overwrite]) => {
      await asRival("BEGIN", "UPDATE stock SET free = 1 WHERE id = 1");
      expect(await joined(overwrite(2)), application().log()).toMatchObject({ outcome: "committed" });
      const request = joined(WRITE, `TRY ${overwrite(1)}`);
      await waiter();
      await asRival("COMMIT");
      await expectFailure(request, /^CONFLICT Another/);
      expect(await column("SELECT free FROM stock ORDER BY id")).toEqual([1, 5]);
    });

    test("a model's query sees the last holder's write after a lock, although it has run before", async () => {
      const read = evaluate({
        rails: "Stock.uncached { Stock.find(2).free }",
        laravel: String.raw`return (int) Shop\Stock::find(2)->free;`,
      });
      const schema = "SELECT count(*) FROM information_schema.tables WHERE table_name = 'stock'";
      await asRival("BEGIN", "SELECT id FROM room FOR UPDATE", "UPDATE stock SET free = 3 WHERE id = 2");
      const request = joined(read, "BEGIN", "SELECT id FROM room FOR UPDATE", read, schema, "COMMIT");
      await waiter();
      await asRival("COMMIT");
      const { answers } = JSON.parse((await request).body);
      expect([answers[0], answers[3], answers[4]]).toEqual([{ value: 20 }, { value: 3 }, { rows: [["1"]] }]);
    });

    test.for([
      "SELECT 1 FROM room r JOIN stock s ON s.id = r.id FOR UPDATE OF r",
      "SELECT 1 FROM room r STRAIGHT_JOIN stock s FOR SHARE OF r NOWAIT",
      "SELECT 1 FROM room r USE INDEX FOR ORDER BY (), stock s FOR UPDATE OF r",
      "SELECT 1 FROM ((room r, stock s)) FOR UPDATE OF r",
      "SELECT 1 FROM (SELECT id FROM stock) s, room r FOR UPDATE OF r",
      "SELECT 1 FROM ((SELECT 1 FROM room r, stock s) FOR UPDATE OF r) t",
      "SELECT (SELECT count(*) FROM room r, stock s FOR UPDATE OF r)",
    ])("%s asks for a rerun only once the snapshot is old", async (sql) => {
      const read = "SELECT free FROM stock";
      await expectFailure(joined(read, `TRY ${sql}`), /^CONFLICT NEEDS_SERIALIZABLE .*FOR UPDATE OF.*read committed/);
      expect(await joined("BEGIN", read, sql, "COMMIT"), application().log()).toMatchObject({ outcome: "committed" });
    });

    test("an old snapshot allows a lock with OF on a single table, and a join that locks all its tables", async () => {
      const request = joined(
        "SELECT free FROM stock",
        "SELECT STRAIGHT_JOIN id, free FROM stock s WHERE id IN (1, 2) ORDER BY id, free LIMIT 0, 1 FOR UPDATE OF s",
        "SELECT id FROM stock s USE INDEX FOR JOIN () ORDER BY id, free FOR SHARE OF s",
        "SELECT id FROM stock s WHERE EXISTS (SELECT 1 FROM room a, room b) FOR UPDATE OF s",
        "SELECT 1 FROM room r, stock s FOR UPDATE",
      );
      expect(await request, application().log()).toMatchObject({ outcome: "committed" });
    });

    test.runIf(setting.framework === "laravel")("a statement that was prepared without a lock asks for a rerun", () => {
      const code = `$query = DB::getPdo()->prepare('SELECT free FROM stock'); $query->execute(); $query->fetchAll();
        DB::table('seen')->insert(['n' => 1]); $query->execute();`;
      return expectFailure(
        joined(`EVAL ${php(code)}`),
        /^CONFLICT NEEDS_SERIALIZABLE .*a query that was prepared before/,
      );
    });
  });

  describe.for(FRAMEWORKS)("in %s is refused", (framework) => {
    async function failureOn(database: string, additions?: Additions): Promise<string | null> {
      const application = await startApplication(framework, database, site().url, additions);
      try {
        return (await sendJoined(site(), application, [])).failure;
      } finally {
        await application.close();
      }
    }

    test("in a database whose participant lacks the setting parts", async () => {
      await server().create(`bare${framework}`);
      const failure = await failureOn(server().urlOf(`bare${framework}`));
      expect(failure).toMatch(/^TICKET_REFUSED .* parts: allowed.*nemcon_tickets' doesn't exist/);
    });

    test.for([
      ["seen", /^TICKET_REFUSED .*nemcon doctor.*SELECT command denied .*nemcon_tickets/],
      ["nemcon_tickets", /^INVALID_REQUEST .*nemcon doctor.*INSERT command denied .*nemcon_marks/],
    ] as const)("with the server's error, for a user who has rights only on %s", async ([table, failure]) => {
      const user = `${framework}_${table}`;
      await asRival(`CREATE USER ${user}`, `GRANT SELECT, UPDATE ON ${table} TO ${user}`);
      expect(await failureOn(server().urlOf("traps", user))).toMatch(failure);
    });

    test("on a connection without autocommit", async () => {
      const env = { CONNECTION: '{"variables": {"autocommit": 0}}' };
      const files = framework === "laravel" ? laravelWith("['options' => [PDO::ATTR_AUTOCOMMIT => false]]") : {};
      expect(await failureOn(site().database, { env, files })).toMatch(/^INVALID_REQUEST .* autocommit/);
    });

    describe.skipIf(isMissing("mariadb"))("on MariaDB", () => {
      const mariadb = sharedServer("mariadb");

      test("by that name", async () => {
        await mariadb().create(framework);
        const database = mariadb().urlOf(framework).replace(/^\w+/, "mysql");
        expect(await failureOn(database)).toMatch(/^INVALID_REQUEST MariaDB can lose/);
      });
    });
  });
});
