package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/**
 * A statement of a loan. It refuses what can't wait for the decision, and guards against lost
 * updates.
 */
final class LoanedStatement implements InvocationHandler {
  private final Part part;
  private final Postgres database;
  private final LoanedConnection loan;
  private final Connection connection;
  private final Statement statement;

  /** The texts that its next execution sends. */
  private final List<Sql> texts = new ArrayList<>();

  /** All calls on it, if it belongs to the store of sessions, or else null. */
  private final List<Invocation> recorded;

  LoanedStatement(
      Part part,
      Postgres database,
      LoanedConnection loan,
      Connection connection,
      Invocation creation)
      throws Throwable {
    this.part = part;
    this.database = database;
    this.loan = loan;
    this.connection = connection;
    var arguments = creation.arguments();
    addText(arguments);
    if (creation.method().getName().equals("prepareStatement")) {
      arguments[0] = part.source().withFreshPlan((String) arguments[0]);
    }
    statement = (Statement) part.forward(database.connection(), creation.method(), arguments);
    recorded = part.sessions().stored().noteStatement(creation);
  }

  @Override
  public Object invoke(Object self, Method method, Object[] arguments) throws Throwable {
    var name = method.getName();
    if (name.equals("getConnection")) {
      return connection;
    }
    if (name.equals("equals")) {
      return self == arguments[0];
    }
    var executes = name.startsWith("execute");
    if (executes || name.equals("addBatch")) {
      addText(arguments);
    }
    try {
      // The driver stores a large object when it is bound, and a local rollback has to undo that.
      if ((name.equals("setBlob") || name.equals("setClob")) && !loan.autoCommits()) {
        loan.begin();
      }
      var result =
          executes ? execute(method, arguments) : part.forward(statement, method, arguments);
      if (recorded != null) {
        recorded.add(new Invocation(method, arguments));
      }
      return result;
    } catch (SQLException error) {
      throw part.failIfFatal(error);
    }
  }

  private void addText(Object[] arguments) throws SQLException {
    if (arguments == null || !(arguments[0] instanceof String text)) {
      return;
    }
    var sql = Sql.of(text);
    part.check(sql);
    texts.add(sql);
  }

  private Object execute(Method method, Object[] arguments) throws Throwable {
    loan.begin();
    var hasSucceeded = false;
    try {
      if (texts.stream().anyMatch(Sql::setsLockTimeout)) {
        loan.saveLockTimeout();
      }
      Postgres.Execution execution = () -> part.forward(statement, method, arguments);
      var result =
          texts.stream().anyMatch(part::needsGuard)
              ? executeGuarded(execution, method)
              : database.execute(execution);
      for (var sql : texts) {
        part.noteRun(sql);
        sql.savepointsSet().forEach(loan::noteSavepoint);
        sql.savepointsRolledBackTo().forEach(loan::noteRollbackTo);
      }
      hasSucceeded = true;
      return result;
    } finally {
      if (!(statement instanceof PreparedStatement)) {
        texts.clear();
      }
      if (loan.autoCommits()) {
        loan.end(hasSucceeded);
      }
    }
  }

  /**
   * A value that is written back to a locked row may stem from before the write of the lock's
   * holder.
   */
  private Object executeGuarded(Postgres.Execution execution, Method method) throws Throwable {
    var result = database.runWithoutWaiting(execution);
    if (result != Postgres.WOULD_WAIT) {
      return result;
    }
    // The second run waits for the holder. If it changes no row, a version column has noticed the
    // holder's write.
    // The driver has forgotten a batch, which therefore has no second run.
    if (!method.getName().endsWith("Batch")) {
      result = database.execute(execution);
      if (statement.getUpdateCount() == 0) {
        return result;
      }
    }
    throw new SQLException("Another transaction was changing this row.", "40001");
  }
}
