/** Kysely's driver for a service from `enlistSqlite`. */

import { factsOf, sqlite } from "../../../../runtime/sql/index.ts";
import { type KyselyConnection, type KyselyDriver, type KyselyQuery, type KyselyResult } from "../../../branch.ts";
import { invalid } from "../../options.ts";
import type { SqliteConnection, SqliteLender } from "./service.ts";
import type { SqliteResult } from "../../routes/sqlite/statement.ts";
import { objectsOf, withIntegers } from "./values.ts";

class LentConnection implements Pick<KyselyConnection, "executeQuery"> {
  readonly lent: SqliteConnection;
  /** Whether raw SQL has begun a transaction, and not ended it. */
  private hasBegun = false;

  constructor(lent: SqliteConnection) {
    this.lent = lent;
  }

  async executeQuery<Row>({ sql, parameters }: KyselyQuery): Promise<KyselyResult<Row>> {
    const result = await this.lent.run(sql, withIntegers(parameters));
    const kind = factsOf(sql, sqlite).controls[0]?.kind;
    if (kind === "begin" || kind === "commit" || kind === "rollback") this.hasBegun = kind === "begin";
    return kyselyResultOf(result);
  }

  /** @throws NemconError INVALID_REQUEST, since the statements that follow would commit one by one */
  release(): void {
    this.lent.release();
    if (this.hasBegun) throw invalid("BEGIN is refused here. Use db.transaction(), or end it within db.connection().");
  }

  async *streamQuery<Row>({ sql, parameters }: KyselyQuery): AsyncIterableIterator<KyselyResult<Row>> {
    for await (const result of this.lent.stream(sql, withIntegers(parameters))) yield kyselyResultOf(result);
  }
}

function kyselyResultOf<Row>(result: SqliteResult): KyselyResult<Row> {
  const { columns, changes, lastInsertRowid } = result;
  if (columns.length === 0) return { rows: [], numAffectedRows: BigInt(changes), insertId: BigInt(lastInsertRowid) };
  return { rows: objectsOf(result) as Row[] };
}

export function kyselyDriverOf(lender: SqliteLender): KyselyDriver {
  const named = (verb: string) => (connection: object, name: string) =>
    send(connection, `${verb} "${name.replaceAll('"', '""')}"`);
  return {
    init: () => Promise.resolve(),
    // The released type says that no connection streams, and Kysely accepts that type.
    acquireConnection: async () => new LentConnection(await lender()) as LentConnection & KyselyConnection,
    beginTransaction: (connection, settings?: { readonly accessMode?: string }) =>
      send(connection, settings?.accessMode === "read only" ? "BEGIN DEFERRED" : "BEGIN"),
    commitTransaction: (connection) => send(connection, "COMMIT"),
    rollbackTransaction: (connection) => send(connection, "ROLLBACK"),
    savepoint: named("SAVEPOINT"),
    rollbackToSavepoint: named("ROLLBACK TO"),
    releaseSavepoint: named("RELEASE"),
    releaseConnection: async (connection) => (connection as LentConnection).release(),
    destroy: () => Promise.resolve(),
  };
}

async function send(connection: object | undefined, text: string): Promise<void> {
  await (connection as LentConnection).lent.run(text);
}
