package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.sql.Savepoint;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The part's transaction on MySQL. It is an XA transaction, whose statements the participant has
 * written into the ticket's row.
 */
final class MySql implements Database {
  private static final String TICKET =
      "SELECT state, first, last, abandon, outcome, unsafe_tables, @@transaction_isolation,"
          + " @@sql_mode FROM nemcon_tickets WHERE hash = SHA2(?, 256)";

  /** The cause by which one of the ticket's statements fails on purpose. */
  private static final Pattern REFUSAL = Pattern.compile("nemcon: ([^']*)");

  private static final int TABLE_ACCESS_DENIED = 1142;
  private static final int COLUMN_ACCESS_DENIED = 1143;
  private static final int NO_SUCH_TABLE = 1146;
  private static final int DEADLOCK = 1213;
  private static final int INTERRUPTED = 1317;
  private static final int XA_DUPLICATE_ID = 1440;
  private static final int XA_DEADLOCK = 1614;

  private static final String UNSAFE_WRITE =
      "The table %s is not InnoDB's, or leads to such a table by a trigger or a view,"
          + " so a write to it can't be rolled back.";

  private record Ticket(
      String first, String last, String abandon, String outcome, Set<String> listed) {}

  private final Part part;
  private final Connection connection;
  private boolean poolAutoCommits = true;
  private int isolation;
  private MySqlLexer.Mode mode;
  private Ticket ticket;

  /** Whether the connection may be within XA, or hold the part's fence. */
  private boolean isOpen;

  private boolean hasLocalSavepoint;
  private boolean isLocallyReadOnly;
  private MySqlSnapshot snapshot;
  private final Set<String> written = new HashSet<>();

  MySql(Part part, Connection connection) {
    this.part = part;
    this.connection = connection;
  }

  @Override
  public Connection connection() {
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

  @Override
  public boolean hasIsolation(int level) {
    return level == isolation;
  }

  @Override
  public void join(String given) throws SQLException {
    poolAutoCommits = connection.getAutoCommit();
    if (!poolAutoCommits) {
      connection.setAutoCommit(true);
    }
    ticket = readTicket(given);
    snapshot =
        new MySqlSnapshot(
            isolation == Connection.TRANSACTION_REPEATABLE_READ && !locksReads(), ticket.listed());
    isOpen = true;
    try {
      runList(ticket.first());
    } catch (SQLException error) {
      var cause =
          error.getErrorCode() == XA_DUPLICATE_ID ? "The ticket is in use." : causeIn(error);
      if (cause != null) {
        part.fail(Failure.of("TICKET_REFUSED", cause));
      } else if (isAccessDenied(error)) {
        part.fail(
            Failure.of(
                "INVALID_REQUEST",
                "The service's user lacks a right that a part needs, and nemcon doctor names"
                    + " missing rights. MySQL says: "
                    + error.getMessage()));
      }
      throw error;
    }
    // With auto-commit, Connector/J's autoReconnect and its failover may replace the connection
    // between two statements, and the later ones would commit alone.
    connection.setAutoCommit(false);
  }

  @Override
  public void prepare() throws SQLException {
    try {
      runList(ticket.last());
    } catch (SQLException error) {
      var cause = causeIn(error);
      throw cause == null ? error : part.refuse(cause);
    }
    isOpen = false;
  }

  @Override
  public String outcomeQuery() {
    return ticket.outcome();
  }

  /**
   * The pool's own rollback would fail within XA. The next request's writes would then succeed, and
   * never commit.
   */
  @Override
  public void close() throws SQLException {
    try {
      if (isOpen) {
        runList(ticket.abandon());
      }
      connection.setAutoCommit(poolAutoCommits);
    } catch (SQLException | RuntimeException error) {
      Pools.discard(connection);
      return;
    }
    connection.close();
  }

  @Override
  public Failure failureOf(SQLException error) {
    if (isOutage(error)) {
      return Failure.OUTAGE;
    }
    return switch (error.getErrorCode()) {
      case DEADLOCK, XA_DEADLOCK -> Failure.of("CONFLICT", "The request has lost a deadlock.");
      case INTERRUPTED -> Failure.of("OPERATION_FAILED", "A statement was cancelled.");
      default ->
          Failure.of(
              "OPERATION_FAILED",
              "The request failed with %d (%s).".formatted(error.getErrorCode(), stateOf(error)));
    };
  }

  /** Connector/J gives a lock wait's timeout the state of a deadlock, so the numbers count. */
  @Override
  public boolean isFatal(SQLException error) {
    return List.of(DEADLOCK, XA_DEADLOCK, INTERRUPTED).contains(error.getErrorCode())
        || stateOf(error).startsWith("XA")
        || isOutage(error);
  }

  @Override
  public Sql read(String text) {
    return Sql.of(text, mode);
  }

  @Override
  public String refusalOf(Sql sql) {
    if (sql.unsupported() != null) {
      return sql.unsupported() + " can't be sent under a ticket.";
    }
    return sql.tables().writes().stream()
        .filter(ticket.listed()::contains)
        .findFirst()
        .map(UNSAFE_WRITE::formatted)
        .orElse(null);
  }

  @Override
  public DriverStatement open(Invocation creation, Sql text) throws Throwable {
    return new MySqlStatement(part, this, creation, text);
  }

  /** The driver's setting databaseTerm says which of the two names the database. */
  @Override
  public void useSchema(String schema) throws SQLException {
    if (schema != null) {
      refuseOtherDatabase(schema, connection.getSchema());
    }
  }

  @Override
  public void useCatalog(String catalog) throws SQLException {
    refuseOtherDatabase(catalog, connection.getCatalog());
  }

  /** The server itself undoes a statement that fails, so a single one needs no savepoint. */
  @Override
  public void beginLocally(boolean isOneStatement, boolean isReadOnly) throws SQLException {
    requireWorkingPart();
    hasLocalSavepoint = !isOneStatement;
    isLocallyReadOnly = isReadOnly;
    if (hasLocalSavepoint) {
      run("SAVEPOINT nemcon_transaction");
    }
  }

  @Override
  public boolean commitLocally() throws SQLException {
    snapshot.endLocalTransaction();
    requireWorkingPart();
    if (hasLocalSavepoint) {
      run("RELEASE SAVEPOINT nemcon_transaction");
    }
    return true;
  }

  /** A part that has failed rolls back as a whole. After a deadlock its savepoints are gone. */
  @Override
  public void rollBackLocally() throws SQLException {
    snapshot.endLocalTransaction();
    if (hasLocalSavepoint && part.failure() == null) {
      run("ROLLBACK TO SAVEPOINT nemcon_transaction");
    }
  }

  @Override
  public void rollBackTo(Savepoint savepoint) throws SQLException {
    if (part.failure() == null) {
      connection.rollback(savepoint);
    }
  }

  boolean needsSharedLocks(Sql sql) {
    return snapshot.needsSharedLocks(sql);
  }

  /** Whether the part runs at serializable. */
  boolean locksReads() {
    return isolation == Connection.TRANSACTION_REPEATABLE_READ
        ? ticket.listed().contains("level serializable")
        : isolation == Connection.TRANSACTION_SERIALIZABLE;
  }

  /** Refuses what the open local transaction can't send, and notes the rest. */
  void admit(Sql sql) throws SQLException {
    requireWorkingPart();
    var tables = sql.tables();
    if (isLocallyReadOnly && !tables.writes().isEmpty()) {
      throw part.refuse(
          "A local transaction that is READ ONLY writes "
              + tables.writes().iterator().next()
              + ".");
    }
    if (!hasLocalSavepoint && sql.mySql().isAboutSavepoint()) {
      throw part.refuse("A savepoint needs a local transaction.");
    }
    var searched = sql.mySql().names().filter(written::contains).findFirst();
    if (searched.isPresent() && sql.mySql().calls().anyMatch("against"::equals)) {
      throw part.refuse(
          "A full-text search would miss the request's own writes to "
              + searched.get()
              + ", which MySQL indexes at the commit. Search before the write.");
    }
    written.addAll(tables.writes());
    var rerun = snapshot.admit(sql, !hasLocalSavepoint);
    if (rerun.isPresent()) {
      throw part.refuse(rerun.get());
    }
  }

  private static boolean isOutage(SQLException error) {
    return error instanceof SQLTransientConnectionException || stateOf(error).startsWith("08");
  }

  private static boolean isAccessDenied(SQLException error) {
    return List.of(TABLE_ACCESS_DENIED, COLUMN_ACCESS_DENIED).contains(error.getErrorCode());
  }

  private static String stateOf(SQLException error) {
    return Objects.requireNonNullElse(error.getSQLState(), "");
  }

  /** Returns null unless the error is one of the participant's refusals. */
  private static String causeIn(SQLException error) {
    var found = REFUSAL.matcher(Objects.requireNonNullElse(error.getMessage(), ""));
    return found.find() ? found.group(1) : null;
  }

  private Ticket readTicket(String given) throws SQLException {
    try (var statement = Druid.unfiltered(connection).prepareStatement(TICKET)) {
      statement.setString(1, given);
      var row = statement.executeQuery();
      if (!row.next()) {
        throw part.refuse(
            new Failure(400, "TICKET_REFUSED The ticket is not known in this database."));
      }
      if (!row.getString("state").equals("unused")) {
        throw part.refuse(Failure.of("TICKET_REFUSED", "The ticket has been used."));
      }
      isolation = Database.isolationOf(row.getString("@@transaction_isolation"));
      mode = MySqlLexer.Mode.of(row.getString("@@sql_mode"));
      return new Ticket(
          row.getString("first"),
          row.getString("last"),
          row.getString("abandon"),
          row.getString("outcome"),
          Set.copyOf(row.getString("unsafe_tables").lines().toList()));
    } catch (SQLException error) {
      if (part.failure() == null && !isOutage(error)) {
        explainMissingTicket(error);
      }
      throw error;
    }
  }

  private void explainMissingTicket(SQLException error) throws SQLException {
    if (connection.getMetaData().getDatabaseProductVersion().contains("MariaDB")) {
      throw part.refuse(
          "MariaDB can lose the commit of a part. A service of Spring needs MySQL or PostgreSQL.");
    }
    if (error.getErrorCode() == NO_SUCH_TABLE || isAccessDenied(error)) {
      part.fail(
          Failure.of(
              "TICKET_REFUSED",
              "The service can't read nemcon_tickets. The participant of its database needs parts:"
                  + " allowed, and nemcon doctor names missing rights. MySQL says: "
                  + error.getMessage()));
    }
  }

  /** After a deadlock the server would take further statements, and a driver may reconnect. */
  private void requireWorkingPart() throws SQLException {
    if (part.failure() != null) {
      throw new SQLException("The request has failed: " + part.failure().text());
    }
  }

  private void refuseOtherDatabase(String wanted, String current) throws SQLException {
    if (current != null && !current.equals(wanted)) {
      throw part.refuse(
          "USE can't be sent under a ticket, as by setCatalog. Qualify the table with its"
              + " database.");
    }
  }

  private void runList(String list) throws SQLException {
    run(list.split("; "));
  }

  /** Sends plain text, since the server can't prepare XA statements. */
  private void run(String... texts) throws SQLException {
    try (var statement = Druid.unfiltered(connection).createStatement()) {
      statement.setEscapeProcessing(false);
      for (var text : texts) {
        statement.execute(text);
      }
    }
  }
}
