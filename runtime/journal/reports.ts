/**
 * What an operator was told when a copy was restored: the table `nemcon_restores` of the restored database.
 * The list of transactions that the copy lacked can so be read again after the restore.
 */

import type Database from "better-sqlite3";

import { readOnly } from "./load.ts";
import { tablesOf } from "./meta.ts";

/** @param report any text; written inside the caller's transaction */
export function keepReport(database: Database.Database, report: string): void {
  database.exec("CREATE TABLE IF NOT EXISTS nemcon_restores (number INTEGER PRIMARY KEY, report TEXT NOT NULL) STRICT");
  database.prepare("INSERT INTO nemcon_restores (report) VALUES (?)").run(report);
}

/** The reports of all restores of a database, the latest first. @throws NemconError for every error of SQLite */
export function readReports(file: string): readonly string[] {
  return readOnly({ file, own: false }, (database) =>
    tablesOf(database).has("nemcon_restores")
      ? database.prepare<[], string>("SELECT report FROM nemcon_restores ORDER BY number DESC").pluck().all()
      : [],
  );
}
