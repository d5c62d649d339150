/** Converts between the messages of the public API and nemcon's own values. */

import type * as proto from "../../../proto/gen/index.ts";
import { SEQUENCE_WIDTH } from "../../../protocols/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import {
  isList,
  limits,
  mistakeInText,
  ticketOperation,
  type BranchOperation,
  type ConsumerLane,
  type OperationResult,
  type ParameterValue,
  type ParkedOperation,
  type SqlOperation,
  type SqlValue,
} from "../../base/values/index.ts";
import { asNative } from "../index.ts";

/** The metadata by which a client of SubmitStream says that it reads the field `step`. */
export const ID_STEPS_KEY = "nemcon-id-steps";

/** The fields of TransactionIds that all ids of a block share. */
export interface IdForm {
  readonly prefix: string;
  readonly step: number;
  readonly group: string;
  readonly groupProtocols: readonly string[];
}

/**
 * Builds an id of a block for a transaction under `protocol`; "": the coordinator's default protocol.
 *
 * @param place the block's first number, or one that is whole steps after it
 */
export function idInBlock({ prefix, step, group, groupProtocols }: IdForm, place: number, protocol: string): string {
  const hasGroup = groupProtocols.includes(protocol);
  const sequence = hasGroup && step > 1 ? place + 1 : place;
  const high = Math.floor(sequence / HALF);
  const id = prefix + digitsOf(high) + digitsOf(sequence - high * HALF);
  return hasGroup ? `${id}-${group}` : id;
}

/** A sequence is formatted in two halves: V8 formats a number of more than 31 bits by slow divisions. */
const HALF = 36 ** (SEQUENCE_WIDTH / 2);

function digitsOf(half: number): string {
  return half.toString(36).padStart(SEQUENCE_WIDTH / 2, "0");
}

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

/** @throws NemconError INVALID_REQUEST for an integer of more than 64 bits, or for NaN, which SQLite can't store */
export function valueToProto(value: ParameterValue): proto.Value {
  if (value === null) return { null: true };
  if (typeof value === "boolean") return { boolean: value, integer: Number(value) };
  if (typeof value === "bigint") {
    if (value < INT64_MIN || value > INT64_MAX)
      throw new NemconError("INVALID_REQUEST", `The integer ${value} has more than 64 bits.`);
    const number = Number(value);
    // Text is used only for large numbers: it is parsed digit by digit, with slow 64-bit divisions.
    return { integer: Number.isSafeInteger(number) ? number : value.toString() };
  }
  if (typeof value === "number") return { real: value };
  if (typeof value === "string") return { text: value };
  if (value instanceof Uint8Array) return { blob: value };
  return value.type === "array" ? { array: { values: value.items.map(valueToProto) } } : { [value.type]: value.text };
}

/** @param depth how many arrays are around it @throws NemconError INVALID_REQUEST */
function parameterFromProto(value: proto.Value__Output, depth = 0): ParameterValue {
  const { kind, boolean } = value;
  if (typeof boolean === "boolean") return boolean;
  if (kind === "array") {
    if (depth === limits.arrayDepth)
      throw new NemconError("INVALID_REQUEST", `A parameter is an array that is nested more than ${depth} deep.`);
    return { type: kind, items: (value.array?.values ?? []).map((item) => parameterFromProto(item, depth + 1)) };
  }
  if (kind !== "decimal" && kind !== "timestamp" && kind !== "json") return valueFromProto(value);
  const typed = { type: kind, text: value[kind] ?? "" };
  const mistake = mistakeInText(typed);
  if (mistake !== null) throw new NemconError("INVALID_REQUEST", `A parameter of the kind ${kind}: ${mistake}.`);
  return typed;
}

/** @throws NemconError INVALID_REQUEST if no kind of value is set */
export function valueFromProto(value: proto.Value__Output): SqlValue {
  switch (value.kind) {
    case "null":
      return null;
    case "integer":
      return BigInt(value.integer ?? "0");
    case "real":
      return value.real ?? 0;
    case "text":
      return value.text ?? "";
    case "blob":
      return value.blob ?? new Uint8Array(0);
    case undefined:
      throw new NemconError(
        "INVALID_REQUEST",
        "A parameter has no value: set null, integer, real, text, blob, boolean, decimal, timestamp, json or array.",
      );
    case "decimal":
    case "timestamp":
    case "json":
    case "array":
      throw new NemconError("INVALID_REQUEST", `Only a parameter can be of the kind ${value.kind}.`);
    default:
      throw new NemconError("INVALID_REQUEST", `No kind of value is called ${String(value.kind satisfies never)}.`);
  }
}

export function operationToProto(operation: BranchOperation): proto.Operation {
  switch (operation.kind) {
    case "sql":
      return { sql: sqlToProto(operation) };
    case "call":
      return { call: { name: operation.name, arguments: namedToProto(operation.arguments) } };
    case "message": {
      const { kind: _, ...message } = operation;
      return { message };
    }
    case "take": {
      const { kind: _, after, through, inbox, ...from } = operation;
      return { take: { from, after, through, ...(inbox && { inbox }) } };
    }
    case "fail": {
      const { kind: _, after, position, reason, attempts, ...from } = operation;
      return { fail: { from, after, position, reason, attempts } };
    }
    case "parked": {
      const { kind: _, ...parked } = operation;
      return { parked };
    }
    case "forget": {
      const { kind: _, ...forget } = operation;
      return { forget };
    }
    case "rewind": {
      const { kind: _, ...rewind } = operation;
      return { rewind };
    }
    case "receipt":
      throw new NemconError("INVALID_REQUEST", "Only a coordinator sends receipts.");
    case "lease": {
      const { kind: _, ...lease } = operation;
      return { lease };
    }
    case "fence": {
      const { kind: _, ...fence } = operation;
      return { fence };
    }
    case "ticket": {
      const { failure: failed, afterClosing, requestId } = operation;
      return { ticket: { failed, ...(afterClosing && { afterClosing }), ...(requestId && { requestId }) } };
    }
    default:
      return operation satisfies never;
  }
}

function sqlToProto(operation: SqlOperation): proto.SqlOperation {
  const { statement, parameters, expectRows, forUpdate = false, isLockOptional = false } = operation;
  const sql: proto.SqlOperation = { statement, expect: expectRows === null ? null : { rows: expectRows }, forUpdate };
  if (forUpdate) sql.lockOptional = isLockOptional;
  if (isList(parameters)) return { ...sql, parameters: parameters.map(valueToProto) };
  return { ...sql, namedParameters: namedToProto(parameters) };
}

function namedToProto(values: Readonly<Record<string, ParameterValue>>): Record<string, proto.Value> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, valueToProto(value)]));
}

function namedFromProto(values: Readonly<Record<string, proto.Value__Output>>): Record<string, ParameterValue> {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, parameterFromProto(value)]));
}

/** @throws NemconError INVALID_REQUEST */
export function operationsFromProto(
  operations: readonly proto.Operation__Output[],
  participant: string,
): BranchOperation[] {
  return operations.map((operation, index) => {
    const known = operationFromProto(operation);
    if (known !== null) return known;
    throw new NemconError(
      "INVALID_REQUEST",
      `Operation ${index + 1} of ${participant} is of no known kind: this version runs sql, call, message, take, fail, parked, forget, rewind, lease, fence and ticket.`,
    );
  });
}

export function queryToProto(operation: SqlOperation): Pick<proto.QueryRequest, "sql" | "native"> {
  return { sql: sqlToProto(operation), ...(operation.native && { native: operation.native }) };
}

/** @throws NemconError INVALID_REQUEST */
export function queryFromProto(sql: proto.SqlOperation__Output, native: string): SqlOperation {
  return native ? asNative([sqlFromProto(sql)], native, false) : sqlFromProto(sql);
}

function operationFromProto(operation: proto.Operation__Output): BranchOperation | null {
  const { sql, call, message, take, fail, parked, forget, rewind, lease, fence, ticket } = operation;
  if (sql) return sqlFromProto(sql);
  if (call) return { kind: "call", name: call.name, arguments: namedFromProto(call.arguments) };
  if (message) {
    const { topic, key, body, delayMs } = message;
    return { kind: "message", topic, key, body, delayMs: Number(delayMs) };
  }
  if (take) {
    const { from, after, through, inbox } = take;
    return { kind: "take", ...laneFrom(from), after: Number(after), through: Number(through), ...(inbox && { inbox }) };
  }
  if (fail) {
    const { from, after, position, reason, attempts } = fail;
    return { kind: "fail", ...laneFrom(from), after: Number(after), position: Number(position), reason, attempts };
  }
  if (parked) {
    const { position, state, inbox, ...rest } = parked;
    return { kind: "parked", ...rest, position: Number(position), state: fateFrom(state), ...(inbox && { inbox }) };
  }
  if (rewind) return { kind: "rewind", ...rewind, after: Number(rewind.after) };
  if (forget) return { kind: "forget", ...forget };
  if (lease) return { kind: "lease", ...lease, keepMs: Number(lease.keepMs), token: Number(lease.token) };
  if (fence) return { kind: "fence", ...fence, token: Number(fence.token) };
  return ticket ? ticketOperation(ticket.failed, ticket.afterClosing, ticket.requestId) : null;
}

/** @throws NemconError INVALID_REQUEST */
function fateFrom(state: string): ParkedOperation["state"] {
  if (state === "again" || state === "done" || state === "failed") return state;
  throw new NemconError(
    "INVALID_REQUEST",
    `The new state of a parked message must be "again", "done" or "failed", not "${state}".`,
  );
}

/** @throws NemconError INVALID_REQUEST */
export function laneFrom(from: proto.ConsumerLane__Output | null): ConsumerLane {
  if (from === null)
    throw new NemconError("INVALID_REQUEST", "An operation names no consumer: its field `from` is required.");
  return { ...from, lanes: from.lanes === 0 ? 1 : from.lanes };
}

/** @throws NemconError INVALID_REQUEST */
function sqlFromProto(message: proto.SqlOperation__Output): SqlOperation {
  const { statement, parameters, namedParameters, expect, forUpdate, lockOptional } = message;
  const named = Object.entries(namedParameters);
  if (named.length > 0 && parameters.length > 0) {
    throw new NemconError(
      "INVALID_REQUEST",
      `"${statement}" has parameters by position and by name: use one of the two.`,
    );
  }
  const rows = expect?.rows;
  return {
    kind: "sql",
    statement,
    parameters:
      named.length > 0 ? namedFromProto(namedParameters) : parameters.map((value) => parameterFromProto(value)),
    expectRows: rows === undefined || rows === null ? null : Number(rows),
    ...(forUpdate ? { forUpdate } : {}),
    ...(forUpdate && typeof lockOptional === "boolean" && { isLockOptional: lockOptional }),
  };
}

export function resultToProto({
  rowsAffected,
  columns,
  rows,
  types = [],
  unlocked,
}: OperationResult): proto.OperationResult {
  const own = rows.map((row) => ({ values: row.map(valueToProto) }));
  return { rowsAffected, columns: [...columns], rows: own, types: [...types], ...(unlocked && { unlocked }) };
}

export function resultFromProto(result: proto.OperationResult__Output): OperationResult {
  const { rowsAffected, columns, types, unlocked } = result;
  const rows = result.rows.map((row) => row.values.map(valueFromProto));
  const notes = { ...(types.length > 0 && { types }), ...(unlocked && { unlocked }) };
  return { rowsAffected: Number(rowsAffected), columns, rows, ...notes };
}
