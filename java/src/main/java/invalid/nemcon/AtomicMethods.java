package invalid.nemcon;

import java.io.Serial;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.Advisor;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.autoproxy.AbstractBeanFactoryAwareAdvisingPostProcessor;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.StaticMethodMatcherPointcut;
import org.springframework.context.expression.MethodBasedEvaluationContext;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.expression.spel.ExpressionState;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.OpPlus;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Runs the methods that have {@link Atomic} as transactions. One begins where
 * {@code @Transactional} would begin: within security and retries. A second advice stands directly
 * around the method, so that no aspect can hide its exception.
 */
final class AtomicMethods extends AbstractBeanFactoryAwareAdvisingPostProcessor {
  @Serial private static final long serialVersionUID = 1;

  private final transient Supplier<Transactions> transactions;
  private final transient Advisor beginning;
  private final transient Map<String, SpelExpression> keys = new ConcurrentHashMap<>();

  AtomicMethods(Supplier<Transactions> transactions) {
    this.transactions = transactions;
    var annotated =
        new StaticMethodMatcherPointcut() {
          @Override
          public boolean matches(Method method, Class<?> type) {
            return annotationOf(method, type) != null;
          }
        };
    annotated.setClassFilter(type -> AnnotationUtils.isCandidateClass(type, Atomic.class));
    beginning = new DefaultPointcutAdvisor(annotated, (MethodInterceptor) this::intercept);
    MethodInterceptor innermost =
        call -> transactions.get().withinSpring(call.getMethod(), call::proceed);
    advisor = new DefaultPointcutAdvisor(annotated, innermost);
    setProxyTargetClass(true);
    // Listeners and schedules have to get the proxy, and @Async has to stand before it.
    setOrder(LOWEST_PRECEDENCE - 1);
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    var type = AopUtils.getTargetClass(bean);
    if (isEligible(type)) {
      ReflectionUtils.doWithMethods(
          type, AtomicMethods::check, method -> annotationOf(method, type) != null);
    }
    var result = super.postProcessAfterInitialization(bean, name);
    if (result instanceof Advised advised
        && advised.indexOf(advisor) >= 0
        && advised.indexOf(beginning) < 0) {
      var outer =
          Arrays.stream(advised.getAdvisors())
              .takeWhile(
                  each -> each != advisor && !(each.getAdvice() instanceof TransactionInterceptor));
      advised.addAdvisor((int) outer.count(), beginning);
    }
    return result;
  }

  /** Looks where Spring looks for {@code @Transactional}, and returns null if there is none. */
  private static Atomic annotationOf(Method called, Class<?> type) {
    var method = AopUtils.getMostSpecificMethod(called, type);
    var followsClass =
        (method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC)) == 0
            && ClassUtils.isUserLevelMethod(method)
            && !ReflectionUtils.isObjectMethod(method);
    Stream<AnnotatedElement> places =
        followsClass
            ? Stream.of(method, method.getDeclaringClass(), called, called.getDeclaringClass())
            : Stream.of(method);
    return places
        .distinct()
        .map(place -> AnnotatedElementUtils.findMergedAnnotation(place, Atomic.class))
        .filter(Objects::nonNull)
        .findFirst()
        .orElse(null);
  }

  private static void check(Method method) {
    if ((method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL)) != 0) {
      throw new IllegalStateException(
          "@Atomic has no effect on " + method + ". It must not be private, static or final.");
    }
    var result = method.getReturnType();
    if (Future.class.isAssignableFrom(result)
        || ReactiveAdapterRegistry.getSharedInstance().getAdapter(result) != null) {
      throw new IllegalStateException(
          "@Atomic would commit before the result of "
              + method
              + " is there. Return the value itself.");
    }
  }

  private Object intercept(MethodInvocation call) throws Throwable {
    var method = AopUtils.getMostSpecificMethod(call.getMethod(), call.getThis().getClass());
    var atomic = annotationOf(call.getMethod(), call.getThis().getClass());
    var options =
        new TransactOptions(
            atomic.key().isEmpty() ? null : textOf(atomic.key(), method, call),
            atomic.keyAt(),
            Duration.ofMillis(atomic.timeoutMs()),
            atomic.protocol(),
            atomic.usesDatabase(),
            atomic.attempts(),
            fingerprintOf(atomic, method, call));
    // Without a copy, a rerun would skip the advice within, such as @Transactional.
    Transactions.Work work = () -> ((ProxyMethodInvocation) call).invocableClone().proceed();
    return transactions
        .get()
        .run(new Transactions.Task(method, options, method.getGenericReturnType(), work));
  }

  /** Two methods that use one id as their key must not be taken for repeats of each other. */
  private String fingerprintOf(Atomic atomic, Method method, MethodInvocation call) {
    var types = Arrays.stream(method.getParameterTypes()).map(Class::getSimpleName).toList();
    var name =
        AopUtils.getTargetClass(call.getThis()).getSimpleName() + "." + method.getName() + types;
    if (atomic.fingerprint().isEmpty()) {
      return atomic.key().isEmpty() ? "" : name;
    }
    return name + " " + textOf(atomic.fingerprint(), method, call);
  }

  private String textOf(String text, Method method, MethodInvocation call) {
    var context =
        new MethodBasedEvaluationContext(
            call.getThis(), method, call.getArguments(), new DefaultParameterNameDiscoverer()) {
          // Such a key would be the same for different calls, of which only the first would run.
          @Override
          public Object lookupVariable(String name) {
            var value = super.lookupVariable(name);
            if (value == null) {
              throw badKey(text, "#" + name + " is null, or no parameter");
            }
            return value;
          }
        };
    var expression = keys.computeIfAbsent(text, new SpelExpressionParser()::parseRaw);
    if (hasNull(expression.getAST(), new ExpressionState(context))) {
      throw badKey(text, "a part of it is null");
    }
    return expression.getValue(context, String.class);
  }

  private static boolean hasNull(SpelNode node, ExpressionState state) {
    return node instanceof OpPlus
        ? IntStream.range(0, node.getChildCount()).anyMatch(at -> hasNull(node.getChild(at), state))
        : node.getValue(state) == null;
  }

  private static NemconException badKey(String text, String why) {
    return new NemconException("INVALID_REQUEST", "The key " + text + " is refused: " + why + ".");
  }
}
