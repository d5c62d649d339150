/** A connection of node-postgres through the participant. The driver's own `Query` converts parameters and rows. */

import { EventEmitter } from "node:events";

import type { Parameter } from "../../../runtime/values/index.ts";
import { propertyOf } from "../../endings.ts";
import type { PgConnection, PgRows } from "../postgres/driver.ts";
import { invalid } from "../options.ts";
import type { BranchSession } from "./session.ts";

interface PgQuery {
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

const LATE = "A statement has exceeded its query_timeout, so its result is unknown.";
/** An ErrorResponse without fields, and a RowDescription of one column without a name. */
const EXAMPLES = Buffer.from(`450000000500${"54000000190001".padEnd(52, "0")}`, "hex");

/** @throws NemconError INVALID_REQUEST */
export function classesOf(client: object): PgClasses {
  const Parser = propertyOf(client, "connection")?.constructor as (new (config: object) => PgParser) | undefined;
  if (Parser === undefined) throw invalid("pg-native is refused on the branch route.");
  if (propertyOf(client, "binary")) throw invalid("The option binary is refused on the branch route.");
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

export class BranchPgConnection extends EventEmitter implements PgConnection {
  private readonly session: BranchSession;
  private readonly classes: PgClasses;

  constructor(session: BranchSession, classes: PgClasses) {
    super();
    this.session = session;
    this.classes = classes;
  }

  query<Row>(config: string | object, values?: readonly unknown[]): Promise<PgRows<Row>> {
    return new Promise((resolve, reject) => {
      const query = new this.classes.Query(config, values);
      query._result._types ??= this.classes.types;
      query.callback = (error, result) => (error ? reject(error) : resolve(result));
      const timeoutMs = Number(propertyOf(config, "query_timeout") ?? this.classes.timeoutMs);
      const timer = timeoutMs > 0 ? setTimeout(() => reject(this.session.scope.refuse(LATE)), timeoutMs) : undefined;
      this.run(query)
        .finally(() => clearTimeout(timer))
        .catch(reject);
    });
  }

  /** The driver's `DatabaseError`. */
  errorOf(fields: object): Error {
    const { message, ...rest } = fields as Pick<Error, "message">;
    return Object.assign(Object.setPrototypeOf(new Error(message), this.classes.error) as Error, rest);
  }

  private async run(query: PgQuery): Promise<void> {
    const { session, classes } = this;
    const { text, binary, types } = query;
    if (binary === true || Array.isArray(types) || text === undefined) {
      const what = text === undefined ? "A name without text" : binary ? "The option binary" : "A list in types";
      throw session.scope.refuse(`${what} is refused on the branch route.`);
    }
    const bound: (readonly Parameter[])[] = [];
    const recorder = recorderInto(bound);
    const mistake = query.submit(recorder);
    if (mistake) throw mistake;
    // The driver could not convert a value, and has called back with that error.
    if (bound.length === 0) return;
    const { head, rows } = session.replyIn(await session.send(text, bound[0]), "postgres");
    if (head.error !== undefined) throw this.errorOf(head.error);
    const fields = head.fields.map((field) => Object.setPrototypeOf(field, classes.field) as object);
    if (fields.length + rows.length > 0) query.handleRowDescription({ fields });
    for (const row of rows) query.handleDataRow({ fields: row });
    query.handleCommandComplete({ text: head.tag }, recorder);
    query.handleReadyForQuery(recorder);
  }
}

/** What a query takes for its socket. It keeps only the converted parameters. */
function recorderInto(bound: (readonly Parameter[])[]): object {
  const ignored = ["parse", "describe", "execute", "sync", "flush", "close"].map((name) => [name, () => undefined]);
  return {
    ...(Object.fromEntries(ignored) as object),
    parsedStatements: {},
    submittedNamedStatements: {},
    stream: {},
    query: () => bound.push([]),
    bind: ({ values, valueMapper }: PgBinding) =>
      bound.push(Array.from(values ?? [], (value) => (valueMapper ? valueMapper(value) : value))),
  };
}
