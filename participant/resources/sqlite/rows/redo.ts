/** What a branch would change, as bytes: final images, locks and high values. The journal keeps them in the prepare record. */

import { NemconError, newerFormatText } from "../../../../runtime/base/errors/index.ts";
import { Reader, UnreadableBytes, Writer } from "../../../../runtime/base/packing/index.ts";
import { lockOfKey, readTableChanges, type TableChange, writeTableChanges } from "../../../tables/index.ts";
import { readValue, type SqlValue, writeValue } from "../../../../runtime/base/values/index.ts";
import { isSame, valueKeyText } from "./keys.ts";
import { type Lock, type Mode, modes, ownTableLock, rowLock, tableLock } from "./locks.ts";
import type { Image, RowKey } from "./rows.ts";

export interface RowChange {
  /** The table's id. */
  readonly table: string;
  readonly key: RowKey;
  /** null: there was no row. */
  readonly before: Image | null;
  /** null: the row is gone. */
  readonly after: Image | null;
  /** Another row has taken the key, so a search index has to see a delete and an insert. Set only in indexed tables. */
  readonly isReplaced?: true;
}

/** What a branch would change. */
export interface Changes {
  /** Signatures of the tables that `rows` name: under another one their images mean something else (follow.ts). */
  readonly signatures: ReadonlyMap<string, string>;
  readonly rows: readonly RowChange[];
  /** AUTOINCREMENT high values by table name; the larger of this and what is there holds. */
  readonly highValues: ReadonlyMap<string, bigint>;
}

/** What decides who waits for a branch that has voted (runtime/engine/locks/order.ts). */
export interface VoteTurn {
  readonly began: number;
  readonly votedAtOnce: boolean;
  /** The branch has voted under `foreignKeys: off`. */
  readonly ignoresForeignKeys?: boolean;
  /** Its new rows may get other hidden rowids (renumbering.ts). */
  readonly mayRenumber?: boolean;
}

export interface Redo extends Changes, VoteTurn {
  readonly locks: readonly Lock[];
  /** Changes of nemcon's own tables. */
  readonly own: readonly TableChange[];
  /** Of its messages (tables/order.ts). Unless it is 0 it follows the rest, where releases without that order skip it. */
  readonly rank: number;
}

export const noChanges: Changes = { signatures: new Map(), rows: [], highValues: new Map() };

/** 8 has added flags, and 9 replaced rows and the flag `mayRenumber`. */
const OLDEST_VERSION = 7;
const VERSION = 9;

/**
 * The flags of a redo. ofUpdate, which only releases up to 0.22.1 wrote: no locks are listed; it has those of its only row, and
 * of its idempotency key. widened: a table lock is listed without its slices, so that it may clash with another prepared
 * branch's.
 */
const flags = { votedAtOnce: 1, ofUpdate: 2, ignoresForeignKeys: 4, widened: 8, mayRenumber: 16 } as const;

/** How a row is packed: of an update, the columns that differ. */
const shape = { none: 0, insert: 1, delete: 2, whole: 3, update: 4, replaced: 5 } as const;

function writeValues(out: Writer, values: readonly SqlValue[]): void {
  out.varint(values.length);
  for (const value of values) writeValue(out, value);
}

function readValues(from: Reader): SqlValue[] {
  return from.list(() => readValue(from));
}

function writeImages(out: Writer, { before, after, isReplaced }: RowChange): void {
  if (before === null || after === null) {
    out.byte(before !== null ? shape.delete : after !== null ? shape.insert : shape.none);
    const image = before ?? after;
    if (image !== null) writeValues(out, image);
    return;
  }
  if (isReplaced === true || before.length !== after.length) {
    out.byte(isReplaced === true ? shape.replaced : shape.whole);
    writeValues(out, before);
    writeValues(out, after);
    return;
  }
  const columns = changedAt(before, after);
  out.byte(shape.update);
  writeValues(out, before);
  out.varint(columns.length);
  for (const at of columns) writeValue(out.varint(at), after[at] ?? null);
}

function writeLock({ mode, resource }: Lock): void {
  out.byte(modes.indexOf(mode)).text(resource);
}

function readImages(from: Reader): Pick<RowChange, "before" | "after" | "isReplaced"> {
  const kind = from.byte();
  switch (kind) {
    case shape.none:
      return { before: null, after: null };
    case shape.insert:
      return { before: null, after: readValues(from) };
    case shape.delete:
      return { before: readValues(from), after: null };
    case shape.whole:
      return { before: readValues(from), after: readValues(from) };
    case shape.replaced:
      return { before: readValues(from), after: readValues(from), isReplaced: true };
    case shape.update: {
      const before = readValues(from);
      const after = [...before];
      for (let left = from.varint(); left > 0; left -= 1) {
        const at = from.varint();
        if (at >= before.length) throw new UnreadableBytes(`column ${at} of ${before.length} in a row of redo`);
        after[at] = readValue(from);
      }
      return { before, after };
    }
    default:
      throw new UnreadableBytes(`no row of redo has the shape ${kind}`);
  }
}

/** Positions at which two images of one row differ. */
export function changedAt(before: Image, after: Image): readonly number[] {
  let changed: readonly number[] = NONE;
  for (let at = 0; at < after.length; at += 1)
    if (!isSame(before[at] ?? null, after[at] ?? null))
      changed = changed.length === 0 ? (only[at] ??= [at]) : [...changed, at];
  return changed;
}

const NONE: readonly number[] = [];
/** Most updates change one column, and share its list. */
const only: (readonly number[])[] = [];

const out = new Writer();

export function packRedo(
  changes: Changes,
  locks: readonly Lock[],
  vote: VoteTurn,
  own: readonly TableChange[] = [],
  rank = 0,
): Buffer {
  const isWidened = locks.some(({ mode, slices }) => mode === "read" && slices !== undefined);
  writeHead(vote, isWidened ? flags.widened : 0);
  const tables = changes.signatures.size > 1 ? [...changes.signatures.keys()] : null;
  out.varint(changes.signatures.size);
  changes.signatures.forEach(writeSignature);
  out.varint(changes.rows.length);
  for (const row of changes.rows) {
    out.varint(tables?.indexOf(row.table) ?? 0);
    writeValues(out, row.key);
    writeImages(out, row);
  }
  out.varint(changes.highValues.size);
  changes.highValues.forEach(writeHighValue);
  out.varint(locks.length);
  for (const lock of locks) writeLock(lock);
  writeTableChanges(out, own);
  if (rank > 0) out.varint(rank);
  return out.take();
}

function writeHead(vote: VoteTurn, more: number): void {
  let flagged = more;
  if (vote.votedAtOnce) flagged += flags.votedAtOnce;
  if (vote.ignoresForeignKeys === true) flagged += flags.ignoresForeignKeys;
  if (vote.mayRenumber === true) flagged += flags.mayRenumber;
  out.clear();
  out.byte(VERSION).varint(vote.began).byte(flagged);
}

function writeSignature(signature: string, table: string): void {
  out.text(table).usualText(signature);
}

function writeHighValue(highValue: bigint, table: string): void {
  out.text(table).int64(highValue);
}

/** @throws UnreadableBytes; NemconError JOURNAL_FORMAT */
export function unpackRedo(bytes: Uint8Array): Redo {
  const from = new Reader(bytes);
  const version = from.byte();
  if (version > VERSION)
    throw new NemconError("JOURNAL_FORMAT", newerFormatText("A prepared branch in the journal", version, VERSION));
  if (version < OLDEST_VERSION) throw new UnreadableBytes(`redo of version ${version}, this build reads ${VERSION}`);
  const [began, flagged] = [from.varint(), from.byte()];
  const signatures = new Map(from.list(() => [from.text(), from.text()] as const));
  const tables = [...signatures.keys()];
  const rows = from.list((): RowChange => {
    const table = tables[from.varint()];
    if (table === undefined) throw new UnreadableBytes("a row of redo without a table");
    return { table, key: readValues(from), ...readImages(from) };
  });
  const highValues = new Map(from.list(() => [from.text(), from.int64()] as const));
  const listed = from.list((): Lock => {
    const mode = modeAt(from.byte());
    return { resource: from.text(), mode };
  });
  const own = readTableChanges(from);
  const rank = from.done ? 0 : from.varint();
  const [row] = rows;
  const isUpdate = (flagged & flags.ofUpdate) !== 0 && row !== undefined;
  const locks = isUpdate ? [...locksOfUpdate(row), ...own.flatMap(locksOfKey)] : listed;
  const votedAtOnce = (flagged & flags.votedAtOnce) !== 0;
  return {
    began,
    votedAtOnce,
    signatures,
    rows,
    highValues,
    locks,
    own,
    rank,
    ...((flagged & flags.ignoresForeignKeys) === 0 ? {} : { ignoresForeignKeys: true }),
    ...((flagged & flags.mayRenumber) === 0 ? {} : { mayRenumber: true }),
  };
}

function locksOfUpdate({ table, key: [rowid = null] }: RowChange): Lock[] {
  return [rowLock(table, valueKeyText(rowid, "BINARY"), "own"), tableLock(table, "change")];
}

function locksOfKey(change: TableChange): Lock[] {
  return change.table === "keys" ? [ownTableLock(lockOfKey(change.key))] : [];
}

function modeAt(index: number): Mode {
  const mode = modes[index];
  if (mode === undefined) throw new UnreadableBytes(`no lock has the mode ${index}`);
  return mode;
}
