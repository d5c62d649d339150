import jakarta.servlet.AsyncContext;
import jakarta.servlet.FilterChain;
import jakarta.servlet.RequestDispatcher;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.*;
import java.io.*;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.sql.*;
import java.util.*;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.ConfigurableObjectInputStream;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.stereotype.Component;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.MethodInvoker;
import org.springframework.util.ReflectionUtils;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import org.springframework.web.util.ContentCachingResponseWrapper;

/**
 * Lets the requests of a Spring Boot application on PostgreSQL join nemcon's transactions. In a request with a ticket,
 * all connections of the bean {@code dataSource} share one transaction, which is prepared before the response leaves.
 */
@Component
@Order(Ordered.HIGHEST_PRECEDENCE)
public class NemconFilter extends HttpFilter implements BeanPostProcessor, HttpSessionListener, HttpSessionIdListener {
  private static final Log LOG = LogFactory.getLog(NemconFilter.class);
  private static final ThreadLocal<Part> CURRENT = new ThreadLocal<>();
  private static final String PART_ATTRIBUTE = Part.class.getName();
  private static final Pattern TRANSACTION_CONTEXT = Pattern.compile("[0-9a-f]{32}|unproxied");
  private static final Set<String> SAFE_METHODS = Set.of("GET", "HEAD", "OPTIONS", "TRACE");
  private static final String BYPASSED_PROXY = "This call is made within a transaction, and has no ticket, so it "
      + "would commit alone. Send it to a --call port of the caller's sidecar, or give it the context none.";

  private JoiningDataSource dataSource;

  /**
   * Aborts the request's transaction, with the work of all services that it has called. The client still gets the
   * handler's response, such as a redirect with a flash message. Without a ticket this does nothing.
   */
  public static void setRollbackOnly() {
    var part = currentPart();
    if (part != null) part.isRollbackOnly = true;
  }

  /** Returns null if the thread works for no request with a ticket. */
  static Part currentPart() {
    var part = CURRENT.get();
    if (part == null && RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes inherited) {
      return (Part) inherited.getRequest().getAttribute(PART_ATTRIBUTE);
    }
    return part;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (name.equals("dataSource")) {
      dataSource = new JoiningDataSource((DataSource) bean);
      return dataSource;
    }
    return StoredSession.isRepository(bean) ? StoredSession.watch(bean) : bean;
  }

  @Override
  public void sessionDestroyed(HttpSessionEvent event) {
    var part = CURRENT.get();
    if (part != null) part.containerSession.noteInvalidation(event.getSession());
  }

  @Override
  public void sessionIdChanged(HttpSessionEvent event, String formerId) {
    var part = CURRENT.get();
    if (part != null) part.containerSession.noteRenewal(event.getSession(), formerId);
  }

  @Override
  protected void doFilter(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    if (request.getHeader("Nemcon-Ticket") == null) {
      if (hasBypassedProxy(request)) {
        Failure.of("INVALID_REQUEST", BYPASSED_PROXY).answer(response);
      } else {
        chain.doFilter(request, response);
      }
      return;
    }
    var part = new Part(dataSource, request);
    var held = new HeldResponse(response);
    run(part, new JoinedRequest(request, part), held, chain);
    settleSession(part, request, held);
    var failure = part.failure.get();
    if (failure != null) {
      failure.answer(response);
      return;
    }
    if (part.isRollbackOnly) {
      response.setHeader("Nemcon-Rollback", "always");
    } else if (part.hasThrown && held.getStatus() < 400) {
      response.setHeader("Nemcon-Rollback", "after-call");
    }
    held.release();
  }

  /** A call with the context of a transaction gets its ticket from the caller's proxy. */
  private static boolean hasBypassedProxy(HttpServletRequest request) {
    var context = Objects.requireNonNullElse(request.getHeader("Nemcon-Context"), "");
    return TRANSACTION_CONTEXT.matcher(context).matches() && !SAFE_METHODS.contains(request.getMethod());
  }

  private void run(Part part, JoinedRequest request, HeldResponse response, FilterChain chain) {
    request.setAttribute(PART_ATTRIBUTE, part);
    CURRENT.set(part);
    try {
      // Any other data source may choose its connection by what a later filter finds out, such as the tenant.
      if (dataSource.isPlainPool()) part.join();
      chain.doFilter(request, response);
      if (response.getResponse().isCommitted()) throw part.refuse("The response was sent past the filter's wrapper.");
      part.finish(response.getStatus());
    } catch (SQLException | IOException | ServletException | RuntimeException error) {
      part.fail(Failure.of(error));
      if (part.failure.get().status() == 500) LOG.error("A request with a ticket is rolled back.", error);
    } finally {
      CURRENT.remove();
      part.close();
    }
  }

  /** Leaves the session as the handler left it only if the client gets the handler's response. */
  private void settleSession(Part part, HttpServletRequest request, HeldResponse response) {
    var container = part.containerSession;
    var stored = part.storedSession;
    container.findChanges();
    if (!container.hasChanged() && !stored.hasChanged()) return;
    var hasFailed = part.failure.get() != null || response.getStatus() >= 500;
    if (hasFailed || stored.isDeferred()) request.removeAttribute(StoredSession.CURRENT_SESSION);
    if (hasFailed) {
      container.restore();
      // The cookie would name a session that does not exist.
      if (container.hasAnotherId() || stored.hasAnotherId) response.setHeader("Set-Cookie", null);
      return;
    }
    var isPending = PendingWork.afterDecision(part.context, decision -> {
      if (decision == Decision.DISCARDED) {
        container.restore();
        return;
      }
      stored.writeDeferred();
      if (decision == Decision.ABORTED) stored.repeatJoinedWrites(part.route);
    });
    if (isPending) return;
    try {
      stored.writeDeferred();
    } catch (ReflectiveOperationException error) {
      LOG.error("The session could not be saved.", error);
      part.fail(Failure.of(error));
    }
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  /** Calls a public method of a library that the application may not be compiled with. */
  private static Object callByName(Object target, String name, Object... arguments)
      throws ReflectiveOperationException {
    var invoker = new MethodInvoker();
    invoker.setTargetObject(target);
    invoker.setTargetMethod(name);
    invoker.setArguments(arguments);
    invoker.prepare();
    return invoker.invoke();
  }

  /** Sees a handler's exception on its way to a filter that renders it, as Spring Security does with a redirect. */
  @Component
  @Order(Ordered.LOWEST_PRECEDENCE)
  static class InnermostFilter extends HttpFilter {
    @Override
    protected void doFilter(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
        throws IOException, ServletException {
      try {
        chain.doFilter(request, response);
      } catch (IOException | ServletException | RuntimeException error) {
        if (request.getAttribute(PART_ATTRIBUTE) instanceof Part part) part.hasThrown = true;
        throw error;
      }
    }
  }

  /** A request that stays in its thread, and tells its part of an exception that Spring MVC has resolved. */
  private static final class JoinedRequest extends HttpServletRequestWrapper {
    /** The DispatcherServlet sets the first if a resolver has written the response, and the second for its view. */
    private static final Set<String> EXCEPTION_ATTRIBUTES =
        Set.of("org.springframework.web.servlet.DispatcherServlet.EXCEPTION", RequestDispatcher.ERROR_EXCEPTION);

    private final Part part;

    JoinedRequest(HttpServletRequest request, Part part) {
      super(request);
      this.part = part;
    }

    @Override
    public void setAttribute(String name, Object value) {
      if (value != null && EXCEPTION_ATTRIBUTES.contains(name)) part.hasThrown = true;
      super.setAttribute(name, value);
    }

    @Override
    public boolean isAsyncSupported() {
      return false;
    }

    @Override
    public AsyncContext startAsync() {
      throw new IllegalStateException("A request with a ticket can't be asynchronous.");
    }

    @Override
    public AsyncContext startAsync(ServletRequest request, ServletResponse response) {
      return startAsync();
    }
  }

  /** Holds back all that would commit the response, so that a failure of the part can still replace it. */
  private static final class HeldResponse extends ContentCachingResponseWrapper {
    private interface Ending {
      void send(HttpServletResponse response) throws IOException;
    }

    /** A redirect or an error page, which the container makes. */
    private Ending ending;
    private int endingStatus;

    HeldResponse(HttpServletResponse response) {
      super(concealed(response));
    }

    /** After a forward, Tomcat would look behind all wrappers for its own response, and finish that. */
    private static HttpServletResponse concealed(HttpServletResponse response) {
      return proxy(HttpServletResponse.class, (self, method, arguments) -> {
        try {
          return method.invoke(response, arguments);
        } catch (InvocationTargetException thrown) {
          throw thrown.getCause();
        }
      });
    }

    @Override
    public void sendError(int status) {
      sendError(status, null);
    }

    @Override
    public void sendError(int status, String message) {
      // Tomcat sends early hints this way, and the real response follows them.
      if (status >= 200) endWith(status, response -> response.sendError(status, message));
    }

    @Override
    public void sendRedirect(String location) {
      sendRedirect(location, SC_FOUND, true);
    }

    @Override
    public void sendRedirect(String location, int status) {
      sendRedirect(location, status, true);
    }

    @Override
    public void sendRedirect(String location, boolean clearsBuffer) {
      sendRedirect(location, SC_FOUND, clearsBuffer);
    }

    @Override
    public void sendRedirect(String location, int status, boolean clearsBuffer) {
      var body = getContentAsByteArray();
      endWith(status, response -> {
        if (!clearsBuffer) {
          response.setBufferSize(body.length + 1);
          response.getOutputStream().write(body);
        }
        response.sendRedirect(location, status, clearsBuffer);
      });
      setHeader("Location", location);
    }

    @Override
    public int getStatus() {
      return ending == null ? super.getStatus() : endingStatus;
    }

    @Override
    public boolean isCommitted() {
      return ending != null || super.isCommitted();
    }

    @Override
    public void reset() {
      requireUncommitted();
      super.reset();
    }

    void release() throws IOException {
      if (ending == null) {
        copyBodyToResponse();
      } else {
        ending.send((HttpServletResponse) getResponse());
      }
    }

    private void endWith(int status, Ending ending) {
      requireUncommitted();
      this.ending = ending;
      endingStatus = status;
    }

    private void requireUncommitted() {
      if (isCommitted()) throw new IllegalStateException("The response has been committed.");
    }
  }

  /** Why a part has failed. The text is for the header Nemcon-Failure: a reason, and a detail without row data. */
  private record Failure(int status, String text) {
    static Failure of(String reason, String detail) {
      return new Failure(500, reason + " " + detail);
    }

    static Failure of(Throwable error) {
      for (var cause = error; cause != null; cause = cause.getCause()) {
        if (cause instanceof SQLException sql && (sql.getSQLState() != null || isOutage(sql))) return ofStatement(sql);
      }
      var name = NestedExceptionUtils.getMostSpecificCause(error).getClass().getSimpleName();
      return of("OPERATION_FAILED", "The request failed with " + name + ".");
    }

    private static Failure ofStatement(SQLException error) {
      if (isOutage(error)) return of("RESOURCE_FAILED", "The request has no connection to its database.");
      if (isStalePlan(error)) return of("CONFLICT", "A table has changed since a statement was prepared.");
      var state = stateOf(error);
      var detail = "The request failed with " + state + ".";
      return switch (state) {
        case "40001", "40P01" -> of("CONFLICT", detail);
        case "NC004" -> of("INVALID_REQUEST", error.getMessage().split("\n")[0]);
        default -> of(state.startsWith("NC") ? "TICKET_REFUSED" : "OPERATION_FAILED", detail);
      };
    }

    /** Whether the error fails the part even if the handler catches it. */
    static boolean isFatal(SQLException error) {
      return stateOf(error).matches("40...|25001|2D000") || isOutage(error) || isStalePlan(error);
    }

    static boolean isOutage(SQLException error) {
      return error instanceof SQLTransientConnectionException || stateOf(error).matches("08...|57P0.");
    }

    /** Whether a prepared statement would return other columns than before. Its state also has other causes. */
    static boolean isStalePlan(SQLException error) {
      if (!stateOf(error).equals("0A000")) return false;
      try {
        var message = callByName(error, "getServerErrorMessage");
        return message != null && "RevalidateCachedQuery".equals(callByName(message, "getRoutine"));
      } catch (ReflectiveOperationException notFromServer) {
        return false;
      }
    }

    static String stateOf(SQLException error) {
      return Objects.requireNonNullElse(error.getSQLState(), "");
    }

    void answer(HttpServletResponse response) {
      if (response.isCommitted()) throw new IllegalStateException(text);
      response.reset();
      response.setStatus(status);
      response.setHeader("Nemcon-Failure", text.replaceAll("[^ -~]", "?"));
    }
  }

  /** Stands in for the bean dataSource, and lends the part's connection to the thread of a request with a ticket. */
  private static final class JoiningDataSource extends DelegatingDataSource {
    private static final Method DETERMINE_TARGET =
        ReflectionUtils.findMethod(AbstractRoutingDataSource.class, "determineTargetDataSource");

    static {
      ReflectionUtils.makeAccessible(DETERMINE_TARGET);
    }

    private final DataSource target;
    private final AtomicInteger stalePlans = new AtomicInteger();

    JoiningDataSource(DataSource target) {
      super(target);
      this.target = target;
    }

    @Override
    public Connection getConnection() throws SQLException {
      var part = CURRENT.get();
      if (part == null) return target.getConnection();
      return wraps(target, LazyConnectionDataSourceProxy.class) ? lendLazily(part) : part.lend();
    }

    @Override
    public Connection getConnection(String user, String password) throws SQLException {
      var part = CURRENT.get();
      if (part == null) return target.getConnection(user, password);
      throw part.refuse("A connection with a user of its own would commit alone.");
    }

    boolean isPlainPool() {
      return target.getClass().getName().equals("com.zaxxer.hikari.HikariDataSource");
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
     * The driver keeps prepared statements by their text, on each connection. After one has become stale, another
     * indentation makes all connections prepare theirs again, so that the request's next run succeeds on any of them.
     */
    String withFreshPlan(String sql) {
      return " ".repeat(stalePlans.get()) + sql;
    }

    /** A lazy data source chooses its target at the first statement, so the loan must not begin earlier. */
    private Connection lendLazily(Part part) throws SQLException {
      var lazy = new LazyConnectionDataSourceProxy();
      lazy.setTargetDataSource(new DelegatingDataSource(target) {
        @Override
        public Connection getConnection() throws SQLException {
          return part.lend();
        }
      });
      try (var unopened = target.getConnection()) {
        lazy.setDefaultAutoCommit(unopened.getAutoCommit());
        lazy.setDefaultTransactionIsolation(unopened.getTransactionIsolation());
      }
      return lazy.getConnection();
    }

    private static boolean wraps(DataSource source, Class<?> type) {
      try {
        return source.isWrapperFor(type);
      } catch (SQLException unsupported) {
        return false;
      }
    }
  }

  /** A request's work in the transaction, on one connection. Its first failure ends all of it. */
  static final class Part {
    private static final String KNOWN_TICKET =
        "SELECT id FROM nemcon.tickets WHERE starts_with(hash, encode(sha256(convert_to(?, 'UTF8')), 'hex'))";
    /** The context of a request that has not come through the proxy. The sidecar refuses its calls. */
    private static final String UNPROXIED = "unproxied";

    /** The value of Nemcon-Context for the request's calls. */
    final String context;

    private final JoiningDataSource source;
    private final String ticket;
    private final ContainerSession containerSession;
    private final StoredSession storedSession = new StoredSession();
    private final AtomicReference<Failure> failure = new AtomicReference<>();
    private final AtomicInteger calls = new AtomicInteger();
    private final Set<String> tablesRead = new HashSet<>();
    private volatile boolean isRollbackOnly;
    private volatile boolean hasRolledBackAroundCall;
    private boolean hasThrown;
    private boolean isClosed;

    private DataSource route;
    private Connection db;
    private boolean poolAutoCommits;
    private int isolation;
    /** The statement that prepares the part. It is null until the part has joined. */
    private String prepareSql;
    /** The loan whose local transaction is open. */
    private Loan holder;

    private Part(JoiningDataSource source, HttpServletRequest request) {
      this.source = source;
      ticket = request.getHeader("Nemcon-Ticket");
      context = Objects.requireNonNullElse(request.getHeader("Nemcon-Context"), UNPROXIED);
      containerSession = new ContainerSession(request);
    }

    /** Notes a call that may change another service, which no local rollback reaches. */
    void noteCall() {
      calls.incrementAndGet();
      if (!TransactionSynchronizationManager.isSynchronizationActive()) return;
      if (!TransactionSynchronizationManager.isActualTransactionActive()) return;
      // The local transaction may not have used a connection yet.
      TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
        @Override
        public void afterCompletion(int status) {
          if (status == STATUS_ROLLED_BACK) hasRolledBackAroundCall = true;
        }
      });
    }

    /** Fails the part with the header Nemcon-Failure of a call's response. */
    void failWith(String header) {
      fail(new Failure(500, header));
    }

    private Connection lend() throws SQLException {
      join();
      return proxy(Connection.class, new Loan(this));
    }

    /** Joins on the connection that the thread would get now, or checks that the part has joined on such a one. */
    private void join() throws SQLException {
      if (isClosed) throw new SQLException("The request of this connection has ended.");
      // A replica can't join, and would not have the request's writes.
      var wasReadOnly = TransactionSynchronizationManager.isCurrentTransactionReadOnly();
      TransactionSynchronizationManager.setCurrentTransactionReadOnly(false);
      try {
        if (route == null) open();
        if (prepareSql == null) throw new SQLException("The request could not join its transaction.");
        if (route != source.route()) {
          throw refuse("The routing data source has chosen a second target, which would commit alone.");
        }
      } catch (SQLException error) {
        fail(Failure.of(error));
        throw error;
      } finally {
        TransactionSynchronizationManager.setCurrentTransactionReadOnly(wasReadOnly);
      }
    }

    private void open() throws SQLException {
      route = source.route();
      db = source.target.getConnection();
      poolAutoCommits = db.getAutoCommit();
      db.setAutoCommit(false);
      try {
        prepareSql = run("SELECT nemcon.join_checked(?)", ticket);
      } catch (SQLException error) {
        explainRefusedJoin(error);
        throw error;
      }
      isolation = db.getTransactionIsolation();
    }

    private void explainRefusedJoin(SQLException error) throws SQLException {
      var state = Failure.stateOf(error);
      if (state.equals("3F000")) {
        fail(Failure.of("TICKET_REFUSED", "The data source has chosen a database that no participant serves."));
      } else if (state.equals("NC001")) {
        db.rollback();
        if (run(KNOWN_TICKET, ticket) == null) fail(new Failure(400, Failure.of(error).text()));
      }
    }

    /** Prepares the part, unless it has failed or the handler says so. */
    private void finish(int status) throws SQLException {
      if (failure.get() != null) return;
      if (route == null) join();
      if (holder != null) throw refuse("A local transaction was left open.");
      if (isRollbackOnly || status >= 500) return;
      if (hasRolledBackAroundCall && status < 400 && !hasThrown) {
        throw refuse("A local rollback can't undo a call to a service. "
            + "Call NemconFilter.setRollbackOnly(), or answer with a status of 400 or more.");
      }
      run(prepareSql);
    }

    /** Rolls back whatever is not prepared. */
    private void close() {
      isClosed = true;
      if (db == null) return;
      try (var connection = db) {
        connection.rollback();
      } catch (SQLException error) {
        fail(Failure.of(error));
      }
    }

    /** Returns the first value of the first row, or null. */
    private String run(String sql, String... values) throws SQLException {
      try (var statement = db.prepareStatement(sql)) {
        for (var at = 0; at < values.length; at++) statement.setString(at + 1, values[at]);
        if (!statement.execute()) return null;
        var rows = statement.getResultSet();
        return rows.next() ? rows.getString(1) : null;
      }
    }

    /** Calls the driver for the application. */
    private Object forward(Object target, Method method, Object[] arguments) throws Throwable {
      try {
        return method.invoke(target, arguments);
      } catch (InvocationTargetException thrown) {
        if (thrown.getCause() instanceof SQLException error && Failure.isFatal(error)) {
          if (Failure.isStalePlan(error)) source.stalePlans.incrementAndGet();
          fail(Failure.of(error));
        }
        throw thrown.getCause();
      }
    }

    private void fail(Failure cause) {
      failure.compareAndSet(null, cause);
    }

    private SQLException refuse(String why) {
      fail(Failure.of("INVALID_REQUEST", why));
      return new SQLException(why);
    }
  }

  /** A connection that the application has borrowed. Each of its local transactions is a savepoint in the part. */
  private static final class Loan implements InvocationHandler {
    private final Part part;
    /** The part's count of calls at each of the application's savepoints, by the driver's object or by name. */
    private final Map<Object, Integer> callsAtSavepoint = new HashMap<>();
    private boolean autoCommits;
    private boolean isReadOnly;
    private Savepoint start;
    /** The part's count of calls when the local transaction began, or null outside of one. */
    private Integer callsAtStart;
    /** The value that lock_timeout had before a SET LOCAL of the local transaction, or null. */
    private String outerLockTimeout;

    Loan(Part part) {
      this.part = part;
      autoCommits = part.poolAutoCommits;
    }

    @Override
    public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
      switch (method.getName()) {
        case "equals":
          return self == arguments[0];
        case "getAutoCommit":
          return autoCommits;
        case "setAutoCommit":
          setAutoCommit((boolean) arguments[0]);
          return null;
        case "setReadOnly":
          isReadOnly = (boolean) arguments[0];
          return null;
        case "setTransactionIsolation":
          if ((int) arguments[0] != part.isolation) throw part.refuse("Set the isolation level in the pool.");
          return null;
        case "setSavepoint":
          begin();
          var savepoint = part.forward(part.db, method, arguments);
          noteSavepoint(savepoint);
          return savepoint;
        case "commit":
          end(true);
          return null;
        case "rollback":
          if (arguments != null) {
            noteRollbackTo(arguments[0]);
            return part.forward(part.db, method, arguments);
          }
          noteRollbackSince(callsAtStart);
          end(false);
          return null;
        case "close":
          // In a pool without auto-commit, every read outside a transaction ends in this way.
          if (part.poolAutoCommits) noteRollbackSince(callsAtStart);
          end(false);
          return null;
        case "createStatement", "prepareStatement", "prepareCall":
          return proxy(method.getReturnType(), new LoanedStatement(this, (Connection) self, method, arguments));
        default:
          return part.forward(part.db, method, arguments);
      }
    }

    private void setAutoCommit(boolean isOn) throws SQLException {
      if (isOn == autoCommits) return;
      autoCommits = isOn;
      if (isOn) {
        end(true);
      } else {
        callsAtStart = part.calls.get();
      }
    }

    void begin() throws SQLException {
      if (part.holder == this) return;
      if (part.holder != null) throw part.refuse("Two local transactions are open at once, as with REQUIRES_NEW.");
      start = part.db.setSavepoint();
      part.holder = this;
      if (callsAtStart == null) callsAtStart = part.calls.get();
      if (isReadOnly && !autoCommits) part.run("SET TRANSACTION READ ONLY");
    }

    void end(boolean commits) throws SQLException {
      var lockTimeout = outerLockTimeout;
      outerLockTimeout = null;
      callsAtStart = null;
      if (part.holder != this) return;
      part.holder = null;
      if (!commits) {
        part.db.rollback(start);
      } else if (lockTimeout != null) {
        part.run("SELECT set_config('lock_timeout', ?, true)", lockTimeout);
      }
      part.db.releaseSavepoint(start);
    }

    /** A local setting would outlast the savepoint that stands for its transaction. */
    void saveLockTimeout() throws SQLException {
      if (outerLockTimeout == null) outerLockTimeout = part.run("SHOW lock_timeout");
    }

    void noteSavepoint(Object savepoint) {
      callsAtSavepoint.put(savepoint, part.calls.get());
    }

    void noteRollbackTo(Object savepoint) {
      noteRollbackSince(callsAtSavepoint.get(savepoint));
    }

    private void noteRollbackSince(Integer earlierCalls) {
      if (earlierCalls != null && part.calls.get() > earlierCalls) part.hasRolledBackAroundCall = true;
    }
  }

  /** A statement of a loan. It refuses what can't wait for the decision, and guards against lost updates. */
  private static final class LoanedStatement implements InvocationHandler {
    private final Loan loan;
    private final Part part;
    private final Connection connection;
    private final Statement statement;
    /** The texts that its next execution sends. */
    private final List<Sql> texts = new ArrayList<>();
    /** All calls on it, if it belongs to the store of sessions, or else null. */
    private final List<Call> recorded;

    LoanedStatement(Loan loan, Connection connection, Method factory, Object[] arguments) throws Throwable {
      this.loan = loan;
      this.connection = connection;
      part = loan.part;
      addText(arguments);
      if (factory.getName().equals("prepareStatement")) arguments[0] = part.source.withFreshPlan((String) arguments[0]);
      statement = (Statement) part.forward(part.db, factory, arguments);
      recorded = part.storedSession.noteStatement(new Call(factory, arguments));
    }

    @Override
    public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
      var name = method.getName();
      if (name.equals("getConnection")) return connection;
      if (name.equals("equals")) return self == arguments[0];
      var executes = name.startsWith("execute");
      if (executes || name.equals("addBatch")) addText(arguments);
      var result = executes ? execute(method, arguments) : part.forward(statement, method, arguments);
      if (recorded != null) recorded.add(new Call(method, arguments));
      return result;
    }

    private void addText(Object[] arguments) throws SQLException {
      if (arguments == null || !(arguments[0] instanceof String text)) return;
      var sql = Sql.of(text);
      var unsupported = sql.unsupportedWords();
      if (unsupported != null) throw part.refuse(unsupported + " can't be sent under a ticket.");
      if (part.isolation > Connection.TRANSACTION_READ_COMMITTED && sql.locksTable()) {
        throw part.refuse(
            "LOCK TABLE needs the isolation level read committed, since the snapshot is older than the lock.");
      }
      texts.add(sql);
    }

    private Object execute(Method method, Object[] arguments) throws Throwable {
      loan.begin();
      var hasSucceeded = false;
      try {
        if (texts.stream().anyMatch(Sql::setsLockTimeout)) loan.saveLockTimeout();
        var overwrites = texts.stream().anyMatch(sql -> sql.overwrites(part.tablesRead));
        var result = overwrites ? executeGuarded(method, arguments) : part.forward(statement, method, arguments);
        for (var sql : texts) {
          part.tablesRead.addAll(sql.read());
          sql.savepointsSet().forEach(loan::noteSavepoint);
          sql.savepointsRolledBackTo().forEach(loan::noteRollbackTo);
        }
        hasSucceeded = true;
        return result;
      } finally {
        if (!(statement instanceof PreparedStatement)) texts.clear();
        if (loan.autoCommits) loan.end(hasSucceeded);
      }
    }

    /** A value that is written back to a locked row may stem from before the write of the lock's holder. */
    private Object executeGuarded(Method method, Object[] arguments) throws Throwable {
      var timeout = part.run("SHOW lock_timeout; SAVEPOINT nemcon_guard; SET LOCAL lock_timeout = 1");
      try {
        var result = part.forward(statement, method, arguments);
        part.run("SELECT set_config('lock_timeout', ?, true); RELEASE nemcon_guard", timeout);
        return result;
      } catch (SQLException error) {
        if (!Failure.stateOf(error).matches("55P03|57014")) throw error;
        part.run("ROLLBACK TO nemcon_guard; RELEASE nemcon_guard");
      }
      // The second run waits for the holder. If it changes no row, a version column has noticed the holder's write.
      if (!method.getName().endsWith("Batch")) {
        var result = part.forward(statement, method, arguments);
        if (statement.getUpdateCount() == 0) return result;
      }
      var conflict = new SQLException("Another transaction was changing this row.", "40001");
      part.fail(Failure.of(conflict));
      throw conflict;
    }
  }

  /** A statement in lower case, without its comments, the content of its strings, and the quotes of its names. */
  record Sql(String code) {
    private static final Pattern DATA = Pattern.compile("(?is)(?<comment>--[^\\n]*|/\\*.*?\\*/)"
        + "|\"(?<name>[^\"]*)\""
        + "|\\be'(?:[^'\\\\]++|\\\\.|'')*+'"
        + "|'[^']*'"
        + "|(?<tag>\\$\\w*\\$).*?\\k<tag>");
    private static final String START = "(?:^|;) ?";
    private static final Pattern UNSUPPORTED_COMMAND =
        Pattern.compile(START + "(commit|end|abort|rollback(?! to )|set local(?! lock_timeout\\b)|notify)\\b");
    private static final Pattern UNSUPPORTED_FUNCTION =
        Pattern.compile("\\b(set_config|pg_notify|pg_(?:try_)?advisory_lock\\w*) ?\\(");
    private static final Pattern SET_LOCK_TIMEOUT = Pattern.compile(START + "set local lock_timeout\\b");
    private static final Pattern LOCK_TABLE = Pattern.compile(START + "lock ");
    private static final Pattern SAVEPOINT = Pattern.compile(START + "savepoint (\\w+)");
    private static final Pattern ROLLBACK_TO = Pattern.compile(START + "rollback to (?:savepoint )?(\\w+)");
    private static final Pattern QUERY = Pattern.compile("\\b(select\\b.*\\bfrom|table)\\b(?! ?pg_)");
    private static final Pattern ASSIGNMENTS = Pattern.compile("\\b(?:update|into) (?:only )?(?:\\w+\\.)?\\w+.*?"
        + " set (.*?)(?: from | where | returning | when (?:not )?matched |;|$)");
    /** A relative assignment is not to a version column, has an operator or a function, and names its own column. */
    private static final Pattern RELATIVE = Pattern.compile("\\b(?!(?:\\w*version|\\w*revision|rev|__v)\\b)(\\w+) ?="
        + "(?=[^=]*(?:[-+*/%|&#^]|\\b(?!(?:coalesce|nullif|cast|when|then|else|in|and|or)\\b)\\w+ ?\\())"
        + "[^=]*(?<!excluded\\.|else |as |::)\\b\\1\\b");

    static Sql of(String text) {
      var code = DATA.matcher(text).replaceAll(Sql::replacementFor);
      return new Sql(code.toLowerCase(Locale.ROOT).replaceAll("\\s+", " "));
    }

    private static String replacementFor(MatchResult data) {
      if (data.group(1) != null) return " ";
      return data.group(2) != null ? "${name}" : "''";
    }

    /** Returns the command or function that can't be part of a prepared transaction, or null. */
    String unsupportedWords() {
      var command = UNSUPPORTED_COMMAND.matcher(code);
      if (command.find()) return command.group(1).toUpperCase(Locale.ROOT);
      var function = UNSUPPORTED_FUNCTION.matcher(code);
      return function.find() ? function.group(1) : null;
    }

    /** Hibernate does so for the hint jakarta.persistence.lock.timeout. */
    boolean setsLockTimeout() {
      return SET_LOCK_TIMEOUT.matcher(code).find();
    }

    boolean locksTable() {
      return LOCK_TABLE.matcher(code).find();
    }

    List<String> savepointsSet() {
      return findAll(SAVEPOINT);
    }

    List<String> savepointsRolledBackTo() {
      return findAll(ROLLBACK_TO);
    }

    boolean overwrites(Set<String> tablesRead) {
      if (tablesRead.isEmpty()) return false;
      return findAll(ASSIGNMENTS).stream().anyMatch(assignments -> !RELATIVE.matcher(assignments).find());
    }

    /** All words of a query, which include its tables. A row that it has locked never makes the guard wait. */
    List<String> read() {
      return QUERY.matcher(code).find() ? List.of(code.split("\\W+")) : List.of();
    }

    private List<String> findAll(Pattern pattern) {
      return pattern.matcher(code).results().map(match -> match.group(1)).toList();
    }
  }

  /** What has become of a response. After DISCARDED the request runs again, or the proxy answers by itself. */
  private enum Decision { COMMITTED, ABORTED, DISCARDED }

  /** Work that follows the response. The proxy neither answers nor runs the request again until the work is done. */
  private static final class PendingWork {
    private static final int TIMEOUT_MS = 5_000;
    private static final Executor THREADS = Executors.newCachedThreadPool(task -> {
      var thread = new Thread(task, "nemcon");
      thread.setDaemon(true);
      return thread;
    });

    interface Work {
      void follow(Decision decision) throws SQLException, ReflectiveOperationException;
    }

    /** Runs the work in another thread. Returns false, and never runs it, if no sidecar offers the decision. */
    static boolean afterDecision(String context, Work work) {
      var url = System.getenv("NEMCON_URL");
      if (url == null || context.equals(Part.UNPROXIED) || !context.matches("[\\w-]+")) return false;
      var socket = new Socket();
      try {
        var lines = announce(socket, URI.create(url), context);
        if (lines != null) {
          THREADS.execute(() -> await(socket, lines, work));
          return true;
        }
      } catch (IOException | IllegalArgumentException error) {
        LOG.warn("The session can't follow the decision, since the sidecar does not answer.", error);
      }
      closeQuietly(socket);
      return false;
    }

    /** Returns the body of the sidecar's answer, or null if the sidecar refuses. */
    private static BufferedReader announce(Socket socket, URI sidecar, String context) throws IOException {
      var port = sidecar.getPort() == -1 ? 80 : sidecar.getPort();
      socket.connect(new InetSocketAddress(sidecar.getHost(), port), TIMEOUT_MS);
      socket.setSoTimeout(TIMEOUT_MS);
      var body = "{\"context\":\"" + context + "\"}";
      var request = String.join("\r\n",
          "POST /v1/pending-work HTTP/1.1",
          "Host: " + sidecar.getAuthority(),
          "Content-Type: application/json",
          "Content-Length: " + body.length(),
          "",
          body);
      socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
      var lines = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.US_ASCII));
      var line = lines.readLine();
      if (line == null || !line.matches("HTTP/1\\.. 200\\b.*")) return null;
      while (line != null && !line.isEmpty()) line = lines.readLine();
      socket.setSoTimeout(0);
      return lines;
    }

    private static void await(Socket socket, BufferedReader lines, Work work) {
      try {
        work.follow(readDecision(lines));
      } catch (SQLException | ReflectiveOperationException | RuntimeException error) {
        LOG.error("The session could not follow the decision.", error);
      } finally {
        closeQuietly(socket);
      }
    }

    /** A sidecar that ends before its decision has not passed the response on. */
    private static Decision readDecision(BufferedReader lines) {
      try {
        var line = lines.readLine();
        return line == null ? Decision.DISCARDED : Decision.valueOf(line.toUpperCase(Locale.ROOT));
      } catch (IOException ended) {
        return Decision.DISCARDED;
      }
    }

    private static void closeQuietly(Socket socket) {
      try {
        socket.close();
      } catch (IOException error) {
        LOG.debug("The connection to the sidecar did not close.", error);
      }
    }
  }

  /** The container's session as it was before the request. The handler works on the real one, which is its mutex. */
  private static final class ContainerSession {
    private final HttpServletRequest request;
    /** Tomcat's resources, which lead to its manager of sessions. They are null in another container. */
    private final Object tomcatResources;
    private final HttpSession original;
    private final Map<String, SavedValue> saved = new HashMap<>();
    private final Set<String> changedNames = new HashSet<>();
    private String originalId;
    private int originalTimeoutSeconds;
    /** The id that this request has last given the original session. */
    private String currentId;
    private boolean isInvalidated;
    private boolean hasAnotherTimeout;
    private HttpSession created;

    ContainerSession(HttpServletRequest request) {
      this.request = request;
      tomcatResources = request.getServletContext().getAttribute("org.apache.catalina.resources");
      original = request.getSession(false);
      if (original == null) return;
      originalId = original.getId();
      currentId = originalId;
      originalTimeoutSeconds = original.getMaxInactiveInterval();
      attributesOf(original).forEach((name, value) -> saved.put(name, SavedValue.of(value)));
    }

    /** Only the request's own logout is undone, and never that of a concurrent request. */
    void noteInvalidation(HttpSession session) {
      if (session.getId().equals(currentId)) isInvalidated = true;
    }

    void noteRenewal(HttpSession session, String formerId) {
      if (formerId.equals(currentId)) currentId = session.getId();
    }

    /** Runs when the handler has ended, so that what other requests change afterwards stays. */
    void findChanges() {
      var current = request.getSession(false);
      if (current == null) return;
      if (original == null || !current.getId().equals(original.getId())) {
        created = current;
        return;
      }
      var attributes = attributesOf(current);
      changedNames.addAll(saved.keySet());
      changedNames.addAll(attributes.keySet());
      changedNames.removeIf(name -> saved.containsKey(name) && saved.get(name).isStill(attributes.get(name)));
      hasAnotherTimeout = current.getMaxInactiveInterval() != originalTimeoutSeconds;
    }

    boolean hasChanged() {
      return hasAnotherId() || hasAnotherTimeout || !changedNames.isEmpty();
    }

    boolean hasAnotherId() {
      return created != null || isInvalidated || !Objects.equals(currentId, originalId);
    }

    void restore() {
      try {
        if (isInvalidated) {
          restoreAttributes(recreate(), saved.keySet());
        } else if (original != null) {
          restoreAttributes(original, changedNames);
          if (!currentId.equals(originalId)) restoreId();
        }
        if (created != null) created.invalidate();
      } catch (IOException | ReflectiveOperationException | RuntimeException error) {
        LOG.warn("The session could not be put back as it was before the request.", error);
      }
    }

    private void restoreAttributes(HttpSession session, Set<String> names) throws IOException, ClassNotFoundException {
      session.setMaxInactiveInterval(originalTimeoutSeconds);
      for (var name : names) session.setAttribute(name, saved.containsKey(name) ? saved.get(name).restored() : null);
    }

    private HttpSession recreate() throws ReflectiveOperationException {
      var session = callByName(tomcatManager(), "createSession", originalId);
      callByName(session, "setNew", false);
      return (HttpSession) callByName(session, "getSession");
    }

    private void restoreId() throws ReflectiveOperationException {
      var manager = tomcatManager();
      var session = callByName(manager, "findSession", currentId);
      if (session != null) callByName(manager, "changeSessionId", session, originalId);
    }

    /** The servlet API has no way to give a session a chosen id. */
    private Object tomcatManager() throws ReflectiveOperationException {
      if (tomcatResources == null) throw new IllegalStateException("Only Tomcat can give a session its former id.");
      return callByName(callByName(tomcatResources, "getContext"), "getManager");
    }

    private static Map<String, Object> attributesOf(HttpSession session) {
      var attributes = new HashMap<String, Object>();
      try {
        for (var name : Collections.list(session.getAttributeNames())) attributes.put(name, session.getAttribute(name));
      } catch (IllegalStateException invalidatedMeanwhile) {
        attributes.clear();
      }
      return attributes;
    }
  }

  /**
   * An attribute with its serialized state, since a handler may change it in place. Objects that are not Serializable,
   * such as the services in a session-scoped bean, are kept by reference. The bytes are null if serialization fails.
   */
  private record SavedValue(Object value, byte[] bytes, List<Object> references, ClassLoader loader) {
    private record Reference(int index) implements Serializable {}

    static SavedValue of(Object value) {
      var references = new ArrayList<Object>();
      var loader = Thread.currentThread().getContextClassLoader();
      try {
        return new SavedValue(value, serialize(value, references), references, loader);
      } catch (IOException | RuntimeException error) {
        LOG.debug("A change within this attribute of the session can't be undone.", error);
        return new SavedValue(value, null, references, loader);
      }
    }

    boolean isStill(Object current) {
      if (current != value) return false;
      if (bytes == null) return true;
      var now = of(value);
      if (!Arrays.equals(bytes, now.bytes)) return false;
      for (var at = 0; at < references.size(); at++) {
        if (references.get(at) != now.references.get(at)) return false;
      }
      return true;
    }

    /** Returns the object itself if its state is unchanged, and otherwise a copy with the saved state. */
    Object restored() throws IOException, ClassNotFoundException {
      if (isStill(value)) return value;
      var input = new ConfigurableObjectInputStream(new ByteArrayInputStream(bytes), loader) {
        {
          enableResolveObject(true);
        }

        @Override
        protected Object resolveObject(Object object) {
          return object instanceof Reference reference ? references.get(reference.index()) : object;
        }
      };
      return input.readObject();
    }

    private static byte[] serialize(Object value, List<Object> references) throws IOException {
      var bytes = new ByteArrayOutputStream();
      var output = new ObjectOutputStream(bytes) {
        {
          enableReplaceObject(true);
        }

        @Override
        protected Object replaceObject(Object object) {
          if (object instanceof Serializable) return object;
          references.add(object);
          return new Reference(references.size() - 1);
        }
      };
      output.writeObject(value);
      output.flush();
      return bytes.toByteArray();
    }
  }

  private record Call(Method method, Object[] arguments) {
    Object runOn(Object target) throws ReflectiveOperationException {
      return method.invoke(target, arguments);
    }
  }

  /**
   * A request's use of a repository of Spring Session. Writes to a store elsewhere, such as Redis, wait for the
   * decision. A store in the joined database writes within the part, which an abort undoes although the client gets the
   * response. The repository would not save a session a second time, so its statements are then repeated.
   */
  private static final class StoredSession {
    private static final String REPOSITORY = "org.springframework.session.SessionRepository";
    /** It is null in an application without Spring Session. */
    private static final Class<?> REPOSITORY_TYPE =
        ClassUtils.isPresent(REPOSITORY, null) ? ClassUtils.resolveClassName(REPOSITORY, null) : null;
    /** The attribute by which Spring Session would save the request's session again, after an error page. */
    private static final String CURRENT_SESSION = REPOSITORY + ".CURRENT_SESSION";

    private record JoinedWrite(Call creation, List<Call> calls) {}

    private record DeferredWrite(Object repository, Call call) {}

    private final List<JoinedWrite> joinedWrites = new ArrayList<>();
    private final List<DeferredWrite> deferredWrites = new ArrayList<>();
    private final Set<Object> requestedIds = new HashSet<>();
    private final Set<Object> deletedIds = new HashSet<>();
    private int joinedStatements;
    /** Whether a read of the store has bypassed the part. A request without a read can only create a session. */
    private boolean isElsewhere;
    private boolean isRecording;
    private boolean hasAnotherId;

    static boolean isRepository(Object bean) {
      if (REPOSITORY_TYPE == null || !REPOSITORY_TYPE.isInstance(bean)) return false;
      return !Modifier.isFinal(bean.getClass().getModifiers());
    }

    static Object watch(Object repository) {
      var factory = new ProxyFactory(repository);
      factory.setProxyTargetClass(true);
      factory.addAdvice((MethodInterceptor) call -> {
        var part = CURRENT.get();
        return part == null ? call.proceed() : part.storedSession.intercept(call);
      });
      return factory.getProxy(repository.getClass().getClassLoader());
    }

    /** Returns the list for the calls on a new statement, or null if the statement is no write of the repository. */
    List<Call> noteStatement(Call creation) {
      joinedStatements++;
      if (!isRecording) return null;
      var write = new JoinedWrite(creation, new ArrayList<>());
      joinedWrites.add(write);
      return write.calls();
    }

    boolean hasChanged() {
      return !joinedWrites.isEmpty() || isDeferred();
    }

    boolean isDeferred() {
      return !deferredWrites.isEmpty();
    }

    void writeDeferred() throws ReflectiveOperationException {
      for (var write : deferredWrites) write.call().runOn(write.repository());
    }

    void repeatJoinedWrites(DataSource source) throws SQLException, ReflectiveOperationException {
      if (joinedWrites.isEmpty()) return;
      try (var connection = source.getConnection()) {
        connection.setAutoCommit(false);
        try {
          for (var write : joinedWrites) {
            var statement = write.creation().runOn(connection);
            for (var call : write.calls()) call.runOn(statement);
          }
          connection.commit();
        } finally {
          connection.rollback();
        }
      }
    }

    private Object intercept(MethodInvocation call) throws Throwable {
      switch (call.getMethod().getName()) {
        case "findById":
          return find(call, call.getArguments()[0]);
        case "save":
          hasAnotherId |= !requestedIds.contains(callByName(call.getArguments()[0], "getId"));
          return write(call);
        case "deleteById":
          hasAnotherId = true;
          deletedIds.add(call.getArguments()[0]);
          return write(call);
        default:
          return call.proceed();
      }
    }

    private Object find(MethodInvocation call, Object id) throws Throwable {
      if (deletedIds.contains(id)) return null;
      var earlierStatements = joinedStatements;
      var session = call.proceed();
      isElsewhere = joinedStatements == earlierStatements;
      requestedIds.add(id);
      return session;
    }

    private Object write(MethodInvocation call) throws Throwable {
      if (isElsewhere) {
        deferredWrites.add(new DeferredWrite(call.getThis(), new Call(call.getMethod(), call.getArguments())));
        return null;
      }
      var earlierWrites = joinedWrites.size();
      isRecording = true;
      try {
        return call.proceed();
      } catch (RuntimeException rolledBack) {
        joinedWrites.subList(earlierWrites, joinedWrites.size()).clear();
        throw rolledBack;
      } finally {
        isRecording = false;
      }
    }
  }
}
