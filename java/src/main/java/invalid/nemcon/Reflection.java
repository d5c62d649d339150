package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.util.ClassUtils;
import org.springframework.util.MethodInvoker;

/** The few uses of reflection that the other classes share. */
final class Reflection {
  private Reflection() {}

  static boolean isPresent(String className) {
    return ClassUtils.isPresent(className, Reflection.class.getClassLoader());
  }

  static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  /** Returns a proxy with the target's interfaces. */
  static Object advised(Object target, MethodInterceptor advice) {
    return advised(target, false, advice);
  }

  /** Keeps the bean's class too, by which it may be injected, unless that is final. */
  static Object advisedBean(Object bean, MethodInterceptor advice) {
    return advised(bean, !Modifier.isFinal(bean.getClass().getModifiers()), advice);
  }

  private static Object advised(Object target, boolean keepsClass, MethodInterceptor advice) {
    var factory = new ProxyFactory(target);
    factory.setProxyTargetClass(keepsClass);
    factory.addAdvice(advice);
    return factory.getProxy(target.getClass().getClassLoader());
  }

  /** Calls the method, and throws what the method throws. */
  static Object forward(Object target, Method method, Object[] arguments) throws Throwable {
    try {
      return method.invoke(target, arguments);
    } catch (InvocationTargetException thrown) {
      throw thrown.getCause();
    }
  }

  /** Calls a public method of a library that the application may lack. */
  static Object callByName(Object target, String name, Object... arguments)
      throws ReflectiveOperationException {
    var invoker = new MethodInvoker();
    invoker.setTargetObject(target);
    invoker.setTargetMethod(name);
    invoker.setArguments(arguments);
    invoker.prepare();
    return invoker.invoke();
  }
}
