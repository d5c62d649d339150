/** An enlisted service's statements in a branch on a real server: the guard against lost updates, and a change of level. */

import { describe, expect, test } from "vitest";
import { guardOf } from "../../../participant/resources/mariadb/guard.ts";
import { SqlDatabase } from "../../../participant/resources/sql-common/database.ts";
import type { SqlServer } from "../../../participant/resources/sql-common/server.ts";
import { levelComment } from "../../../runtime/databases/sql/index.ts";
import {
  isNativeError,
  LOCAL_TRANSACTION,
  nativeReplyIn,
  unpackResults,
  type SqlOperation,
} from "../../../runtime/base/values/index.ts";
import { isMissing } from "../../support/database-servers.ts";
import { onEmptyServer } from "./empty-server.ts";
import { callOf, closing, participantAt, sessionOf, sqlOperation } from "./sql-parts.ts";

const STOCK = "CREATE TABLE stock (id INT PRIMARY KEY, free INT CHECK (free >= 0))";
const OVERWRITE = "UPDATE stock SET free = 5 WHERE id = 1";
const RAISE = `${levelComment({ kind: "change", isolation: "serializable", hasGuard: true })}SELECT 1`;

/** A branch at read committed, in which a service has read that 10 are free. */
async function afterRead(url: string, guardFor = (server: SqlServer) => server.guard.bind(server)) {
  const { server, options } = participantAt(url);
  const other = await sessionOf(participantAt(url).server);
  await other.ask("DELETE FROM stock", "INSERT INTO stock VALUES (1, 10)");
  const database = closing(new SqlDatabase(options));
  const blocked = Promise.withResolvers<void>();
  const usualGuard = guardFor(server);
  server.guard = (write, conflict) => {
    const guard = usualGuard(write, conflict);
    return (
      guard && {
        ...guard,
        wouldWait: (failure) => {
          blocked.resolve();
          return guard.wouldWait(failure);
        },
      }
    );
  };

  /** @returns the reason of a refusal, or what the server has replied */
  async function send(text: string, more: Partial<SqlOperation> = {}) {
    const operations = [sqlOperation(text, { native: "query", ...more })];
    const answer = await database.execute(callOf("t", [], "work", { operations }));
    if (answer.kind !== "worked") return expect.unreachable();
    if (!answer.ok) return answer.reason;
    const [result = expect.unreachable()] = unpackResults(answer.result);
    if (isNativeError(result)) return "error";
    const { head, rows } = nativeReplyIn(result) ?? expect.unreachable();
    return (head.database === "postgres" ? head.tag.startsWith("SELECT") : rows.length > 1) ? "rows" : "done";
  }

  /** Another transaction holds the row, and commits 9 once the statement has met its lock. */
  async function sendBehindHolder(...given: Parameters<typeof send>) {
    await other.ask("BEGIN", "UPDATE stock SET free = 9");
    const answer = send(...given);
    await Promise.race([blocked.promise, answer]);
    await other.ask("COMMIT");
    return answer;
  }

  /** @returns how many are then free */
  async function commit() {
    await database.execute(callOf("t", [], "prepare", { request: { act: "prepare", work: null, isOnePhase: true } }));
    expect(await database.end("t", "commit")).toEqual({ did: "commit" });
    return Number(await other.ask("SELECT free FROM stock"));
  }

  await send(`${levelComment({ kind: "join", isolation: "read committed", hasGuard: true })}SELECT 1`);
  await send("SELECT free FROM stock");
  return { server, other, send, sendBehindHolder, commit };
}

function testGuard(open: () => ReturnType<typeof afterRead>, overwrites: readonly string[]): void {
  test("an overwrite of a row that nobody holds gets its own reply, or its own error", async () => {
    const { send, commit } = await open();
    expect(await send(OVERWRITE)).toBe("done");
    expect(await send("UPDATE stock SET free = -1")).toBe("error");
    expect(await send("UPDATE stock SET free = 1 WHERE missing")).toBe("error");
    expect(await commit()).toBe(5);
  });

  test.for([OVERWRITE, ...overwrites])("%s is a conflict behind an undecided write", async (text) => {
    expect(await (await open()).sendBehindHolder(text)).toBe("CONFLICT");
  });

  test("an overwrite that checks the old value finds no row, and the branch goes on", async () => {
    const { sendBehindHolder, commit } = await open();
    expect([await sendBehindHolder(`${OVERWRITE} AND free = 10`), await commit()]).toEqual(["done", 9]);
  });
}

describe.skipIf(isMissing("postgres"))("on postgres", () => {
  let url: string;
  onEmptyServer("postgres", async (empty) => {
    url = empty.urlOf("postgres");
    await empty.sql(
      "postgres",
      STOCK,
      "CREATE SEQUENCE runs",
      "CREATE FUNCTION take() RETURNS int LANGUAGE sql AS 'UPDATE stock SET free = free - 1 RETURNING free'",
      "CREATE VIEW taking AS SELECT take()",
    );
  });

  testGuard(() => afterRead(url), [`WITH own AS (${OVERWRITE}) SELECT WHERE false`]);

  test("a guarded statement that fails has run once", async () => {
    const { send, other } = await afterRead(url);
    await other.ask("SELECT setval('runs', 1, false)");
    expect(await send("UPDATE stock SET free = -nextval('runs')")).toBe("error");
    expect(await other.ask("SELECT nextval('runs') - 1")).toEqual(["1"]);
  });

  test("a branch that has only read begins again at another level, within its local transaction", async () => {
    const { send, commit } = await afterRead(url);
    for (const text of [LOCAL_TRANSACTION.begin, RAISE, OVERWRITE, LOCAL_TRANSACTION.undo]) await send(text);
    await send("UPDATE stock SET free = free + 1 WHERE current_setting('transaction_isolation') = 'serializable'");
    expect(await commit()).toBe(11);
  });

  test("a branch does not begin again over a write that a view has hidden", async () => {
    const { send } = await afterRead(url);
    expect([await send("TABLE taking"), await send(RAISE)]).toEqual(["rows", "CONFLICT"]);
  });

  test("a branch does not begin again if its rollback has failed", async () => {
    const { send, server } = await afterRead(url);
    server.rollBack = () => Promise.reject(new Error("The connection is lost."));
    expect(await send(RAISE)).toBe("RESOURCE_FAILED");
  });

  test("a service's statement that would end the branch is refused", async () => {
    expect(await (await afterRead(url)).send("COMMIT")).toBe("STATEMENT_REFUSED");
  });
});

describe.skipIf(isMissing("mariadb"))("on mariadb", () => {
  const UPSERT = "INSERT INTO stock VALUES (1, 5) ON DUPLICATE KEY UPDATE free = VALUES(free)";
  let url: string;
  onEmptyServer("mariadb", async (empty) => {
    url = empty.urlOf("shop");
    await empty.create("shop", STOCK, "CREATE PROCEDURE finish() COMMIT");
  });

  // MariaDB also takes the form for MySQL, which contract/mysql-levels.test.ts runs on that server.
  describe.for([false, true])("in the form for MySQL: %s", (isMysql) => {
    const open = () =>
      afterRead(
        url,
        ({ dialect }) =>
          (write, conflict) =>
            guardOf(write, dialect, isMysql, conflict),
      );

    testGuard(open, ["UPDATE LOW_PRIORITY IGNORE stock s SET s.free = 9;", ...(isMysql ? [] : [UPSERT])]);

    test.for([
      [9, "CONFLICT"],
      [10, "done"],
    ] as const)("a prepared overwrite where free = %i ends as: %s", async ([free, answer]) => {
      // The binary protocol: no NULL, types follow, three times TINY, and the values.
      const parameters = [Buffer.of(0, 1, 1, 0, 1, 0, 1, 0, 5, 1, free)];
      const text = "UPDATE stock SET free = ?, id = ? WHERE id = 1 AND free = ?";
      expect(await (await open()).sendBehindHolder(text, { native: "execute", parameters })).toBe(answer);
    });

    test("a guarded statement that fails only once is not taken for one that has waited", async () => {
      const { send } = await open();
      expect(await send("UPDATE stock SET free = (@runs := coalesce(@runs, 0) + 1) - 2")).toBe("error");
    });

    test("an upsert of a row that nobody holds gets its own reply, or its own error", async () => {
      const { send, commit } = await open();
      expect([await send(UPSERT), await send(`${UPSERT} - 6`), await commit()]).toEqual(["done", "error", 5]);
    });
  });

  test("a branch that has only read begins again at another level", async () => {
    const { send, commit } = await afterRead(url);
    await send(RAISE);
    await send(`${OVERWRITE} AND @@tx_isolation = 'SERIALIZABLE'`);
    expect(await commit()).toBe(5);
  });

  test("a procedure that would end the branch is refused, so the service can't catch that as an error", async () => {
    expect(await (await afterRead(url)).send("CALL finish()")).toBe("STATEMENT_REFUSED");
  });
});
