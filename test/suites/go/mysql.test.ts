/** The module for Go on MySQL. The handlers are in service/mysql.go. */

import { expect, test } from "vitest";
import { describeXa } from "../../contract/xa.ts";
import { buildGo } from "../../support/stacks/go/build.ts";
import { describeOnMysql, rival, steps, type Site, type Stack } from "../../contract/on-mysql.ts";
import { sharedService } from "./service.ts";

const start = sharedService();
const session = (variable: string, value: string) => `${variable}=%27${value}%27`.replace(/%27(\d+)%27/, "$1");

describeXa(
  "go",
  "go",
  "read committed",
  (url, level) => start("mysql", `${url}?${session("transaction_isolation", level.replace(" ", "-"))}`),
  { outbox: "outbox" },
);

const stack: Stack = {
  start: (url) => start("mysql", url),
  build: buildGo,
  unusualSettings: "interpolateParams=true&multiStatements=true&clientFoundRows=true&compress=true",
  session,
  takeOne: "take-one",
  same: [
    ["GORM's errors and nested transactions", "gorm", "200 23000[{a} {b}]", "a,b"],
    ["GORM's PrepareStmt", "gorm-prepared", "200 23000[{a} {b}]", "a,b"],
    ["sqlx", "sqlx", "200 [{b}]", "a,b"],
    ["an update whose value fails", "failing-value", "200 true <nil>", "a"],
    ["a transaction that its context rolls back", "cancelled-transaction", "200 <nil>", "a"],
  ],
  failing: [
    ["panic", "^500 OPERATION_FAILED .*panicked"],
    ["timeout", "^500 OPERATION_FAILED .*max_execution_time"],
    ["second-write", "^500 INVALID_REQUEST .*second database"],
  ],
};

const SELL = "INSERT INTO sale VALUES ('a')";
const failure = (answer: string) => [expect.stringMatching(answer), "aborted", ""];

function testEndings(site: Site): void {
  const { sql, joined } = site;

  test.for([
    ["settle", "COMMIT"],
    ["reshape", "CREATE TABLE scratch (n int)"],
  ])("the procedure %s, which sends %s, is refused with cause and remedy", async ([name, body]) => {
    await sql(`CREATE PROCEDURE ${name}() ${body}`);
    expect(await joined("", steps(SELL, `CALL ${name}()`))).toEqual(
      failure("^500 INVALID_REQUEST .*procedure.*COMMIT.*nemcon.Outside"),
    );
  });

  test("a connection that is cut during a statement is an outage", async () => {
    const other = await rival(site, "UPDATE stock SET free = 0");
    const order = await joined("", async (run) => {
      const session = await run("SELECT CONNECTION_ID()");
      const waiting = run("UPDATE stock SET free = free - 1");
      await other.isAwaited();
      await sql(`KILL CONNECTION ${session}`);
      await waiting;
    });
    expect(order).toEqual(failure("^500 RESOURCE_FAILED"));
  });

  test("a connection that is cut after the last statement is an outage", async () => {
    const order = await joined("", async (run) => {
      await run(SELL);
      await sql(`KILL CONNECTION ${await run("SELECT CONNECTION_ID()")}`);
    });
    expect(order).toEqual(failure("^500 RESOURCE_FAILED"));
  });
}

describeOnMysql("Go", stack, testEndings);
