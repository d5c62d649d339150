/** The package mariadb: a stand-in for its connection. */

import { EventEmitter } from "node:events";

import { factsOf, mysql, type Dialect, WRITING_FUNCTIONS } from "../../../../runtime/databases/sql/index.ts";
import { propertyOf } from "../../properties.ts";
import { SENDERS, type PooledMariadbConnection, type MariadbSender } from "../../packages/mariadb.ts";
import { isOfPrisma, noteQueryOfOperation, WITHOUT_EXTENSION } from "../../packages/prisma.ts";
import { currentScope } from "../../core/context.ts";
import type { DriverStatement, Loan, PoolDriver, StatementMeaning } from "../../core/ports.ts";
import { invalid } from "../../options.ts";
import { xaMeaningOf } from "./meaning.ts";

/** The name of this driver among those of pools. Sequelize's `mariadb` has callbacks, and is another one. */
export const XA_DIALECT = "mariadb with promises";

export interface XaStatement extends DriverStatement {
  /** Makes the call with another text. */
  runAs(connection: PooledMariadbConnection, text: string): Promise<unknown>;
  /** Runs a query with the call's values, once for each set of a batch. @returns whether any has found a row */
  finds(connection: PooledMariadbConnection, query: string): Promise<boolean>;
}

const WRITE_IN_READ_ONLY = 1792;
const REFUSED_METHODS = ["queryStream", "prepare", "importFile", "changeUser", "reset"];
const HARMLESS_MEMBERS = ["threadId", "info", "escape", "escapeId", "format", "isValid", "ping", "serverVersion"];
/** How each joined connection reads SQL, which its sql_mode decides. */
export const dialects = new WeakMap<object, Dialect>();

export const xaDriver: PoolDriver = {
  dialect: mysql(),
  standIn,
  setReadOnly: (connection, isReadOnly) =>
    (connection as PooledMariadbConnection).query(`SET SESSION TRANSACTION READ ${isReadOnly ? "ONLY" : "WRITE"}`),
  isRefusedWrite: (error) => propertyOf(error, "errno") === WRITE_IN_READ_ONLY,
  writingFunctions: (connection) => xaTextRows(connection as PooledMariadbConnection, WRITING_FUNCTIONS.mysql),
};

/** Runs a query of nemcon's own, and gives each value as text, whatever options the service has set. */
export async function xaTextRows(
  connection: PooledMariadbConnection,
  sql: string,
  values?: unknown[],
): Promise<string[][]> {
  const typeCast = (field: { string(): string | null }): string => field.string() ?? "";
  const options = { sql, rowsAsArray: true, nestTables: false, namedPlaceholders: false, metaAsArray: false, typeCast };
  return (await connection.query(options, values)) as string[][];
}

function standIn(loan: Loan): object {
  const real = loan.connection as PooledMariadbConnection;
  const scope = currentScope();
  const send = (method: MariadbSender, config: string | object, values?: unknown): Promise<unknown> => {
    const statement = statementOf(method, config, values, dialects.get(real) ?? xaDriver.dialect);
    if (scope === undefined || scope.isClosed) return loan.run(statement);
    if (scope.prismaOperations > 0) noteQueryOfOperation(scope, config, "@prisma/adapter-mariadb");
    const isData = statement.meaning.kind === "read" || statement.meaning.kind === "write";
    const lacksExtension = scope.prismaOperations === 0 && isData && isOfPrisma(config);
    return loan.run(
      lacksExtension ? { ...statement, meaning: { kind: "refused", why: WITHOUT_EXTENSION } } : statement,
    );
  };
  let isReleased = false;
  const end = (isDestroyed: boolean): Promise<void> => {
    if (!isReleased) loan.release(isDestroyed);
    isReleased = true;
    return Promise.resolve();
  };
  const release = (): Promise<void> => end(false);
  const refuse = (name: string): never => {
    const why = `${name} is refused on this connection. Use query, execute or batch.`;
    throw scope?.refuse(why) ?? invalid(why);
  };
  const memberOf = (name: string): unknown => {
    const member = propertyOf(real, name);
    return typeof member === "function" ? member.bind(real) : member;
  };
  return Object.assign(
    new EventEmitter(),
    Object.fromEntries(HARMLESS_MEMBERS.map((name) => [name, memberOf(name)])),
    Object.fromEntries(REFUSED_METHODS.map((name) => [name, () => refuse(name)])),
    Object.fromEntries(SENDERS.map((name) => [name, send.bind(null, name)])),
    {
      beginTransaction: () => send("query", "BEGIN"),
      commit: () => send("query", "COMMIT"),
      rollback: () => send("query", "ROLLBACK"),
      release,
      end: release,
      close: release,
      [Symbol.asyncDispose]: release,
      destroy: () => void end(true),
    },
  );
}

function statementOf(method: MariadbSender, config: string | object, given: unknown, dialect: Dialect): XaStatement {
  const options = typeof config === "string" ? {} : config;
  const text = typeof config === "string" ? config : String(propertyOf(config, "sql"));
  const values = given ?? propertyOf(config, "values");
  const facts = factsOf(text, dialect);
  const meaning: StatementMeaning = xaMeaningOf(facts, () => dialect.tokensOf(text));
  const runAs: XaStatement["runAs"] = (connection, sql) => connection[method]({ ...options, sql }, values);
  return {
    text,
    facts,
    meaning,
    values: Array.isArray(values) ? values : [],
    runAs,
    runOn: (connection) => runAs(connection as PooledMariadbConnection, text),
    finds: async (connection, sql) => {
      const isBatch = method === "batch" && Array.isArray(values) && values.every((each) => each instanceof Object);
      const send = connection[method === "query" ? "query" : "execute"].bind(connection);
      let rows = 0;
      for (const own of isBatch ? values : [values])
        rows += ((await send({ ...options, sql, metaAsArray: false }, own)) as unknown[]).length;
      return rows > 0;
    },
    resultOf: () => ({ affectedRows: 0, insertId: 0n, warningStatus: 0 }),
  };
}
