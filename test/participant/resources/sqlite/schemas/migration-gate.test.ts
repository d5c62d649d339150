/** While a migration is announced, no branch votes yes. */

import { existsSync, realpathSync, writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { MIGRATION_KEY } from "../../../../../participant/resources/sqlite/migration/gate.ts";
import { MigrationLock } from "../../../../../participant/resources/sqlite/migration/lock.ts";
import { Bench, id, redoOf, sql, voteOf } from "../bench.ts";

const update = sql("UPDATE t SET n = n + 1 WHERE id = 1");
const insert = sql("INSERT INTO t VALUES (2, 0)");

describe.each(["refused", "detected"] as const)("with outside writes %s", (outsideWrites) => {
  function open(): { bench: Bench; lock: MigrationLock } {
    const schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)";
    const bench = new Bench(schema, "cheapest", outsideWrites);
    const lock = new MigrationLock(realpathSync(bench.file));
    onTestFinished(() => {
      lock.release();
      bench.close();
    });
    return { bench, lock };
  }

  test.each([
    ["an update", update],
    ["an insert", insert],
  ])("%s whose vote is in flight is refused, and keeps no lock", (_, work) => {
    const { bench, lock } = open();
    bench.beforeVote = () => void lock.tryAcquire();
    expect(voteOf(bench.prepare(id(1), work))).toBe("CONFLICT");
    bench.beforeVote = () => undefined;
    lock.release();
    expect(voteOf(bench.prepare(id(2), work))).toBe("yes");
  });

  test("an open branch that had no call during a migration begins again, and so does a vote that waited", () => {
    const { bench } = open();
    bench.work(id(1), 1, insert);
    bench.beforeVote = () =>
      bench.outside(
        `REPLACE INTO nemcon_meta VALUES ('${MIGRATION_KEY}', 'new'); CREATE TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END`,
      );
    expect(voteOf(bench.prepare(id(2), update))).toBe("CONFLICT");
    bench.beforeVote = () => undefined;
    expect(voteOf(bench.prepare(id(1), null))).toBe("CONFLICT");
    expect(voteOf(bench.prepare(id(3), insert))).toBe("yes");
  });

  test("prepared branches are adopted and commit, while new work is refused", () => {
    const { bench, lock } = open();
    const redo = redoOf(bench.prepare(id(1), update));
    lock.tryAcquire();
    bench.restart({ [id(1)]: redo });
    expect(voteOf(bench.work(id(2), 1, insert))).toBe("CONFLICT");
    expect(voteOf(bench.prepare(id(3), insert))).toBe("CONFLICT");
    bench.commit(id(1));
    expect(bench.rows("SELECT n FROM t")).toEqual([[1n]]);
  });

  test("the marker of a migration that was killed stops nothing, and is removed", () => {
    const { bench } = open();
    writeFileSync(`${bench.file}-migration`, "running");
    expect(voteOf(bench.prepare(id(1), update))).toBe("yes");
    expect(existsSync(`${bench.file}-migration`)).toBe(false);
  });
});
