package invalid.nemcon;

import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.regex.Pattern;

/**
 * A call that has come from within a transaction without a ticket. It may read, and its writes
 * would commit alone.
 */
final class ReadOnlyCall {
  static final String CONTEXT = "readonly";
  static final Failure REFUSAL =
      Failure.of(
          "INVALID_REQUEST",
          "This call is made within a transaction, and has no ticket, so it would commit alone."
              + " Name this service in the caller's NEMCON_SERVICES, send the call to a --call port"
              + " of the caller's sidecar, or give it the context none.");

  private static final Pattern READING_VERB =
      Pattern.compile(
          "select|with|table|values|show|explain|set|reset|declare|fetch|close"
              + "|begin|start|commit|rollback|savepoint|release");

  /** It is null once the request has ended, since the container uses it again. */
  private HttpServletResponse response;

  ReadOnlyCall(HttpServletResponse response) {
    this.response = response;
  }

  synchronized void end() {
    response = null;
  }

  /** Returns a stand-in that refuses a statement which writes by its words. */
  Connection watch(Connection connection) {
    return (Connection) watch(Connection.class, connection, connection, null);
  }

  private Object watch(Class<?> type, Object target, Connection real, Object standIn) {
    return Reflection.proxy(
        type,
        (self, method, arguments) -> {
          var name = method.getName();
          if (name.equals("equals")) {
            return self == arguments[0];
          }
          if (name.equals("getConnection")) {
            return standIn;
          }
          var takesSql = name.startsWith("prepare") || name.startsWith("execute");
          if ((takesSql || name.equals("addBatch"))
              && arguments != null
              && arguments[0] instanceof String text
              && writes(text, real)) {
            throw refuse();
          }
          var result = Reflection.forward(target, method, arguments);
          var returnsStatement = Statement.class.isAssignableFrom(method.getReturnType());
          return returnsStatement ? watch(method.getReturnType(), result, real, self) : result;
        });
  }

  private static boolean writes(String text, Connection connection) throws SQLException {
    var isMySql = connection.getMetaData().getDatabaseProductName().matches("MySQL|MariaDB");
    var sql = isMySql ? Sql.of(text, MySqlLexer.Mode.of("")) : Sql.of(text);
    var statements = isMySql ? List.of(sql.mySql().tokens()) : Lexer.statementsOf(text);
    return !sql.tables().writes().isEmpty()
        || statements.stream()
            .flatMap(tokens -> tokens.stream().filter(Token::canBeName).limit(1))
            .anyMatch(verb -> !READING_VERB.matcher(verb.value()).matches());
  }

  /** Answers at once, since the handler may catch the error, and its response is not held. */
  private synchronized SQLException refuse() throws IOException {
    if (response != null && !response.isCommitted()) {
      Middleware.answer(response, REFUSAL);
      response.setContentLength(0);
      response.flushBuffer();
    }
    return new SQLException(REFUSAL.text());
  }
}
