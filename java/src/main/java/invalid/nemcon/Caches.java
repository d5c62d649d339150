package invalid.nemcon;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;

/**
 * Lets Spring's caches follow the decision. Until then another request can fill an evicted key with
 * the old rows, and a key that the work has filled may have rows that never commit.
 */
final class Caches implements BeanPostProcessor {
  private static final Set<String> WRITES = Set.of("put", "putIfAbsent");
  private static final Set<String> LOADS = Set.of("get", "retrieve");
  private static final Set<String> EVICTIONS = Set.of("evict", "evictIfPresent");
  private static final Set<String> CLEARINGS = Set.of("clear", "invalidate");

  /** What one part has done to the caches. */
  static final class Changes {
    private record Entry(Cache cache, Object key) {}

    /** Whether the last change of each entry was an eviction. */
    private final Map<Entry, Boolean> entries = new HashMap<>();

    private final Set<Cache> cleared = new HashSet<>();
    private final Part part;

    Changes(Part part) {
      this.part = part;
    }

    private synchronized void note(Cache cache, Object key, boolean isEviction) {
      if (entries.isEmpty() && cleared.isEmpty()) {
        part.effects().addOwn("A change of a cache", this::evict);
      }
      if (key == null) {
        cleared.add(cache);
      } else {
        entries.put(new Entry(cache, key), isEviction);
      }
    }

    private synchronized void evict(Sidecar.Outcome outcome) {
      cleared.forEach(Cache::clear);
      entries.forEach((entry, isEviction) -> {
        if (isEviction || outcome != Sidecar.Outcome.COMMITTED) {
          entry.cache.evict(entry.key);
        }
      });
    }
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!(bean instanceof CacheManager)) {
      return bean;
    }
    // Outside a transaction the manager gives its own caches, which metrics tell by their classes.
    return Reflection.advisedBean(
        bean,
        call -> {
          var result = call.proceed();
          return result instanceof Cache cache && Scope.joinedPart() != null
              ? watched(cache)
              : result;
        });
  }

  private static Object watched(Cache cache) {
    return Reflection.advised(
        cache,
        call -> {
          var part = Scope.joinedPart();
          var name = call.getMethod().getName();
          var given = call.getArguments();
          if (part == null || part.isClosed()) {
            return call.proceed();
          }
          var changes = part.effects().cacheChanges();
          if (CLEARINGS.contains(name)) {
            changes.note(cache, null, true);
          } else if (WRITES.contains(name) || EVICTIONS.contains(name)) {
            changes.note(cache, given[0], EVICTIONS.contains(name));
          } else if (LOADS.contains(name) && given.length == 2 && !(given[1] instanceof Class)) {
            // A hit leaves the entry as it is, which may be another request's old value.
            if (cache.get(given[0]) == null) {
              changes.note(cache, given[0], false);
            }
          }
          return call.proceed();
        });
  }
}
