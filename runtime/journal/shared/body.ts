/**
 * The body of a log's row: changes to a journal's SQLite file. An empty body changes nothing.
 *
 * A `body` is empty, or a format byte, changes, and a CRC-32. A change creates a table or an index of the journal's
 * SQLite file, puts a whole row, or removes one by its key. To shorten the log, the holder puts all rows again beside
 * its other changes; the first row of that copy then becomes the base. Tables are only added, so a migration that
 * changes one has to begin a new copy with the base 0.
 */

import { crc32 } from "node:zlib";
import { NemconError, newerFormatText } from "../../base/errors/index.ts";
import { Reader, UnreadableBytes, Writer } from "../../base/packing/index.ts";
import type { Cell } from "./tables.ts";

const BODY_FORMAT = 1;
/** The same changes, in a row with the state `stale`. Releases that would take such a name over can't read it. */
const STALE_FORMAT = 2;

/** A change says what a row is, and not how it differs: to apply it twice does no harm. */
export type Change =
  | { readonly kind: "create"; readonly name: string; readonly sql: string }
  | { readonly kind: "put" | "remove"; readonly table: string; readonly cells: readonly Cell[] };

const [CREATE, TABLE, PUT, REMOVE] = [0, 1, 2, 3];
const [NULL, INTEGER, REAL, BYTES] = [0, 1, 2, 3];
const CHECKSUM_BYTES = 4;

export const STALE_BODY = withChecksum(Buffer.of(STALE_FORMAT));

function withChecksum(changes: Buffer): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(changes));
  return Buffer.concat([changes, checksum]);
}

export class BodyWriter {
  private readonly out = new Writer();
  private table = "";

  get sizeBytes(): number {
    return this.out.sizeBytes;
  }

  add(change: Change): void {
    const { out } = this;
    if (out.sizeBytes === 0) out.byte(BODY_FORMAT);
    if (change.kind === "create") return void out.byte(CREATE).text(change.name).text(change.sql);
    if (change.table !== this.table) out.byte(TABLE).text((this.table = change.table));
    out.byte(change.kind === "put" ? PUT : REMOVE).varint(change.cells.length);
    for (const cell of change.cells)
      if (cell === null) out.byte(NULL);
      else if (typeof cell === "bigint") out.byte(INTEGER).int64(cell);
      else if (typeof cell === "number") out.byte(REAL).float64(cell);
      else out.byte(BYTES).bytes(cell);
  }

  /** The body of all changes since the last call. */
  take(): Buffer {
    const changes = this.out.take();
    this.table = "";
    return changes.length === 0 ? changes : withChecksum(changes);
  }
}

/** @param what the row, for messages @throws NemconError JOURNAL_DAMAGED, JOURNAL_FORMAT */
export function readBody(body: Uint8Array, what: string): Change[] {
  if (body.length === 0) return [];
  const changes = body.subarray(0, -CHECKSUM_BYTES);
  try {
    if (changes.length === 0 || crc32(changes) !== Buffer.from(body.subarray(-CHECKSUM_BYTES)).readUInt32LE())
      throw new UnreadableBytes("it fails its checksum");
    const from = new Reader(changes);
    const format = from.byte();
    if (format > STALE_FORMAT) throw new NemconError("JOURNAL_FORMAT", newerFormatText(what, format, STALE_FORMAT));
    return [...changesIn(from)];
  } catch (thrown) {
    throw thrown instanceof UnreadableBytes ? damagedLog(`${what} can't be read: ${thrown.message}`) : thrown;
  }
}

export function damagedLog(what: string): NemconError {
  const advice =
    "Only nemcon may change the table nemcon.log: restore it from a backup (docs/operate/recovery.md#a-restored-store).";
  return new NemconError("JOURNAL_DAMAGED", `${what}. ${advice}`);
}

function* changesIn(from: Reader): Generator<Change> {
  for (let table = ""; !from.done;) {
    const kind = from.byte();
    if (kind === TABLE) table = from.text();
    else if (kind === PUT || kind === REMOVE)
      yield { kind: kind === PUT ? "put" : "remove", table, cells: from.list(() => cellIn(from)) };
    else if (kind === CREATE) yield creationIn(from);
    else throw new UnreadableBytes(`it has a change of the kind ${kind}`);
  }
}

function creationIn(from: Reader): Change {
  const [name, sql] = [from.text(), from.text()];
  // Who can write to the store must not be able to run any statement, such as ATTACH, on a node's machine.
  if (!/^CREATE (TABLE|INDEX) nemcon_\w+ (\(|ON )/.test(sql)) throw new UnreadableBytes(`${name} is no table or index`);
  return { kind: "create", name, sql };
}

function cellIn(from: Reader): Cell {
  const type = from.byte();
  if (type === NULL) return null;
  if (type === INTEGER) return from.int64();
  if (type === REAL) return from.float64();
  if (type === BYTES) return from.bytes();
  throw new UnreadableBytes(`it has a value of the type ${type}`);
}
