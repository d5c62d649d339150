package invalid.nemcon;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.i18n.LocaleContextHolder;
import org.springframework.context.i18n.SimpleTimeZoneAwareLocaleContext;
import org.springframework.security.concurrent.DelegatingSecurityContextRunnable;
import org.springframework.security.core.context.SecurityContextHolder;

/**
 * A request's work after the decision. It runs in the order in which its local transactions have
 * ended.
 */
final class Effects {
  private static final Log LOG = LogFactory.getLog(Effects.class);
  private static final boolean HAS_SECURITY =
      Reflection.isPresent(
          "org.springframework.security.concurrent.DelegatingSecurityContextRunnable");

  private final Part part;
  private final ApplicationBeans application;
  private final Map<ThreadLocal<Object>, Object> beforeRequest;
  private final List<Runnable> works = new ArrayList<>();
  private final Caches.Changes cacheChanges;
  private final Locks.Kept locks;
  private Sidecar.Outcome outcome;

  Effects(Part part, ApplicationBeans application) {
    this.part = part;
    this.application = application;
    cacheChanges = new Caches.Changes(part);
    locks = new Locks.Kept(part);
    beforeRequest = application.threadLocals().values();
  }

  /**
   * Keeps the synchronizations of a local transaction that has ended, with the thread's locale,
   * user, tenant and context for logs.
   */
  void add(HeldSynchronizations held) {
    requireServer("A transaction's listener or synchronization");
    var source = application.dataSource();
    var route = part.route();
    var tenants = application.tenants();
    BooleanSupplier hasTenant =
        () -> (route == null || source.routesTo(route)) && tenants.equals(application.tenants());
    var work = withLocale(() -> source.runAfterDecision(hasTenant, () -> held.complete(outcome)));
    work = application.threadLocals().carry(beforeRequest, work);
    work = LogContext.carry(work);
    if (HAS_SECURITY) {
      work = Security.withUser(work);
    }
    for (var decorator : application.taskDecorators()) {
      work = decorator.decorate(work);
    }
    works.add(work);
  }

  /** For the starter's own work, which needs none of the request's context. */
  void addOwn(String what, Consumer<Sidecar.Outcome> work) {
    requireServer(what);
    works.add(() -> work.accept(outcome));
  }

  Caches.Changes cacheChanges() {
    return cacheChanges;
  }

  Locks.Kept locks() {
    return locks;
  }

  private void requireServer(String what) {
    if (!application.settings().server().isKnown()) {
      part.fail(
          Failure.of(
              "INVALID_REQUEST",
              what
                  + " has to wait for the decision, which needs the address of nemcon. Set"
                  + " NEMCON_URL or nemcon.url."));
    }
  }

  boolean isEmpty() {
    return works.isEmpty();
  }

  /**
   * Tells the sidecar of the work, before the response leaves. Returns what waits for the decision
   * and runs it. Without a ticket the work precedes the response, so the proxy's client waits for
   * it.
   */
  Runnable announce(Sidecar sidecar, String context) {
    var pending = sidecar.delayStop();
    var answer = sidecar.delayAnswer(context);
    return () -> {
      try (pending;
          answer) {
        if (answer != null) {
          answer.releaseIfDiscarded();
        }
        run(part.isPrepared() ? sidecar.awaitOutcome(part.transaction()) : Sidecar.Outcome.ABORTED);
      }
    };
  }

  void run(Sidecar.Outcome decided) {
    outcome = decided;
    if (outcome == Sidecar.Outcome.UNKNOWN && !works.isEmpty()) {
      LOG.error(
          "The outcome of "
              + part.transaction()
              + " is not known, so its synchronizations get STATUS_UNKNOWN.");
    }
    works.forEach(this::runLoggingErrors);
  }

  void runLoggingErrors(Runnable work) {
    try {
      work.run();
    } catch (RuntimeException | Error error) {
      LOG.error("Work after the decision of " + part.transaction() + " has failed.", error);
    }
  }

  private static Runnable withLocale(Runnable work) {
    var locale =
        new SimpleTimeZoneAwareLocaleContext(
            LocaleContextHolder.getLocale(), LocaleContextHolder.getTimeZone());
    return () -> {
      var outer = LocaleContextHolder.getLocaleContext();
      LocaleContextHolder.setLocaleContext(locale);
      try {
        work.run();
      } finally {
        LocaleContextHolder.setLocaleContext(outer);
      }
    };
  }

  /** This class is loaded only if the application has Spring Security. */
  private static final class Security {
    static Runnable withUser(Runnable work) {
      // The request may still put another user into its own context.
      var context = SecurityContextHolder.createEmptyContext();
      context.setAuthentication(SecurityContextHolder.getContext().getAuthentication());
      return new DelegatingSecurityContextRunnable(work, context);
    }
  }
}
