/** Creates the databases of the user's own participants from their schemas. */

import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { usage } from "../../runtime/base/errors/index.ts";
import type { DevLayout } from "../cluster/index.ts";
import { databaseOf, isSchema, type OwnParticipant } from "../cluster/own-participants.ts";
import { runSchemaFile } from "./schema-file.ts";

/**
 * Creates the databases that don't exist yet.
 *
 * @returns the schemas that were not used, since their databases exist
 * @throws NemconError USAGE where a schema has an error
 */
export function makeDatabases(all: readonly OwnParticipant[], directory: string): OwnParticipant[] {
  const unused: OwnParticipant[] = [];
  for (const own of all.filter(isSchema)) {
    const file = databaseOf(own, directory);
    if (existsSync(file)) {
      unused.push(own);
      continue;
    }
    const database = new Database(file);
    try {
      runSchemaFile(database, own.file);
      database.close();
    } catch (thrown) {
      database.close();
      rmSync(file);
      const why = thrown instanceof Error ? thrown.message : String(thrown);
      const other = ` A .sql file makes a database of SQLite. For PostgreSQL or MariaDB, load it there and give the address: ${own.name}=postgres://user@host/name.`;
      throw usage(`${own.file} is not a valid schema: ${why}.${thrown instanceof Database.SqliteError ? other : ""}`);
    }
  }
  return unused;
}

/** Databases in the directory that nobody serves in this run. */
export function databasesWithoutParticipant({ directory, participants }: DevLayout): string[] {
  const served = new Set(participants.map(({ database }) => database));
  return readdirSync(directory)
    .filter((name) => name.endsWith(".db"))
    .map((name) => join(directory, name))
    .filter((file) => !served.has(file));
}
