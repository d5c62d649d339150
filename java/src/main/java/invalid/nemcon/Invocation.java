package invalid.nemcon;

import java.lang.reflect.Method;

/** A call of a method that is kept, so that it can be made later or on another object. */
record Invocation(Method method, Object[] arguments) {
  Invocation withFirstArgument(Object first) {
    var changed = arguments.clone();
    changed[0] = first;
    return new Invocation(method, changed);
  }

  Object runOn(Object target) throws ReflectiveOperationException {
    return method.invoke(target, arguments);
  }
}
