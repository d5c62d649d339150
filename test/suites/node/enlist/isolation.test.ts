/** Levels and the guard on PostgreSQL, beside options, second pools and the caller's own statements. */

import type { PoolClient, PoolConfig } from "pg";
import { describe, expect, test } from "vitest";
import type { EnlistOptions } from "../../../../node/enlist/index.ts";
import { refuse, saying } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { until } from "../../../support/databases/cluster.ts";
import { sharedShops, type Enlisted } from "../../../support/enlist/shop.ts";

const LEVEL = "SHOW transaction_isolation";
const REPEATABLE = { options: String.raw`-c default_transaction_isolation=repeatable\ read` };
const WAITING = "SELECT FROM pg_locks WHERE NOT granted AND waitstart < clock_timestamp() - interval '5 ms'";
const OLD_SNAPSHOT = ["aborted", saying("a snapshot from before the lock")];
const VIEWS = ["CREATE VIEW listed AS TABLE item", "CREATE VIEW adding AS SELECT add_item('v')::text"];
const FAIL =
  "CREATE FUNCTION fail(code text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE USING ERRCODE = code; END $$";

const sending =
  ({ local }: Enlisted, statements: string[], begin?: string) =>
  () =>
    local(async (db) => {
      for (const sql of statements) await db.query(sql);
    }, begin);

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const shops = sharedShops();
  const [usual, chosen] = [shops("levels", [...VIEWS, FAIL]), shops("chosen", [], { isolation: "serializable" })];
  const open = (options: EnlistOptions, config: PoolConfig = {}, shop = usual()) => ({
    ...shop,
    ...shop.enlisted({ ...shop.asCaller, ...options }, config),
  });

  describe.for(["own", "branch"] as const)("the route %s", (route) => {
    test("has the level of its pool, or of the option", async () => {
      for (const [options, config, level] of [
        [{}, REPEATABLE, "repeatable read"],
        [{ isolation: "read committed" }, REPEATABLE, "read committed"],
        [{ isolation: "serializable" }, {}, "serializable"],
      ] as const) {
        const { joined, value } = open({ route, ...options }, config);
        expect(await joined("commit", () => value(LEVEL))).toEqual(["committed", level]);
      }
    });

    test.for([
      [true, "UPDATE item SET n = $1", 2, "a=2"],
      [true, "WITH own AS (UPDATE item SET n = $1) SELECT WHERE false", 2, "a=2"],
      [false, "UPDATE item SET n = $1", 1, "a=1"],
    ] as const)("with guard: %s, %s runs %i times", async ([guard, update, times, rows]) => {
      const { service, pool, value, sql, items } = open({ route, guard });
      await sql("INSERT INTO item VALUES ('a')");
      const holder = await pool.connect();
      await holder.query("BEGIN; UPDATE item SET n = 1");
      let runs = 0;
      const raising = service.transact(
        async () => {
          runs += 1;
          await pool.query(update, [Number(await value("SELECT n FROM item")) + 1]).catch(String);
        },
        { attempts: Infinity },
      );
      await until("the request waits", async () => (await sql(WAITING)).length > 0);
      await holder.query("COMMIT").finally(() => holder.release());
      expect([(await raising).kind, runs, await items()]).toEqual(["committed", times, rows]);
    });

    test("the guard leaves lock_timeout as the code has set it, also after a driver's error", async () => {
      const { joined, local, value } = open({ route });
      const seen: unknown[] = [];
      await joined("commit", () =>
        local(async (db) => {
          await db.query("SET LOCAL lock_timeout = '7s'");
          await db.query("TABLE item");
          for (const given of [1, { toPostgres: () => expect.unreachable() }]) {
            await db.query("UPDATE item SET n = $1", [given]).catch(String);
            seen.push(await value("SHOW lock_timeout", db));
          }
        }),
      );
      expect(seen).toEqual(["7s", "7s"]);
    });

    test("a read after a lock aborts where the code expects a newer snapshot, unless the option accepts that", async () => {
      const [ofPool, ofOption] = [open({ route }, REPEATABLE), open({ route, isolation: "repeatable read" })];
      const [rowLock, weaker] = ["SELECT FROM account FOR UPDATE", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"];
      const stale = [
        ["LOCK account", "TABLE item"],
        [weaker, rowLock, "TABLE item"],
        [weaker, rowLock, "DELETE FROM item"],
        [weaker, "SELECT pg_advisory_xact_lock(1)", rowLock],
        ...(route === "own" ? [["SELECT pg_advisory_lock(1)", "TABLE item", "SELECT pg_advisory_unlock(1)"]] : []),
      ];
      for (const statements of stale) {
        expect(await ofPool.joined("commit", sending(ofPool, statements)), statements.join()).toEqual(OLD_SNAPSHOT);
        expect(await ofOption.joined("commit", sending(ofOption, statements))).toEqual(["committed", "COMMIT"]);
      }
      for (const statements of [
        [rowLock, "SELECT pg_advisory_xact_lock(1)", "TABLE item"],
        [weaker, "TABLE item", rowLock, rowLock, "UPDATE account SET balance = 100", "INSERT INTO item VALUES ('a')"],
      ])
        expect(await ofPool.joined("commit", sending(ofPool, statements))).toEqual(["committed", "COMMIT"]);
    });
  });

  test("a guarded statement that fails is sent once and aborts its local transaction, and a conflict aborts the request", async () => {
    const { joined, local, sql } = open({ route: "own" });
    await sql("INSERT INTO item VALUES ('a')");
    const seen: string[] = [];
    const failingWith = (code: string) => () =>
      local(async (db) => {
        const toPostgres = () => {
          seen.push("sent");
          return code;
        };
        await db.query("TABLE item");
        await db.query("UPDATE item SET n = fail($1)", [{ toPostgres }]).catch(String);
        seen.push(await db.query("SELECT 1").then(() => "ran", String));
      }).catch(String);
    const [outcome] = await joined("commit", failingWith("23000"));
    expect([outcome, seen]).toEqual(["committed", ["sent", saying("current transaction is aborted")]]);
    expect((await joined("commit", failingWith("40001")))[0]).toBe("aborted");
  });

  test("a branch rises to the level of SET TRANSACTION, and that transaction can still roll back", async () => {
    const { joined, local, value, put, items } = open({ route: "branch" });
    const work = async () => {
      await value("TABLE item");
      await local((db) =>
        db
          .query("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
          .then(() => put("a", db))
          .then(refuse),
      ).catch(String);
      return put("b").then(() => value(LEVEL));
    };
    expect([await joined("commit", work), await items()]).toEqual([["committed", "serializable"], "b"]);
  });

  test("a branch does not begin again over a hidden write, a lock or another call", async () => {
    const on = open({ route: "branch" });
    const raising = sending(on, [], "BEGIN ISOLATION LEVEL SERIALIZABLE");
    const refused = saying("needs the isolation serializable");
    for (const sql of ["TABLE adding", "SELECT pg_advisory_xact_lock(1)"])
      expect(await on.joined("commit", () => on.value(sql).then(raising))).toEqual(["aborted", refused]);
    expect(await on.joined("commit", () => on.value("SELECT 1"), raising)).toEqual(["aborted", 1, refused]);
  });

  test("a branch keeps the level that its operator has chosen, or with which the caller has begun it", async () => {
    const strict = open({ route: "branch" }, {}, chosen());
    expect(await strict.joined("commit", () => strict.value(LEVEL))).toEqual(["committed", "serializable"]);
    const after = ({ service, value }: Enlisted) =>
      service.transact(
        (tx) =>
          tx
            .on("levels")
            .sql("TABLE item")
            .then(() => value(LEVEL)),
        { attempts: Infinity },
      );
    expect(await after(open({ route: "branch" }))).toMatchObject({ value: "repeatable read" });
    expect(await after(open({ route: "branch", isolation: "serializable" }))).toMatchObject({ value: "serializable" });
  });

  const CHANGE = "caller UPDATE account SET balance = 100";
  const SNAPSHOT = "BEGIN ISOLATION LEVEL REPEATABLE READ";
  /** @returns the outcome, how often the steps have run, and the branch's last level */
  async function mixed(steps: readonly string[], shop = usual()) {
    const { service, pool, asCaller } = open({ route: "branch" }, {}, shop);
    let runs = 0;
    let level: unknown;
    const { kind } = await service.transact(
      async (tx) => {
        runs += 1;
        const own = tx.on(asCaller.participant);
        let db: PoolClient | undefined;
        try {
          for (const step of steps) {
            if (step === "outside lock") service.afterDecision(String);
            else if (step.startsWith("caller ")) await own.sql(step.slice("caller ".length));
            else await (db ??= await pool.connect()).query(step);
          }
        } finally {
          db?.release();
        }
        level = (await own.sql(LEVEL)).rows[0]?.[0];
      },
      { attempts: Infinity },
    );
    return [kind, runs, level];
  }

  test.for([
    [
      1,
      "read committed",
      "TABLE item",
      "caller INSERT INTO item VALUES ('a')",
      "caller SELECT id FROM account",
      CHANGE,
    ],
    [2, "repeatable read", "TABLE account", CHANGE],
    [1, "read committed", "SELECT 1", "caller WITH own AS (TABLE account) TABLE own"],
    [2, "repeatable read", "SELECT 1", "caller SELECT pg_advisory_xact_lock(1)", SNAPSHOT, "COMMIT"],
    [2, "repeatable read", "TABLE item", "caller INSERT INTO item VALUES ('a') ON CONFLICT (id) DO UPDATE SET n = 1"],
    [2, "repeatable read", "SELECT 1", "caller SELECT sum(balance) FROM account", CHANGE],
    [2, "repeatable read", "SELECT 1", "caller SELECT (SELECT 1 FROM account LIMIT 1) FROM item", CHANGE],
    [1, "repeatable read", CHANGE, "TABLE account", "INSERT INTO item (id) VALUES ('a')", "TABLE item"],
    [2, "read committed", CHANGE, "SELECT FROM account FOR UPDATE", "TABLE item"],
    [2, "read committed", CHANGE, "SELECT add_item('a')"],
    [2, "read committed", CHANGE, "DO $$ BEGIN END $$"],
    [2, "read committed", CHANGE, "INSERT INTO item VALUES ('a')", "TABLE account"],
    [2, "read committed", CHANGE, "outside lock", "TABLE item"],
    [1, "read committed", SNAPSHOT, "TABLE item", "COMMIT", "SELECT FROM account FOR UPDATE", "TABLE item"],
    [1, "repeatable read", SNAPSHOT, "DELETE FROM item", "COMMIT", "TABLE item"],
    [2, "repeatable read", "DELETE FROM item", SNAPSHOT, "TABLE item", "COMMIT"],
  ] as const)("a branch runs %i times and ends at %s: %s, %s", async ([runs, level, ...steps]) => {
    expect(await mixed(steps)).toEqual(["committed", runs, level]);
  });

  test("a function on a snapshot that has to stay aborts", async () => {
    const call = "SELECT add_item('a')";
    await expect(mixed([CHANGE, call], chosen())).rejects.toThrow("serializable keeps a snapshot");
    const twoLevels = ["caller SELECT sum(balance) FROM account", call, CHANGE];
    await expect(mixed(twoLevels)).rejects.toThrow("repeatable read keeps a snapshot");
  });

  test("at repeatable read, a lock outside the database or on another connection is followed by no read", async () => {
    const { joined, service, value, local } = open({}, REPEATABLE);
    const outside = async () => {
      service.afterDecision(String);
      await value("TABLE item");
    };
    const beside = () => local((db) => db.query("SELECT pg_advisory_xact_lock(1)").then(() => value("TABLE item")));
    for (const work of [outside, beside]) expect(await joined("commit", work)).toEqual(OLD_SNAPSHOT);
  });

  test("the option accepts no read after afterDecision, and a read before it commits", async () => {
    const { joined, service, value, put } = open({ isolation: "serializable" });
    const register = async () => service.afterDecision(String);
    expect(await joined("commit", () => register().then(() => value("TABLE item")))).toEqual(OLD_SNAPSHOT);
    expect(
      await joined("commit", () =>
        value("TABLE item")
          .then(register)
          .then(() => put("a")),
      ),
    ).toEqual(["committed", undefined]);
  });

  test("at repeatable read, a read after another transaction's INSERT aborts, unless the level is chosen", async () => {
    const [on, chosen] = [open({}, REPEATABLE), open({ isolation: "repeatable read" }, REPEATABLE)];
    const inOne = sending(on, ["INSERT INTO item VALUES ('a')", "TABLE account"]);
    expect((await on.joined("commit", inOne))[0]).toBe("committed");
    expect(await on.joined("commit", () => on.put("b").then(() => on.value("TABLE account")))).toEqual(OLD_SNAPSHOT);
    const inTwo = () => chosen.put("b").then(() => chosen.value("TABLE account"));
    expect((await chosen.joined("commit", inTwo))[0]).toBe("committed");
  });

  test("the caller's own reads lock their rows in a branch that a service has begun at read committed", async () => {
    const { service, value, sql } = open({ route: "branch" });
    const free = async () => (await sql("SELECT FROM account FOR UPDATE SKIP LOCKED")).length;
    const outcome = await service.transact(
      async (tx) => [
        await value("TABLE account").then(free),
        await tx.on("levels").sql("SELECT count(*) FROM account").then(free),
        await tx.on("levels").sql("SELECT balance FROM account WHERE id = 1").then(free),
      ],
      { attempts: Infinity },
    );
    expect(outcome).toMatchObject({ kind: "committed", value: [2, 2, 1] });
  });

  test("a second pool of the same database can't read what the request has changed, and reads all else", async () => {
    const shop = usual();
    const [{ joined, put }, replica, other] = [shop.enlisted(), shop.enlisted(), chosen().enlisted()];
    for (const table of ["item", "listed"])
      expect(await joined("commit", () => put("a").then(() => replica.value(`TABLE ${table}`)))).toEqual([
        "aborted",
        saying(`has changed ${table}`),
      ]);
    const work = async () => {
      await replica.value("TABLE item");
      await put("a");
      return [await replica.value("SELECT count(*) FROM account"), await other.value("SELECT count(*) FROM item")];
    };
    expect(await joined("commit", work)).toEqual(["committed", ["2", "0"]]);
  });
});
