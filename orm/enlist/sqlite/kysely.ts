/** Kysely's driver for a service from `enlistSqlite`. */

import { type KyselyConnection, type KyselyDriver, type KyselyQuery, type KyselyResult } from "../../branch.ts";
import type { SqliteConnection, SqliteLender } from "./service.ts";
import type { SqliteResult } from "./statement.ts";
import { rowsOf, withIntegers } from "./values.ts";

class LentConnection implements Pick<KyselyConnection, "executeQuery"> {
  readonly lent: SqliteConnection;

  constructor(lent: SqliteConnection) {
    this.lent = lent;
  }

  async executeQuery<Row>({ sql, parameters }: KyselyQuery): Promise<KyselyResult<Row>> {
    return kyselyResultOf(await this.lent.run(sql, withIntegers(parameters)));
  }

  async *streamQuery<Row>({ sql, parameters }: KyselyQuery): AsyncIterableIterator<KyselyResult<Row>> {
    for await (const result of this.lent.stream(sql, withIntegers(parameters))) yield kyselyResultOf(result);
  }
}

function kyselyResultOf<Row>(result: SqliteResult): KyselyResult<Row> {
  const { columns, changes, lastInsertRowid } = result;
  if (columns.length === 0) return { rows: [], numAffectedRows: BigInt(changes), insertId: BigInt(lastInsertRowid) };
  return {
    rows: rowsOf(result).map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at]])) as Row),
  };
}

export function kyselyDriverOf(lender: SqliteLender): KyselyDriver {
  const named = (verb: string) => (connection: object, name: string) =>
    send(connection, `${verb} "${name.replaceAll('"', '""')}"`);
  return {
    init: () => Promise.resolve(),
    // The released type says that no connection streams, and Kysely accepts that type.
    acquireConnection: async () => new LentConnection(await lender()) as LentConnection & KyselyConnection,
    beginTransaction: (connection) => send(connection, "BEGIN"),
    commitTransaction: (connection) => send(connection, "COMMIT"),
    rollbackTransaction: (connection) => send(connection, "ROLLBACK"),
    savepoint: named("SAVEPOINT"),
    rollbackToSavepoint: named("ROLLBACK TO"),
    releaseSavepoint: named("RELEASE"),
    releaseConnection: async (connection) => (connection as LentConnection).lent.release(),
    destroy: () => Promise.resolve(),
  };
}

async function send(connection: object | undefined, text: string): Promise<void> {
  await (connection as LentConnection).lent.run(text);
}
