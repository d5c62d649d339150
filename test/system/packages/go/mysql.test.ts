/** The module for Go on MySQL. The handlers are in service/mysql.go. */

import { describeXa } from "../../../contract/xa.ts";
import { buildGo } from "../../proxy/services/go.ts";
import { describeOnMysql } from "../on-mysql.ts";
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

describeOnMysql("Go", {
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
});
