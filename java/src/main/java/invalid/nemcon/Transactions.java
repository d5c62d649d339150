package invalid.nemcon;

import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/**
 * The bean that begins transactions. Work runs in one transaction with the application's database
 * and all named services that it calls. It runs once, unless its options allow more attempts.
 * Within a transaction it becomes a part of that one, and its exception aborts the whole.
 *
 * <p>A method returns after a commit, and after an abort only if the work has asked for that by
 * Spring's {@code setRollbackOnly} or by the status of its response. It throws the work's own
 * exception if that has caused the abort, and otherwise a {@link NemconException}.
 */
public final class Transactions implements DisposableBean {
  /** Bounds what a run that makes fewer calls has to give back. */
  private static final int MOST_TICKETS_AHEAD = 16;

  /** It gives a name to Spring's transaction around a lambda. */
  private static final Method LAMBDA = ReflectionUtils.findMethod(Work.class, "run");

  /** One for each application of this process. */
  static final Set<Transactions> ALL = ConcurrentHashMap.newKeySet();

  interface Work {
    Object run() throws Throwable;
  }

  /**
   * One call.
   *
   * @param site the work's method or class
   * @param type that of its result
   */
  record Task(Object site, TransactOptions options, Type type, Work work) {}

  /** How a run has ended: nemcon's answer, and the work's result or exception. */
  private record Ending(
      Map<String, Object> answer, Object result, Throwable thrown, boolean isQuiet) {
    boolean has(String name, Object value) {
      return value.equals(answer.get(name));
    }
  }

  private final ApplicationBeans application;

  /** The calls of each site's latest run, so that its next begin brings their tickets. */
  private final Map<Object, List<Run.Target>> expected = new ConcurrentHashMap<>();

  Transactions(ApplicationBeans application) {
    this.application = application;
    ALL.add(this);
  }

  /**
   * Runs work without a result.
   *
   * @param options such as the key
   * @param work runs at most as often as the options say
   */
  public void transact(TransactOptions options, Runnable work) {
    runLambda(
        work,
        options,
        void.class,
        () -> {
          work.run();
          return null;
        });
  }

  /**
   * Runs work with a result. Under a key, Jackson stores the result, and a repeat returns it.
   *
   * @param <T> the type of the result
   * @param options such as the key
   * @param type as which a repeat reads the result
   * @param work runs at most as often as the options say
   * @return the result of the run that has committed
   */
  public <T> T transact(TransactOptions options, Class<T> type, Supplier<T> work) {
    return type.cast(runLambda(work, options, type, work::get));
  }

  @Override
  public void destroy() {
    ALL.remove(this);
  }

  /** Whether an application of this process has named one of these addresses as a service. */
  static boolean isNamed(List<URI> addresses) {
    return ALL.stream()
        .map(each -> each.application.settings().services())
        .anyMatch(
            services -> addresses.stream().anyMatch(at -> services.participantAt(at) != null));
  }

  Object run(Task task) throws Throwable {
    var around = Scope.joinedPart();
    if (around != null) {
      return joinPresent(around, task);
    }
    if (TestTransactions.surroundThread()) {
      return TestTransactions.join(task.work());
    }
    var fields = fieldsOf(task.options());
    var deadline = Deadline.after(task.options().timeout().toMillis());
    var ending = runOnce(task, fields, deadline);
    while (ending.answer().get("afterMs") instanceof Number ms && deadline.sleep(ms.longValue())) {
      fields.put("past", ending.answer().get("past"));
      try {
        ending = runOnce(task, fields, deadline);
      } catch (NemconException error) {
        // A begin that the deadline has cut off says less than the run before it.
        if (deadline.leftMs() > 0) {
          throw error;
        }
      }
    }
    return resultOf(ending, task.type());
  }

  Object withinSpring(Method method, Work work) throws Throwable {
    return SpringTransaction.around(application, method, work);
  }

  /** Throws a checked exception that the work has hidden as it is. */
  @SuppressWarnings("unchecked")
  private <E extends Throwable> Object runLambda(
      Object lambda, TransactOptions options, Type type, Work work) throws E {
    try {
      return run(new Task(lambda.getClass(), options, type, () -> withinSpring(LAMBDA, work)));
    } catch (Throwable thrown) {
      throw (E) thrown;
    }
  }

  private static Object joinPresent(Part around, Task task) throws Throwable {
    try {
      if (task.options().key() != null) {
        throw new NemconException(
            "INVALID_REQUEST",
            "Work within a transaction can't have a key of its own. Give the key to the caller who"
                + " begins that transaction.");
      }
      return task.work().run();
    } catch (Throwable thrown) {
      around.setRollbackOnly();
      throw thrown;
    }
  }

  private Map<String, Object> fieldsOf(TransactOptions options) {
    var scope = Scope.current();
    if (scope != null && (scope.part() != null || scope.readOnlyCall() != null)) {
      throw new NemconException(
          "INVALID_REQUEST",
          "This thread works for a transaction that it has not joined, so a new one would commit"
              + " alone. If it may, begin it in Nemcon.outside.");
    }
    if (TransactionSynchronizationManager.isSynchronizationActive()) {
      throw new NemconException(
          "INVALID_REQUEST",
          "A transaction of Spring is open, whose connection would commit alone. Put @Atomic on the"
              + " outermost @Transactional method, or above it.");
    }
    var fields = new HashMap<String, Object>();
    fields.putAll(Map.of("keyAt", options.keyAt(), "protocol", options.protocol()));
    fields.compute("attempts", (_, _) -> options.attempts() == 1 ? null : options.attempts());
    fields.compute(
        "fingerprint", (_, _) -> options.fingerprint().isEmpty() ? null : options.fingerprint());
    fields.compute("key", (_, _) -> options.key());
    if (options.usesDatabase() && application.dataSource() != null) {
      if (application.settings().participant().isEmpty()) {
        throw new NemconException(
            "CONFIG_INVALID",
            "The participant of the database is not known. Set NEMCON_PARTICIPANT or"
                + " nemcon.participant, or usesDatabase = false if the work only calls other"
                + " services.");
      }
      fields.put("participant", application.settings().participant());
    }
    return fields;
  }

  private Ending runOnce(Task task, Map<String, Object> fields, Deadline deadline) {
    var run = new Run(application.settings().server());
    Map<String, Object> opened = Map.of();
    try {
      opened = run.begin(fields, expected.getOrDefault(task.site(), List.of()), deadline);
    } finally {
      // The cause of a failed begin may be a service that this work does not call.
      if (!opened.containsKey("run") && !opened.containsKey("isRepeat")) {
        expected.remove(task.site());
      }
    }
    if (opened.get("transaction") instanceof String id && !id.isEmpty()) {
      Scope.ownOrigin().onBegin().accept(id);
    }
    if (!opened.containsKey("run")) {
      return new Ending(opened, null, null, false);
    }
    var part = new Part(application, (String) opened.get("ticket"), null, run);
    var end = new RunEnding(part, opened);
    Object result = null;
    Throwable thrown = null;
    try {
      result = new Scope(Scope.UNPROXIED, part).callForRequest(() -> work(task, part, end));
    } catch (Throwable error) {
      thrown = error;
      end.note("threw", error.getClass().getName());
    }
    expected.put(task.site(), run.targets().stream().limit(MOST_TICKETS_AHEAD).toList());
    // Such a result tells of the abort itself.
    var isQuiet = part.isQuiet() || Responses.statusOf(result) >= 400;
    var ending = new Ending(end.answer(), result, thrown, isQuiet);
    Nemcon.outside(() -> part.effects().run(outcomeOf(ending)));
    return ending;
  }

  private Object work(Task task, Part part, RunEnding end) throws Throwable {
    try {
      end.note("isUnstarted", true);
      part.joinEarly();
      end.note("isUnstarted", null);
      var result = OpenEntityManagers.renewedFor(task.work());
      var status = Responses.statusOf(result);
      if (part.isRollbackOnly()) {
        end.note("threw", "setRollbackOnly");
      } else if (task.options().key() != null && result != null && status < 500) {
        end.note("value", application.results().write(result, task.type()));
      }
      end.prepare(status);
      return result;
    } finally {
      Nemcon.outside(part::close);
    }
  }

  private static Sidecar.Outcome outcomeOf(Ending ending) {
    if (ending.has("outcome", "unknown")) {
      return Sidecar.Outcome.UNKNOWN;
    }
    var isCommitted = ending.has("outcome", "committed") && !ending.has("isRepeat", true);
    return isCommitted ? Sidecar.Outcome.COMMITTED : Sidecar.Outcome.ABORTED;
  }

  private Object resultOf(Ending ending, Type type) throws Throwable {
    var answer = ending.answer();
    if (ending.has("outcome", "committed")) {
      return ending.has("isRepeat", true)
          ? application.results().read((String) answer.get("value"), type)
          : ending.result();
    }
    if (!ending.has("outcome", "aborted")) {
      throw new NemconException(
              "OUTCOME_UNKNOWN",
              answer.get("detail")
                  + " The transaction may have committed: ask by nemcon tx show "
                  + answer.get("transaction"))
          .of((String) answer.get("transaction"));
    }
    if (ending.thrown() != null && ending.has("isOwn", true)) {
      throw ending.thrown();
    }
    if (ending.isQuiet() && ending.has("isOwn", true)) {
      return ending.result();
    }
    throw new NemconException(
            (String) answer.get("reason"),
            (String) answer.get("detail"),
            ending.has("retryable", true),
            ending.thrown())
        .of((String) answer.get("transaction"));
  }
}
