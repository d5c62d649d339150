package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.util.ClassUtils;

/**
 * Lets the locks of Spring Integration's registries last until the decision. Their next holder
 * would otherwise read the rows from before the transaction.
 */
final class Locks implements BeanPostProcessor {
  static final String REGISTRY = "org.springframework.integration.support.locks.LockRegistry";

  /** After this wait for a further lock, a part that keeps one takes itself to be in a deadlock. */
  private static final Duration DEADLOCK_AFTER = Duration.ofSeconds(5);

  /** The locks that one part has released. Only the thread that holds a lock can give it back. */
  static final class Kept {
    private final Queue<Lock> locks = new ArrayDeque<>();
    private final Part part;
    private boolean isForbidden;

    Kept(Part part) {
      this.part = part;
    }

    /** For a part whose thread can't wait for the decision. */
    void forbid() {
      isForbidden = true;
    }

    void releaseAll() {
      while (!locks.isEmpty()) {
        part.effects().runLoggingErrors(this::releaseNext);
      }
    }

    private void releaseNext() {
      if (!locks.isEmpty()) {
        locks.remove().unlock();
      }
    }

    private Object intercept(Lock lock, MethodInvocation call) throws Throwable {
      var name = call.getMethod().getName();
      if (isForbidden && name.equals("unlock")) {
        return outside(call);
      }
      if (isForbidden) {
        throw part.refuseUnchecked(
            "A lock of a LockRegistry has to last until the decision, for which a request's thread"
                + " can wait only on Tomcat with HTTP/1.1. Use these, or lock a row.");
      }
      if (name.equals("unlock")) {
        locks.add(lock);
        part.effects().addOwn("The release of a lock", _ -> releaseNext());
        return null;
      }
      if (name.equals("tryLock") || locks.isEmpty()) {
        return outside(call);
      }
      // Code that takes its locks one at a time has no order among them.
      if (!Scope.OUTSIDE.call(() -> tryLock(lock, call.getArguments()))) {
        var why = "Another transaction keeps a lock, and may be waiting for one of this request.";
        part.fail(Failure.of("CONFLICT", why));
        throw new NemconException("CONFLICT", why, true, null);
      }
      return null;
    }

    /** Takes the arguments of a wait without end, which may be a DistributedLock's time to live. */
    private static boolean tryLock(Lock lock, Object[] given) throws Throwable {
      if (given.length == 0) {
        return lock.tryLock(DEADLOCK_AFTER.toMillis(), TimeUnit.MILLISECONDS);
      }
      var method = lock.getClass().getMethod("tryLock", Duration.class, Duration.class);
      var declared = ClassUtils.getInterfaceMethodIfPossible(method, lock.getClass());
      return (boolean) Reflection.forward(lock, declared, new Object[] {DEADLOCK_AFTER, given[0]});
    }
  }

  private final Class<?> registry =
      ClassUtils.resolveClassName(REGISTRY, Locks.class.getClassLoader());

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!registry.isInstance(bean)) {
      return bean;
    }
    // The bean's own executeLocked would obtain its lock past the proxy.
    var withDefaults =
        Reflection.proxy(
            registry,
            (self, method, arguments) ->
                method.isDefault()
                    ? InvocationHandler.invokeDefault(self, method, arguments)
                    : watched(Reflection.forward(bean, method, arguments)));
    return Reflection.advisedBean(
        bean,
        call ->
            call.getMethod().isDefault() && call.getMethod().getDeclaringClass() == registry
                ? Reflection.forward(withDefaults, call.getMethod(), call.getArguments())
                : watched(
                    call.getMethod().getName().equals("renewLock")
                        ? outside(call)
                        : call.proceed()));
  }

  private static Object watched(Object result) {
    if (!(result instanceof Lock lock)) {
      return result;
    }
    return Reflection.advised(
        lock,
        call -> {
          var part = Scope.joinedPart();
          var changesLock = call.getMethod().getName().matches("lock.*|tryLock|unlock");
          return part != null && !part.isClosed() && changesLock
              ? part.effects().locks().intercept(lock, call)
              : call.proceed();
        });
  }

  /** A lock that is a row of the joined database has to commit at once, so that others see it. */
  private static Object outside(MethodInvocation call) throws Throwable {
    return Scope.joinedPart() == null ? call.proceed() : Scope.OUTSIDE.call(call::proceed);
  }
}
