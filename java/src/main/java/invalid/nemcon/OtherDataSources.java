package invalid.nemcon;

import java.lang.reflect.Modifier;
import java.sql.Connection;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;

/** Refuses a transaction's writes through the data sources that do not join. */
final class OtherDataSources {
  private OtherDataSources() {}

  /** Returns a stand-in of the same class, if that can be extended. */
  static Object watch(DataSource source, String name) {
    var factory = new ProxyFactory(source);
    factory.setProxyTargetClass(!Modifier.isFinal(source.getClass().getModifiers()));
    factory.addAdvice(
        (MethodInterceptor)
            call -> {
              var result = call.proceed();
              return result instanceof Connection lent ? watch(source, name, lent) : result;
            });
    return factory.getProxy(source.getClass().getClassLoader());
  }

  private static Connection watch(DataSource source, String name, Connection connection) {
    var part = Scope.joinedPart();
    if (part == null) {
      return JoiningDataSource.watchedIfReadOnly(connection);
    }
    if (part.isOpening() || JoiningDataSource.wraps(source, JoiningDataSource.class)) {
      return connection;
    }
    var why =
        "A write to the data source %s would commit alone. Put it into a listener or"
            + " Nemcon.outside, or name that bean in nemcon.independent-data-sources.";
    return ReadingConnections.of(
        connection, () -> Scope.joinedPart() == part ? part.refuse(why.formatted(name)) : null);
  }
}
