package invalid.nemcon;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a method of a bean as one transaction, with all services that it calls. It takes the place
 * of {@code @Transactional}, and behaves as that does, except that any exception aborts it. On a
 * class it counts for each method that the class or a subclass declares, unless that has its own.
 *
 * <pre>
 * &#64;Atomic(key = "'order ' + #id")
 * public void place(String id) {
 *   orders.save(new Order(id));
 *   stock.reserve(id);
 * }
 * </pre>
 *
 * @see Transactions
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.METHOD, ElementType.TYPE})
public @interface Atomic {
  /**
   * {@return an expression of SpEL over the method's parameters, whose value is the idempotency
   * key}
   */
  String key() default "";

  /**
   * {@return an expression of SpEL, whose text describes the request that the key stands for} A
   * repeat with another text, or by another method, fails with the reason KEY_REUSED.
   */
  String fingerprint() default "";

  /** {@return the participant that stores the key, if that is not the application's own} */
  String keyAt() default "";

  /**
   * {@return how often the method may run, after a conflict or a restart of nemcon} More than once
   * promises that it can be repeated with the same arguments.
   */
  int attempts() default 1;

  /** {@return the time for all runs together} */
  long timeoutMs() default TransactOptions.TIMEOUT_MS;

  /** {@return the commit protocol, if that is not the coordinator's default} */
  String protocol() default "";

  /** {@return false if the method only calls other services} */
  boolean usesDatabase() default true;
}
