/** Finds the journal in a database. Its format is checked before anything else, and decides how it is read. */

import type Database from "better-sqlite3";

import type { Entry } from "../engine/index.ts";
import { readEntries } from "./codec.ts";
import { damagedJournalError, newerFormatError } from "./errors.ts";
import { LACKING_FORMAT, metaOf, readMetaValues, TABLES, tablesOf, type Meta } from "./meta.ts";
import { earlierFormats } from "./migrations/index.ts";
import { hasOnlyDefinitions } from "./removal.ts";

export interface StoredJournal {
  readonly meta: Meta;
  /** The release in whose format it is; null: it is in today's. */
  readonly earlierRelease: string | null;
  /** Reads an undamaged row. @throws UnreadableBytes */
  readonly entriesOf: (body: Uint8Array) => Entry[];
}

/**
 * @returns null if the database has none of the journal's tables, or only their definitions
 * @throws NemconError JOURNAL_FORMAT, JOURNAL_DAMAGED
 */
export function findJournal(database: Database.Database, file: string): StoredJournal | null {
  const tables = tablesOf(database);
  if (!TABLES.some((table) => tables.has(table))) return null;
  // The witness and the peers notice a journal that was emptied.
  if (hasOnlyDefinitions(database)) return null;
  const values = tables.has("nemcon_meta") ? readMetaValues(database) : {};
  const format = Number(values["format"]);
  if (format > LACKING_FORMAT) throw newerFormatError(file, "the journal", format, LACKING_FORMAT);
  const earlier = earlierFormats.find((each) => each.metaValues(values) !== null);
  const missing = (earlier?.tables ?? TABLES).filter((table) => !tables.has(table));
  if (missing.length > 0) throw damagedJournalError(file, `its table ${missing.join(", ")} is missing`);
  const meta = metaOf(earlier?.metaValues(values) ?? values, file);
  return {
    meta,
    earlierRelease: earlier?.release ?? null,
    entriesOf: earlier?.rowReader(database, meta) ?? readEntries,
  };
}
