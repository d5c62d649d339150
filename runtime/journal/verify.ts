/** Checks that a journal's rows are undamaged, in order and its own, up to the row in its witness (protocols W6). */

import type Database from "better-sqlite3";

import type { NemconError } from "../base/errors/index.ts";
import { checksumOf, formatOf, isWhole, readHeader, ROW_FORMAT } from "./codec.ts";
import { damagedJournalError, journalRefusedError, newerFormatError } from "./errors.ts";
import type { Meta } from "./meta.ts";
import { witnessFile, type Witnessed } from "./witness.ts";

export interface JournalRow {
  readonly sequence: number;
  readonly body: Buffer;
}

/** The last row of a journal and its checksum. */
export interface LastRow {
  readonly sequence: number;
  readonly chain: number;
}

const PAGE_ROWS = 256;

/** Reads all rows in order, in pages, so that the connection is free in between. @throws SqliteError if damaged */
export function* rowsOf(database: Database.Database, skipped = Number.MIN_SAFE_INTEGER): Generator<JournalRow> {
  const page = database.prepare<[number], JournalRow>(
    `SELECT sequence, body FROM nemcon_journal WHERE sequence > ? ORDER BY sequence LIMIT ${PAGE_ROWS}`,
  );
  let after = skipped;
  for (;;) {
    const rows = page.all(after);
    yield* rows;
    const last = rows.at(-1);
    if (last === undefined || rows.length < PAGE_ROWS) return;
    after = last.sequence;
  }
}

/** Checks one row against the end of the rows before it; null: the row is correct. */
export function checkRow(file: string, before: LastRow, row: JournalRow, incarnation: number): NemconError | null {
  const { sequence, body } = row;
  if (sequence !== before.sequence + 1) return damagedJournalError(file, missing(before.sequence + 1, sequence - 1));
  if (!isWhole(body)) return damagedJournalError(file, `row ${sequence} fails its checksum`);
  const format = formatOf(body) ?? 0;
  if (format > ROW_FORMAT) return newerFormatError(file, `row ${sequence}`, format, ROW_FORMAT);
  const header = readHeader(body);
  if (header.sequence !== sequence)
    return damagedJournalError(file, `row ${sequence} holds what was written as row ${header.sequence}`);
  if (header.chain !== before.chain)
    return damagedJournalError(
      file,
      `row ${sequence} does not follow the row before it: one of them comes from another journal, or another copy of this one`,
    );
  if (header.incarnation > incarnation)
    return damagedJournalError(
      file,
      `row ${sequence} is of incarnation ${header.incarnation}, and nemcon_meta says that there were ${incarnation}`,
    );
  return null;
}

export function endOf(row: JournalRow): LastRow {
  return { sequence: row.sequence, chain: checksumOf(row.body) };
}

function missing(first: number, last: number): string {
  return last < first
    ? `row ${last + 1} is where row ${first} should be`
    : first === last
      ? `row ${first} is missing`
      : `rows ${first} to ${last} are missing`;
}

/** Compares a journal with its witness. */
export class WitnessCheck {
  private readonly file: string;
  private readonly meta: Meta;
  private readonly witnessed: Witnessed;
  private differs = false;

  constructor(file: string, meta: Meta, witnessed: Witnessed) {
    this.file = file;
    this.meta = meta;
    this.witnessed = witnessed;
    this.at({ sequence: meta.anchor.sequence - 1, chain: meta.anchor.chain });
  }

  /** To be called with the end of every row. */
  at(end: LastRow): void {
    if (typeof this.witnessed === "object" && end.sequence === this.witnessed.sequence)
      this.differs = end.chain !== this.witnessed.chain;
  }

  /**
   * @param accepted true: an operator declared the journal complete. That replaces a witness that is missing,
   * unreadable or of another journal, but never one of this journal that disagrees
   * @returns null if the journal and its witness agree
   */
  verdict(last: number, accepted: boolean): NemconError | null {
    const { file, meta, witnessed } = this;
    const beside = witnessFile(file);
    const isOwn = typeof witnessed === "object" && witnessed.log === meta.log;
    // A journal that never served has no votes to lose: files beside it are ignored, and its witness comes first.
    if (!isOwn && (accepted || meta.incarnation === 0)) return null;
    const accept = `If you are sure that nothing is missing, accept the journal (nemcon doctor --journal ${file} --accept).`;
    if (witnessed === "missing" || witnessed === "torn")
      return journalRefusedError(
        "JOURNAL_SHORTENED",
        file,
        `${beside} is ${witnessed === "missing" ? "missing" : "unreadable"}, so that nothing shows that the journal is complete. ` +
          `Bring it back: it moves with the database. ${accept}`,
      );
    if (witnessed.log !== meta.log)
      return journalRefusedError(
        "JOURNAL_FOREIGN",
        file,
        `${beside} belongs to the log ${witnessed.log}, and the journal is ${meta.log}: one of the two files came from elsewhere. Bring the right one back. ${accept}`,
      );
    if (witnessed.incarnation > meta.incarnation)
      return journalRefusedError(
        "JOURNAL_RESTORED",
        file,
        `the journal is an older copy: it ends in incarnation ${meta.incarnation} with row ${last}, and ${beside} saw incarnation ${witnessed.incarnation} and row ${witnessed.sequence}. ` +
          "This stale journal lacks the later votes and decisions. Bring the newest files back, the -wal file too.",
      );
    if (witnessed.sequence > last)
      return journalRefusedError(
        "JOURNAL_SHORTENED",
        file,
        `the journal ends with row ${last}, and ${beside} saw row ${witnessed.sequence}: rows that others rely on are gone. ` +
          "Was the -wal file deleted, or an older copy put in place? Bring the newest files back.",
      );
    if (this.differs)
      return journalRefusedError(
        "JOURNAL_RESTORED",
        file,
        `row ${witnessed.sequence} is not the one that ${beside} saw: the journal is a copy that has diverged from the original. Bring the newest files back.`,
      );
    return null;
  }
}
