package invalid.nemcon;

import java.lang.ref.WeakReference;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;

/**
 * What a thread works for.
 *
 * @param context the value of Nemcon-Context for its calls
 * @param part the request's part, or null without a ticket
 * @param readOnlyCall null unless the request is such a call
 * @param origin that of a transaction which begins in this scope
 */
record Scope(String context, Part part, ReadOnlyCall readOnlyCall, Origin origin) {
  static final String CONTEXT_HEADER = "Nemcon-Context";

  /**
   * The context of a request that has a ticket, and has not come through the proxy. The sidecar
   * refuses its calls.
   */
  static final String UNPROXIED = "unproxied";

  static final Scope OUTSIDE = new Scope("none", null);
  static final String REQUEST_ATTRIBUTE = Scope.class.getName();

  private static final boolean HAS_SERVLETS =
      Reflection.isPresent("jakarta.servlet.Filter")
          && Reflection.isPresent("org.springframework.web.context.request.RequestContextHolder");
  private static final ThreadLocal<Scope> CURRENT = new ThreadLocal<>();

  /** The part within whose work a thread was started, or has got its task. */
  private static final ThreadLocal<WeakReference<Part>> STARTER = new InheritableThreadLocal<>();

  Scope(String context, Part part) {
    this(context, part, null, Origin.NONE);
  }

  /**
   * Returns null in a thread that works for no request. Spring gives some other threads the
   * request's attributes.
   */
  static Scope current() {
    var scope = CURRENT.get();
    return scope == null && HAS_SERVLETS ? Inherited.scope() : scope;
  }

  /**
   * Returns the part that this thread's connections join, or null. Only the request's own thread
   * has one.
   */
  static Part joinedPart() {
    var scope = CURRENT.get();
    return scope == null ? null : scope.part;
  }

  /**
   * Returns the open part that this thread may be working for without having joined it, or null. A
   * pool's thread may be working for others by now, so a guess only refuses, and never joins.
   */
  static Part partOfAnotherThread() {
    var scope = current();
    var starter = STARTER.get();
    var part = scope != null ? scope.part : starter == null ? null : starter.get();
    return CURRENT.get() == null && part != null && !part.isClosed() ? part : null;
  }

  /** Returns a task that counts in any thread as if this thread had started that one. */
  static Runnable handOver(Runnable task) {
    var starter = STARTER.get();
    return () -> {
      var outer = STARTER.get();
      STARTER.set(starter);
      try {
        task.run();
      } finally {
        STARTER.set(outer);
      }
    };
  }

  /** Another thread of a request must not touch its response. */
  static Origin ownOrigin() {
    var scope = CURRENT.get();
    return scope == null ? Origin.NONE : scope.origin;
  }

  <T, E extends Throwable> T call(ScopedValue.CallableOp<T, E> work) throws E {
    var outer = CURRENT.get();
    var outerId = part == null ? null : LogContext.setTransaction(part.transaction());
    var outerStarter = STARTER.get();
    CURRENT.set(this);
    STARTER.set(part == null ? null : new WeakReference<>(part));
    try {
      return work.call();
    } finally {
      STARTER.set(outerStarter);
      if (part != null) {
        LogContext.setTransaction(outerId);
      }
      if (outer == null) {
        CURRENT.remove();
      } else {
        CURRENT.set(outer);
      }
    }
  }

  /**
   * For a transaction that begins here. The threads that get the request's attributes, as those of
   * a circuit breaker do, then find this scope.
   */
  <T, E extends Throwable> T callForRequest(ScopedValue.CallableOp<T, E> work) throws E {
    var outer = CURRENT.get();
    if (!HAS_SERVLETS || outer == null || outer != Inherited.scope()) {
      return call(work);
    }
    Inherited.set(this);
    try {
      return call(work);
    } finally {
      Inherited.set(outer);
    }
  }

  void run(Runnable work) {
    call(() -> {
      work.run();
      return null;
    });
  }

  /** This class is loaded only if the application has servlets. */
  private static final class Inherited {
    static void set(Scope scope) {
      if (RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes own) {
        own.getRequest().setAttribute(REQUEST_ATTRIBUTE, scope);
      }
    }

    static Scope scope() {
      if (!(RequestContextHolder.getRequestAttributes()
          instanceof ServletRequestAttributes inherited)) {
        return null;
      }
      try {
        return (Scope) inherited.getRequest().getAttribute(REQUEST_ATTRIBUTE);
      } catch (IllegalStateException recycled) {
        return null;
      }
    }
  }
}
