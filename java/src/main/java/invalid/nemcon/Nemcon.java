package invalid.nemcon;

import java.util.List;
import java.util.function.Supplier;

/**
 * The calls by which an application takes part in nemcon's transactions. Most applications need
 * none of them.
 *
 * <p>In a request with a ticket, all connections of the bean {@code dataSource} share one database
 * transaction, which is prepared before the response leaves.
 */
public final class Nemcon {
  private Nemcon() {}

  /**
   * Runs work as one transaction, with all named services that it calls. {@link Transactions} has
   * the rules, and {@link Atomic} does the same for a method.
   *
   * @param work runs once
   */
  public static void transact(Runnable work) {
    transact(TransactOptions.DEFAULTS, work);
  }

  /**
   * As {@link Transactions#transact(TransactOptions, Runnable)}.
   *
   * @param options such as the key
   * @param work runs at most as often as the options say
   */
  public static void transact(TransactOptions options, Runnable work) {
    transactions().transact(options, work);
  }

  /**
   * As {@link Transactions#transact(TransactOptions, Class, Supplier)}.
   *
   * @param <T> the type of the result
   * @param options such as the key
   * @param type as which a repeat reads the result
   * @param work runs at most as often as the options say
   * @return the result of the run that has committed
   */
  public static <T> T transact(TransactOptions options, Class<T> type, Supplier<T> work) {
    return transactions().transact(options, type, work);
  }

  private static Transactions transactions() {
    var all = List.copyOf(Transactions.ALL);
    if (all.size() != 1) {
      throw new IllegalStateException(
          "This process has "
              + all.size()
              + " running applications with nemcon. Inject the bean Transactions, or use @Atomic.");
    }
    return all.getFirst();
  }

  /**
   * Aborts the request's transaction, with the work of all services that it has called. The client
   * still gets the handler's response, such as a redirect with a flash message. Without a ticket
   * this does nothing.
   *
   * <pre>{@code
   * if (isSoldOut) {
   *   Nemcon.setRollbackOnly();
   *   return "redirect:/cart";
   * }
   * }</pre>
   */
  public static void setRollbackOnly() {
    var scope = Scope.current();
    if (scope != null && scope.part() != null) {
      scope.part().setRollbackOnly();
    }
  }

  /**
   * Returns the value of the header {@code Nemcon-Context}, for an HTTP client that does not send
   * it by itself.
   *
   * <pre>{@code
   * HttpRequest.newBuilder(stock).header("Nemcon-Context", Nemcon.context())
   * }</pre>
   *
   * @return the context of the request that this thread works for
   * @throws IllegalStateException if the thread works for no request, and is not within {@link
   *     #outside(Runnable)}
   */
  public static String context() {
    var scope = Scope.current();
    if (scope == null) {
      throw new IllegalStateException(
          "This thread works for no request. Read Nemcon.context() in the request's thread, or run"
              + " a job in Nemcon.outside.");
    }
    return scope.context();
  }

  /**
   * Runs work whose calls and new connections commit alone, whatever the decision is. A job that
   * calls services needs this. A local transaction that your code has opened stays in the request's
   * transaction.
   *
   * <pre>{@code
   * Nemcon.outside(() -> stock.post().uri("/recount").retrieve().toBodilessEntity());
   * }</pre>
   *
   * @param work runs at once, in this thread
   */
  public static void outside(Runnable work) {
    outside(() -> {
      work.run();
      return null;
    });
  }

  /**
   * As {@link #outside(Runnable)}, for work with a result.
   *
   * @param <T> the type of the result
   * @param work runs at once, in this thread
   * @return its result
   */
  public static <T> T outside(Supplier<T> work) {
    return Scope.OUTSIDE.call(() -> SpringTransaction.suspendedFor(work));
  }

  /**
   * {@return the id of the transaction that this thread works for, or null} SLF4J's MDC has it too,
   * under the key {@code nemcon.transaction}.
   */
  public static String transactionId() {
    var scope = Scope.current();
    return scope == null || scope.part() == null ? null : scope.part().transaction();
  }
}
