package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.util.HashMap;
import java.util.Map;

/**
 * A connection that the application has borrowed. Each of its local transactions is a savepoint in
 * the part.
 */
final class LoanedConnection implements InvocationHandler {
  private final Part part;
  private final Database database;

  /**
   * Whether it was borrowed before the thread had a Spring transaction, as a transaction manager's
   * connection is.
   */
  private final boolean isBeforeTransaction;

  /**
   * The part's count of calls at each of the application's savepoints, by the driver's object or by
   * name.
   */
  private final Map<Object, Integer> callsAtSavepoint = new HashMap<>();

  private boolean autoCommits;
  private boolean isReadOnly;
  private boolean isClosed;
  private String schema;

  /** The part's count of calls when the local transaction began, or null outside of one. */
  private Integer callsAtStart;

  LoanedConnection(Part part, Database database, boolean isBeforeTransaction) {
    this.part = part;
    this.database = database;
    this.isBeforeTransaction = isBeforeTransaction;
    autoCommits = database.poolAutoCommits();
  }

  @Override
  public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
    try {
      return dispatch((Connection) self, method, arguments);
    } catch (SQLException error) {
      throw part.failIfFatal(error);
    }
  }

  private Object dispatch(Connection self, Method method, Object[] arguments) throws Throwable {
    var first = arguments == null ? null : arguments[0];
    switch (method.getName()) {
      case "setAutoCommit" -> setAutoCommit((boolean) first);
      case "setReadOnly" -> isReadOnly = (boolean) first;
      case "setTransactionIsolation" -> checkIsolation((int) first);
      case "setSchema" -> setSchema((String) first);
      case "setCatalog" -> database.useCatalog((String) first);
      case "commit" -> commit();
      case "rollback" -> rollBack((Savepoint) first);
      case "close" -> close();
      default -> {
        return answer(self, method, arguments);
      }
    }
    return null;
  }

  private Object answer(Connection self, Method method, Object[] arguments) throws Throwable {
    return switch (method.getName()) {
      case "equals" -> self == arguments[0];
      case "getAutoCommit" -> autoCommits;
      case "isReadOnly" -> isReadOnly;
      case "isClosed" -> isClosed || database.connection().isClosed();
      case "getTransactionIsolation" -> database.isolation();
      case "getSchema" -> schema != null ? schema : forward(method, arguments);
      case "unwrap" ->
          ((Class<?>) arguments[0]).isInstance(self) ? self : unwrap(method, arguments);
      case "setSavepoint" -> setSavepoint(method, arguments);
      case "createStatement", "prepareStatement", "prepareCall" ->
          Reflection.proxy(
              method.getReturnType(),
              new LoanedStatement(part, database, this, self, new Invocation(method, arguments)));
      default -> forward(method, arguments);
    };
  }

  boolean autoCommits() {
    return autoCommits;
  }

  /** Opens the local transaction, unless it is open. */
  void begin() throws SQLException {
    begin(autoCommits);
  }

  private void begin(boolean isOneStatement) throws SQLException {
    if (part.isHeldBy(this)) {
      return;
    }
    if (part.isHeld()) {
      throw part.refuse(
          "Two local transactions are open at once, as with REQUIRES_NEW. Run the second one"
              + " after the first, or in Nemcon.outside if it may commit alone.");
    }
    database.useSchema(schema);
    database.beginLocally(isOneStatement, isReadOnly);
    part.setHolder(this);
    if (callsAtStart == null) {
      callsAtStart = part.callCount();
    }
  }

  /** Ends the local transaction, if one is open. Returns whether its work stays. */
  boolean end(boolean commits) throws SQLException {
    var earlierCalls = callsAtStart;
    callsAtStart = null;
    if (!part.isHeldBy(this)) {
      return commits;
    }
    part.setHolder(null);
    if (!commits) {
      database.rollBackLocally();
      return false;
    }
    if (database.commitLocally()) {
      return true;
    }
    part.noteRollbackSince(earlierCalls);
    return false;
  }

  void noteSavepoint(Object savepoint) {
    callsAtSavepoint.put(savepoint, part.callCount());
  }

  void noteRollbackTo(Object savepoint) {
    part.noteRollbackSince(callsAtSavepoint.get(savepoint));
  }

  private Object forward(Method method, Object[] arguments) throws Throwable {
    return part.forward(database.connection(), method, arguments);
  }

  private void setAutoCommit(boolean isOn) throws SQLException {
    if (isOn == autoCommits) {
      return;
    }
    autoCommits = isOn;
    if (isOn) {
      end(true);
    } else {
      callsAtStart = part.callCount();
    }
  }

  private void checkIsolation(int level) throws SQLException {
    if (database.hasIsolation(level)) {
      return;
    }
    throw part.refuse(
        "A request with a ticket has one isolation level. Set it in the pool, as by"
            + " spring.datasource.hikari.transaction-isolation.");
  }

  /**
   * All loans share one session, so each local transaction begins by choosing the schema of its
   * loan.
   */
  private void setSchema(String name) throws SQLException {
    schema = name;
    if (part.isHeldBy(this) || !part.isHeld()) {
      database.useSchema(name);
    }
  }

  /** The driver's own connection can write, as by COPY, and a local rollback has to undo that. */
  private Object unwrap(Method method, Object[] arguments) throws Throwable {
    if (!autoCommits) {
      begin();
    }
    return forward(method, arguments);
  }

  private Object setSavepoint(Method method, Object[] arguments) throws Throwable {
    begin(false);
    var savepoint = forward(method, arguments);
    noteSavepoint(savepoint);
    return savepoint;
  }

  private void commit() throws SQLException {
    var synchronizations = HeldSynchronizations.holdAtEndOfConnection(part, isBeforeTransaction);
    if (end(true)) {
      return;
    }
    if (synchronizations != null) {
      synchronizations.noteRollback();
    }
    if (SpringTransaction.isOpen()) {
      throw part.refuse(
          "The work has gone on after a statement failed, so PostgreSQL has rolled all of it back."
              + " Run that statement with the propagation NESTED, or let its exception pass.");
    }
  }

  private void rollBack(Savepoint savepoint) throws SQLException {
    if (savepoint != null) {
      noteRollbackTo(savepoint);
      database.rollBackTo(savepoint);
      return;
    }
    HeldSynchronizations.holdAtEndOfConnection(part, isBeforeTransaction);
    part.noteRollbackSince(callsAtStart);
    end(false);
  }

  private void close() throws SQLException {
    isClosed = true;
    // In a pool without auto-commit, every read outside a transaction ends in this way.
    if (database.poolAutoCommits()) {
      part.noteRollbackSince(callsAtStart);
    }
    end(false);
  }
}
