/** The pragmas under which a branch computes: the participant's settings, and those of a joined service's connection. */

import type SqliteDatabase from "better-sqlite3";
import type { SqlitePragmas } from "../../../../runtime/base/values/index.ts";
import { refused } from "../../../sql/refusal.ts";
import { isUncomputable } from "./failure.ts";
import { inspectSchema } from "./inspect.ts";
import { type Program, programsOf } from "./programs.ts";
import type { Schema } from "./schema.ts";
import { statementFiring, type Trigger } from "./triggers.ts";

type Pragma = "on" | "off" | "unset" | undefined;

function isSet(pragma: Pragma): pragma is "on" | "off" {
  return pragma === "on" || pragma === "off";
}

export interface SqliteSettings {
  /** Unset: as `on`, but a trigger does not fire again for the row that it is running for. */
  readonly recursiveTriggers?: Pragma;
  /** Whether requests may run on the application's own connection (parts/). Default: refused. */
  readonly parts?: "allowed" | "refused" | undefined;
  /** Unset: as `on`. */
  readonly foreignKeys?: Pragma;
  /** Whether a statement is refused if an unset pragma matters for it. Default: it runs as described above. */
  readonly needsPragmas?: boolean;
}

export type Recursion = "on" | "off" | "other-rows";

export function recursionOf(settings: SqliteSettings, service: SqlitePragmas | null): Recursion {
  if (service === null) return isSet(settings.recursiveTriggers) ? settings.recursiveTriggers : "other-rows";
  return service.recursiveTriggers ? "on" : "off";
}

/**
 * Foreign keys belong to the locks of all branches, so one statement can't have them otherwise.
 *
 * @param plain the statement's programs without foreign keys
 * @param enforced its programs with them
 * @throws Refusal where the service's own connection could give other rows, without an error here
 */
export function checkPragmas(
  settings: SqliteSettings,
  service: SqlitePragmas,
  plain: readonly Program[],
  enforced: readonly Program[],
): void {
  if (service.caseSensitiveLike && enforced.some(({ functions }) => functions.has("like")))
    throw refused(
      "The service's connection has case_sensitive_like on, and a branch has it off. Use GLOB instead of LIKE.",
    );
  if (service.foreignKeys === (settings.foreignKeys !== "off")) return;
  const cascades = enforced.slice(1).some(({ trigger, written }) => trigger === null && written.size > 0);
  const checks = enforced.length > plain.length || enforced.some(({ checksForeignKey }) => checksForeignKey);
  const wanted = service.foreignKeys ? "on" : "off";
  if (service.foreignKeys ? checks : cascades)
    throw refused(
      `The service's connection has foreign_keys ${wanted}, unlike its participant, so this statement could change other rows here. Start the participant with --foreign-keys ${wanted}, or change the pragma.`,
    );
}

/** @returns a refusal for each setting that is not given, although the file's schema behaves differently without it */
export function missingSettings(file: string, settings: SqliteSettings): string[] {
  return inspectSchema(file, (db, schema) => missingIn(db, schema, settings, () => true));
}

/**
 * A migration may add a trigger or a foreign key after the start.
 *
 * @param programs the statement's, with foreign keys @throws Refusal
 */
export function checkSettings(
  db: SqliteDatabase.Database,
  schema: Schema,
  settings: SqliteSettings,
  programs: readonly Program[],
): void {
  if (settings.needsPragmas !== true || programs.length < 2) return;
  const written = new Set(programs.flatMap((program) => [...program.written]));
  const missing = missingIn(db, schema, settings, (table) => written.has(table.toLowerCase()));
  if (missing.length > 0) throw refused(missing.join(" "));
}

/** @param matters whether the triggers and foreign keys of this table count */
function missingIn(
  db: SqliteDatabase.Database,
  schema: Schema,
  settings: SqliteSettings,
  matters: (table: string) => boolean,
): string[] {
  const refusals: string[] = [];
  const triggers = isSet(settings.recursiveTriggers) ? [] : recursiveTriggersIn(db, schema, matters);
  if (triggers.length > 0)
    refusals.push(
      `Set the participant's recursiveTriggers to what the application's connections have: --recursive-triggers off is SQLite's default. Without the setting, a branch would fire these triggers from within themselves, or for rows that REPLACE deletes: ${listOf(triggers)}.`,
    );
  const children =
    isSet(settings.foreignKeys) || settings.parts === "allowed"
      ? []
      : db.prepare<[], string>(CASCADING).pluck().all().filter(matters);
  if (children.length > 0)
    refusals.push(
      `Set the participant's foreignKeys to what the application's connections have: --foreign-keys on or off. Without the setting, a branch would run the ON DELETE and ON UPDATE actions of these tables, which SQLite by default does not: ${listOf(children)}.`,
    );
  return refusals;
}

const CASCADING = `SELECT DISTINCT t.name FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS k
  WHERE t.type = 'table' AND (k.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR k.on_update NOT IN ('NO ACTION', 'RESTRICT'))`;
const MOST_NAMES = 5;

function listOf(names: readonly string[]): string {
  const more = names.length > MOST_NAMES ? ` and ${names.length - MOST_NAMES} more` : "";
  return `${names.slice(0, MOST_NAMES).join(", ")}${more}`;
}

function recursiveTriggersIn(
  db: SqliteDatabase.Database,
  schema: Schema,
  matters: (table: string) => boolean,
): string[] {
  const triggers = [...schema.tables.values()].flatMap((table) => (matters(table.id) ? table.triggers : []));
  const written = new Map(triggers.map((trigger) => [trigger, tablesWrittenBy(db, schema, trigger)]));
  const reachesOwnTable = (trigger: Trigger): boolean => {
    const reached = new Set(written.get(trigger));
    for (const id of reached)
      for (const next of schema.tables.get(id)?.triggers ?? [])
        for (const table of written.get(next) ?? []) reached.add(table);
    return reached.has(trigger.table);
  };
  return triggers.filter((trigger) => trigger.event === "DELETE" || reachesOwnTable(trigger)).map(({ name }) => name);
}

function tablesWrittenBy(db: SqliteDatabase.Database, schema: Schema, trigger: Trigger): string[] {
  const columns = schema.tables.get(trigger.table)?.columns.filter(({ generated }) => !generated) ?? [];
  try {
    const programs = programsOf(
      db,
      statementFiring(
        trigger,
        columns.map(({ name }) => name),
      ),
      schema.roots,
    );
    return programs.flatMap((program) => (program.trigger === trigger.name ? [...program.written] : []));
  } catch (error) {
    // No branch can fire it.
    if (isUncomputable(error)) return [];
    throw error;
  }
}
