package invalid.nemcon;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.hibernate.Hibernate;
import org.hibernate.boot.Metadata;
import org.hibernate.boot.spi.BootstrapContext;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.event.service.spi.EventListenerRegistry;
import org.hibernate.event.spi.EventSource;
import org.hibernate.event.spi.EventType;
import org.hibernate.event.spi.MergeEvent;
import org.hibernate.event.spi.PersistEvent;
import org.hibernate.service.spi.SessionFactoryServiceRegistry;
import org.hibernate.type.Type;

/**
 * Keeps a rerun from saving a change twice. An object that two runs save is older than the work, so
 * it still has the changes of the aborted run. That does no harm only if both runs save the same
 * values.
 */
final class EarlierEntities {
  private record Saved(Run run, List<Object> values) {}

  /** Compares as Hibernate does, since a value such as an array may lack equals. */
  private record Value(Type type, Object copy) {
    @Override
    public boolean equals(Object other) {
      return other instanceof Value value && type.isEqual(copy, value.copy);
    }

    @Override
    public int hashCode() {
      return 0;
    }
  }

  /** Compares by identity, and loads nothing. */
  private record Reference(Object entity) {
    @Override
    public boolean equals(Object other) {
      return other instanceof Reference reference && reference.entity == entity;
    }

    @Override
    public int hashCode() {
      return 0;
    }
  }

  private final Map<Object, Saved> firstSaves = new IdentityHashMap<>();

  private void check(Part part, Object entity, Supplier<List<Object>> values) {
    var first = firstSaves.get(entity);
    if (first != null && first.run() == part.run()) {
      return;
    }
    var present = values.get();
    if (first != null && !first.values().equals(present)) {
      throw part.refuseUnchecked(
          "The work runs again, and saves a "
              + entity.getClass().getSimpleName()
              + " that its aborted run has changed. Load or create that entity within the work.");
    }
    firstSaves.put(entity, new Saved(part.run(), present));
  }

  /** Hibernate finds this class through META-INF/services, for which it has to be public. */
  public static final class Integrator implements org.hibernate.integrator.spi.Integrator {
    @Override
    public void integrate(
        Metadata metadata, BootstrapContext context, SessionFactoryImplementor factory) {
      var registry = factory.getServiceRegistry().requireService(EventListenerRegistry.class);
      listen(registry, EventType.MERGE);
      listen(registry, EventType.PERSIST);
    }

    @Override
    public void disintegrate(
        SessionFactoryImplementor factory, SessionFactoryServiceRegistry registry) {}

    /** A listener has one method for the application's call, and one for a cascade. */
    private static <T> void listen(EventListenerRegistry registry, EventType<T> type) {
      var identity = new Object();
      var listener =
          Reflection.proxy(
              type.baseListenerInterface(),
              (_, method, arguments) -> {
                switch (arguments == null ? method : arguments[0]) {
                  case MergeEvent event -> note(event.getSession(), event.getOriginal());
                  case PersistEvent event -> note(event.getSession(), event.getObject());
                  case null, default -> {
                    return Reflection.forward(identity, method, arguments);
                  }
                }
                return null;
              });
      registry.getEventListenerGroup(type).prependListener(listener);
    }

    private static void note(EventSource session, Object given) {
      var part = Scope.joinedPart();
      var earlier = part == null ? null : part.run().earlierEntities();
      if (earlier != null && Hibernate.isInitialized(given)) {
        var entity = Hibernate.unproxy(given);
        earlier.check(part, entity, () -> valuesOf(session, entity));
      }
    }

    private static List<Object> valuesOf(EventSource session, Object entity) {
      var persister = session.getEntityPersister(null, entity);
      var values = new ArrayList<Object>();
      values.add(persister.getIdentifier(entity, session) == null);
      var types = persister.getPropertyTypes();
      var properties = persister.getValues(entity);
      for (var at = 0; at < types.length; at++) {
        values.add(copyOf(types[at], properties[at], session.getFactory()));
      }
      return values;
    }

    private static Object copyOf(Type type, Object value, SessionFactoryImplementor factory) {
      if (value == null || !Hibernate.isInitialized(value)) {
        return new Reference(value);
      }
      if (!type.isCollectionType()) {
        return type.isAssociationType()
            ? new Reference(value)
            : new Value(type, type.deepCopy(value, factory));
      }
      return switch (value) {
        case Collection<?> elements -> new ArrayList<>(elements);
        case Map<?, ?> entries -> new HashMap<>(entries);
        default -> new Reference(value);
      };
    }
  }
}
