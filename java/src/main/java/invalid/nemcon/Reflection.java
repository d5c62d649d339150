package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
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
