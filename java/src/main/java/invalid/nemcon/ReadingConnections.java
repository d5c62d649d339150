package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;

/** Stand-ins for connections whose writes would commit alone. They go by a statement's words. */
final class ReadingConnections {
  private static final Pattern READING_VERB =
      Pattern.compile(
          "select|with|table|values|show|explain|set|reset|declare|fetch|close"
              + "|begin|start|commit|rollback|savepoint|release");

  private ReadingConnections() {}

  /** Takes what returns the error for a statement that writes, or null if it may by now. */
  static Connection of(Connection connection, Callable<SQLException> refusal) {
    return (Connection) watch(Connection.class, connection, connection, null, refusal);
  }

  private static Object watch(
      Class<?> type,
      Object target,
      Connection real,
      Object standIn,
      Callable<SQLException> refusal) {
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
              && writes(text, real)
              && refusal.call() instanceof SQLException error) {
            throw error;
          }
          var result = Reflection.forward(target, method, arguments);
          return Statement.class.isAssignableFrom(method.getReturnType())
              ? watch(method.getReturnType(), result, real, self, refusal)
              : result;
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
}
