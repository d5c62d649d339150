/** node-postgres: a stand-in for its client. */

import { EventEmitter } from "node:events";

import { factsOf, postgres, WRITING_FUNCTIONS } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import { isOfPrisma, noteQueryOfOperation, WITHOUT_EXTENSION } from "../../packages/prisma.ts";
import { currentScope } from "../../core/context.ts";
import { invalid } from "../../options.ts";
import type { Loan, DriverStatement, PoolDriver, StatementMeaning } from "../../core/ports.ts";
import { meaningOf } from "./meaning.ts";

export interface PgRows<Row> {
  readonly rows: readonly Row[];
}

export interface PgConnection extends EventEmitter {
  query<Row = unknown>(config: string | object, values?: readonly unknown[]): Promise<PgRows<Row>>;
}

export interface PgStatement extends DriverStatement {
  /** The first argument of `query`. */
  readonly config: string | object;
}

type Callback = (error: unknown, result?: unknown) => void;

const STREAMS: StatementMeaning = {
  kind: "refused",
  why: "Cursors, query streams and COPY are refused in a joined request. Use an ordinary query.",
};

export const pgDriver: PoolDriver = {
  dialect: postgres,
  standIn,
  noteReturn: keepNotes,
  setReadOnly: (connection, isReadOnly) =>
    (connection as PgConnection).query(`SET default_transaction_read_only = ${isReadOnly ? "on" : "DEFAULT"}`),
  isRefusedWrite: (error) => propertyOf(error, "code") === "25006",
  writingFunctions: (connection) => textRows(connection as PgConnection, WRITING_FUNCTIONS.postgres),
};

/** Runs a query of nemcon's own, and gives each value as text, whatever parsers the service has set. */
export async function textRows(
  connection: PgConnection,
  text: string,
  values: unknown[] = [],
): Promise<readonly string[][]> {
  const { rows } = await connection.query<string[]>({ text, values, rowMode: "array", types: AS_TEXT });
  // pg-native ignores a query's own parsers. All columns here have the type text.
  if (rows.flat().some((value: unknown) => value !== null && typeof value !== "string"))
    throw invalid("With pg-native, a parser for the type text is refused. Remove the parser, or use pg.Pool.");
  return rows;
}

const AS_TEXT = { getTypeParser: () => String };

/** The properties that every stand-in has. */
const BUILT_IN = new Set([...Reflect.ownKeys(new EventEmitter()), "query", "release", "end"]);

/** What the service has noted on a connection describes the session, so it lasts as long as the session's settings. */
function keepNotes(client: object, { notes, connection }: Loan): void {
  for (const name of Reflect.ownKeys(client)) {
    const value: unknown = Reflect.get(client, name);
    // A note that the real connection lacks hides nothing, and may say that the stand-in's methods are wrapped.
    const isNote = connection !== null && name in connection && !BUILT_IN.has(name) && typeof value !== "function";
    // The loans of the option `strict` leave their settings on the real connection.
    if (isNote) Reflect.set(notes ?? connection, name, value);
  }
}

function standIn(loan: Loan): object {
  const { connection, notes = {} } = loan;
  const real = connection ?? EventEmitter.prototype;
  const noted = Reflect.ownKeys(notes).length === 0 ? real : Object.assign(Object.create(real) as object, notes);
  const client = Object.create(noted) as EventEmitter;
  // This gives it listeners of its own.
  Reflect.apply(EventEmitter, client, []);
  const scope = currentScope();
  const query = (config: string | object, second?: unknown, third?: unknown): unknown => {
    const given = typeof second === "function" ? undefined : (second as unknown[] | undefined);
    // An idle client would read them at once, so the caller may use its array again.
    const values = Array.isArray(given) ? [...given] : given;
    const statement = statementOf(client, config, values, scope?.isClosed === false && scope.prismaOperations === 0);
    if (scope !== undefined && scope.prismaOperations > 0) noteQueryOfOperation(scope, config, "@prisma/adapter-pg");
    const result = loan.run(statement);
    if (statement.meaning === STREAMS) return (result.catch((error: unknown) => failStream(config, error)), config);
    const onDone = [third, second, propertyOf(config, "callback")].find((each) => typeof each === "function");
    if (onDone === undefined) return result;
    return void result.then((value) => (onDone as Callback)(null, value), onDone as Callback);
  };
  let isReleased = false;
  const release = (error?: unknown): void => {
    if (isReleased) return;
    if (!error) keepNotes(client, loan);
    loan.release(Boolean(error));
    isReleased = true;
  };
  const end = async (callback?: () => void): Promise<void> => (release(true), callback?.());
  return Object.assign(client, { query, release, end });
}

function statementOf(
  client: EventEmitter,
  given: string | object,
  values: unknown[] | undefined,
  lacksExtension: boolean,
): PgStatement {
  const text = typeof given === "string" ? given : ((propertyOf(given, "text") as string | undefined) ?? "");
  // node-postgres writes its callback into the object, whose properties may be getters.
  const config =
    propertyOf(given, "callback") === undefined || typeof given === "string"
      ? given
      : Object.assign(Object.create(Object.getPrototypeOf(given) as object) as object, given, { callback: undefined });
  let meaning = propertyOf(given, "submit") === undefined ? meaningOf(text) : STREAMS;
  if (lacksExtension && (meaning.kind === "read" || meaning.kind === "write") && isOfPrisma(given))
    meaning = { kind: "refused", why: WITHOUT_EXTENSION };
  return {
    text,
    config,
    meaning,
    facts: factsOf(text, postgres),
    values: values ?? (propertyOf(given, "values") as unknown[] | undefined) ?? [],
    runOn: async (real) => {
      const connection = real as PgConnection;
      const onNotice = (notice: unknown): void => void client.emit("notice", notice);
      connection.on("notice", onNotice);
      try {
        return await connection.query(config, values);
      } finally {
        connection.off("notice", onNotice);
      }
    },
    resultOf: (command) => ({ command, rowCount: null, oid: null, rows: [], fields: [] }),
  };
}

/** A stream learns of an error from its client. */
function failStream(stream: string | object, error: unknown): void {
  try {
    (stream as { handleError(error: unknown): void }).handleError(error);
  } catch {
    // Some streams expect a connection by then. The scope has failed with the cause in any case.
  }
}
