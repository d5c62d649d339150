package invalid.nemcon;

import java.util.Map;
import org.hibernate.boot.registry.StandardServiceInitiator;
import org.hibernate.boot.registry.StandardServiceRegistryBuilder;
import org.hibernate.resource.transaction.internal.TransactionCoordinatorBuilderInitiator;
import org.hibernate.resource.transaction.spi.IsolationDelegate;
import org.hibernate.resource.transaction.spi.TransactionCoordinator;
import org.hibernate.resource.transaction.spi.TransactionCoordinatorBuilder;
import org.hibernate.service.spi.ServiceContributor;
import org.hibernate.service.spi.ServiceRegistryImplementor;

/**
 * Lets Hibernate's isolated work commit alone, as it does without a ticket. A generator that keeps
 * its ids in a table reserves a block by such work, and then hands the ids out from memory. If an
 * abort undid the reservation, the same block would be reserved again.
 *
 * <p>All isolated work goes through the {@link IsolationDelegate} of a session's {@link
 * TransactionCoordinator}, so this class replaces the service that builds those.
 */
final class HibernateIsolatedWork
    implements StandardServiceInitiator<TransactionCoordinatorBuilder> {
  /** Hibernate finds this class through META-INF/services, for which it has to be public. */
  public static final class Contributor implements ServiceContributor {
    @Override
    public void contribute(StandardServiceRegistryBuilder registry) {
      registry.addInitiator(new HibernateIsolatedWork());
    }
  }

  @Override
  public Class<TransactionCoordinatorBuilder> getServiceInitiated() {
    return TransactionCoordinatorBuilder.class;
  }

  @Override
  public TransactionCoordinatorBuilder initiateService(
      Map<String, Object> settings, ServiceRegistryImplementor registry) {
    var builder =
        TransactionCoordinatorBuilderInitiator.INSTANCE.initiateService(settings, registry);
    // Hibernate knows JTA's coordinator by its class, which a proxy lacks.
    if (builder.isJta()) {
      return builder;
    }
    return adapt(TransactionCoordinatorBuilder.class, builder);
  }

  /** Returns a proxy of the target, whose coordinators and delegates are adapted in turn. */
  private static <T> T adapt(Class<T> type, T target) {
    return Reflection.proxy(
        type,
        (self, method, arguments) -> {
          if (method.getName().equals("equals")) {
            return self == arguments[0];
          }
          var result = Reflection.forward(target, method, arguments);
          if (result instanceof TransactionCoordinator coordinator) {
            return adapt(TransactionCoordinator.class, coordinator);
          }
          return result instanceof IsolationDelegate delegate ? outsideOfPart(delegate) : result;
        });
  }

  private static IsolationDelegate outsideOfPart(IsolationDelegate delegate) {
    return Reflection.proxy(
        IsolationDelegate.class,
        (_, method, arguments) ->
            Scope.OUTSIDE.call(() -> Reflection.forward(delegate, method, arguments)));
  }
}
