/** SQLite's write lock, without its busy handler: that one blocks the thread, and can't claim a turn while it waits. */

/** A connection of better-sqlite3. */
interface Connection {
  prepare(sql: string): { get(): unknown };
  exec(sql: string): unknown;
}

export class WriteLock {
  private readonly connection: Connection;
  private readonly timeout: ReturnType<Connection["prepare"]>;

  constructor(connection: Connection) {
    this.connection = connection;
    this.timeout = connection.prepare("PRAGMA busy_timeout");
  }

  /** The connection's busy timeout. */
  get timeoutMs(): number {
    return Number((this.timeout.get() as { readonly timeout: number | bigint }).timeout);
  }

  /** Begins a write transaction. @returns SQLite's error if another connection has the lock, and otherwise null */
  tryBegin(): Error | null {
    const { connection, timeoutMs } = this;
    try {
      connection.exec("PRAGMA busy_timeout = 0; BEGIN IMMEDIATE");
      return null;
    } catch (thrown) {
      const error = thrown as NodeJS.ErrnoException;
      if (error.code?.startsWith("SQLITE_BUSY") === true) return error;
      throw error;
    } finally {
      connection.exec(`PRAGMA busy_timeout = ${timeoutMs}`);
    }
  }
}
