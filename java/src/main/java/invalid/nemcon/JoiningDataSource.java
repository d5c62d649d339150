package invalid.nemcon;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/**
 * Stands in for the application's data source, and lends the part's connection to the thread of a
 * request with a ticket.
 */
final class JoiningDataSource extends DelegatingDataSource {
  private static final Method DETERMINE_TARGET =
      ReflectionUtils.findMethod(AbstractRoutingDataSource.class, "determineTargetDataSource");
  private static final String LOST_TENANT =
      "This work follows a decision, and the routing data source or Hibernate no longer finds the"
          + " tenant of its commit. Add a TaskDecorator bean that carries the tenant, as for"
          + " @Async.";
  private static final String ANOTHER_THREAD =
      "A write of another thread would commit alone. Write in the transaction's own thread, or in"
          + " Nemcon.outside if it may commit alone.";

  static {
    ReflectionUtils.makeAccessible(DETERMINE_TARGET);
  }

  private final DataSource target;
  private final AtomicInteger stalePlans = new AtomicInteger();

  /** Says whether the thread has its commit's tenant, in work that has begun with another one. */
  private final ThreadLocal<BooleanSupplier> lostTenant = new ThreadLocal<>();

  JoiningDataSource(DataSource target) {
    super(target);
    this.target = target;
  }

  static boolean wraps(DataSource source, Class<?> type) {
    try {
      return source.isWrapperFor(type);
    } catch (SQLException unsupported) {
      return false;
    }
  }

  @Override
  public Connection getConnection() throws SQLException {
    var part = Scope.joinedPart();
    if (part != null) {
      return wraps(target, LazyConnectionDataSourceProxy.class) ? lendLazily(part) : part.lend();
    }
    var hasTenant = lostTenant.get();
    if (hasTenant != null && !hasTenant.getAsBoolean()) {
      throw new SQLException(LOST_TENANT);
    }
    return watchedIfReadOnly(target.getConnection());
  }

  @Override
  public Connection getConnection(String user, String password) throws SQLException {
    var part = Scope.joinedPart();
    if (part == null) {
      return watchedIfReadOnly(target.getConnection(user, password));
    }
    throw part.refuse("A connection with a user of its own would commit alone.");
  }

  Connection openForPart() throws SQLException {
    return target.getConnection();
  }

  boolean isPlainPool() {
    return target.getClass().getName().equals("com.zaxxer.hikari.HikariDataSource");
  }

  /** Returns the most connections of the pool, or null if that is not known. */
  String poolSize() {
    try {
      return isPlainPool()
          ? "" + target.getClass().getMethod("getMaximumPoolSize").invoke(target)
          : null;
    } catch (ReflectiveOperationException ofAnotherVersion) {
      return null;
    }
  }

  /** Returns the data source that would open this thread's next connection. */
  DataSource route() throws SQLException {
    var route = target;
    while (wraps(route, AbstractRoutingDataSource.class)) {
      var router = route.unwrap(AbstractRoutingDataSource.class);
      route = (DataSource) ReflectionUtils.invokeMethod(DETERMINE_TARGET, router);
    }
    return route;
  }

  /**
   * Keeps the work from another tenant's database, if the filter that knew the tenant has ended.
   */
  void runAfterDecision(BooleanSupplier hasTenant, Runnable work) {
    if (!hasTenant.getAsBoolean()) {
      lostTenant.set(hasTenant);
    }
    try {
      work.run();
    } finally {
      lostTenant.remove();
    }
  }

  void noteStalePlan() {
    stalePlans.incrementAndGet();
  }

  /**
   * The driver keeps prepared statements by their text, on each connection. After one has become
   * stale, another indentation makes all connections prepare theirs again, so that the request's
   * next run succeeds on any of them.
   */
  String withFreshPlan(String sql) {
    return " ".repeat(stalePlans.get()) + sql;
  }

  static Connection watchedIfReadOnly(Connection connection) {
    var part = Scope.partOfAnotherThread();
    if (part != null) {
      return ReadingConnections.of(
          connection, () -> part.isClosed() ? null : part.refuse(ANOTHER_THREAD));
    }
    var scope = Scope.current();
    if (scope == null && ForkJoinTask.inForkJoinPool() && Part.isAnyOpen()) {
      // Such a pool has no hook that would tell whose task this is.
      return ReadingConnections.of(
          connection, () -> new SQLException(ANOTHER_THREAD, Part.refuseForAll(ANOTHER_THREAD)));
    }
    var call = scope == null ? null : scope.readOnlyCall();
    return call == null ? connection : call.watch(connection);
  }

  boolean routesTo(DataSource wanted) {
    try {
      return route() == wanted;
    } catch (SQLException | RuntimeException withoutTenant) {
      return false;
    }
  }

  /**
   * A lazy data source chooses its target at the first statement, so the loan must not begin
   * earlier.
   */
  private Connection lendLazily(Part part) throws SQLException {
    var lazy = new LazyConnectionDataSourceProxy();
    var isBeforeTransaction = !TransactionSynchronizationManager.isSynchronizationActive();
    lazy.setTargetDataSource(
        new DelegatingDataSource(target) {
          @Override
          public Connection getConnection() throws SQLException {
            return part.lend(isBeforeTransaction);
          }
        });
    try (var unopened = target.getConnection()) {
      lazy.setDefaultAutoCommit(unopened.getAutoCommit());
      lazy.setDefaultTransactionIsolation(unopened.getTransactionIsolation());
    }
    return lazy.getConnection();
  }
}
