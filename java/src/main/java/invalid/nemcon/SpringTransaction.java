package invalid.nemcon;

import java.lang.reflect.Method;
import java.util.function.Supplier;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.interceptor.DefaultTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.support.AbstractTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/**
 * The transaction of Spring around a transaction's work, in which JPA flushes and listeners are
 * registered, as under {@code @Transactional}.
 */
final class SpringTransaction extends TransactionAspectSupport {
  @SuppressWarnings("serial")
  private static final TransactionAttribute ABORTS_AFTER_ANY_EXCEPTION =
      new DefaultTransactionAttribute() {
        @Override
        public boolean rollbackOn(Throwable thrown) {
          return true;
        }
      };

  /** The one that this thread has opened, unless it is within {@link #suspendedFor}. */
  private static final ThreadLocal<SpringTransaction> OPEN = new ThreadLocal<>();

  private final PlatformTransactionManager manager;

  private SpringTransaction(PlatformTransactionManager manager) {
    this.manager = manager;
    setTransactionManager(manager);
    setTransactionAttributeSource((_, _) -> ABORTS_AFTER_ANY_EXCEPTION);
  }

  /** Opens one, unless Spring has one open. Any exception aborts the part. */
  static Object around(ApplicationBeans application, Method method, Transactions.Work work)
      throws Throwable {
    var part = Scope.joinedPart();
    if (part == null && TestTransactions.isJoined()) {
      return new SpringTransaction(application.transactionManager())
          .invokeWithinTransaction(method, method.getDeclaringClass(), work::run);
    }
    try {
      var needsOne =
          part.hasDatabase() && !TransactionSynchronizationManager.isActualTransactionActive();
      var manager = needsOne ? application.transactionManager() : null;
      return manager == null
          ? watch(part, work)
          : new SpringTransaction(manager).run(method, () -> unlessFailed(part, watch(part, work)));
    } catch (Throwable thrown) {
      part.setRollbackOnly();
      throw thrown;
    }
  }

  /** Whether the thread is within a method that has {@code @Transactional}. */
  static boolean isDeclared() {
    return currentTransactionInfo() != null;
  }

  static boolean isOpen() {
    return OPEN.get() != null;
  }

  /** Statements would otherwise find its connection, which belongs to the part. */
  static <T> T suspendedFor(Supplier<T> work) {
    var open = OPEN.get();
    if (open == null) {
      return work.get();
    }
    var without = new TransactionTemplate(open.manager);
    without.setPropagationBehavior(TransactionDefinition.PROPAGATION_NOT_SUPPORTED);
    OPEN.remove();
    try {
      return without.execute(_ -> work.get());
    } finally {
      OPEN.set(open);
    }
  }

  private Object run(Method method, Transactions.Work work) throws Throwable {
    OPEN.set(this);
    try {
      return invokeWithinTransaction(method, method.getDeclaringClass(), work::run);
    } finally {
      OPEN.remove();
    }
  }

  /** The local commit of a failed part would throw, which its caller took for the work's error. */
  private static Object unlessFailed(Part part, Object result) {
    if (part.failure() != null) {
      currentTransactionStatus().setRollbackOnly();
    }
    return result;
  }

  private static Object watch(Part part, Transactions.Work work) throws Throwable {
    var result = work.run();
    var info = currentTransactionInfo();
    if (info != null
        && info.getTransactionStatus() instanceof AbstractTransactionStatus status
        && status.isLocalRollbackOnly()) {
      part.rollBackQuietly();
    }
    return result;
  }
}
