/** Describes and checks a journal without opening it for writing, for `nemcon doctor --journal`. Its node may run. */

import { existsSync, statSync } from "node:fs";

import type Database from "better-sqlite3";

import type { NodeId } from "../../protocols/index.ts";
import type { Entry } from "../engine/index.ts";
import { NemconError } from "../base/errors/index.ts";
import { UnreadableBytes } from "../base/packing/index.ts";
import { checksumOf, isWhole, readEntries, readHeader } from "./codec.ts";
import { realFile } from "./directory.ts";
import { droppedTablesText, messageOf, journalRefusedError } from "./errors.ts";
import { isEmpty, readOnly } from "./load.ts";
import { tablesOf } from "./meta.ts";
import { journalFile, openJournal, type OpenedJournal } from "./open.ts";
import { findJournal, type StoredJournal } from "./stored.ts";
import { checkRow, rowsOf, WitnessCheck, type LastRow, type JournalRow } from "./verify.ts";
import { readWitness, witnessFile, type Witnessed } from "./witness.ts";

/** The JSON form of a type: bytes become hexadecimal text. */
export type InspectedJson<T> = T extends Uint8Array
  ? string
  : T extends readonly (infer Item)[]
    ? readonly InspectedJson<Item>[]
    : T extends object
      ? { readonly [Key in keyof T]: InspectedJson<T[Key]> }
      : T;

interface DescribedRow {
  readonly sequence: number;
  /** null, with no entries: the row is unreadable. */
  readonly incarnation: number | null;
  readonly bytes: number;
  readonly entries: readonly InspectedJson<Entry>[];
}

interface OpenTransaction {
  readonly transaction: string;
  readonly protocol: string;
  /** The kinds of its records, in order. */
  readonly records: readonly string[];
  /** The row with the first record that is still kept. */
  readonly sequence: number;
}

interface Damage {
  readonly reason: string;
  readonly message: string;
}

/** A description that can be written as JSON. Unreadable fields are null, and `damages` says why. */
export interface JournalDescription {
  readonly file: string;
  readonly format: number | null;
  /** The release in whose format it is, until its node starts; null: it is in today's. */
  readonly earlierRelease: string | null;
  readonly cluster: string | null;
  readonly node: string | null;
  readonly role: string | null;
  readonly log: string | null;
  readonly incarnation: number | null;
  /** ISO 8601. */
  readonly created: string | null;
  readonly firstSequence: number | null;
  readonly lastSequence: number | null;
  readonly bytes: number;
  readonly witness: Witnessed;
  readonly rows: readonly DescribedRow[];
  readonly openTransactions: readonly OpenTransaction[];
  /** Empty: the node could open the journal. */
  readonly damages: readonly Damage[];
}

/**
 * Reads a whole journal, and continues after damaged rows.
 * @param target a node's directory, or the database itself
 * @throws NemconError DATABASE_UNUSABLE, JOURNAL_FORMAT, JOURNAL_LOCKED if nothing can be read
 */
export function describeJournal(target: string): JournalDescription {
  const file = existing(target);
  // Read before the database: a running node updates the witness all the time.
  const witness = readWitness(file);
  return readOnly({ file, own: false }, (database) => {
    const damages: Damage[] = [];
    const stored = attempt(damages, () => findJournal(database, file));
    if (!tablesOf(database).has("nemcon_journal")) throw noJournal(file, witness !== "missing");
    const meta = stored?.meta ?? null;
    const rows = describeRows(database, file, stored, witness, damages);
    return {
      file,
      format: meta?.format ?? null,
      earlierRelease: stored?.earlierRelease ?? null,
      cluster: meta?.cluster ?? null,
      node: meta?.node ?? null,
      role: meta?.role ?? null,
      log: meta?.log ?? null,
      incarnation: meta?.incarnation ?? null,
      created: meta === null ? null : new Date(meta.createdMs).toISOString(),
      firstSequence: rows[0]?.sequence ?? null,
      lastSequence: rows.at(-1)?.sequence ?? null,
      bytes: rows.reduce((sum, row) => sum + row.bytes, 0),
      witness,
      rows,
      openTransactions: openTransactions(rows),
      damages,
    };
  });
}

/**
 * Lets an operator declare a journal complete whose witness is missing or differs. Damaged rows are still refused. The
 * incarnation is raised by a large step, so that no id or token of a lost part is given out again.
 * @throws NemconError as `openJournal` does
 */
export function acceptJournal(target: string): Pick<OpenedJournal, "log" | "incarnation" | "startSequence"> {
  const file = existing(target);
  const meta = readOnly({ file, own: false }, (database) => findJournal(database, file)?.meta);
  if (meta === undefined) throw noJournal(file);
  const { cluster, node, role } = meta;
  const opened = openJournal({ file, own: false, cluster, node, role, acceptWitness: true, walBytes: 0 });
  opened.journal.close();
  return { log: opened.log, incarnation: opened.incarnation, startSequence: opened.startSequence };
}

/** The node whose journal a database holds; null: it holds none. @throws NemconError if it can't be read */
export function nodeIn(file: string): NodeId | null {
  if (isEmpty(file)) return null;
  return readOnly({ file, own: false }, (database) => findJournal(database, file)?.meta.node ?? null);
}

/** For those who change nemcon's part of a database without its journal, which may be damaged. @throws NemconError JOURNAL_FORMAT */
export function checkJournalFormat(file: string): void {
  attempt([], () => nodeIn(file));
}

function existing(target: string): string {
  const named = statSync(target, { throwIfNoEntry: false })?.isDirectory() === true ? journalFile(target) : target;
  const file = existsSync(named) ? realFile(named) : named;
  if (!isEmpty(file)) return file;
  if (readWitness(file) === "missing") throw noJournal(file);
  throw journalRefusedError(
    "JOURNAL_SHORTENED",
    file,
    `the journal is gone, and ${witnessFile(file)} shows that there was one. Bring the database back, the -wal file too.`,
  );
}

/** @param wasThere whether a witness shows that the database had one */
function noJournal(file: string, wasThere = false): NemconError {
  const advice = wasThere
    ? droppedTablesText(file)
    : "Name a node's directory, or the database that a participant keeps.";
  return journalRefusedError("DATABASE_UNUSABLE", file, `there is no journal here. ${advice}`);
}

function describeRows(
  database: Database.Database,
  file: string,
  stored: StoredJournal | null,
  witness: Witnessed,
  damages: Damage[],
): DescribedRow[] {
  const described: DescribedRow[] = [];
  const meta = stored?.meta ?? null;
  const check = meta === null ? null : new WitnessCheck(file, meta, witness);
  let end: LastRow | null = meta === null ? null : { sequence: meta.anchor.sequence - 1, chain: meta.anchor.chain };
  attempt(damages, () => {
    for (const row of rowsOf(database)) {
      const trouble = checkRow(file, end ?? before(row), row, meta?.incarnation ?? Number.MAX_SAFE_INTEGER);
      if (trouble !== null) note(damages, trouble);
      end = { sequence: row.sequence, chain: row.body.length > 4 ? checksumOf(row.body) : 0 };
      check?.at(end);
      described.push(describeRow(row, stored));
    }
  });
  const trouble = check?.verdict(end === null ? 0 : end.sequence, false) ?? null;
  if (trouble !== null) note(damages, trouble);
  return described;
}

/** The end of the row before the first one, taken from that row itself, since the metadata is unreadable. */
function before({ sequence, body }: JournalRow): LastRow {
  return { sequence: sequence - 1, chain: isWhole(body) ? readHeader(body).chain : 0 };
}

/** @param stored null: the metadata is damaged, so the row may be of any release, and is shown if it can be read */
function describeRow({ sequence, body }: JournalRow, stored: StoredJournal | null): DescribedRow {
  const unreadable = { sequence, incarnation: null, bytes: body.length, entries: [] };
  if (!isWhole(body)) return unreadable;
  try {
    const entries = (stored?.entriesOf ?? readEntries)(body).map((entry) => json(entry));
    return { ...unreadable, incarnation: readHeader(body).incarnation, entries };
  } catch (thrown) {
    if (stored === null && thrown instanceof UnreadableBytes) return unreadable;
    throw thrown;
  }
}

function attempt<Result>(damages: Damage[], read: () => Result): Result | null {
  try {
    return read();
  } catch (thrown) {
    note(damages, thrown);
    return null;
  }
}

/** @throws what is no damage: a newer version wrote the journal, and only that one can judge it */
function note(damages: Damage[], thrown: unknown): void {
  const reason = thrown instanceof NemconError ? thrown.reason : "JOURNAL_DAMAGED";
  if (reason === "JOURNAL_FORMAT" || thrown instanceof UnreadableBytes) throw thrown;
  damages.push({ reason, message: messageOf(thrown) });
}

/** Converts a value for JSON: bytes become hexadecimal text. */
export function json<T>(value: T): InspectedJson<T> {
  const text = JSON.stringify(value, (_, part: unknown) =>
    part instanceof Uint8Array ? Buffer.from(part).toString("hex") : part,
  );
  return JSON.parse(text) as InspectedJson<T>;
}

function openTransactions(rows: readonly DescribedRow[]): OpenTransaction[] {
  const open = new Map<string, OpenTransaction>();
  for (const { sequence, entries } of rows)
    for (const entry of entries) {
      if (entry.kind === "closed" || entry.kind === "dropped") open.delete(entry.transaction);
      if (entry.kind !== "record") continue;
      const { transaction, protocol } = entry;
      const known = open.get(transaction) ?? { transaction, protocol, records: [], sequence };
      open.set(transaction, { ...known, records: [...known.records, entry.record.kind] });
    }
  return [...open.values()];
}
