package invalid.nemcon;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.Objects;
import org.postgresql.PGConnection;
import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;
import org.postgresql.jdbc.AutoSave;
import org.postgresql.util.PSQLException;

/** The part's transaction on PostgreSQL. */
final class Postgres implements Database {
  /** This savepoint stands for the open local transaction. */
  private static final String SAVEPOINT = "SAVEPOINT nemcon_local";

  private static final String RELEASE = "RELEASE nemcon_local";
  private static final String JOIN =
      "SELECT nemcon.join_checked(?), txid_current(), current_setting('transaction_isolation'); "
          + SAVEPOINT;
  private static final String KNOWN_TICKET =
      "SELECT id FROM nemcon.tickets WHERE starts_with(hash, encode(sha256(convert_to(?, 'UTF8')),"
          + " 'hex'))";
  private static final String FIRE_DEFERRED = "SET CONSTRAINTS ALL /* nemcon */ IMMEDIATE";
  private static final String RESTORE_LOCK_TIMEOUT = "SELECT set_config('lock_timeout', ?, true)";
  private static final boolean HAS_PGJDBC = Reflection.isPresent("org.postgresql.PGConnection");

  /** A call of the driver for the application. */
  private interface Execution {
    Object run() throws Throwable;
  }

  /**
   * The result of {@link #runWithoutWaiting} for a statement that needs a row which another
   * transaction holds.
   */
  private static final Object WOULD_WAIT = new Object();

  private final Part part;
  private final Connection connection;
  private Autosave autosave;
  private boolean poolAutoCommits;
  private int isolation;
  private String prepareSql;

  /** The server's number of the transaction. */
  private long number;

  /** It is null unless earlier calls of the transaction have written. */
  private FoundStatements found;

  /** The connection's own search path, once a loan has chosen a schema. */
  private String poolSearchPath;

  /** It is null under another driver than pgJDBC. */
  private BaseConnection driver;

  /** Whether the latest savepoint is still set. The next one or the PREPARE releases it. */
  private boolean owesRelease;

  /** Whether nothing can have followed the join's savepoint, which the first loan then takes. */
  private boolean isUntouched;

  private boolean isLocallyReadOnly;

  /** The value that lock_timeout had before a SET LOCAL, which outlasts that savepoint, or null. */
  private String outerLockTimeout;

  Postgres(Part part, Connection connection) {
    this.part = part;
    this.connection = connection;
  }

  static Failure explain(SQLException error) {
    if (isOutage(error)) {
      return Failure.OUTAGE;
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

  @Override
  public Failure failureOf(SQLException error) {
    return explain(error);
  }

  @Override
  public boolean isFatal(SQLException error) {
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

  @Override
  public Connection connection() {
    isUntouched = false;
    return connection;
  }

  @Override
  public boolean poolAutoCommits() {
    return poolAutoCommits;
  }

  @Override
  public int isolation() {
    return isolation;
  }

  /** PostgreSQL runs read uncommitted as read committed. */
  @Override
  public boolean hasIsolation(int level) {
    var weakest = Connection.TRANSACTION_READ_COMMITTED;
    return Math.max(level, weakest) == Math.max(isolation, weakest);
  }

  @Override
  public void join(String ticket) throws SQLException {
    if (HAS_PGJDBC) {
      autosave = Autosave.suspend(connection);
      var isOfDriver = connection.isWrapperFor(BaseConnection.class);
      driver = isOfDriver ? connection.unwrap(BaseConnection.class) : null;
    }
    poolAutoCommits = connection.getAutoCommit();
    connection.setAutoCommit(false);
    try (var statement = Druid.unfiltered(connection).prepareStatement(JOIN)) {
      statement.setString(1, ticket);
      statement.execute();
      var row = statement.getResultSet();
      row.next();
      prepareSql = row.getString(1);
      number = row.getLong(2);
      isolation = Database.isolationOf(row.getString(3));
    } catch (SQLException error) {
      part.fail(failureOfJoin(error, ticket));
      throw error;
    }
    owesRelease = true;
    isUntouched = true;
    found = prepareSql.contains("refuse_unseen_reads") ? new FoundStatements() : null;
  }

  private Failure failureOfJoin(SQLException error, String ticket) throws SQLException {
    var state = stateOf(error);
    if (state.equals("3F000")) {
      return Failure.of(
          "TICKET_REFUSED", "The data source has chosen a database that no participant serves.");
    }
    var failure = explain(error);
    if (!state.equals("NC001")) {
      return failure;
    }
    connection.rollback();
    return run(KNOWN_TICKET, ticket) == null ? new Failure(400, failure.text()) : failure;
  }

  @Override
  public void prepare() throws SQLException {
    if (found != null) {
      run("SELECT set_config('nemcon.statements', ?, true)", found.toJson());
    }
    // No COMMIT of an ORM follows, so the session needs no empty transaction for it. Each text is
    // new, and would push the application's out of the driver's cache of prepared statements.
    try (var statement = Druid.unfiltered(connection).createStatement()) {
      statement.execute(afterOwed(announced(prepareSql.replace("; BEGIN READ ONLY", ""))));
    }
  }

  /**
   * Repeats the later statements of a part's ending as a comment in its first one. pgJDBC sends
   * them one by one, and the trigger that refuses a COMMIT takes a slow way unless it sees the
   * PREPARE.
   */
  private static String announced(String ending) {
    var later = ending.replace(FIRE_DEFERRED, "");
    // A role's name could end the comment.
    return ending.startsWith(FIRE_DEFERRED) && !later.contains("*")
        ? FIRE_DEFERRED + " /* " + later + " */" + later
        : ending;
  }

  private String afterOwed(String sql) {
    var text = owesRelease ? RELEASE + "; " + sql : sql;
    owesRelease = false;
    isUntouched = false;
    return text;
  }

  @Override
  public String outcomeQuery() {
    return "SELECT txid_status(" + number + ")";
  }

  @Override
  public void close() throws SQLException {
    try (connection) {
      try {
        if (!connection.getAutoCommit()) {
          connection.rollback();
        }
      } catch (SQLException error) {
        Pools.discard(connection);
        throw error;
      } finally {
        if (autosave != null) {
          autosave.resume();
        }
      }
    }
  }

  @Override
  public String refusalOf(Sql sql) {
    if (sql.unsupported() != null) {
      return sql.unsupported() + " can't be sent under a ticket.";
    }
    if (isolation > Connection.TRANSACTION_READ_COMMITTED && sql.locksTable()) {
      return "LOCK TABLE needs the isolation level read committed, since the snapshot is older than"
          + " the lock.";
    }
    return null;
  }

  @Override
  public void useSchema(String schema) throws SQLException {
    if (schema != null) {
      isUntouched = false;
      if (poolSearchPath == null) {
        poolSearchPath = run("SHOW search_path");
      }
      connection.setSchema(schema);
    } else if (poolSearchPath != null) {
      run("SELECT set_config('search_path', ?, false)", poolSearchPath);
    }
  }

  @Override
  public void useCatalog(String catalog) throws SQLException {
    connection.setCatalog(catalog);
  }

  @Override
  public Sql read(String text) {
    return Sql.of(text);
  }

  @Override
  public DriverStatement open(Invocation creation, Sql text) throws Throwable {
    var isPrepared = creation.method().getName().equals("prepareStatement");
    var call =
        isPrepared
            ? creation.withFirstArgument(
                part.source().withFreshPlan((String) creation.arguments()[0]))
            : creation;
    var statement = (Statement) part.forward(connection, call.method(), call.arguments());
    var guarded = new Guarded(statement, text);
    return found == null ? guarded : found.watching(guarded, statement, creation);
  }

  @Override
  public void beginLocally(boolean isOneStatement, boolean isReadOnly) throws SQLException {
    outerLockTimeout = null;
    isLocallyReadOnly = isReadOnly && !isOneStatement;
    var isSet = isUntouched && !isLocallyReadOnly;
    var sql = afterOwed(SAVEPOINT + (isLocallyReadOnly ? "; SET TRANSACTION READ ONLY" : ""));
    if (!isSet) {
      run(sql);
    }
  }

  @Override
  public boolean commitLocally() throws SQLException {
    try {
      if (outerLockTimeout != null) {
        run(RESTORE_LOCK_TIMEOUT, outerLockTimeout);
      }
      // Only a release ends the mode read-only, or shows an error that the driver can't tell.
      owesRelease =
          !isLocallyReadOnly
              && driver != null
              && driver.getTransactionState() == TransactionState.OPEN;
      if (!owesRelease) {
        run(RELEASE);
      }
      return true;
    } catch (SQLException error) {
      if (!stateOf(error).equals("25P02")) {
        throw error;
      }
      rollBackLocally();
      return false;
    }
  }

  @Override
  public void rollBackLocally() throws SQLException {
    run("ROLLBACK TO nemcon_local; " + RELEASE);
  }

  @Override
  public void rollBackTo(Savepoint savepoint) throws SQLException {
    connection.rollback(savepoint);
  }

  /** Runs a statement of the application with the driver's settings as they are in the pool. */
  private Object runAsInPool(Execution statement) throws Throwable {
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
  private Object runWithoutWaiting(Execution statement) throws Throwable {
    var timeout = run("SHOW lock_timeout; SAVEPOINT nemcon_guard; SET LOCAL lock_timeout = 1");
    try {
      var result = runAsInPool(statement);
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
    try (var statement = Druid.unfiltered(connection).prepareStatement(sql)) {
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

  /** A statement whose guard is a first run that does not wait. */
  private final class Guarded implements DriverStatement {
    private final Statement statement;

    /** Whether a text of its next execution sets lock_timeout. */
    private boolean setsLockTimeout;

    Guarded(Statement statement, Sql text) {
      this.statement = statement;
      note(text);
    }

    @Override
    public Object call(Invocation call, Sql text) throws Throwable {
      note(text);
      // The driver's own statement would run outside of a local transaction.
      isUntouched &= !call.method().getName().equals("unwrap");
      return part.forward(statement, call.method(), call.arguments());
    }

    @Override
    public Object execute(Invocation call, Sql text, boolean isGuarded) throws Throwable {
      note(text);
      if (setsLockTimeout && outerLockTimeout == null) {
        outerLockTimeout = run("SHOW lock_timeout");
      }
      setsLockTimeout &= statement instanceof PreparedStatement;
      Execution execution = () -> part.forward(statement, call.method(), call.arguments());
      if (!isGuarded) {
        return runAsInPool(execution);
      }
      var result = runWithoutWaiting(execution);
      if (result != WOULD_WAIT) {
        return result;
      }
      // The second run waits for the holder. If it changes no row, a version column has noticed the
      // holder's write. The driver has forgotten a batch, which therefore has no second run.
      if (!call.method().getName().endsWith("Batch")) {
        result = runAsInPool(execution);
        if (statement.getUpdateCount() == 0) {
          return result;
        }
      }
      throw part.loseConflict();
    }

    private void note(Sql text) {
      setsLockTimeout |= text != null && text.setsLockTimeout();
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
