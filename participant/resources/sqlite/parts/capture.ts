/**
 * What a file has for parts under one schema: the triggers, and the queries by which a request reads its rows out. Each
 * query gives lines of the form `KIND:FIELD:…` (read-out.ts). The queries lie in the file, so that a request compiles only
 * those of the tables that it has written.
 */

import { randomUUID } from "node:crypto";
import type Database from "better-sqlite3";
import { quoteName } from "../../../sql/tokens.ts";
import { replacePartTables } from "../outside/guard-triggers.ts";
import { tableSpace } from "../rows/held.ts";
import { keyNames } from "../rows/rows.ts";
import { inspectSchema } from "../statements/inspect.ts";
import { containsTokens, type Schema, type Table } from "../statements/schema.ts";
import { collationSampleSql, collationsOf, computedSql, subjectsAtRisk } from "./computed.ts";
import { watchIndexes, type WatchedIndex } from "./indexes.ts";
import { countSql, mayMissReplaced } from "./replaced-rows.ts";
import { keyColumns, partTables, partTriggers, whyUnwritable } from "./triggers.ts";
import { valuesSql } from "./values.ts";

/** The number of the query that each request runs. */
export const HEADING = -1;

/** The file's header is written without a trigger. */
const HEADER = `SELECT schema_version || ' ' || user_version || ' ' || application_id
  FROM pragma_schema_version, pragma_user_version, pragma_application_id`;

export class PartCapture {
  readonly schema: Schema;
  /** By the number that their triggers pass. */
  readonly tables: readonly Table[];
  readonly indexes: readonly WatchedIndex[];
  /** Why a write to this file could go unnoticed; null: none can. */
  readonly refusal: string | null;
  /** Submitted rows skip triggers and CHECKs. So they must carry this secret, which proves read access to the file. */
  readonly secret: string = randomUUID();

  constructor(db: Database.Database, schema: Schema) {
    const { indexes, unwatched } = watchIndexes(db);
    const all = [...schema.tables.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1));
    this.schema = schema;
    this.tables = all.filter(hasKey);
    this.indexes = indexes;
    const [why] = [
      ...schema.ambiguous.values(),
      ...all.flatMap(whyUnnoticed),
      ...unwatched.map((name) => `Writes to the virtual table ${name} can't be noticed.`),
    ];
    this.refusal = why === undefined ? null : `This file takes no parts. ${why}`;
  }

  /** The most columns of a key. */
  get width(): number {
    return Math.max(1, ...this.tables.map((table) => keyNames(table).length));
  }

  /** SQL for a JSON array of all that a request can change without a trigger. */
  get versionsSql(): string {
    return `json_array(${[HEADER, ...this.indexes.map(({ version }) => version)].map((query) => `(${query})`).join()})`;
  }

  /** SQL for the names and values of all AUTOINCREMENT high values. */
  get highValuesSql(): string {
    const highValues =
      "SELECT group_concat(',t' || hex(name) || ',i' || coalesce(CAST(seq AS INTEGER), 0), '') FROM main.sqlite_sequence";
    return this.schema.hasSequences ? `coalesce((${highValues}), '')` : "''";
  }

  /** A line for each listed key: the table's number, whether a row has arrived there, the key, and the row with what is computed for it. */
  rowsQuery(table: Table, zeros: "signed" | "unsigned"): string {
    const number = this.tables.indexOf(table);
    const key = keyNames(table).map(quoteName);
    const [old, next] = [keyColumns("old", key.length), keyColumns("new", key.length)];
    const from = `FROM nemcon_part_keys WHERE number=${number}`;
    const both = `SELECT 0 AS arrives,${old.join()} ${from} AND old0 NOT NULL UNION ALL SELECT (${old.join()}) IS NOT (${next.join()}),${next.join()} ${from} AND new0 NOT NULL`;
    const listed = `SELECT max(arrives) AS arrives,${old.join()} FROM (${both}) GROUP BY ${old.join()}`;
    const isSame = key.map((name, at) => `r.${name}=k.${old[at]} COLLATE ${table.keyCollations[at] ?? "BINARY"}`);
    const columns = whyUnwritable(table) === null ? table.columns.map(({ name }) => `r.${quoteName(name)}`) : ["NULL"];
    const computed =
      whyUnwritable(table) === null
        ? computedSql(
            table,
            key.map((name) => `r.${name}`),
          )
        : null;
    const affinities = table.columns.map(({ affinity }) => affinity);
    const row = `':'||${valuesSql(columns, affinities, zeros === "signed")}${computed === null ? "" : `||':'||(${computed})`}`;
    const line = `'row:${number}:'||k.arrives||':'||${valuesSql(old.map((name) => `k.${name}`))}||iif(r.${key[0]} IS NULL,'',${row})`;
    return `SELECT ${line} AS line FROM (${listed}) k LEFT JOIN main.${quoteName(table.name)} r ON ${isSame.join(" AND ")}`;
  }

  /** Creates the tables, and writes the queries. @param db within a write transaction @returns the triggers, by name */
  install(db: Database.Database): ReadonlyMap<string, string> {
    replacePartTables(db, partTables(this.width));
    db.exec("DELETE FROM nemcon_part_open; DELETE FROM nemcon_part_keys; DELETE FROM nemcon_part_sql");
    const insert = db.prepare("INSERT INTO nemcon_part_sql VALUES (?, ?, ?)");
    insert.run(HEADING, null, this.headingQuery);
    for (const [number, table] of this.tables.entries()) {
      const count = mayMissReplaced(table) ? [`SELECT 'count:${number}:'||(${countSql(table)})`] : [];
      const queries = [this.rowsQuery(table, "signed"), ...collationQueries(table), ...count];
      insert.run(number, tableSpace(table.id), queries.join(" UNION ALL "));
    }
    return partTriggers(this.tables, this.width);
  }

  private get headingQuery(): string {
    const hasChanged = (at: number, query: string): string =>
      `FROM nemcon_part_open WHERE versions ->> ${at} IS NOT (${query})`;
    return [
      `SELECT 'secret:${this.secret};marks:' || ${this.highValuesSql} AS line`,
      "SELECT start FROM nemcon_part_open WHERE broken",
      `SELECT 'schema' ${hasChanged(0, HEADER)}`,
      "SELECT 'attached' FROM pragma_database_list WHERE seq > 1",
      "SELECT 'temporary' FROM temp.sqlite_master WHERE type <> 'view'",
      ...this.indexes.map(
        ({ version, totals }, at) => `SELECT 'index:${at}:' || (${totals}) ${hasChanged(at + 1, version)}`,
      ),
    ].join(" UNION ALL ");
  }
}

function collationQueries(table: Table): string[] {
  return [...new Set(collationsOf(table))].map((name) => `SELECT 'collation:${name}:'||${collationSampleSql(name)}`);
}

/** What parts on this file would be refused for, for people. */
export function partWarnings(file: string): string[] {
  return inspectSchema(file, (db, schema) => {
    const { refusal, tables } = new PartCapture(db, schema);
    const reasons = tables.flatMap((table) => whyUnwritable(table) ?? []);
    if (refusal !== null) return [refusal];
    const warnings = reasons.map((why) => `Parts can't write to one table. ${why}`);
    const subjects = tables.filter((table) => whyUnwritable(table) === null).flatMap(subjectsAtRisk);
    const version = String(db.prepare("SELECT sqlite_version()").pluck().get());
    const ofComputed = `A part aborts if its application computes one of these differently from nemcon's SQLite ${version}, as with another version or a replaced function: ${subjects.join(", ")}.`;
    return subjects.length === 0 ? warnings : [...warnings, ofComputed];
  });
}

function hasKey({ rowid, key }: Table): boolean {
  return rowid !== null || key.length > 0;
}

function whyUnnoticed(table: Table): string[] {
  if (!hasKey(table)) return [String(table.refusal)];
  return table.triggers
    .filter(
      ({ isAfter, body }) => isAfter && ["IGNORE", "FAIL"].some((action) => containsTokens(body, "RAISE", "(", action)),
    )
    .map(
      ({ name }) =>
        `The AFTER trigger ${name} can keep nemcon's triggers from running. Let it use RAISE(ABORT), or a WHEN clause.`,
    );
}
