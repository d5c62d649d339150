package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.sql.Savepoint;
import java.util.Objects;
import org.postgresql.PGConnection;
import org.postgresql.jdbc.AutoSave;
import org.postgresql.util.PSQLException;

/**
 * The part's transaction on PostgreSQL: all SQL that the library sends there, and the meaning of
 * the server's errors.
 */
final class Postgres {
  static final String JOIN = "SELECT nemcon.join_checked(?)";

  private static final String KNOWN_TICKET =
      "SELECT id FROM nemcon.tickets WHERE starts_with(hash, encode(sha256(convert_to(?, 'UTF8')),"
          + " 'hex'))";
  private static final String RESTORE_LOCK_TIMEOUT = "SELECT set_config('lock_timeout', ?, true)";
  private static final boolean HAS_PGJDBC = Reflection.isPresent("org.postgresql.PGConnection");

  /** A call of the driver for the application. */
  interface Execution {
    Object run() throws Throwable;
  }

  /**
   * The result of {@link #runWithoutWaiting} for a statement that needs a row which another
   * transaction holds.
   */
  static final Object WOULD_WAIT = new Object();

  private final Connection connection;
  private Autosave autosave;
  private boolean poolAutoCommits;
  private int isolation;
  private String prepareSql;

  /** The connection's own search path, once a loan has chosen a schema. */
  private String poolSearchPath;

  Postgres(Connection connection) {
    this.connection = connection;
  }

  static Failure failureOf(SQLException error) {
    if (isOutage(error)) {
      return Failure.of("RESOURCE_FAILED", "The request has no connection to its database.");
    }
    if (isStalePlan(error)) {
      return Failure.of("CONFLICT", "A table has changed since a statement was prepared.");
    }
    var state = stateOf(error);
    var detail = "The request failed with " + state + ".";
    return switch (state) {
      case "40001", "40P01" -> Failure.of("CONFLICT", detail);
      case "NC004" -> Failure.of("INVALID_REQUEST", error.getMessage().split("\n")[0]);
      default -> Failure.of(state.startsWith("NC") ? "TICKET_REFUSED" : "OPERATION_FAILED", detail);
    };
  }

  static boolean isFatal(SQLException error) {
    return stateOf(error).matches("40...|25001|2D000") || isOutage(error) || isStalePlan(error);
  }

  static boolean isOutage(SQLException error) {
    return error instanceof SQLTransientConnectionException
        || stateOf(error).matches("08...|57P0.");
  }

  /**
   * Whether a prepared statement would return other columns than before. Its state also has other
   * causes.
   */
  static boolean isStalePlan(SQLException error) {
    if (!HAS_PGJDBC
        || !stateOf(error).equals("0A000")
        || !(error instanceof PSQLException fromDriver)) {
      return false;
    }
    var message = fromDriver.getServerErrorMessage();
    return message != null && "RevalidateCachedQuery".equals(message.getRoutine());
  }

  private static String stateOf(SQLException error) {
    return Objects.requireNonNullElse(error.getSQLState(), "");
  }

  Connection connection() {
    return connection;
  }

  boolean poolAutoCommits() {
    return poolAutoCommits;
  }

  int isolation() {
    return isolation;
  }

  /** PostgreSQL runs read uncommitted as read committed. */
  boolean hasIsolation(int level) {
    var weakest = Connection.TRANSACTION_READ_COMMITTED;
    return Math.max(level, weakest) == Math.max(isolation, weakest);
  }

  void join(String ticket) throws SQLException {
    if (HAS_PGJDBC) {
      autosave = Autosave.suspend(connection);
    }
    poolAutoCommits = connection.getAutoCommit();
    connection.setAutoCommit(false);
    prepareSql = run(JOIN, ticket);
    isolation = connection.getTransactionIsolation();
  }

  Failure failureOfJoin(SQLException error, String ticket) throws SQLException {
    var state = stateOf(error);
    if (state.equals("3F000")) {
      return Failure.of(
          "TICKET_REFUSED", "The data source has chosen a database that no participant serves.");
    }
    var failure = Failure.of(error);
    if (!state.equals("NC001")) {
      return failure;
    }
    connection.rollback();
    return run(KNOWN_TICKET, ticket) == null ? new Failure(400, failure.text()) : failure;
  }

  void prepare() throws SQLException {
    run(prepareSql);
  }

  void close() throws SQLException {
    try (connection) {
      try {
        if (!connection.getAutoCommit()) {
          connection.rollback();
        }
      } finally {
        if (autosave != null) {
          autosave.resume();
        }
      }
    }
  }

  /** Returns why the statement can't be part of this prepared transaction, or null. */
  String refusalOf(Sql sql) {
    if (sql.unsupported() != null) {
      return sql.unsupported() + " can't be sent under a ticket.";
    }
    if (isolation > Connection.TRANSACTION_READ_COMMITTED && sql.locksTable()) {
      return "LOCK TABLE needs the isolation level read committed, since the snapshot is older than"
          + " the lock.";
    }
    return null;
  }

  /**
   * Gives the connection a loan's schema. Null stands for the search path that it had in its pool.
   */
  void useSchema(String schema) throws SQLException {
    if (schema != null) {
      if (poolSearchPath == null) {
        poolSearchPath = run("SHOW search_path");
      }
      connection.setSchema(schema);
    } else if (poolSearchPath != null) {
      run("SELECT set_config('search_path', ?, false)", poolSearchPath);
    }
  }

  void makeLocalTransactionReadOnly() throws SQLException {
    run("SET TRANSACTION READ ONLY");
  }

  String lockTimeout() throws SQLException {
    return run("SHOW lock_timeout");
  }

  /**
   * Commits a local transaction. Returns false if it has rolled back instead, as a COMMIT does
   * after a caught error.
   *
   * @param lockTimeout the value to put back, since a local setting outlasts its savepoint, or null
   */
  boolean commitLocally(Savepoint start, String lockTimeout) throws SQLException {
    try {
      if (lockTimeout != null) {
        run(RESTORE_LOCK_TIMEOUT, lockTimeout);
      }
      connection.releaseSavepoint(start);
      return true;
    } catch (SQLException error) {
      if (!stateOf(error).equals("25P02")) {
        throw error;
      }
      rollBackLocally(start);
      return false;
    }
  }

  void rollBackLocally(Savepoint start) throws SQLException {
    connection.rollback(start);
    connection.releaseSavepoint(start);
  }

  /** Runs a statement of the application with the driver's settings as they are in the pool. */
  Object execute(Execution statement) throws Throwable {
    if (autosave == null) {
      return statement.run();
    }
    autosave.resume();
    try {
      return statement.run();
    } finally {
      autosave.suspend();
    }
  }

  /** Returns the statement's result, or {@link #WOULD_WAIT} after undoing it. */
  Object runWithoutWaiting(Execution statement) throws Throwable {
    var timeout = run("SHOW lock_timeout; SAVEPOINT nemcon_guard; SET LOCAL lock_timeout = 1");
    try {
      var result = execute(statement);
      run(RESTORE_LOCK_TIMEOUT + "; RELEASE nemcon_guard", timeout);
      return result;
    } catch (SQLException error) {
      // PostgreSQL reports a timeout that ends between two waits as a cancellation.
      var wouldWait = stateOf(error).matches("55P03|57014");
      // With autosave the local transaction goes on after any error, and must not keep the short
      // timeout.
      var goesOn = autosave != null && autosave.undoesFailedStatements() && !isOutage(error);
      if (wouldWait || goesOn) {
        run("ROLLBACK TO nemcon_guard; RELEASE nemcon_guard");
      }
      if (wouldWait) {
        return WOULD_WAIT;
      }
      throw error;
    }
  }

  /** Returns the first value of the first row, or null. */
  private String run(String sql, String... values) throws SQLException {
    try (var statement = connection.prepareStatement(sql)) {
      for (var at = 0; at < values.length; at++) {
        statement.setString(at + 1, values[at]);
      }
      if (!statement.execute()) {
        return null;
      }
      var rows = statement.getResultSet();
      return rows.next() ? rows.getString(1) : null;
    }
  }

  /**
   * The driver's option autosave puts a savepoint around each statement, within which no
   * transaction can join.
   */
  private record Autosave(PGConnection driver, AutoSave mode) {
    /** Returns null if the option is off. */
    static Autosave suspend(Connection connection) throws SQLException {
      if (!connection.isWrapperFor(PGConnection.class)) {
        return null;
      }
      var driver = connection.unwrap(PGConnection.class);
      if (driver.getAutosave() == AutoSave.NEVER) {
        return null;
      }
      var autosave = new Autosave(driver, driver.getAutosave());
      autosave.suspend();
      return autosave;
    }

    void suspend() {
      driver.setAutosave(AutoSave.NEVER);
    }

    void resume() {
      driver.setAutosave(mode);
    }

    boolean undoesFailedStatements() {
      return mode == AutoSave.ALWAYS;
    }
  }
}
