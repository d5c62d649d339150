/** What applications and administrators do to a database beside its participant (docs/use/databases.md). */

import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { backup, DatabaseSync } from "node:sqlite";
import type { ServerKind } from "../../../support/database-servers.ts";

export type Kind = ServerKind | "sqlite";

/** A database with the tables `item` and `visit`. Transactions insert into `item`. */
export interface Site {
  /** The database's name, or its file. */
  readonly database: string;
  /** Runs statements on a new connection. @returns the rows of the last one */
  readonly sql: (...statements: readonly string[]) => Promise<string[][]>;
  /** Runs one of the server's programs as its administrator. */
  readonly program: (name: string, ...args: readonly string[]) => Promise<unknown>;
  readonly restart: () => Promise<void>;
}

export interface Chore {
  readonly name: string;
  /** @param folder an empty one for its files */
  readonly run: (site: Site, folder: string) => unknown;
  /** Whether it also runs beside a live replica. */
  readonly isSample?: true;
  /** Absent: every server of its dialect has it. */
  readonly only?: Kind;
}

const sql = (...texts: readonly string[]): Chore => ({ name: texts.join("; "), run: (site) => site.sql(...texts) });
const sample = (chore: Chore): Chore => ({ ...chore, isSample: true });
const only = (kind: Kind, chore: Chore): Chore => ({ ...chore, only: kind });
const onDatabase = (name: string, ...args: readonly string[]): Chore => ({
  name: [name, ...args].join(" "),
  run: ({ program, database }) => program(name, ...args, database),
});

/** A chore that its database may refuse. Nothing may be lost either way. */
const refusable = (refusal: RegExp, { name, run }: Chore): Chore => ({
  name: `${name}, which may be refused`,
  run: (site, folder) =>
    Promise.resolve(run(site, folder)).catch((error: unknown) => {
      if (!refusal.test(String(error))) throw error;
    }),
});

const everywhere: readonly Chore[] = [
  sql("INSERT INTO visit VALUES (1)"),
  sql("CREATE TABLE other (id INT PRIMARY KEY)", "DROP TABLE other"),
  sql("ALTER TABLE item ADD COLUMN price INT DEFAULT 0", "ALTER TABLE item DROP COLUMN price"),
];
const index = sql("CREATE INDEX by_note ON item (note)", "DROP INDEX by_note");
const restart: Chore = { name: "a restart of the server", run: (site) => site.restart() };

/** What runs once more while a standby or replica follows the server. */
export const replicatedChores = (all: readonly Chore[]): Chore[] => [
  ...everywhere,
  ...all.filter(({ isSample }) => isSample),
  restart,
];

export const sqliteChores: readonly Chore[] = [
  ...everywhere,
  index,
  sample(sql("PRAGMA wal_checkpoint(TRUNCATE)")),
  ...["PASSIVE", "FULL", "RESTART"].map((mode) => sql(`PRAGMA wal_checkpoint(${mode})`)),
  sql("PRAGMA journal_size_limit = 0", "PRAGMA wal_checkpoint(RESTART)", "INSERT INTO visit VALUES (1)"),
  sql("VACUUM"),
  sql("PRAGMA auto_vacuum = INCREMENTAL", "VACUUM", "PRAGMA incremental_vacuum"),
  sql("ANALYZE", "PRAGMA optimize", "REINDEX"),
  sql("PRAGMA integrity_check", "PRAGMA user_version = 7"),
  {
    ...sql(
      "BEGIN IMMEDIATE",
      "CREATE TABLE new_item (id INTEGER PRIMARY KEY, note INT)",
      "INSERT INTO new_item SELECT * FROM item",
      "DROP TABLE item",
      "ALTER TABLE new_item RENAME TO item",
      "COMMIT",
    ),
    name: "a table is rebuilt, as by schema tools",
  },
  refusable(/locked/, sql("PRAGMA busy_timeout = 0", "PRAGMA journal_mode = DELETE")),
  { name: "VACUUM INTO", run: (site, folder) => site.sql(`VACUUM INTO '${join(folder, "copy")}'`) },
  { name: "a copy of the file", run: ({ database }, folder) => copyFileSync(database, join(folder, "copy")) },
  {
    name: "the backup API",
    run: async ({ database }, folder) => {
      const source = new DatabaseSync(database);
      await backup(source, join(folder, "copy")).finally(() => source.close());
    },
  },
];

export const postgresChores: readonly Chore[] = [
  ...everywhere,
  index,
  restart,
  sample(sql("VACUUM FULL nemcon.marks")),
  sample(sql("VACUUM FULL nemcon.tickets")),
  ...["nemcon.nodes", "item", "pg_trigger"].map((table) => sql(`VACUUM FULL ${table}`)),
  sql("VACUUM FULL"),
  sql("VACUUM (FREEZE, ANALYZE)", "CHECKPOINT", "SELECT pg_switch_wal(), pg_reload_conf()"),
  sql("CLUSTER nemcon.marks USING marks_pkey"),
  sql("REINDEX SCHEMA nemcon"),
  sql("BEGIN", "LOCK nemcon.marks, nemcon.nodes, nemcon.tickets, item", "COMMIT"),
  // A starting participant ends no branch before nemcon.nodes has shown that this is its database.
  refusable(/lock timeout/, sql("SET lock_timeout = '5s'", "BEGIN", "LOCK nemcon.nodes, item", "COMMIT")),
  sql("CREATE INDEX CONCURRENTLY by_note ON item (note)", "DROP INDEX CONCURRENTLY by_note"),
  sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'nemcon %'"),
  sql("DROP PUBLICATION IF EXISTS items", "CREATE PUBLICATION items FOR TABLE item"),
  sql("SELECT pg_create_logical_replication_slot('slot' || pg_backend_pid(), 'pgoutput', true)"),
  onDatabase("reindexdb", "--concurrently"),
  onDatabase("pg_dump"),
  { name: "pg_basebackup", run: (site, folder) => site.program("pg_basebackup", "-N", "-c", "fast", "-D", folder) },
];

export const mariadbChores: readonly Chore[] = [
  ...everywhere,
  restart,
  sql("CREATE INDEX by_note ON item (note)", "DROP INDEX by_note ON item"),
  sample(sql("OPTIMIZE TABLE nemcon_marks")),
  sql("OPTIMIZE TABLE nemcon_nodes, item"),
  sql("ALTER TABLE nemcon_marks FORCE, ALGORITHM = COPY"),
  sql("ALTER TABLE item FORCE, ALGORITHM = COPY"),
  sql("ANALYZE TABLE item, nemcon_marks, nemcon_nodes", "CHECK TABLE item, nemcon_marks, nemcon_nodes"),
  sql("SET autocommit = 0", "LOCK TABLES item WRITE, nemcon_marks WRITE"),
  refusable(
    /Lock wait timeout/,
    sql("SET autocommit = 0, innodb_lock_wait_timeout = 5", "LOCK TABLES item WRITE, nemcon_nodes WRITE"),
  ),
  sql("FLUSH TABLES item, nemcon_marks, nemcon_nodes FOR EXPORT"),
  sql("FLUSH TABLES WITH READ LOCK", "DO SLEEP(3)"),
  sql("FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW()"),
  only("mariadb", sql("BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT", "DO SLEEP(3)", "BACKUP STAGE END")),
  only("mysql", sql("LOCK INSTANCE FOR BACKUP", "DO SLEEP(3)")),
  only("mariadb", onDatabase("mariadb-dump")),
  only("mariadb", onDatabase("mariadb-dump", "--single-transaction", "--master-data")),
  only("mariadb", onDatabase("mariadb-check", "--optimize")),
];
