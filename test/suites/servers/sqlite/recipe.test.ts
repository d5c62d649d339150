/** The manual's `turns.py` ends its transaction, whatever the connection's mode. */

import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const PROGRAM = `
import sqlite3
from contextlib import suppress
from turns import write_turn

for mode in ({}, {"isolation_level": None}, {"autocommit": True}):
    database = sqlite3.connect(":memory:", **mode)
    database.executescript("CREATE TABLE nemcon_held (space); CREATE TABLE t (n UNIQUE)")
    for statement in ("INSERT INTO t VALUES (1)", "INSERT OR FAIL INTO t VALUES (2), (1)", "INSERT OR ROLLBACK INTO t VALUES (1)"):
        with suppress(sqlite3.IntegrityError), write_turn(database):
            database.execute(statement)
    print(database.in_transaction, database.execute("SELECT * FROM t").fetchall())
`;

test("the recipe commits, and rolls back after an error, also with autocommit", () => {
  const cwd = fileURLToPath(new URL("../../../../examples/shop/stock", import.meta.url));
  expect(execFileSync("python3", ["-B", "-c", PROGRAM], { cwd, encoding: "utf8" })).toBe("False [(1,)]\n".repeat(3));
});
