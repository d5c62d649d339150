/** What the errors of MariaDB and MySQL mean for a transaction. A consumer parks a message only for a reason that is not retryable. */

import type { SqlError } from "mariadb";
import type { AbortReason } from "../../../protocols/index.ts";
import { isCallers, ServerRefusal, type ServerStatement } from "../sql-common/server.ts";
import { messageOf } from "./connect.ts";

const reasons: Readonly<Record<number, AbortReason>> = {
  1020: "CONFLICT", // the row has changed since the snapshot
  1021: "DISK_FULL",
  1026: "RESOURCE_FAILED", // a file can't be written
  1030: "RESOURCE_FAILED", // the storage engine has failed
  1036: "RESOURCE_FAILED", // the table is read-only
  1037: "RESOURCE_FAILED", // out of memory
  1041: "RESOURCE_FAILED", // out of memory
  1052: "STATEMENT_FAILED", // an ambiguous column, with the SQLSTATE of a constraint
  1114: "DISK_FULL",
  1205: "CONFLICT", // lock wait timeout
  1206: "RESOURCE_FAILED", // the table of locks is full
  1213: "CONFLICT", // deadlock
  1317: "TIMEOUT", // interrupted
  1412: "CONFLICT", // the table was altered meanwhile
  1614: "CONFLICT", // XA_RBDEADLOCK
  1637: "RESOURCE_FAILED", // too many transactions
  1792: "RESOURCE_FAILED", // transactions are read-only
  1836: "RESOURCE_FAILED", // InnoDB is read-only
  1969: "TIMEOUT", // max_statement_time
  3024: "TIMEOUT", // max_execution_time, in MySQL
  3572: "CONFLICT", // NOWAIT, in MySQL
  3819: "CONSTRAINT", // CHECK, in MySQL
};

/** The server names a constraint only in its message. MySQL puts the table before the name of a key. */
const constraints: Readonly<Record<number, RegExp>> = {
  1062: /'(?:[^'.]*\.)?([^']*)'$/,
  1451: /CONSTRAINT [`"](.*?)[`"] FOREIGN KEY/,
  1452: /CONSTRAINT [`"](.*?)[`"] FOREIGN KEY/,
  3819: /'(.*)'/,
  4025: /[`"](.*?)[`"]/,
};

export function failureOf(
  error: Pick<SqlError, "errno" | "fatal" | "sqlState" | "sqlMessage" | "message">,
  refused: ServerStatement | undefined,
): Error {
  const { errno: errorNumber, fatal } = error;
  const [sqlState, message] = [error.sqlState ?? "", messageOf(error)];
  // The driver numbers its own errors from 45000 on, and so do some procedures that SIGNAL one of class 45.
  const isDrivers = errorNumber >= 45_000 && errorNumber < 46_000 && !sqlState.startsWith("45");
  // It calls a statement that was interrupted fatal, though the session goes on. 1927 is a session that was killed.
  const isLost = (fatal && reasons[errorNumber] !== "TIMEOUT") || sqlState.startsWith("08") || errorNumber === 1927;
  if (isDrivers || isLost || sqlState === "") return new Error(message);
  const reason = reasons[errorNumber] ?? reasonOf(errorNumber, sqlState, message, refused);
  const constraint = constraints[errorNumber]?.exec(message)?.[1];
  const failure = { sqlState, errorNumber, ...(constraint !== undefined && { constraint }) };
  return new ServerRefusal(reason, `${message} (${errorNumber}).`, failure, refused);
}

function reasonOf(
  errorNumber: number,
  sqlState: string,
  message: string,
  refused: ServerStatement | undefined,
): AbortReason {
  // The number stands for any option of the server that forbids a statement.
  if (errorNumber === 1290 && /read.only/.test(message)) return "RESOURCE_FAILED";
  // XAER_RMFAIL: such as a procedure that commits, which no branch allows.
  if (errorNumber === 1399 && refused !== undefined && isCallers(refused)) return "STATEMENT_REFUSED";
  if (sqlState.startsWith("23")) return "CONSTRAINT";
  return sqlState.startsWith("XA") ? "RESOURCE_FAILED" : "STATEMENT_FAILED";
}
