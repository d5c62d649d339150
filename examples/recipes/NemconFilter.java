import jakarta.servlet.*;
import jakarta.servlet.http.*;
import java.io.IOException;
import java.lang.reflect.*;
import java.sql.*;
import java.util.*;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.annotation.Order;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.stereotype.Component;
import org.springframework.web.util.ContentCachingResponseWrapper;

@Component
@Order(Integer.MIN_VALUE)
class NemconFilter extends HttpFilter implements BeanPostProcessor {
  private static final String KNOWN_TICKET =
      "SELECT id FROM nemcon.tickets WHERE starts_with(hash, encode(sha256(convert_to(?, 'UTF8')), 'hex'))";
  private final ThreadLocal<Part> current = new ThreadLocal<>();
  private DataSource pool;

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!name.equals("dataSource")) return bean;
    pool = (DataSource) bean;
    return new DelegatingDataSource(pool) {
      @Override
      public Connection getConnection() throws SQLException {
        var part = current.get();
        return part == null ? pool.getConnection() : proxy(Connection.class, part.new Loan());
      }
    };
  }

  @Override
  protected void doFilter(HttpServletRequest request, HttpServletResponse response, FilterChain chain)
      throws IOException, ServletException {
    var ticket = request.getHeader("Nemcon-Ticket");
    if (ticket == null) {
      chain.doFilter(request, response);
      return;
    }
    var held = new ContentCachingResponseWrapper(response);
    var part = new Part();
    try (var db = pool.getConnection()) {
      db.setAutoCommit(false);
      try {
        part.join(db, ticket);
        current.set(part);
        chain.doFilter(new HttpServletRequestWrapper(request) {
          @Override
          public boolean isAsyncSupported() {
            return false;
          }
        }, held);
        if (part.holder != null) part.refuse("A local transaction was left open.");
        if (part.failure == null && held.getStatus() < 500) part.run(part.last);
      } finally {
        current.remove();
        db.rollback();
      }
    } catch (SQLException | ServletException | RuntimeException error) {
      if (part.status == 500) getServletContext().log("A request with a ticket is rolled back.", error);
      part.fail(NestedExceptionUtils.getMostSpecificCause(error));
    }
    if (part.failure == null) {
      held.copyBodyToResponse();
      return;
    }
    response.reset();
    response.setStatus(part.status);
    response.setHeader("Nemcon-Failure", part.failure);
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  /** A statement in lower case, without its comments, the content of its strings, and the quotes of its names. */
  record Sql(String code) {
    static final Pattern DATA = Pattern.compile(
        "(?is)(--[^\\n]*|/\\*.*?\\*/)|\"([^\"]*)\"|\\be'(?:[^'\\\\]++|\\\\.|'')*+'|'[^']*'|(\\$\\w*\\$).*?\\3");
    static final Pattern UNSUPPORTED = Pattern.compile("(?:^|;) ?(commit|end|abort|rollback(?! to )|set local|notify)\\b"
        + "|\\b(set_config|pg_notify|pg_(?:try_)?advisory_lock\\w*) ?\\(");
    static final Pattern UPDATE = Pattern.compile(
        "\\b(?:update|into) (?:only )?(?:\\w+\\.)?(\\w+).*? set (.*?)(?: from | where | returning | when (?:not )?matched |;|$)");
    // A relative assignment is not to a version column, has an operator or a function, and names its own column.
    static final Pattern RELATIVE = Pattern.compile("\\b(?!(?:\\w*version|\\w*revision|rev|__v)\\b)(\\w+) ?="
        + "(?=[^=]*(?:[-+*/%|&#^]|\\b(?!(?:coalesce|nullif|cast|when|then|else|in|and|or)\\b)\\w+ ?\\())"
        + "[^=]*(?<!excluded\\.|else |as |::)\\b\\1\\b");

    static Sql of(String text) {
      var code = DATA.matcher(text).replaceAll(data -> data.group(1) != null ? " " : data.group(2) != null ? "$2" : "''");
      return new Sql(code.toLowerCase(Locale.ROOT).replaceAll("\\s+", " "));
    }

    boolean overwrites(Set<String> tables) {
      return !tables.isEmpty() && UPDATE.matcher(code).results().anyMatch(set -> !RELATIVE.matcher(set.group(2)).find());
    }

    /** All words of a query, which include its tables. A row that it has locked never makes the guard wait. */
    List<String> read() {
      return code.matches(".*\\b(select\\b.*\\bfrom|table)\\b(?! ?pg_).*") ? List.of(code.split("\\W+")) : List.of();
    }
  }

  private static class Part {
    Connection db;
    Loan holder;
    Savepoint savepoint;
    String last, failure;
    int isolation, status = 500;
    final Set<String> read = new HashSet<>();

    void join(Connection connection, String ticket) throws SQLException {
      db = connection;
      try {
        last = run("SELECT nemcon.join_checked(?)", ticket);
      } catch (SQLException error) {
        db.rollback();
        if ("NC001".equals(error.getSQLState()) && run(KNOWN_TICKET, ticket) == null) status = 400;
        throw error;
      }
      isolation = db.getTransactionIsolation();
    }

    /** Returns the first value of the first row, or null. */
    String run(String sql, String... values) throws SQLException {
      try (var statement = db.prepareStatement(sql)) {
        for (var at = 0; at < values.length; at++) statement.setString(at + 1, values[at]);
        return statement.execute() && statement.getResultSet().next() ? statement.getResultSet().getString(1) : null;
      }
    }

    void fail(Throwable error) {
      var code = error instanceof SQLException sql ? "" + sql.getSQLState() : error.getClass().getSimpleName();
      var reason = code.matches("40001|40P01") ? "CONFLICT" : code.startsWith("NC") ? "TICKET_REFUSED" : "OPERATION_FAILED";
      if (failure == null && code.equals("NC004")) failure = "INVALID_REQUEST " + error.getMessage().split("\n")[0];
      if (failure == null) failure = reason + " The request failed with " + code + ".";
    }

    void refuse(String why) throws SQLException {
      if (failure == null) failure = "INVALID_REQUEST " + why;
      throw new SQLException(why);
    }

    class Loan implements InvocationHandler {
      boolean autoCommit = true, readOnly;

      @Override
      public Object invoke(Object self, Method method, Object[] given) throws Throwable {
        switch (method.getName()) {
          case "equals": return self == given[0];
          case "getAutoCommit": return autoCommit;
          case "setReadOnly": readOnly = (boolean) given[0]; return null;
          case "setAutoCommit": return (autoCommit = (boolean) given[0]) ? end(true) : null;
          case "commit": return end(true);
          case "close": return end(false);
          case "rollback": return given == null ? end(false) : call(db, method, given);
          case "setSavepoint": begin(); break;
          case "setTransactionIsolation":
            if ((int) given[0] != isolation) refuse("Set the isolation level in the pool.");
            return null;
        }
        var result = call(db, method, given);
        if (!(result instanceof Statement)) return result;
        var texts = new ArrayList<Sql>();
        note(given, texts);
        return proxy(method.getReturnType(), (statement, step, arguments) -> {
          if (step.getName().equals("getConnection")) return self;
          if (step.getName().equals("equals")) return statement == arguments[0];
          if (step.getName().matches("execute.*|addBatch")) note(arguments, texts);
          if (!step.getName().startsWith("execute")) return call(result, step, arguments);
          begin();
          var succeeded = false;
          try {
            var overwrites = texts.stream().anyMatch(sql -> sql.overwrites(read));
            var value = overwrites ? guarded((Statement) result, step, arguments) : call(result, step, arguments);
            for (var sql : texts) read.addAll(sql.read());
            succeeded = true;
            return value;
          } finally {
            if (!(result instanceof PreparedStatement)) texts.clear();
            if (autoCommit) end(succeeded);
          }
        });
      }

      void note(Object[] given, List<Sql> texts) throws SQLException {
        if (given == null || !(given[0] instanceof String text)) return;
        var sql = Sql.of(text);
        var found = Sql.UNSUPPORTED.matcher(sql.code());
        if (found.find()) {
          var words = found.group(1) == null ? found.group(2) : found.group(1).toUpperCase(Locale.ROOT);
          refuse(words + " can't be sent under a ticket.");
        }
        if (isolation > Connection.TRANSACTION_READ_COMMITTED && sql.code().matches("(.*;)? ?lock .*"))
          refuse("LOCK TABLE needs the isolation level read committed, since the snapshot is older than the lock.");
        texts.add(sql);
      }

      /** A value that is written back to a locked row may stem from before the write of the lock's holder. */
      Object guarded(Statement statement, Method step, Object[] arguments) throws Throwable {
        var timeout = run("SHOW lock_timeout; SAVEPOINT nemcon_guard; SET LOCAL lock_timeout = 1");
        try {
          var value = call(statement, step, arguments);
          run("SELECT set_config('lock_timeout', ?, true); RELEASE nemcon_guard", timeout);
          return value;
        } catch (SQLException error) {
          if (!("" + error.getSQLState()).matches("55P03|57014")) throw error;
          run("ROLLBACK TO nemcon_guard; RELEASE nemcon_guard");
        }
        // The second run waits for the holder. If it changes no row, a version column has noticed the holder's write.
        if (!step.getName().endsWith("Batch")) {
          var value = call(statement, step, arguments);
          if (statement.getUpdateCount() == 0) return value;
        }
        var conflict = new SQLException("Another transaction was changing this row.", "40001");
        fail(conflict);
        throw conflict;
      }

      void begin() throws SQLException {
        if (holder == this) return;
        if (holder != null) refuse("Two local transactions are open at once, as with REQUIRES_NEW.");
        savepoint = db.setSavepoint();
        holder = this;
        if (readOnly && !autoCommit) run("SET TRANSACTION READ ONLY");
      }

      Object end(boolean commits) throws SQLException {
        if (holder != this) return null;
        holder = null;
        if (!commits) db.rollback(savepoint);
        db.releaseSavepoint(savepoint);
        return null;
      }

      Object call(Object target, Method method, Object[] given) throws Throwable {
        try {
          return method.invoke(target, given);
        } catch (InvocationTargetException thrown) {
          if (thrown.getCause() instanceof SQLException sql && ("" + sql.getSQLState()).matches("40...|25001|2D000")) fail(sql);
          throw thrown.getCause();
        }
      }
    }
  }
}
