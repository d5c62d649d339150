/**
 * Notes follow packed operations or results, and say what packing 4 has no place for. Every released reader stops before
 * them, so the bytes in front must be right without them. A note is its kind and its bytes; unknown kinds are skipped.
 */

import { Reader, Writer } from "../packing/index.ts";
import { nativeCommands, type BranchOperation, type OperationResult, type ParameterValue } from "./values.ts";

const kinds = {
  /** The places, among all values of the operations, of the integers 0 and 1 that are booleans. */
  booleans: 1,
  /** The places of the statements whose `forUpdate` is no mere wish. */
  requiredLocks: 2,
  /** For each result the types of its columns. */
  types: 3,
  /** The places of the results whose statements ran without the lock that they asked for. */
  unlocked: 4,
  /** The command of a native statement, which is the only operation of its work. */
  native: 5,
} as const;

const note = new Writer(256);

export function writeWorkNotes(out: Writer, operations: readonly BranchOperation[]): void {
  const [booleans, requiredLocks]: [number[], number[]] = [[], []];
  let place = 0;
  for (const [at, operation] of operations.entries()) {
    if (operation.kind === "sql" && operation.forUpdate === true && operation.isLockOptional !== true)
      requiredLocks.push(at);
    const values = valuesOf(operation);
    for (const value of Array.isArray(values) ? values : Object.values(values)) {
      if (typeof value === "boolean") booleans.push(place);
      place += 1;
    }
  }
  writePlaces(out, kinds.booleans, booleans);
  writePlaces(out, kinds.requiredLocks, requiredLocks);
  const first = operations[0];
  if (first?.kind === "sql" && first.native !== undefined)
    out.byte(kinds.native).bytes(Uint8Array.of(nativeCommands.indexOf(first.native)));
}

/** @param operations as they were just read: each lock is optional, and each boolean an integer @throws UnreadableBytes */
export function withWorkNotes(from: Reader, operations: readonly BranchOperation[]): BranchOperation[] {
  const notes = readNotes(from);
  const [booleans, requiredLocks] = [placesIn(notes.get(kinds.booleans)), placesIn(notes.get(kinds.requiredLocks))];
  const command = notes.get(kinds.native)?.byte();
  const native = command !== undefined && operations.length === 1 ? nativeCommands[command] : undefined;
  let place = 0;
  const noted = (value: ParameterValue): ParameterValue => (booleans.has(place++) ? value !== 0n : value);
  const named = (values: Readonly<Record<string, ParameterValue>>): Record<string, ParameterValue> =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [name, noted(value)]));
  return operations.map((operation, at) => {
    if (operation.kind === "call") return { ...operation, arguments: named(operation.arguments) };
    if (operation.kind !== "sql") return operation;
    const { parameters: given, isLockOptional = false, ...rest } = operation;
    const parameters = isList(given) ? given.map(noted) : named(given);
    return {
      ...rest,
      parameters,
      ...(isLockOptional && !requiredLocks.has(at) && { isLockOptional }),
      ...(native && { native }),
    };
  });
}

export function writeResultNotes(out: Writer, results: readonly OperationResult[]): void {
  if (!results.some(({ types, unlocked }) => types !== undefined || unlocked === true)) return;
  note.clear();
  for (const { types = [] } of results) {
    note.varint(types.length);
    for (const type of types) note.text(type);
  }
  out.byte(kinds.types).bytes(note.take());
  const unlocked = results.flatMap((result, at) => (result.unlocked === true ? at : []));
  writePlaces(out, kinds.unlocked, unlocked);
}

/** @throws UnreadableBytes */
export function withResultNotes(from: Reader, results: readonly OperationResult[]): OperationResult[] {
  const notes = readNotes(from);
  const [allTypes, unlocked] = [notes.get(kinds.types), placesIn(notes.get(kinds.unlocked))];
  return results.map((result, at) => {
    const types = allTypes?.list(() => allTypes.text()) ?? [];
    return { ...result, ...(types.length > 0 && { types }), ...(unlocked.has(at) && { unlocked: true }) };
  });
}

export function isList<Value>(values: readonly Value[] | Readonly<Record<string, Value>>): values is readonly Value[] {
  return Array.isArray(values);
}

const NO_VALUES: readonly ParameterValue[] = [];

function valuesOf(operation: BranchOperation): readonly ParameterValue[] | Readonly<Record<string, ParameterValue>> {
  return operation.kind === "sql" ? operation.parameters : operation.kind === "call" ? operation.arguments : NO_VALUES;
}

function writePlaces(out: Writer, kind: number, places: readonly number[]): void {
  if (places.length === 0) return;
  note.clear();
  note.varint(places.length);
  for (const place of places) note.varint(place);
  out.byte(kind).bytes(note.take());
}

function readNotes(from: Reader): ReadonlyMap<number, Reader> {
  const notes = new Map<number, Reader>();
  while (!from.done) notes.set(from.byte(), new Reader(from.bytes()));
  return notes;
}

function placesIn(from: Reader | undefined): ReadonlySet<number> {
  return new Set(from?.list(() => from.varint()));
}
