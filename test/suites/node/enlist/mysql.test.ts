/** mysql2 on the route `branch`. A plain connection is the judge. */

import assert from "node:assert/strict";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { convertedColumn } from "../../../../node/enlist/routes/mysql/packets.ts";
import { enlist, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { saying } from "../../../node/enlist/recording.ts";
import { shared } from "../../../support/shared.ts";
import { byTier } from "../../../support/counts.ts";
import { isMissing, type ServerKind } from "../../../support/database-servers.ts";
import {
  lent,
  sharedCoordinator,
  sharedOrms,
  sharedServer,
  takeMessages,
  type Ending,
  type Untyped,
} from "../../../support/enlist/servers.ts";

type Work = (pool: Untyped) => Promise<unknown>;

const SCHEMA = [
  "CREATE TABLE item (id VARCHAR(20) PRIMARY KEY)",
  "CREATE TABLE visit (n INT) ENGINE = MyISAM",
  `CREATE TABLE kinds (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, name VARCHAR(9) UNIQUE, at DATETIME(6),
  doc JSON, bytes BLOB, flag BOOL, price DECIMAL(20, 4), ratio FLOAT, day DATE DEFAULT '2020-02-29', span TIME DEFAULT '-30:00:01',
  bits BIT(9) DEFAULT 257, tags SET('a', 'b') DEFAULT 'a,b', padded INT(4) ZEROFILL DEFAULT 7, place POINT, nothing INT) CHARSET utf8mb4`,
  "CREATE PROCEDURE two(n INT) BEGIN SELECT n; SELECT name FROM kinds; SELECT (SELECT 1 UNION SELECT n) one; END",
];
const INSERT =
  "INSERT INTO kinds (name, at, doc, bytes, flag, price, ratio, place) VALUES (?, ?, ?, ?, ?, ?, ?, POINT(1, 2))";
const row = [
  "'😀\\?;x",
  new Date(1_700_000_000_123),
  '{"a": [1]}',
  Buffer.of(0, 254, 39),
  true,
  "1234567890123456.789",
  0.1,
];
const STATEMENTS: [string, ...unknown[]][] = [
  [INSERT, ...row],
  ["SELECT LAST_INSERT_ID()"],
  [INSERT, ...row],
  ["INSERT INTO kinds (id, name) VALUES (9007199254740993, 'b'), (NULL, ?)", null],
  ["INSERT IGNORE INTO kinds (name) VALUES ('far too long')"],
  ["INSERT INTO kinds (name) VALUES ('b') ON DUPLICATE KEY UPDATE flag = flag"],
  ["BEGIN"],
  ["UPDATE kinds SET flag = ?", 1],
  ["SELECT missing FROM kinds"],
  ["COMMIT"],
  ["SELECT *, 0.99 * ? AS product FROM kinds ORDER BY id", 1.5],
  ["SELECT id FROM kinds WHERE 0"],
  ["SELECT ? AS big, REPEAT('x', 200000) AS wide", 2n ** 62n],
  ["SELECT 1 FROM kinds a, kinds b, kinds c, kinds d, kinds e"],
  ["CALL two(?)", 1],
  ["CALL two(?)", 2],
  ["SELECT FROM"],
];

const described = (fields: unknown): unknown =>
  Array.isArray(fields) ? fields.map(described) : (fields as { inspect(): object } | undefined)?.inspect();
/** MySQL reports an empty change of the session for transaction control, which the server does not get in a branch. */
function comparable(sql: string, result: object): object {
  if (!/^(BEGIN|start|COMMIT|ROLLBACK$)/m.test(sql)) return result;
  return { ...result, stateChanges: null, serverStatus: Reflect.get(result, "serverStatus") & ~0x4000 };
}

const OPTIONS: object[] = [
  {},
  { supportBigNumbers: true, bigNumberStrings: true, dateStrings: true, jsonStrings: true, rowsAsArray: true },
  { decimalNumbers: true, timezone: "+05:30", nestTables: true, compress: true, disableEval: true },
  {
    typeCast: (field: Untyped, next: () => unknown) => [field.type, field.length, next()],
    nestTables: "_",
    multipleStatements: true,
  },
  { typeCast: false, namedPlaceholders: true, maxPreparedStatements: 1, stringifyObjects: true },
];

const borrowing =
  (work: Work): Work =>
  async (pool) => {
    const db = await pool.getConnection();
    return work(db).finally(() => db.release());
  };
const put = (id: string) => `INSERT INTO item (id) VALUES ('${id}')`;
const sending = (...statements: string[]) =>
  borrowing(async (db) => {
    const all = [];
    for (const sql of statements) all.push(comparable(sql, (await db.query(sql))[0]));
    return all;
  });
const closing =
  (method: string): Work =>
  async (pool) => {
    const db = await pool.getConnection();
    await db.beginTransaction();
    await db.query(put("a"));
    await (method === "socket" ? db.connection.stream.destroy(new Error("cut")) : db[method]());
    await pool.query(put("b"));
  };

/** Each with the rows that stay. */
const KEPT: [string, string, Work][] = [
  ["a BEGIN that commits", "a", sending("BEGIN", put("a"), "# why\nstart transaction;", put("b"), "ROLLBACK")],
  ["savepoints", "a", sending("BEGIN", put("a"), "SAVEPOINT `s`", put("b"), "ROLLBACK TO s", "COMMIT")],
  [
    "a transaction after a read-only one",
    "a",
    sending(
      "start transaction read only",
      "COMMIT",
      "start transaction read only",
      "start transaction read write",
      put("a"),
      "COMMIT",
    ),
  ],
  [
    "a level for the next transaction",
    "a",
    borrowing(async (db) => {
      for (const sql of ["SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN", put("a"), "COMMIT"])
        await db.query(sql);
    }),
  ],
  ["looking back", "a", sending(put("a"), "SELECT ROW_COUNT()", "SELECT 1 / 0", "SHOW WARNINGS")],
  ["a read of MyISAM", "", sending("SELECT n FROM visit")],
  ["a ping", "", borrowing((db) => db.ping())],
  [
    "a stream",
    "a",
    async (pool) => (await pool.query(put("a")), pool.pool.query("SELECT * FROM item").stream().toArray()),
  ],
  [
    "callbacks",
    "a,b,c",
    promisify(({ pool }: Untyped, done: (error: unknown) => void) => {
      pool.execute(put("a"), () =>
        pool.getConnection((_: unknown, db: Untyped) =>
          db.query(put("b"), () => (pool.releaseConnection(db), pool.query(put("c"), done))),
        ),
      );
    }),
  ],
  ["a destroyed connection", "b", closing("destroy")],
  ["a destroyed socket", "b", closing("socket")],
];

const overtaken =
  (name: string): Work =>
  (pool) =>
    borrowing(async (db) => [await db.query(put("a")), await pool.query(put("b")), await db.query(`SELECT ${name}()`)])(
      pool,
    );

/** By what the cause says. */
const REFUSED: [string, Work][] = [
  ["table visit", sending("INSERT INTO `visit` VALUES (1)")],
  ["multipleStatements", sending(put("a"), "SELECT 1; COMMIT")],
  ["Several statements", (pool) => pool.execute("SELECT 1; COMMIT")],
  ...["SET autocommit = 0", "TRUNCATE item", "COMMIT AND CHAIN", "LOCK TABLES item WRITE"].map(
    (sql): [string, Work] => [`${sql.split(" ")[0]} is refused`, sending(put("a"), sql)],
  ),
  ["GET_LOCK", sending("SELECT GET_LOCK('a', 0)")],
  ["READ ONLY", sending("SET TRANSACTION READ ONLY", "BEGIN", put("a"), "COMMIT")],
  ["left open", sending("BEGIN")],
  ["larger than 1048576", sending(put("a"), "SELECT REPEAT('x', 2000000)")],
  ["are larger than 1048576", sending(put("a"), "SELECT REPEAT('x', 9000000)")],
  ["16 MiB", (pool) => pool.query(`SELECT '${"x".repeat(2 ** 24)}'`)],
  ["changeUser", borrowing((db) => db.changeUser({ database: "mysql" }))],
  ["attributes", (pool) => pool.query({ sql: put("a"), attributes: { a: 1 } })],
  ["LAST_INSERT_ID", overtaken("LAST_INSERT_ID")],
  ["ROW_COUNT", overtaken("ROW_COUNT")],
];

test("MariaDB's extended type is added to a column after its six names, or removed", () => {
  const column = (type: string) => Buffer.from(`${"\u0002ab".repeat(6)}${type}rest`);
  expect([convertedColumn(column("\u0001x"), true), convertedColumn(column(""), false)]).toEqual([
    column(""),
    column("\0"),
  ]);
});

const BOTH: ServerKind[] = ["mariadb", "mysql"];

for (const kind of byTier({ quick: BOTH.slice(0, 1), ci: BOTH, soak: BOTH }))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const [server, coordinator, need] = [
      sharedServer(kind),
      sharedCoordinator(),
      sharedOrms("mysql2/promise", "knex", "sequelize"),
    ];
    const databaseOf = (name: string, parameters: string) =>
      shared(name, async () => {
        await server().create(name, ...SCHEMA);
        // MySQL makes a certificate for itself.
        const database = `${server().urlOf(name)}?collation=utf8mb4_unicode_ci${kind === "mysql" ? "&ssl-mode=REQUIRED" : ""}${parameters}`;
        const participant = await coordinator().serve(name, { database, isolation: "read-committed" });
        const uri = server().urlOf(name).replace(/^\w+/, "mysql");
        const judge = await need("mysql2/promise").createConnection({
          uri,
          rowsAsArray: true,
          multipleStatements: true,
        });
        return { participant, uri, judge, close: () => Promise.all([judge.end(), participant.close()]) };
      });
    const [stock, literal] = [databaseOf("stock", ""), databaseOf("literal", "&sql_mode=NO_BACKSLASH_ESCAPES")];

    function enlisted(config: object = {}, options: EnlistOptions = {}, { participant, uri, judge } = stock()) {
      const own = lent(participant, async () =>
        String((await judge.query("SELECT id FROM item ORDER BY id; DELETE FROM item"))[0][0]),
      );
      const pool = need("mysql2/promise").createPool({ uri, ...config });
      onTestFinished(() => void pool.end().catch(String));
      const service = enlist(pool, { ...own.asCaller, waitMs: 60_000, ...options });
      const joined = (end: Ending, work: Work) => own.calling(end, (ticket) => service.join(ticket, () => work(pool)));
      const expectKept = async (rows: string, work: Work) => {
        const plain = await work(pool);
        expect(await own.items()).toBe(rows);
        expect([...(await joined("commit", work)), await own.items()]).toEqual(["committed", plain, rows]);
        expect([...(await joined("abort", work)), await own.items()]).toEqual(["aborted", plain, ""]);
      };
      const onConnection = (setUp: (db: Untyped) => unknown) => void pool.pool.on("connection", setUp);
      return { ...own, uri, pool, service, joined, expectKept, onConnection };
    }

    test("a loop of local transactions is not taken for parallel work", async () => {
      const { service, pool, client, asCaller } = enlisted();
      await service.atomic(async () => {
        for (const end of ["commit", "rollback"]) {
          const db = await pool.getConnection();
          await db.beginTransaction();
          await service.send("events", end);
          await db[end]();
          db.release();
        }
      });
      expect(await takeMessages(client, asCaller.participant)).toEqual(["commit"]);
    });

    test.for(KEPT)("%s: the answers and rows are those of a plain connection", ([, rows, work]) => {
      const { expectKept } = enlisted();
      return expectKept(rows, work);
    });

    test.for(REFUSED)("a request aborts with the cause %j, even if it catches the error", async ([cause, work]) => {
      const { joined, items } = enlisted();
      expect([...(await joined("commit", (pool) => work(pool).catch(String))), await items()]).toEqual([
        "aborted",
        saying(cause),
        "",
      ]);
    });

    test.for(["START TRANSACTION", "SET TRANSACTION"])(
      "after %s READ ONLY, a transaction is read-only exactly if it is on a plain connection",
      async (first) => {
        const { expectKept } = enlisted();
        await expectKept(
          "",
          borrowing(async (db) => {
            const seen = [];
            const sets = ["SET TRANSACTION READ WRITE", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"];
            const begins = ["BEGIN", "START TRANSACTION READ WRITE"];
            for (const second of [
              "COMMIT",
              "ROLLBACK",
              "SELECT * FROM item",
              ...begins,
              ...(first.startsWith("SET") ? sets : []),
            ])
              for (const third of begins) {
                await db.query(`${first} READ ONLY`);
                await db.query(second);
                const [{ serverStatus }] = await db.query(third);
                seen.push(`${second}; ${third}: ${(serverStatus & 0x2000) === 0 ? "writes" : "reads"}`);
                await db.query("COMMIT");
              }
            return seen;
          }),
        );
      },
    );

    test.runIf(kind === "mysql")("a pool that encrypts otherwise than its participant is refused", async () => {
      const { joined, onConnection } = enlisted();
      onConnection((db) => db.query("SET block_encryption_mode = 'aes-256-cbc'"));
      expect(await joined("commit", sending(put("a")))).toEqual(["aborted", saying("block_encryption_mode")]);
    });

    test("the driver gets a refusal as an error of its statement", async () => {
      let heard: unknown;
      await enlisted().joined("commit", (pool) =>
        pool.query("DO GET_LOCK('a', 0)").catch((error: unknown) => (heard = error)),
      );
      expect(heard).toMatchObject({ errno: 1105, sqlState: "HY000", message: saying("nemcon: GET_LOCK") });
    });

    test.for<[RegExp, object, string?]>([
      [/charset latin1 is refused/, { charset: "latin1" }],
      [/collation \(utf8mb4_bin.*\?collation=utf8mb4_bin/, { charset: "utf8mb4_bin" }],
      [/rowCount \(changed/, { flags: ["-FOUND_ROWS"] }],
      [/database \(literal/, {}, "USE literal"],
      [/time_zone.*sql_mode.*@`tenant`\./, {}, "SET time_zone = '+01:00', sql_mode = '', @tenant = 7"],
    ])("a pool that differs from its participant is refused with %s", async ([cause, config, setUp = "DO 1"]) => {
      const { joined, onConnection } = enlisted(config);
      onConnection((db) => db.query(setUp));
      expect(await joined("commit", sending(put("a")))).toEqual(["aborted", expect.stringMatching(cause)]);
    });

    test("a statement of more than one packet is refused, and its connection ends", async () => {
      let heard: unknown;
      await enlisted().joined("commit", (pool) =>
        pool.query("x".repeat(2 ** 24)).catch((error: unknown) => (heard = error)),
      );
      expect(heard).toMatchObject({ fatal: true, message: saying("16 MiB") });
    });

    test("statements that nobody awaits end before the release", async () => {
      const { joined, items } = enlisted();
      await joined(
        "commit",
        borrowing((db) => db.query("BEGIN").then(() => [put("a"), "COMMIT"].map((sql) => void db.query(sql)))),
      );
      expect(await items()).toBe("a");
    });

    test("values are escaped for NO_BACKSLASH_ESCAPES", async () => {
      const { pool, expectKept, onConnection } = enlisted({}, {}, literal());
      onConnection((db) => db.query("SET sql_mode = 'NO_BACKSLASH_ESCAPES'"));
      await pool.query("DO 1");
      await expectKept("\\';x", () => pool.query("INSERT INTO item (id) VALUES (?)", ["\\';x"]));
      await expectKept("", sending(String.raw`SELECT '\\\', '; a'`));
    });

    test("a connection's callbacks belong to the request that has borrowed it, wherever it is used", async () => {
      const { service, expectKept } = enlisted();
      await expectKept(
        "a",
        promisify(({ pool }: Untyped, done: (error: unknown) => void) => {
          pool.getConnection((_: unknown, db: Untyped) =>
            db.ping(() =>
              setImmediate(
                () =>
                  void service.outside(
                    () => void db.query("SELECT 1", () => (db.release(), pool.query(put("a"), done))),
                  ),
              ),
            ),
          );
        }),
      );
    });

    test("a driver that does not ask for MariaDB's extended types gets none", async () => {
      const { expectKept, onConnection } = enlisted();
      onConnection((db) => (db._handshakePacket.mariadbExtendedCapabilityFlags = 0));
      await expectKept("", async (pool) => (await pool.execute("SELECT POINT(1, 2), DATE '2020-02-29'"))[0]);
    });

    test("a plain request that waits for a connection stays out of the joined request that destroys it", async () => {
      const { pool, joined, items } = enlisted({ connectionLimit: 1 });
      await joined("abort", sending());
      const [held, waiting] = [await pool.getConnection(), pool.query(put("plain"))];
      await joined("abort", () => (held.destroy(), waiting));
      expect(await items()).toBe("plain");
    });

    test("strict refuses only stray writes, and gives their connection back once", async () => {
      const { pool, service, items } = enlisted({ connectionLimit: 1 }, { strict: true });
      const id = async () => (await pool.pool.query("SELECT CONNECTION_ID()").stream().toArray())[0];
      const first = await id();
      await expect(pool.query("SELECT missing")).rejects.toThrow("Unknown column");
      expect(await id()).toEqual(first);
      for (const method of ["query", "execute"])
        await expect(pool[method](put("a"))).rejects.toThrow("outside any request");
      await service.outside(
        promisify(
          (done: (error: unknown) => void) => void pool.pool.query("DO 1", () => pool.pool.query(put("b"), done)),
        ),
      );
      await service.transact(() => pool.query(put("c")));
      const twice = await pool.getConnection();
      for (const method of ["release", "destroy"]) twice[method]();
      expect([await items(), await id()]).toEqual(["b,c", first]);
      (await pool.getConnection()).destroy();
      expect(await id()).not.toEqual(first);
    });

    test("Knex's connections, which have no pool of mysql2, join and roll back when they end", async () => {
      const { uri, asCaller, items } = enlisted();
      const knex = need("knex")({ client: "mysql2", connection: uri });
      onTestFinished(() => void knex.destroy());
      const pool = {
        getConnection: async () => (await knex.client.acquireConnection()).promise(),
        query: (sql: string) => knex.raw(sql),
      };
      await enlist(knex, asCaller).transact(() => closing("end")(pool));
      expect(await items()).toBe("b");
    });

    test("mysql2 has only the route branch, and the package mariadb has none", () => {
      const { uri, asCaller } = enlisted();
      const [{ Sequelize }, { createPool }] = [need("sequelize"), need("mysql2")];
      expect(() => enlist(new Sequelize(uri))).toThrow("needs two options");
      expect(() => enlist(new Sequelize({ dialect: "mariadb", dialectModule: {} }))).toThrow("the package mariadb");
      expect(() => enlist(createPool({ uri }), { ...asCaller, route: "own" })).toThrow("Only PostgreSQL");
      expect(() => enlist(Object.assign(createPool({ uri }), { getConnection: String }), asCaller)).toThrow(
        "Wrap it after",
      );
    });

    test.for(OPTIONS.flatMap((config) => ["query", "execute"].map((method) => [method, config] as const)))(
      "%s has the driver's own values, headers and errors under %j",
      async ([method, config]) => {
        const { pool, joined, items } = enlisted(config);
        const answers = borrowing(async (db) => {
          const all = [];
          for (const [sql, ...values] of STATEMENTS)
            all.push(
              await db[method](sql, values).then(
                ([result, fields]: Untyped) => [sql, comparable(sql, result), described(fields)],
                (error: Error) => [sql, error],
              ),
            );
          return all;
        });
        await pool.query("TRUNCATE kinds");
        const plain = await answers(pool);
        expect(plain).toHaveProperty("0.1.affectedRows", 1);
        await pool.query("TRUNCATE kinds");
        // Vitest would compare the long buffers byte by byte.
        assert.deepEqual([...(await joined("commit", answers)), await items()], ["committed", plain, ""]);
      },
    );
  });
