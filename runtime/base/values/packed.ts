/**
 * The binary encoding of a branch's operations and results. State machines, journals and links do not look into it.
 *
 * After a heading for a key or convoy, each operation has its kind, statement, expected rows with `forUpdate`, and
 * parameters. A value's tag is 0 NULL, 1 INTEGER or 2 REAL (8 bytes, little-endian), 3 TEXT or 4 BLOB. Version 5 adds 5
 * decimal, 6 timestamp, 7 JSON, 8 array and, within arrays, 9 boolean. Its notes follow the operations or results
 * (`runtime/base/values/notes.ts`): version 4 skips them, and they are no part of a request's hash. Version 6 adds the
 * heading of a convoy with keys, and version 8 the heading `closing` and a ticket's act `await`. Version 9 adds the
 * operations `rewind` and `receipt`. None of them is stored.
 */

import { numbered, Reader, UnreadableBytes, Writer } from "../packing/index.ts";
import { withResultNotes, withWorkNotes, writeResultNotes, writeWorkNotes } from "./notes.ts";
import { mistakeInText } from "./typed.ts";
import {
  limits,
  type BranchOperation,
  type BranchWork,
  type ConsumerLane,
  type OperationResult,
  type ParameterValue,
  type ParkedOperation,
  type ReceiptOperation,
  type SqlOperation,
  type SqlValue,
  type TicketOperation,
  type WorkHeading,
} from "./values.ts";

/**
 * The version of the encoding that every node reads, as messages of the public API name it. Packing 5 adds the notes,
 * which a reader of 4 skips, and the tags of `typedTags` and of tickets, for which it refuses the work. Packing 6 adds
 * `KEYED_CONVOY`, packing 7 the note of a native statement, packing 8 what only a participant gets that has said that it
 * awaits closing parts, and packing 9 two operations on consumers (docs/internals/formats.md).
 */
export const PACKING = 4;

const tag = { null: 0, integer: 1, real: 2, text: 3, blob: 4 } as const;
/** Only of parameters. A length follows each, as it does a text. A boolean has its tag only within an array. */
const typedTags = { decimal: 5, timestamp: 6, json: 7, array: 8, boolean: 9 } as const;

/** Writes a value with its type in front. Resources use it for redo images, too. */
export function writeValue(out: Writer, value: SqlValue): void {
  if (value === null) out.byte(tag.null);
  else if (typeof value === "bigint") out.byte(tag.integer).int64(value);
  else if (typeof value === "number") out.byte(tag.real).float64(value);
  else if (typeof value === "string") out.byte(tag.text).text(value);
  else out.byte(tag.blob).bytes(value);
}

/** @throws UnreadableBytes */
export function readValue(from: Reader, kind = from.byte()): SqlValue {
  switch (kind) {
    case tag.null:
      return null;
    case tag.integer:
      return from.int64();
    case tag.real:
      return from.float64();
    case tag.text:
      return from.text();
    case tag.blob:
      return from.bytes();
    default:
      throw new UnreadableBytes(`no value has the tag ${kind}`);
  }
}

function writeParameter(to: Writer, value: ParameterValue, isItem = false): void {
  if (typeof value === "boolean") {
    if (isItem) to.byte(typedTags.boolean).byte(Number(value));
    else writeValue(to, value ? 1n : 0n);
  } else if (value === null || typeof value !== "object" || value instanceof Uint8Array) writeValue(to, value);
  else if (value.type === "array") {
    const items = new Writer(64).varint(value.items.length);
    for (const item of value.items) writeParameter(items, item, true);
    to.byte(typedTags.array).bytes(items.take());
  } else to.byte(typedTags[value.type]).text(value.text);
}

/** @param depth how many arrays are around it @throws UnreadableBytes */
function readParameter(from: Reader, depth = 0): ParameterValue {
  const kind = from.byte();
  if (kind <= tag.blob) return readValue(from, kind);
  if (kind === typedTags.boolean && depth > 0) return from.byte() === 1;
  if (kind === typedTags.array && depth < limits.arrayDepth) {
    const items = new Reader(from.bytes());
    return { type: "array", items: items.list(() => readParameter(items, depth + 1)) };
  }
  const type = (["decimal", "timestamp", "json"] as const).find((name) => typedTags[name] === kind);
  if (type === undefined) throw new UnreadableBytes(`no parameter here has the tag ${kind}`);
  const value = { type, text: from.text() };
  const mistake = mistakeInText(value);
  if (mistake !== null) throw new UnreadableBytes(mistake);
  return value;
}

/** One writer for the whole process, since packing is synchronous and returns a copy. */
const out = new Writer(4096);

/** The first byte of a branch's work. */
const headings = { none: 0, key: 1, value: 2, recall: 3, convoy: 5, closing: 7 } as const;
/** The first byte where the work's caller is known: its name follows, and then the work as it is without one. */
const CALLER = 4;
/** In place of a convoy's first byte where its members have keys. Releases up to 0.8.0 refuse it, and the members run alone. */
const KEYED_CONVOY = 6;

/** The first byte of an operation. */
const operations = {
  sql: 0,
  message: 1,
  take: 2,
  fail: 3,
  lease: 4,
  fence: 5,
  parked: 6,
  forget: 7,
  call: 8,
  ticket: 9,
  rewind: 10,
  receipt: 11,
} as const;

const ticketActs = numbered<TicketOperation["act"]>({ give: 1, release: 2, fail: 3, await: 4 });

const receiptActs = numbered<ReceiptOperation["act"]>({ keep: 1, note: 2, settle: 3 });
const receiptEffects = numbered<ReceiptOperation["effects"]>({ alone: 1, shared: 2, inbox: 3, unproven: 4 });

const fates = { again: 1, done: 2, failed: 3 } as const;

export function packWork(work: readonly BranchOperation[]): Buffer {
  writeWork(work);
  writeWorkNotes(out, work);
  return out.take();
}

export function packWithoutNotes(work: readonly BranchOperation[]): Buffer {
  writeWork(work);
  return out.take();
}

function writeWork(work: readonly BranchOperation[]): void {
  out.clear();
  out.byte(headings.none).varint(work.length);
  for (const operation of work) writeOperation(operation);
}

/** Puts a heading in front of packed work that has none. */
export function withHeading(heading: WorkHeading, work: Uint8Array | null = null): Buffer {
  return withPackedHeading(packHeading(heading), work ?? NO_WORK);
}

const NO_WORK = Uint8Array.of(headings.none, 0);

/** As `withHeading`, for a heading that several branches get. */
export function withPackedHeading(heading: Uint8Array, work: Uint8Array): Buffer {
  const whole = Buffer.allocUnsafe(heading.length - 1 + work.length);
  whole.set(work, heading.length - 1);
  // Overwrites the work's first byte, which said that there is no heading.
  whole.set(heading);
  return whole;
}

export function packHeading(heading: WorkHeading): Buffer {
  out.clear();
  out.byte(heading.kind === "convoy" && heading.keys !== undefined ? KEYED_CONVOY : headings[heading.kind]);
  switch (heading.kind) {
    case "none":
    case "closing":
      break;
    case "key":
      out.text(heading.caller).text(heading.key).bytes(heading.payload);
      break;
    case "value":
      out.text(heading.value);
      break;
    case "recall":
      out.text(heading.caller).text(heading.key);
      break;
    case "convoy":
      out.varint(heading.counts.length);
      for (const count of heading.counts) out.varint(count);
      for (const { transaction, caller, key, payload } of heading.keys ?? [])
        out.text(transaction).text(caller).text(key).bytes(payload);
      break;
    default:
      return heading satisfies never;
  }
  return out.take();
}

/** Says who asked for packed work. @param caller empty: nobody is known, and the work stays as it is */
export function withCaller(caller: string, work: Uint8Array): Uint8Array {
  if (caller === "") return work;
  out.clear();
  out.byte(CALLER).text(caller);
  return Buffer.concat([out.take(), work]);
}

/** Whether packed work has a heading, or a caller. */
export function hasHeading(work: Uint8Array): boolean {
  return work[0] !== headings.none;
}

export function isClosingWork(work: Uint8Array): boolean {
  return work[0] === headings.closing;
}

function writeOperation(operation: BranchOperation): void {
  out.byte(operations[operation.kind]);
  switch (operation.kind) {
    case "sql":
      writeStatement(operation);
      return;
    case "call":
      out.text(operation.name);
      writeNamed(operation.arguments);
      return;
    case "message":
      out.text(operation.topic).text(operation.key).text(operation.body).varint(operation.delayMs);
      return;
    case "take":
      writeLane(operation);
      out.varint(operation.after).varint(operation.through);
      return;
    case "fail":
      writeLane(operation);
      out.varint(operation.after).varint(operation.position).text(operation.reason).varint(operation.attempts);
      return;
    case "parked":
      out.text(operation.topic).text(operation.consumer).varint(operation.position);
      out.byte(fates[operation.state]).text(operation.reason);
      return;
    case "forget":
      out.text(operation.topic).text(operation.consumer);
      return;
    case "rewind":
      out.text(operation.topic).text(operation.consumer).varint(operation.after);
      return;
    case "receipt":
      out.byte(receiptActs.code[operation.act]).byte(receiptEffects.code[operation.effects]);
      out.text(operation.other).text(operation.topic).text(operation.consumer).varint(operation.lane);
      out.varint(operation.after).varint(operation.through).varint(operation.found);
      return;
    case "lease":
      out.text(operation.lock).text(operation.holder).varint(operation.keepMs).varint(operation.token);
      return;
    case "fence":
      out.text(operation.lock).text(operation.at).varint(operation.token);
      return;
    case "ticket":
      out.byte(ticketActs.code[operation.act]).text(operation.hash).text(operation.failure);
      return;
    default:
      operation satisfies never;
  }
}

function writeLane({ topic, consumer, lane, lanes }: ConsumerLane): void {
  out.text(topic).text(consumer).varint(lane).varint(lanes);
}

function writeStatement({ statement, parameters, expectRows, forUpdate = false }: SqlOperation): void {
  out.usualText(statement);
  out.varint((expectRows === null ? 0 : expectRows + 1) * 2 + (forUpdate ? 1 : 0));
  if (Array.isArray(parameters)) {
    out.byte(0).varint(parameters.length);
    for (const value of parameters as readonly ParameterValue[]) writeParameter(out, value);
    return;
  }
  out.byte(1);
  writeNamed(parameters as Readonly<Record<string, ParameterValue>>);
}

function writeNamed(values: Readonly<Record<string, ParameterValue>>): void {
  const named = Object.entries(values);
  out.varint(named.length);
  for (const [name, value] of named) {
    out.text(name);
    writeParameter(out, value);
  }
}

/** The number of operations that packed work without a heading claims to have; 0: unreadable. The participant checks the rest. */
export function countOperations(bytes: Uint8Array): number {
  try {
    const from = new Reader(bytes);
    return from.byte() === headings.none ? from.varint() : 0;
  } catch (thrown) {
    if (thrown instanceof UnreadableBytes) return 0;
    throw thrown;
  }
}

/**
 * Packed work without its notes, if it has only statements with lists of parameters, and no heading; otherwise null.
 *
 * @throws UnreadableBytes
 */
export function positionalPart(bytes: Uint8Array): Uint8Array | null {
  const from = new Reader(bytes);
  if (from.byte() !== headings.none) return null;
  for (let left = from.varint(); left > 0; left -= 1) {
    if (from.byte() !== operations.sql) return null;
    // As `readStatement` reads them: the text, the demands, whether parameters have names.
    from.skip(from.varint());
    from.varint();
    if (from.byte() === 1) return null;
    for (let values = from.varint(); values > 0; values -= 1) {
      const kind = from.byte();
      if (kind !== tag.null) from.skip(kind === tag.integer || kind === tag.real ? 8 : from.varint());
    }
  }
  return from.done ? bytes : bytes.subarray(0, bytes.length - from.left);
}

/** @throws UnreadableBytes */
export function unpackWork(bytes: Uint8Array): BranchWork {
  const from = new Reader(bytes);
  let caller = "";
  if (bytes[0] === CALLER) {
    from.byte();
    caller = from.text();
  }
  const heading = readHeading(from);
  const all = from.list(() => readOperation(from));
  return { caller, heading, operations: from.done ? all : withWorkNotes(from, all) };
}

function readHeading(from: Reader): WorkHeading {
  const kind = from.byte();
  switch (kind) {
    case headings.none:
      return NO_HEADING;
    case headings.key:
      // Kept until the commit, and the work's bytes are only lent.
      return { kind: "key", caller: from.text(), key: from.text(), payload: from.copiedBytes() };
    case headings.value:
      return { kind: "value", value: from.text() };
    case headings.recall:
      return { kind: "recall", caller: from.text(), key: from.text() };
    case headings.closing:
      return { kind: "closing" };
    case headings.convoy:
      return { kind: "convoy", counts: from.list(() => from.varint()) };
    case KEYED_CONVOY: {
      const counts = from.list(() => from.varint());
      const keys = counts.map((resultCount) => {
        return {
          transaction: from.text(),
          caller: from.text(),
          key: from.text(),
          payload: from.copiedBytes(),
          resultCount,
        };
      });
      return { kind: "convoy", counts, keys };
    }
    default:
      throw new UnreadableBytes(`no work begins with ${kind}`);
  }
}

const NO_HEADING: WorkHeading = { kind: "none" };

function readOperation(from: Reader): BranchOperation {
  const kind = from.byte();
  switch (kind) {
    case operations.sql:
      return readStatement(from);
    case operations.call:
      return { kind: "call", name: from.text(), arguments: readNamed(from) };
    case operations.message:
      return { kind: "message", topic: from.text(), key: from.text(), body: from.text(), delayMs: from.varint() };
    case operations.take:
      return { kind: "take", ...readLane(from), after: from.varint(), through: from.varint() };
    case operations.fail: {
      const failed = { ...readLane(from), after: from.varint(), position: from.varint() };
      return { kind: "fail", ...failed, reason: from.text(), attempts: from.varint() };
    }
    case operations.parked: {
      const parked = { topic: from.text(), consumer: from.text(), position: from.varint() };
      return { kind: "parked", ...parked, state: readFate(from), reason: from.text() };
    }
    case operations.forget:
      return { kind: "forget", topic: from.text(), consumer: from.text() };
    case operations.rewind:
      return { kind: "rewind", topic: from.text(), consumer: from.text(), after: from.varint() };
    case operations.receipt: {
      const how = { act: receiptActs.name(from.byte()), effects: receiptEffects.name(from.byte()) };
      const where = { other: from.text(), topic: from.text(), consumer: from.text(), lane: from.varint() };
      return { kind: "receipt", ...how, ...where, after: from.varint(), through: from.varint(), found: from.varint() };
    }
    case operations.lease:
      return { kind: "lease", lock: from.text(), holder: from.text(), keepMs: from.varint(), token: from.varint() };
    case operations.fence:
      return { kind: "fence", lock: from.text(), at: from.text(), token: from.varint() };
    case operations.ticket:
      return { kind: "ticket", act: ticketActs.name(from.byte()), hash: from.text(), failure: from.text() };
    default:
      throw new UnreadableBytes(`no operation has the kind ${kind}`);
  }
}

function readFate(from: Reader): ParkedOperation["state"] {
  const number = from.byte();
  const names = Object.keys(fates) as ParkedOperation["state"][];
  const fate = names.find((name) => fates[name] === number);
  if (fate === undefined)
    throw new UnreadableBytes(`nothing that becomes of a parked message has the number ${number}`);
  return fate;
}

function readLane(from: Reader): ConsumerLane {
  return { topic: from.text(), consumer: from.text(), lane: from.varint(), lanes: from.varint() };
}

function readNamed(from: Reader): Record<string, ParameterValue> {
  return Object.fromEntries(from.list(() => [from.text(), readParameter(from)] as const));
}

function readStatement(from: Reader): SqlOperation {
  const statement = from.usualText();
  const demands = from.varint();
  const expect = Math.floor(demands / 2);
  const named = from.byte() === 1;
  const parameters = named ? readNamed(from) : from.list(() => readParameter(from));
  const operation = { kind: "sql", statement, parameters, expectRows: expect === 0 ? null : expect - 1 } as const;
  return demands % 2 === 1 ? { ...operation, forUpdate: true, isLockOptional: true } : operation;
}

const NONE: readonly never[] = [];
/** What most branches return: one statement has changed one row. */
const ONE_ROW: readonly OperationResult[] = [{ rowsAffected: 1, columns: NONE, rows: NONE }];
const ONE_ROW_PACKED = Buffer.from([1, 1, 0, 0]);

export function packResults(results: readonly OperationResult[]): Buffer {
  const [first] = results;
  if (results.length === 1 && first?.rowsAffected === 1 && first.columns.length === 0 && first.rows.length === 0)
    return ONE_ROW_PACKED;
  out.clear();
  out.varint(results.length);
  for (const result of results) {
    out.varint(result.rowsAffected).varint(result.columns.length);
    for (const column of result.columns) out.text(column);
    out.varint(result.rows.length);
    for (const row of result.rows) for (const value of row) writeValue(out, value);
  }
  writeResultNotes(out, results);
  return out.take();
}

/** The last bytes that were the usual results: most of the time it is the same object that comes again. */
let lastOneRow: Uint8Array = ONE_ROW_PACKED;

/** @throws UnreadableBytes */
export function unpackResults(bytes: Uint8Array): readonly OperationResult[] {
  if (bytes === lastOneRow) return ONE_ROW;
  if (bytes.length === 0) return NONE;
  if (bytes.length === ONE_ROW_PACKED.length && ONE_ROW_PACKED.every((byte, at) => byte === bytes[at])) {
    lastOneRow = bytes;
    return ONE_ROW;
  }
  const from = new Reader(bytes);
  const results = from.list(() => readResult(from));
  return from.done ? results : withResultNotes(from, results);
}

function readResult(from: Reader): OperationResult {
  const rowsAffected = from.varint();
  const columns = from.list(() => from.text());
  const rows = from.list(() => columns.map(() => readValue(from)));
  // Most statements return no rows: they share one empty list.
  return { rowsAffected, columns: columns.length === 0 ? NONE : columns, rows: rows.length === 0 ? NONE : rows };
}
