/** The versions and settings of MariaDB and MySQL under which a vote could be lost. */

import { expect, test } from "vitest";
import { findingsIn, type Variables } from "../../../../participant/resources/mariadb/inspect.ts";

const SAFE: Variables = { version: "10.5.2-MariaDB", read_only: "OFF", log_bin: "ON", sync_binlog: "1" };

test.each<[Variables, string]>([
  [{}, ""],
  [{ version: "10.5.1-MariaDB" }, "version failed"],
  [{ version: "8.0.29" }, "version failed"],
  [{ version: "8.0.30" }, ""],
  [{ version: "26.7.0" }, ""],
  [{ version: "11.2.0-MariaDB" }, "durability failed"],
  [{ version: "11.2.0-MariaDB", old_mode: "UTF8_IS_UTF8MB3,LOCK_ALTER_TABLE_COPY" }, ""],
  [{ wsrep_on: "ON" }, "prepared transactions failed"],
  [{ binlog_format: "STATEMENT" }, "settings failed"],
  [{ version: "8.4.0", sql_log_bin: "OFF" }, "settings failed"],
  [{ sql_log_bin: "OFF" }, ""],
  [{ version: "8.4.0", log_bin: "OFF", sql_log_bin: "OFF", binlog_format: "STATEMENT", sync_binlog: "0" }, ""],
  [{ init_connect: "SET @tenant = 1" }, "settings warning"],
  [{ init_connect: "SET @@time_zone = 'UTC'" }, ""],
  [{ read_only: "ON" }, "settings warning"],
  [{ innodb_flush_log_at_trx_commit: "0" }, "durability warning"],
  [{ innodb_flush_log_at_trx_commit: "2" }, "durability warning"],
  [{ sync_binlog: "0" }, "durability warning"],
])("a server with %o has the finding '%s'", (changed, wanted) => {
  const findings = findingsIn({ ...SAFE, ...changed }).filter(({ verdict }) => verdict !== "ok");
  expect(findings.map(({ name, verdict }) => `${name} ${verdict}`).join()).toBe(wanted);
});
