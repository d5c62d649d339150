package invalid.nemcon;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.reactive.ClientHttpConnector;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;
import reactor.core.publisher.Mono;

/**
 * Keeps a ticket from following a redirect. Spring Boot's clients follow one below all
 * interceptors, and keep the headers. So each of their factories gets a twin that follows none, for
 * the calls with a ticket.
 */
final class Redirects {
  private static final String PACKAGE = "org.springframework.boot.http.client.";

  private Redirects() {}

  /** Returns the bean, or a stand-in if it is one of Spring Boot's builders of such factories. */
  static Object adapt(Object bean) {
    var blocking = typeOf(bean, PACKAGE + "ClientHttpRequestFactoryBuilder");
    if (blocking != null) {
      return withTwins(blocking, bean, Redirects::factoryOf);
    }
    var reactive = typeOf(bean, PACKAGE + "reactive.ClientHttpConnectorBuilder");
    return reactive == null
        ? bean
        : withTwins(reactive, bean, (usual, twin) -> Reactive.connectorOf(usual, twin));
  }

  private static Class<?> typeOf(Object bean, String name) {
    return ClassUtils.getAllInterfacesAsSet(bean).stream()
        .filter(type -> type.getName().equals(name))
        .findFirst()
        .orElse(null);
  }

  private static Object withTwins(
      Class<?> type, Object builder, BiFunction<Object, Supplier<Object>, Object> choice) {
    return Reflection.proxy(
        type,
        (self, method, arguments) -> {
          if (method.isDefault()) {
            return InvocationHandler.invokeDefault(self, method, arguments);
          }
          var result = Reflection.forward(builder, method, arguments);
          return method.getName().equals("build")
              ? choice.apply(
                  result, SingletonSupplier.of(() -> twinOf(builder, method, arguments[0])))
              : result;
        });
  }

  /** The settings have different classes in Spring Boot 3 and 4. */
  private static Object twinOf(Object builder, Method build, Object given) {
    try {
      var type = build.getParameterTypes()[0];
      var settings = given != null ? given : type.getMethod("defaults").invoke(null);
      var redirects = type.getMethod("redirects").getReturnType();
      var none = redirects.getField("DONT_FOLLOW").get(null);
      return build.invoke(
          builder, type.getMethod("withRedirects", redirects).invoke(settings, none));
    } catch (ReflectiveOperationException error) {
      throw new IllegalStateException("nemcon can't turn this client's redirects off.", error);
    }
  }

  private static ClientHttpRequestFactory factoryOf(Object usual, Supplier<Object> twin) {
    return (address, method) ->
        ((ClientHttpRequestFactory) (Call.isSendingTicket() ? twin.get() : usual))
            .createRequest(address, method);
  }

  /** This class is loaded only if the application has a WebClient. */
  private static final class Reactive {
    static ClientHttpConnector connectorOf(Object usual, Supplier<Object> twin) {
      return (method, address, write) ->
          Mono.deferContextual(context ->
              ((ClientHttpConnector) (context.hasKey(Call.class) ? twin.get() : usual))
                  .connect(method, address, write));
    }
  }
}
