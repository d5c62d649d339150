package invalid.nemcon;

import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Spring runs a test that has {@code @Transactional} in a transaction which it rolls back. Work
 * joins that one without nemcon, so that it sees the test's rows, and leaves none.
 */
final class TestTransactions {
  private static final String SPRINGS =
      "org.springframework.test.context.transaction.TestTransaction";
  private static final boolean HAS_TESTS = Reflection.isPresent(SPRINGS);
  private static final ScopedValue<Boolean> JOINED = ScopedValue.newInstance();

  private TestTransactions() {}

  /**
   * It is false within the application's own {@code @Transactional}, so that a test meets the
   * refusal that production would.
   */
  static boolean surroundThread() {
    return HAS_TESTS
        && TransactionSynchronizationManager.isActualTransactionActive()
        && (isJoined() || !SpringTransaction.isDeclared())
        && ask("isActive")
        && ask("isFlaggedForRollback");
  }

  static boolean isJoined() {
    return JOINED.isBound();
  }

  /** The work's calls carry no ticket. */
  static Object join(Transactions.Work work) throws Throwable {
    return ScopedValue.where(JOINED, true).call(() -> Scope.OUTSIDE.call(work::run));
  }

  private static boolean ask(String question) {
    var type = ClassUtils.resolveClassName(SPRINGS, TestTransactions.class.getClassLoader());
    return (boolean) ReflectionUtils.invokeMethod(ClassUtils.getMethod(type, question), null);
  }
}
