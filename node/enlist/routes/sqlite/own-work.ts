/** Work without a ticket, for a service that has given `enlistSqlite` the option `open`. */

import {
  toParameterValue,
  toSqliteValue,
  type Parameter,
  type SqlValue,
} from "../../../../runtime/base/values/index.ts";
import { isSqliteDatabase, type PreparedStatement, type SqliteDatabase } from "../../packages/better-sqlite3.ts";
import { isLibsql, NO_LIBSQL } from "../../packages/libsql.ts";
import { invalid } from "../../options.ts";
import type { DriverStatement, Loan } from "../../core/ports.ts";
import { OwnConnection } from "./own-connection.ts";
import { NO_ROWS, sqliteStatement, type SqliteResult } from "./statement.ts";

export interface OwnLoan extends Loan {
  /** Gives a query's rows one by one. */
  stream(text: string, values: readonly Parameter[]): AsyncIterable<SqliteResult>;
}

export class OwnWork {
  private readonly main: OwnConnection;
  private readonly open: () => object;
  private readonly opened = new WeakSet<object>();
  /** Reads committed data while a transaction is open on the main connection, which may be waiting for that read. */
  private readonly reader: OwnConnection;
  private lastWriter: Loan | null = null;

  /** @throws NemconError INVALID_REQUEST; what `open` throws */
  constructor(open: () => object, onWait: (statement: Promise<unknown>) => void) {
    this.open = open;
    this.main = new OwnConnection(this.connect(), onWait);
    this.reader = new OwnConnection(this.connect(), onWait);
  }

  /** @returns the connection on which the service writes */
  checkServed(participant: string): SqliteDatabase {
    this.reader.checkServed(participant);
    return this.main.database;
  }

  /** @param refuse makes the error for a write; null: the work may write */
  borrow(refuse: (() => Error) | null): OwnLoan {
    let hasWritten = false;
    const loan: OwnLoan = {
      connection: null,
      run: async (statement) => {
        const { kind } = statement.meaning;
        if (kind === "write" && refuse !== null) throw refuse();
        if (kind === "savepoint" && !this.main.isOwnedBy(loan))
          throw invalid("A savepoint outside a transaction is refused.");
        if (hasWritten && this.lastWriter !== loan && statement.facts.names.has("last_insert_rowid"))
          throw invalid("last_insert_rowid() would answer for another request. Use RETURNING, or a transaction.");
        hasWritten ||= kind === "write";
        // The BEGIN has failed, or SQLite has rolled back by itself. An error here would hide the cause.
        return kind === "rollback" && !this.main.isOwnedBy(loan) ? NO_ROWS : this.run(loan, statement);
      },
      stream: (text, values) => this.stream(loan, text, values),
      release: () => {
        if (this.main.isOwnedBy(loan)) this.run(loan, sqliteStatement("ROLLBACK", [])).catch(() => undefined);
      },
    };
    return loan;
  }

  private run(borrower: Loan, { text, values }: DriverStatement): Promise<SqliteResult> {
    const { main, reader } = this;
    const isBeside = main.database.inTransaction && !main.isOwnedBy(borrower) && main.isRead(text);
    const execute = (prepared: PreparedStatement): SqliteResult => {
      if (!prepared.readonly) this.lastWriter = borrower;
      return resultOf(prepared, boundValues(text, values));
    };
    return (isBeside ? reader : main).run({ borrower, text, execute, begun: NO_ROWS });
  }

  /** better-sqlite3 lets a connection write nothing while it iterates, so a stream gets one of its own. */
  private async *stream(loan: Loan, text: string, values: readonly Parameter[]): AsyncIterable<SqliteResult> {
    if (this.main.isOwnedBy(loan) || !this.main.isRead(text)) {
      yield (await loan.run(sqliteStatement(text, values))) as SqliteResult;
      return;
    }
    const database = this.connect();
    try {
      const prepared = database.prepare(text).safeIntegers(true).raw(true);
      const columns = prepared.columns();
      for (const row of prepared.iterate(boundValues(text, values)))
        yield { ...NO_ROWS, columns, rows: [row as SqlValue[]] };
    } finally {
      database.close();
    }
  }

  private connect(): SqliteDatabase {
    const database = this.open();
    if (isLibsql(database)) throw invalid(NO_LIBSQL);
    if (!isSqliteDatabase(database) || this.opened.has(database))
      throw invalid(
        'The option open must return a new connection of better-sqlite3 at each call: open: () => new Database("shop.db"). Other drivers are not supported.',
      );
    this.opened.add(database);
    return database;
  }
}

/** Converts them as the participant does, so that a handler stores the same with and without a ticket. */
function boundValues(text: string, values: readonly unknown[]): unknown[] {
  return values.map((value, at) =>
    typeof value === "number" ? value : toSqliteValue(toParameterValue(value as Parameter, at + 1, text), invalid),
  );
}

function resultOf(prepared: PreparedStatement, values: readonly unknown[]): SqliteResult {
  prepared.safeIntegers(true);
  if (!prepared.reader) {
    const { changes, lastInsertRowid } = prepared.run(values);
    return { ...NO_ROWS, changes, lastInsertRowid: String(lastInsertRowid) };
  }
  const rows = prepared.raw(true).all(values) as SqlValue[][];
  return { ...NO_ROWS, columns: prepared.columns(), rows, changes: rows.length };
}
