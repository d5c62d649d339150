/**
 * Reads a whole journal and proves it complete, over a read-only connection: a journal that is refused stays exactly as
 * it was found, including its -wal file, so that it can be examined.
 */

import { existsSync, statSync } from "node:fs";

import Database from "better-sqlite3";

import { NemconError, WRITTEN_BY_NEWER } from "../base/errors/index.ts";
import type { Entry, LiveEntries } from "../engine/index.ts";
import { UnreadableBytes } from "../base/packing/index.ts";
import { hasArchive } from "./archive.ts";
import { formatOf, isWhole, readEntries, ROW_FORMAT } from "./codec.ts";
import {
  damagedJournalError,
  droppedTablesText,
  isBusy,
  isSqliteTrouble,
  messageOf,
  journalRefusedError,
} from "./errors.ts";
import { tablesOf, type JournalIdentity, type Meta } from "./meta.ts";
import type { JournalReadAhead } from "./read-ahead.ts";
import { RowSizes } from "./sizes.ts";
import { findJournal, type StoredJournal } from "./stored.ts";
import { endOf, checkRow, rowsOf, WitnessCheck, type LastRow } from "./verify.ts";
import { readWitness, witnessFile, type Witnessed } from "./witness.ts";

/** The entries of one row, as one turn wrote them. */
export interface ReplayedRow {
  readonly sequence: number;
  readonly entries: readonly Entry[];
}

/** A journal that was proven complete. */
export interface Loaded {
  readonly meta: Meta;
  readonly end: LastRow;
  readonly sizes: RowSizes;
  /** What its replay needs, if its rows were read ahead. */
  readonly live?: LiveEntries;
  /** The node that an unused journal was made for, if that is another one; null: the journal is this node's own. */
  readonly madeFor: JournalIdentity | null;
  /** The release in whose format it is; null: it is in today's. */
  readonly earlierRelease: string | null;
}

export interface LoadOptions extends JournalIdentity {
  readonly file: string;
  /** true: the database belongs to the journal alone, and is refused if it has other tables. */
  readonly own: boolean;
  /** true: an operator declared the journal complete, although its witness does not show it. */
  readonly acceptWitness: boolean;
  /** true: the file was just built from a shared log, and has no witness. Default: false. */
  readonly isCache?: boolean;
  readonly readAhead?: JournalReadAhead | undefined;
}

/**
 * @returns null if there is no journal yet
 * @throws NemconError JOURNAL_DAMAGED, JOURNAL_SHORTENED, JOURNAL_RESTORED, JOURNAL_FOREIGN, JOURNAL_FORMAT,
 * DIRECTORY_FOREIGN, DATABASE_UNUSABLE
 */
export function loadJournal(options: LoadOptions): Loaded | null {
  const { file } = options;
  const witnessed = readWitness(file);
  // Checked before SQLite opens the file: SQLite deletes the -wal file of an empty or missing database.
  if (isEmpty(file)) return checkNoJournalLost(options, witnessed, false);
  return readOnly(options, (database) => {
    const stored = findJournal(database, file);
    if (stored === null) {
      const tables = new Set(
        tablesOf(database)
          .values()
          .filter((table) => !table.startsWith("nemcon_")),
      );
      if (options.own && tables.size > 0) throw otherApplication(file, tables);
      return checkNoJournalLost(options, witnessed, tables.size > 0);
    }
    const { meta, earlierRelease } = stored;
    const isOwn = belongsTo(meta, options);
    if (!isOwn && !isUnused(database, stored)) throw foreign(options, meta);
    const ahead = isOwn ? options.readAhead?.finish(database) : null;
    const loaded = { meta, ...(ahead ?? readRows(database, options, stored, witnessed)), earlierRelease };
    return isOwn ? { ...loaded, madeFor: null } : renamed({ ...loaded, madeFor: meta }, options);
  });
}

/** Checks every row, and the last one against the witness. @throws NemconError as `loadJournal` does */
export function readRows(
  database: Database.Database,
  { file, acceptWitness, isCache = false }: Pick<LoadOptions, "file" | "acceptWitness" | "isCache">,
  { meta, entriesOf }: StoredJournal,
  witnessed: Witnessed,
): Pick<Loaded, "end" | "sizes"> {
  const sizes = new RowSizes(meta.anchor.sequence);
  const witness = new WitnessCheck(file, meta, witnessed);
  let end: LastRow = { sequence: meta.anchor.sequence - 1, chain: meta.anchor.chain };
  for (const row of rowsOf(database)) {
    const trouble = checkRow(file, end, row, meta.incarnation);
    if (trouble !== null) throw trouble;
    end = endOf(row);
    witness.at(end);
    sizes.push(row.body.length);
    // Only checks that the entries are readable. Replay reads them again, so that they are never all in memory.
    // A cache need not stay as it was found, and a takeover waits for this: its replay is the check.
    if (!isCache) entriesOf(row.body);
  }
  const trouble = isCache ? null : witness.verdict(end.sequence, acceptWitness);
  if (trouble !== null) throw trouble;
  return { end, sizes };
}

/** Yields the entries of a journal that was proven complete, row by row. @throws NemconError JOURNAL_FORMAT of a cache */
export function* replayOf(database: Database.Database, after?: number): Generator<ReplayedRow> {
  try {
    for (const { sequence, body } of rowsOf(database, after)) yield { sequence, entries: readEntries(body) };
  } catch (thrown) {
    throw thrown instanceof UnreadableBytes ? asNemconError(database.name, true, thrown) : thrown;
  }
}

/** Runs `read` on a snapshot, without writing. @throws NemconError for every error of SQLite */
export function readOnly<Result>(
  { file, own }: { readonly file: string; readonly own: boolean },
  read: (database: Database.Database) => Result,
): Result {
  let database: Database.Database | null = null;
  try {
    if (existsSync(`${file}-journal`)) rollBack(file);
    database = new Database(file, { readonly: true, fileMustExist: true });
    database.exec("BEGIN");
    return read(database);
  } catch (thrown) {
    throw asNemconError(file, own, thrown);
  } finally {
    database?.close();
  }
}

/** Rolls back after the crash of a writer that did not use WAL mode. Only a connection that may write can do that. */
function rollBack(file: string): void {
  const database = new Database(file, { fileMustExist: true });
  try {
    tablesOf(database);
  } finally {
    database.close();
  }
}

/** What SQLite or a row has thrown at a reading of `file`, with a reason and a remedy. */
export function asNemconError(file: string, own: boolean, thrown: unknown): unknown {
  if (thrown instanceof NemconError) return thrown;
  if (thrown instanceof UnreadableBytes)
    return journalRefusedError(
      "JOURNAL_FORMAT",
      file,
      `a row is whole and can't be read: ${thrown.message}. ${WRITTEN_BY_NEWER}`,
      thrown,
    );
  if (!isSqliteTrouble(thrown)) return thrown;
  if (thrown.code === "SQLITE_NOTADB" && readWitness(file) === "missing")
    return journalRefusedError(
      own ? "DIRECTORY_FOREIGN" : "DATABASE_UNUSABLE",
      file,
      "this file is not a SQLite database, so it is not nemcon's. Name another directory or database, or move the file away.",
      thrown,
    );
  if (/^SQLITE_(CORRUPT|NOTADB)/.test(thrown.code))
    return damagedJournalError(file, `SQLite finds its pages damaged: ${messageOf(thrown)}`, thrown);
  if (isBusy(thrown))
    return journalRefusedError(
      "JOURNAL_LOCKED",
      file,
      `another process has locked the database exclusively: ${messageOf(thrown)}. Stop it, or try again later.`,
      thrown,
    );
  return journalRefusedError(
    own ? "DIRECTORY_UNWRITABLE" : "DATABASE_UNUSABLE",
    file,
    `could not open the database: ${messageOf(thrown)}. Check the path and this user's rights on the file and its directory.`,
    thrown,
  );
}

export function isEmpty(file: string): boolean {
  return (statSync(file, { throwIfNoEntry: false })?.size ?? 0) === 0;
}

/** Handles a missing journal: a new one may be created, unless a witness shows that there was one. */
function checkNoJournalLost({ file }: LoadOptions, witnessed: Witnessed, hasOtherTables: boolean): null {
  if (witnessed === "missing") return null;
  const saw = witnessed === "torn" ? "" : ` and saw row ${witnessed.sequence} of it`;
  const dropped = hasOtherTables ? ` ${droppedTablesText(file)}` : "";
  throw journalRefusedError(
    "JOURNAL_SHORTENED",
    file,
    `the journal is gone: ${witnessFile(file)} is there${saw}. Bring the database back, the -wal file too.${dropped}`,
  );
}

function otherApplication(file: string, tables: ReadonlySet<string>): NemconError {
  return journalRefusedError(
    "DIRECTORY_FOREIGN",
    file,
    `this database belongs to another application: it has the table ${[...tables][0]}. Name a directory of this node's own.`,
  );
}

function belongsTo(meta: Meta, { cluster, node, role }: JournalIdentity): boolean {
  const isCalled = meta.node === node || meta.succession?.service === node;
  return meta.cluster === cluster && isCalled && meta.role === role;
}

/**
 * Whether the journal's node never linked with another one and never had a transaction: nobody relies on what it wrote.
 * A first start with a wrong name or cluster leaves such a journal.
 */
export function isUnused(database: Database.Database, { meta, entriesOf }: StoredJournal): boolean {
  if (meta.succession !== null || hasArchive(database)) return false;
  for (const { body } of rowsOf(database)) {
    if (!isWhole(body) || (formatOf(body) ?? 0) > ROW_FORMAT) return false;
    // A coordinator writes these two by itself, as soon as it starts.
    if (!entriesOf(body).every(({ kind }) => kind === "group" || kind === "watermark")) return false;
  }
  return true;
}

/** The journal under another name. Its rows are left out: they have the earlier name. */
function renamed(loaded: Loaded, { cluster, node, role }: JournalIdentity): Loaded {
  const { sequence, chain } = loaded.end;
  const anchor = { sequence: sequence + 1, chain };
  return { ...loaded, meta: { ...loaded.meta, cluster, node, role, anchor }, sizes: new RowSizes(anchor.sequence) };
}

function foreign({ file, cluster, node, role }: LoadOptions, meta: Meta): NemconError {
  const owner = meta.succession?.service ?? meta.node;
  return new NemconError(
    "JOURNAL_FOREIGN",
    `${file}: the journal belongs to the ${meta.role} ${meta.node} of cluster ${meta.cluster}, and this is the ${role} ${node} of cluster ${cluster}. ` +
      `Other nodes know it by that name. Start it as ${owner} in the cluster ${meta.cluster}, or name another directory or database.`,
    { details: { file, owner } },
  );
}
