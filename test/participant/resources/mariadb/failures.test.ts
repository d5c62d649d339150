/** Which errors of MariaDB and MySQL refuse a statement, and which ones leave it open what the server has done. */

import { expect, test } from "vitest";
import { failureOf } from "../../../../participant/resources/mariadb/failures.ts";
import { statement, type ServerStatement } from "../../../../participant/resources/sql-common/server.ts";
import { Refusal } from "../../../../participant/sql/refusal.ts";
import { sqlFailureIn } from "../../../../runtime/base/errors/index.ts";

const callers = { ...statement("CALL commits()"), verb: "CALL" };

interface More {
  readonly fatal?: boolean;
  readonly message?: string;
  readonly of?: ServerStatement;
}
const failure = (errno: number, sqlState: string | null, { fatal = false, message = "", of }: More) =>
  failureOf({ errno, sqlState, fatal, message, sqlMessage: message }, of);

test.each<[number, string | null, string, More]>([
  [45_000, "HY000", "open", {}],
  [1927, "70100", "open", {}],
  [1053, "08S01", "open", {}],
  [1213, "40001", "open", { fatal: true }],
  [-104, null, "open", {}],
  [45_001, "45000", "STATEMENT_FAILED", {}],
  [46_000, "HY000", "STATEMENT_FAILED", {}],
  [1317, "70100", "TIMEOUT", { fatal: true }],
  [1213, "40001", "CONFLICT", {}],
  [1048, "23000", "CONSTRAINT", { of: callers }],
  [1062, "23000", "CONSTRAINT", { message: "a translated text" }],
  [1290, "HY000", "RESOURCE_FAILED", { message: "running with the --read-only option" }],
  [1290, "HY000", "STATEMENT_FAILED", { message: "running with the --secure-file-priv option" }],
  [1054, "42S22", "STATEMENT_FAILED", { message: "Unknown column 'read_only'" }],
  [1399, "XAE07", "STATEMENT_REFUSED", { of: callers }],
  [1399, "XAE07", "RESOURCE_FAILED", { of: statement("XA END") }],
  [1399, "XAE07", "RESOURCE_FAILED", {}],
])("error %i with the SQLSTATE %s is %s", (errno, sqlState, reason, more) => {
  const error = failure(errno, sqlState, more);
  expect(error instanceof Refusal ? error.reason : "open").toBe(reason);
});

test.each([
  [1062, "Duplicate entry 'a' for key 'rule'"],
  [1062, "Duplicate entry 'a' for key 'item.rule'"],
  [1451, "fails (`shop`.`item`, CONSTRAINT `rule` FOREIGN KEY (`id`)"],
  [1452, "fails (`shop`.`item`, CONSTRAINT `rule` FOREIGN KEY (`id`)"],
  [3819, "Check constraint 'rule' is violated."],
  [4025, "CONSTRAINT `rule` failed for `shop`.`item`"],
])("error %i names its constraint", (errno, message) => {
  expect(sqlFailureIn(failure(errno, "23000", { message }).message)).toMatchObject({ constraint: "rule" });
});
