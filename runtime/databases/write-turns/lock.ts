/** SQLite's write lock, without its busy handler: that one blocks the thread, and can't claim a turn while it waits. */

interface Statement {
  get(): unknown;
  run(): unknown;
}

/** A connection of better-sqlite3. */
interface Connection {
  readonly inTransaction: boolean;
  prepare(sql: string): Statement;
  exec(sql: string): unknown;
}

/** Locks only the main file. It reads first, since SQLite calls no busy handler for a transaction that has read. */
export class WriteLock {
  private readonly connection: Connection;
  private readonly idleWrite: string;
  private statements: Readonly<Record<"begin" | "read" | "write" | "rollback", Statement>> | undefined;

  /** @param idleWrite a statement that needs the lock and changes no row */
  constructor(connection: Connection, idleWrite = "DELETE FROM main.nemcon_meta WHERE 0") {
    this.connection = connection;
    this.idleWrite = idleWrite;
  }

  get timeoutMs(): number {
    return busyTimeoutMs(this.connection);
  }

  /**
   * Begins a write transaction.
   *
   * @param holder lets go at the last moment, so that another program seldom gets the lock in between
   * @returns SQLite's error if another connection has the lock, and otherwise null
   */
  tryBegin(holder?: { release(): void }): Error | null {
    const { connection } = this;
    const { begin, read, write, rollback } = (this.statements ??= {
      begin: connection.prepare("BEGIN"),
      read: connection.prepare("SELECT 1 FROM main.sqlite_schema WHERE 0"),
      write: connection.prepare(this.idleWrite),
      rollback: connection.prepare("ROLLBACK"),
    });
    begin.run();
    try {
      read.get();
      holder?.release();
      write.run();
      return null;
    } catch (thrown) {
      if (connection.inTransaction) rollback.run();
      if (isLockedOut(thrown)) return thrown;
      throw thrown;
    }
  }
}

/** Whether a statement has failed because another connection has the lock. */
export function isLockedOut(thrown: unknown): thrown is Error {
  return String((thrown as NodeJS.ErrnoException | null)?.code).startsWith("SQLITE_BUSY");
}

export function busyTimeoutMs(connection: Connection): number {
  return Number((connection.prepare("PRAGMA busy_timeout").get() as { readonly timeout: number | bigint }).timeout);
}

export function withBusyTimeout<Result>(connection: Connection, timeoutMs: number, act: () => Result): Result {
  const beforeMs = busyTimeoutMs(connection);
  connection.exec(`PRAGMA busy_timeout = ${timeoutMs}`);
  try {
    return act();
  } finally {
    connection.exec(`PRAGMA busy_timeout = ${beforeMs}`);
  }
}
