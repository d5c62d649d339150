/** Operations as programs write them. */

import { checkName, invalidArgument, NemconError } from "../../runtime/base/errors/index.ts";
import {
  ticketOperation,
  toMessageOperation,
  toSqlOperation,
  toParameterValue,
  type BranchOperation,
  type Expectation,
  type FailOperation,
  type FenceOperation,
  type ForgetOperation,
  type LeaseOperation,
  type MessageOperation,
  type Parameter,
  type ParameterValue,
  type ParkedOperation,
  type SqlStatement,
  type TakeOperation,
} from "../../runtime/base/values/index.ts";
import { optionNames } from "./option-names.ts";

/** What a branch does: a statement, or something with messages and locks (docs/use/messaging.md). */
export type Operation = SqlStatement | DefinedCall | MessagingOperation | TicketRequest;

/** Asks for a ticket, or says how the call that carried one has failed. `Branch.invite` does both. */
export interface TicketRequest {
  readonly ticket: { readonly failed?: string };
}

/** An operation that the participant's owner has defined, with its arguments by name (docs/reference/applications.md). */
export interface DefinedCall {
  readonly call: string;
  readonly arguments?: Arguments;
}

export type Arguments = Readonly<Record<string, Parameter>>;

/** As in the JSON form of a transaction. */
export type MessagingOperation =
  | {
      readonly message: Omit<MessageOperation, "kind" | "body" | "key" | "delayMs"> &
        MessageOptions & { readonly body: unknown };
    }
  | { readonly take: Omit<TakeOperation, "kind"> }
  | { readonly fail: Omit<FailOperation, "kind"> }
  | { readonly parked: Omit<ParkedOperation, "kind" | "reason"> & Partial<Pick<ParkedOperation, "reason">> }
  | { readonly forget: Omit<ForgetOperation, "kind"> }
  | { readonly lease: Omit<LeaseOperation, "kind" | "token"> & { readonly token?: number } }
  | { readonly fence: Fence };

/** The token of a lock, as `client.lock` gives it. */
export type Fence = Omit<FenceOperation, "kind" | "at"> & {
  /** The participant that keeps the lock. Default: the one that runs the operation. */
  readonly at?: string;
};

export interface MessageOptions {
  /** Messages with the same key keep their order. Default: none. */
  readonly key?: string;
  /** How long nobody sees the message after the commit, in milliseconds. Default 0. */
  readonly delayMs?: number;
}

const checkOptionsOf = {
  sql: optionNames<SqlStatement>("A statement", { sql: true, parameters: true, expect: true, forUpdate: true }),
  expect: optionNames<Expectation>("expect", { rows: true }, "Write expect: { rows: 1 }."),
  call: optionNames<DefinedCall>("A call", { call: true, arguments: true }),
  message: optionNames<Extract<Operation, { message: unknown }>["message"]>("A message", {
    topic: true,
    body: true,
    key: true,
    delayMs: true,
  }),
} as const;

/** @throws NemconError INVALID_REQUEST */
export function toBranchOperation(operation: Operation): BranchOperation {
  if (typeof operation !== "object" || operation === null)
    throw invalidArgument("An operation", "an object", operation);
  if ("sql" in operation) {
    checkOptionsOf.sql(operation);
    checkOptionsOf.expect(operation.expect);
    return toSqlOperation(operation);
  }
  if ("call" in operation) {
    checkOptionsOf.call(operation);
    const { call: name, arguments: given = {} } = operation;
    checkName(name, "The operation of a call");
    const values = Object.entries(given).map(([argument, value]) => [
      argument,
      toParameterValue(value, argument, name),
    ]);
    return { kind: "call", name, arguments: Object.fromEntries(values) as Record<string, ParameterValue> };
  }
  if ("message" in operation) {
    checkOptionsOf.message(operation.message);
    return toMessageOperation(operation.message);
  }
  if ("ticket" in operation) return ticketOperation(operation.ticket.failed);
  if ("take" in operation) return { kind: "take", ...operation.take };
  if ("fail" in operation) return { kind: "fail", ...operation.fail };
  if ("parked" in operation) return { kind: "parked", reason: "", ...operation.parked };
  if ("forget" in operation) return { kind: "forget", ...operation.forget };
  if ("lease" in operation) return { kind: "lease", token: 0, ...operation.lease };
  if (!("fence" in operation))
    throw new NemconError(
      "INVALID_REQUEST",
      `An operation needs a field such as sql, call or message, and this has ${Object.keys(operation).join(", ") || "none"}.`,
    );
  const { lock, at = "", token } = operation.fence;
  return { kind: "fence", lock, at, token };
}
