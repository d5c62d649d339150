package invalid.nemcon;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import java.util.stream.Gatherers;

/**
 * Stand-ins for connections whose writes would commit alone. They go by a statement's words, and
 * ask the database which of its functions may write.
 */
final class ReadingConnections {
  private static final Pattern READING_VERB =
      Pattern.compile(
          "select|with|table|values|show|explain|set|reset|declare|fetch|close"
              + "|begin|start|commit|rollback|savepoint|release");

  private static final String POSTGRES_FUNCTIONS =
      "SELECT lower(proname) FROM pg_proc"
          + " WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'";
  private static final String MYSQL_FUNCTIONS =
      "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'";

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
    var product = connection.getMetaData().getDatabaseProductName();
    var isMySql = product.matches("MySQL|MariaDB");
    var sql = isMySql ? Sql.of(text, MySqlLexer.Mode.of("")) : Sql.of(text);
    var statements = isMySql ? List.of(sql.mySql().tokens()) : Lexer.statementsOf(text);
    return !sql.tables().writes().isEmpty()
        || statements.stream()
            .flatMap(tokens -> tokens.stream().filter(Token::canBeName).limit(1))
            .anyMatch(verb -> !READING_VERB.matcher(verb.value()).matches())
        || (isMySql && callsOneOf(MYSQL_FUNCTIONS, statements, connection))
        || (product.equals("PostgreSQL") && callsOneOf(POSTGRES_FUNCTIONS, statements, connection));
  }

  private static boolean callsOneOf(
      String functionsSql, List<List<Token>> statements, Connection connection)
      throws SQLException {
    var called =
        statements.stream()
            .flatMap(tokens -> tokens.stream().gather(Gatherers.windowSliding(2)))
            .filter(pair -> pair.getFirst().canBeName() && pair.getLast().isSymbol("("))
            .map(pair -> pair.getFirst().value())
            .toList();
    if (called.isEmpty()) {
      return false;
    }
    try (var query = connection.createStatement();
        var functions = query.executeQuery(functionsSql)) {
      while (functions.next()) {
        if (called.contains(functions.getString(1))) {
          return true;
        }
      }
      return false;
    }
  }
}
