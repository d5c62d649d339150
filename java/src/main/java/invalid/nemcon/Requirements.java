package invalid.nemcon;

import java.util.Arrays;
import java.util.Map;
import org.springframework.boot.SpringBootVersion;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Keeps an application from starting if its libraries lack a hook on which the starter relies. All
 * versions of Spring Boot run this class, so it uses nothing that the old ones lack.
 */
final class Requirements implements ApplicationContextInitializer<ConfigurableApplicationContext> {
  /** Spring Boot 3.5 is the first line whose every release reads the classes of Java 25. */
  private static final String OLD_BOOT = "([012]\\.\\d+|3\\.[0-4])\\..*";

  /** A class that shows a library, and the methods that the starter needs of that library. */
  private static final Map<String, String> HOOKS =
      Map.of(
          "org.springframework.jdbc.core.JdbcTemplate",
          """
          org.springframework.transaction.support.AbstractPlatformTransactionManager#prepareSynchronization
          org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource#determineTargetDataSource
          """,
          "org.hibernate.SessionFactory",
          """
          org.hibernate.engine.spi.PersistenceContext#getEntityHoldersByKey
          org.hibernate.engine.spi.PersistenceContext#addUninitializedDetachedCollection
          org.hibernate.engine.spi.PersistenceContext#reassociateIfUninitializedProxy
          org.hibernate.engine.spi.SessionFactoryImplementor#getCurrentTenantIdentifierResolver
          org.hibernate.resource.transaction.spi.TransactionCoordinator#createIsolationDelegate
          org.hibernate.resource.transaction.internal.TransactionCoordinatorBuilderInitiator#initiateService
          """,
          "feign.Client",
          "feign.Capability#enrich",
          "io.grpc.ManagedChannelBuilder",
          """
          io.grpc.ConfiguratorRegistry#getDefaultRegistry
          io.grpc.InternalManagedChannelBuilder#interceptWithTarget
          """);

  @Override
  public void initialize(ConfigurableApplicationContext context) {
    var version = SpringBootVersion.getVersion();
    if (version != null && version.matches(OLD_BOOT)) {
      throw new IllegalStateException(
          "nemcon needs Spring Boot 3.5 or newer, and this application has " + version + ".");
    }
    if (!Reflection.isPresent("org.springframework.jdbc.core.JdbcTemplate")) {
      throw new IllegalStateException(
          "nemcon needs the library org.springframework:spring-jdbc, also in an application without"
              + " a database. Add it to the dependencies.");
    }
    HOOKS.forEach((library, hooks) -> {
      if (Reflection.isPresent(library)) {
        hooks.lines().forEach(Requirements::require);
      }
    });
    UnseenCalls.install();
  }

  private static void require(String hook) {
    var names = hook.split("#");
    if (!Reflection.isPresent(names[0]) || !hasMethod(names[0], names[1])) {
      throw new IllegalStateException(
          "nemcon relies on "
              + hook
              + ", which this version of that library lacks. Use a version that the starter's"
              + " README names.");
    }
  }

  private static boolean hasMethod(String className, String name) {
    var type = ClassUtils.resolveClassName(className, Requirements.class.getClassLoader());
    return Arrays.stream(ReflectionUtils.getAllDeclaredMethods(type))
        .anyMatch(method -> method.getName().equals(name));
  }
}
