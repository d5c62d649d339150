package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.util.Locale;

/**
 * The part's transaction on one kind of server: all SQL that the library sends there, and the
 * meaning of the server's errors.
 */
interface Database {
  /** Takes a level as either server spells it. */
  static int isolationOf(String name) {
    return switch (name.toLowerCase(Locale.ROOT).replace('-', ' ')) {
      case "read uncommitted" -> Connection.TRANSACTION_READ_UNCOMMITTED;
      case "read committed" -> Connection.TRANSACTION_READ_COMMITTED;
      case "repeatable read" -> Connection.TRANSACTION_REPEATABLE_READ;
      default -> Connection.TRANSACTION_SERIALIZABLE;
    };
  }

  Connection connection();

  boolean poolAutoCommits();

  int isolation();

  boolean hasIsolation(int level);

  /** Fails the part if the server refuses the ticket. */
  void join(String ticket) throws SQLException;

  void prepare() throws SQLException;

  /**
   * Returns a query for any connection, whose result is committed or aborted after the decision.
   */
  String outcomeQuery();

  /** Rolls back whatever is not prepared, and gives the connection back. */
  void close() throws SQLException;

  Failure failureOf(SQLException error);

  /** Whether the error fails the part even if the handler catches it. */
  boolean isFatal(SQLException error);

  Sql read(String text);

  /** Returns why the statement can't be part of this prepared transaction, or null. */
  String refusalOf(Sql sql);

  /** Takes a call of the connection that creates a statement, and its SQL or null. */
  DriverStatement open(Invocation creation, Sql text) throws Throwable;

  /** Gives the connection a loan's schema. Null stands for the one that it had in its pool. */
  void useSchema(String schema) throws SQLException;

  void useCatalog(String catalog) throws SQLException;

  /** Begins a local transaction. There is one at a time. */
  void beginLocally(boolean isOneStatement, boolean isReadOnly) throws SQLException;

  /** Returns false if it has rolled back instead, as PostgreSQL does after a caught error. */
  boolean commitLocally() throws SQLException;

  void rollBackLocally() throws SQLException;

  void rollBackTo(Savepoint savepoint) throws SQLException;
}
