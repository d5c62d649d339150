package invalid.nemcon;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import javax.sql.DataSource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A request's work in the transaction, on one connection. Its first failure ends all of it. */
final class Part {
  private static final int OUTCOME_TIMEOUT_SECONDS = 5;
  private static final Set<Part> OPEN = ConcurrentHashMap.newKeySet();

  private final ApplicationBeans application;
  private final JoiningDataSource source;
  private final String ticket;
  private final Sessions sessions;
  private final Effects effects;
  private final Run run;
  private final AtomicReference<Failure> failure = new AtomicReference<>();
  private final AtomicInteger calls = new AtomicInteger();
  private volatile boolean isRollbackOnly;
  private volatile boolean hasRolledBackAroundCall;
  private boolean isQuiet;
  private boolean hasThrown;
  private boolean hasReadWithoutLock;
  private boolean isJoined;

  /** The tables into which the request has inserted on its one snapshot. */
  private final Set<String> inserted = new HashSet<>();

  /** Whether a local transaction that has ended has inserted such a row. */
  private boolean followsInsert;

  private boolean isPrepared;
  private boolean isOpening;
  private volatile boolean isClosed;
  private DataSource route;
  private Database database;

  /** The loan whose local transaction is open. */
  private LoanedConnection holder;

  /**
   * Nothing joins yet.
   *
   * @param ticket null for work without a database
   * @param sessions null unless the work is a servlet's request
   */
  Part(ApplicationBeans application, String ticket, Sessions sessions, Run run) {
    this.run = run;
    this.application = application;
    this.ticket = ticket;
    this.sessions = sessions;
    source = application.dataSource();
    effects = new Effects(this, application);
  }

  /** For work of an unknown thread. It may belong to any open part, which may hide the error. */
  static NemconException refuseForAll(String why) {
    OPEN.forEach(part -> part.fail(Failure.of("INVALID_REQUEST", why)));
    return new NemconException("INVALID_REQUEST", why);
  }

  static boolean isAnyOpen() {
    return !OPEN.isEmpty();
  }

  boolean isClosed() {
    return isClosed;
  }

  /** Whether it is taking its connection, which may come from a pool that is a bean too. */
  boolean isOpening() {
    return isOpening;
  }

  /** Returns null for a malformed ticket. */
  String transaction() {
    return run.transaction();
  }

  Run run() {
    return run;
  }

  Services services() {
    return application.settings().services();
  }

  /** Returns null if the part is not that of a whole request. */
  Sessions sessions() {
    return sessions;
  }

  Effects effects() {
    return effects;
  }

  JoiningDataSource source() {
    return source;
  }

  /** Returns the data source of the part's connection, or null if it has none. */
  DataSource route() {
    return route;
  }

  /** Returns null unless the part has failed. */
  Failure failure() {
    return failure.get();
  }

  boolean isPrepared() {
    return isPrepared;
  }

  void setRollbackOnly() {
    isRollbackOnly = true;
  }

  /** As Spring's own setRollbackOnly does, after which a method still returns its result. */
  void rollBackQuietly() {
    isRollbackOnly = true;
    isQuiet = true;
  }

  boolean isQuiet() {
    return isQuiet;
  }

  boolean hasDatabase() {
    return ticket != null;
  }

  boolean isRollbackOnly() {
    return isRollbackOnly;
  }

  void noteException() {
    hasThrown = true;
  }

  int callCount() {
    return calls.get();
  }

  /** Notes a call that may change another service, which no local rollback reaches. */
  void noteCall() {
    calls.incrementAndGet();
    if (!TransactionSynchronizationManager.isSynchronizationActive()) {
      return;
    }
    if (!TransactionSynchronizationManager.isActualTransactionActive()) {
      return;
    }
    // The local transaction may not have used a connection yet.
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void afterCompletion(int status) {
            if (status == STATUS_ROLLED_BACK) {
              hasRolledBackAroundCall = true;
            }
          }
        });
  }

  /**
   * Takes the count of calls at the place to which a local transaction has rolled back, or null.
   */
  void noteRollbackSince(Integer earlierCalls) {
    if (earlierCalls != null && calls.get() > earlierCalls) {
      hasRolledBackAroundCall = true;
    }
  }

  void noteRun(Sql sql) {
    hasReadWithoutLock |= sql.readsData();
    var hasOneSnapshot = database.isolation() > Connection.TRANSACTION_READ_COMMITTED;
    if (sql.inserts() && hasOneSnapshot && !application.settings().oneSnapshot()) {
      inserted.addAll(sql.tables().writes());
    }
  }

  /** Whether the statement may write back a value that the request has read. */
  boolean needsGuard(Sql sql) {
    return application.settings().guard()
        && hasReadWithoutLock
        && !sql.tables().overwrites().isEmpty();
  }

  /** Refuses a statement that can't wait for the decision. */
  void check(Sql sql) throws SQLException {
    var refusal = database.refusalOf(sql);
    if (refusal != null) {
      throw refuse(refusal);
    }
    for (var table : sql.tables().writes()) {
      if (application.cachedTables().contains(table)) {
        throw refuse(
            "Hibernate's second-level cache or query cache would keep wrong rows of "
                + table
                + ", since it does not wait for the decision. Turn these caches off for that"
                + " table.");
      }
    }
  }

  /** Without a ticket, each local transaction would have a snapshot of its own. */
  void checkSnapshot(Sql sql) throws SQLException {
    if (followsInsert && sql.readsData() && !inserted.containsAll(sql.tables().reads())) {
      throw refuse(
          "The request reads after an INSERT that may serve as a lock, but its snapshot is older"
              + " than that row. Use the isolation level read committed, or set"
              + " nemcon.one-snapshot.");
    }
  }

  Connection lend() throws SQLException {
    return lend(!TransactionSynchronizationManager.isSynchronizationActive());
  }

  Connection lend(boolean isBeforeTransaction) throws SQLException {
    join();
    return Reflection.proxy(
        Connection.class, new LoanedConnection(this, database, isBeforeTransaction));
  }

  boolean isHeldBy(LoanedConnection loan) {
    return holder == loan;
  }

  /** Takes the loan whose local transaction begins, or null when that has ended. */
  void setHolder(LoanedConnection loan) {
    holder = loan;
    followsInsert = !inserted.isEmpty();
  }

  /**
   * Any other data source than a plain pool may choose its connection by what later code finds out,
   * such as the tenant.
   */
  void joinEarly() throws SQLException {
    OPEN.add(this);
    if (ticket != null && (source == null || source.isPlainPool())) {
      join();
    }
  }

  /**
   * Joins on the connection that the thread would get now, or checks that the part has joined on
   * such a one.
   */
  void join() throws SQLException {
    if (isClosed) {
      throw new SQLException("The request of this connection has ended.");
    }
    if (ticket == null) {
      throw refuse(
          "This transaction has begun without a database, so a connection would commit alone.");
    }
    if (source == null) {
      throw refuse("This application has no DataSource, so its requests can't join.");
    }
    // A replica can't join, and would not have the request's writes.
    var wasReadOnly = TransactionSynchronizationManager.isCurrentTransactionReadOnly();
    TransactionSynchronizationManager.setCurrentTransactionReadOnly(false);
    try {
      if (route == null) {
        open();
      }
      if (!isJoined) {
        throw new SQLException("The request could not join its transaction.");
      }
      if (route != source.route()) {
        throw refuse(
            "The routing data source has chosen a second target, which would commit alone.");
      }
    } catch (SQLException error) {
      fail(error);
      throw error;
    } finally {
      TransactionSynchronizationManager.setCurrentTransactionReadOnly(wasReadOnly);
    }
  }

  /** Prepares the part, unless it has failed or the handler says so. */
  void finish(int status) throws SQLException {
    finish(status, () -> {});
  }

  /** Takes what may begin beside PostgreSQL's PREPARE. */
  void finish(int status, Runnable beside) throws SQLException {
    if (failure() != null) {
      return;
    }
    if (route == null && ticket != null) {
      join();
    }
    if (holder != null) {
      throw refuse("A local transaction was left open.");
    }
    if (isRollbackOnly || status >= 500) {
      return;
    }
    if (hasRolledBackAroundCall && status < 400 && !hasThrown) {
      throw refuse(
          "A local rollback can't undo a call to a service. Call Nemcon.setRollbackOnly(), or"
              + " answer with a status of 400 or more.");
    }
    if (ticket != null) {
      if (database instanceof Postgres) {
        beside.run();
      }
      database.prepare();
    }
    isPrepared = true;
  }

  /** Rolls back whatever is not prepared. */
  void close() {
    isClosed = true;
    OPEN.remove(this);
    if (database == null) {
      return;
    }
    try {
      database.close();
    } catch (SQLException error) {
      fail(error);
    }
  }

  /**
   * Returns the value of the header Nemcon-Rollback if the response's status hides a failure, or
   * else null.
   */
  String rollbackHeader(int status) {
    if (isRollbackOnly) {
      return "always";
    }
    return hasThrown && status < 400 ? "after-call" : null;
  }

  /** Calls the driver for the application. */
  Object forward(Object target, Method method, Object[] arguments) throws Throwable {
    try {
      return Reflection.forward(target, method, arguments);
    } catch (SQLException error) {
      if (Postgres.isStalePlan(error)) {
        source.noteStalePlan();
      }
      throw failIfFatal(error);
    }
  }

  /** Some errors fail the part even if the handler catches them. */
  SQLException failIfFatal(SQLException error) {
    if (database.isFatal(error)) {
      fail(error);
    }
    return error;
  }

  void fail(Failure cause) {
    failure.compareAndSet(null, cause);
  }

  /**
   * Without a connection, the error is the pool's, or the driver's for a connection that it can't
   * open.
   */
  void fail(Throwable error) {
    fail(Failure.of(error, database == null ? Postgres::explain : database::failureOf));
  }

  /** Returns the guard's error. To the application it looks like a serialization failure. */
  SQLException loseConflict() {
    fail(Failure.of("CONFLICT", "The request failed with 40001."));
    return new SQLException("Another transaction was changing this row.", "40001");
  }

  SQLException refuse(Failure cause) {
    fail(cause);
    return new SQLException(cause.text());
  }

  SQLException refuse(String why) {
    fail(Failure.of("INVALID_REQUEST", why));
    return new SQLException(why);
  }

  /** For a hook that can't throw an SQLException. */
  NemconException refuseUnchecked(String why) {
    fail(Failure.of("INVALID_REQUEST", why));
    return new NemconException("INVALID_REQUEST", why);
  }

  /** Asks the database how the prepared part has ended, for a caller whom nemcon has not told. */
  Sidecar.Outcome readOutcome() {
    if (database == null) {
      return Sidecar.Outcome.UNKNOWN;
    }
    try (var connection = route.getConnection();
        var statement = Druid.unfiltered(connection).createStatement()) {
      statement.setQueryTimeout(OUTCOME_TIMEOUT_SECONDS);
      var row = statement.executeQuery(database.outcomeQuery());
      return switch (row.next() ? "" + row.getString(1) : "") {
        // Until a PREPARE is confirmed, a crash may give its number to another transaction.
        case "committed" -> isPrepared ? Sidecar.Outcome.COMMITTED : Sidecar.Outcome.UNKNOWN;
        case "aborted" -> Sidecar.Outcome.ABORTED;
        default -> Sidecar.Outcome.UNKNOWN;
      };
    } catch (SQLException error) {
      return Sidecar.Outcome.UNKNOWN;
    }
  }

  boolean isHeld() {
    return holder != null;
  }

  private void open() throws SQLException {
    route = source.route();
    isOpening = true;
    try {
      database = databaseOn(source.openForPart());
      database.join(ticket);
    } finally {
      isOpening = false;
    }
    isJoined = true;
  }

  /** Gives the connection back unless the part can run on it. */
  private Database databaseOn(Connection connection) throws SQLException {
    try {
      var product = connection.getMetaData().getDatabaseProductName();
      return switch (product) {
        case "PostgreSQL" -> new Postgres(this, connection);
        case "MySQL", "MariaDB" -> new MySql(this, connection);
        default ->
            throw refuse(
                "A request of Spring can join on PostgreSQL and MySQL, and not on "
                    + product
                    + ".");
      };
    } catch (SQLException error) {
      try (connection) {
        throw error;
      }
    }
  }
}
