package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;

/**
 * The part's transaction on one kind of server: all SQL that the library sends there, and the
 * meaning of the server's errors.
 */
interface Database {
  Connection connection();

  boolean poolAutoCommits();

  int isolation();

  boolean hasIsolation(int level);

  /** Fails the part if the server refuses the ticket. */
  void join(String ticket) throws SQLException;

  void prepare() throws SQLException;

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
