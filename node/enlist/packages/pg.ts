/** The private members of node-postgres. */

import { EventEmitter } from "node:events";

import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { Parameter } from "../../../runtime/base/values/index.ts";
import { propertyOf } from "../properties.ts";
import { checkMembers } from "./members.ts";

export interface PgPool extends EventEmitter {
  readonly ending: boolean;
  readonly options: { readonly max: number | string };
  readonly Client: new (options: object) => { connect(): Promise<unknown> };
  connect(borrower?: (error: unknown, connection?: object, release?: unknown) => void): Promise<object> | undefined;
  end(): unknown;
}

/** The connection that pg passes to `Submittable.submit`. */
export interface PgWire {
  readonly stream: { cork?(): void; uncork?(): void };
  close(message: { readonly type: "S"; readonly name: string }): void;
  parse(message: { readonly name: string; readonly text: string }): void;
  bind(message: { readonly statement: string; readonly values: readonly string[] }): void;
  execute(message: object): void;
  sync(): void;
}

/** A client's connection, which emits each message of the server under its name. */
export interface IdleWire extends Pick<PgWire, "stream"> {
  query(text: string): void;
  emit: (name: string, ...values: unknown[]) => boolean;
}

/** @returns null: the client still waits for an answer, or is pg-native, or has the driver's own pipeline */
export function idleWireOf(client: object): IdleWire | null {
  const wire = propertyOf(client, "connection");
  const isIdle = propertyOf(client, "readyForQuery") === true && propertyOf(client, "pipeline") !== true;
  return isIdle && typeof propertyOf(wire, "query") === "function" ? (wire as IdleWire) : null;
}

export interface PgQuery {
  readonly text?: string;
  readonly binary?: boolean;
  readonly types?: unknown;
  readonly _result: { _types?: unknown };
  callback: (error: unknown, result: never) => void;
  submit(connection: object): Error | null;
  handleRowDescription(message: { readonly fields: readonly object[] }): void;
  handleDataRow(message: { readonly fields: readonly unknown[] }): void;
  handleCommandComplete(message: { readonly text: string }, connection: object): void;
  handleReadyForQuery(connection: object): void;
}

interface PgBinding {
  readonly values?: readonly Parameter[];
  readonly valueMapper?: (value: unknown) => Parameter;
}

type PgParser = EventEmitter & { attachListeners(stream: EventEmitter): void };

/** The classes and parsers of the service's copy of the driver, which nemcon can't import. */
export interface PgClasses {
  readonly Query: new (config: string | object, values?: readonly unknown[]) => PgQuery;
  readonly types: unknown;
  /** The pool's `query_timeout`. */
  readonly timeoutMs: unknown;
  readonly field: object;
  readonly error: object;
}

/** @returns null: it is no pool of node-postgres @throws NemconError INVALID_REQUEST */
export function pgPoolOf(target: unknown): PgPool | null {
  if (typeof propertyOf(target, "connect") !== "function" || typeof propertyOf(target, "totalCount") !== "number")
    return null;
  checkMembers("pg", target, { Client: "function", options: "object" });
  return target as PgPool;
}

/** An ErrorResponse without fields, and a RowDescription of one column without a name. */
const EXAMPLES = Buffer.from(`450000000500${"54000000190001".padEnd(52, "0")}`, "hex");

/** @throws NemconError INVALID_REQUEST */
export function classesOf(client: object): PgClasses {
  const Parser = propertyOf(client, "connection")?.constructor as (new (config: object) => PgParser) | undefined;
  if (Parser === undefined) throw new NemconError("INVALID_REQUEST", "pg-native is refused on the branch route.");
  if (propertyOf(client, "binary"))
    throw new NemconError("INVALID_REQUEST", "The option binary is refused on the branch route.");
  checkMembers("pg", client, {
    _types: "object",
    connectionParameters: "object",
    "connection.attachListeners": "function",
    "constructor.Query.prototype.handleRowDescription": "function",
    "constructor.Query.prototype.handleDataRow": "function",
    "constructor.Query.prototype.handleCommandComplete": "function",
    "constructor.Query.prototype.handleReadyForQuery": "function",
  });
  const stream = new EventEmitter();
  const [parser, prototypes] = [new Parser({ stream }), { field: {}, error: {} }];
  parser.on("errorMessage", (error: object) => (prototypes.error = Object.getPrototypeOf(error) as object));
  parser.on("rowDescription", ({ fields }: { readonly fields: readonly object[] }) => {
    prototypes.field = Object.getPrototypeOf(fields[0]) as object;
  });
  parser.attachListeners(stream);
  stream.emit("data", EXAMPLES);
  const Query = propertyOf(client.constructor, "Query") as PgClasses["Query"];
  const timeoutMs = propertyOf(propertyOf(client, "connectionParameters"), "query_timeout");
  return { Query, timeoutMs, types: propertyOf(client, "_types"), ...prototypes };
}

function ignore(): void {}

/** What a query takes for its socket. It keeps only the converted parameters. */
export function recorderInto(bound: (readonly Parameter[])[]): object {
  return {
    parse: ignore,
    describe: ignore,
    execute: ignore,
    sync: ignore,
    flush: ignore,
    close: ignore,
    parsedStatements: {},
    submittedNamedStatements: {},
    stream: {},
    query: () => bound.push([]),
    bind: ({ values, valueMapper }: PgBinding) =>
      bound.push(Array.from(values ?? [], (value) => (valueMapper ? valueMapper(value) : value))),
  };
}
