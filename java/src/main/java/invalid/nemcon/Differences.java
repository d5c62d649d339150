package invalid.nemcon;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.math.BigDecimal;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.springframework.util.ReflectionUtils;

/**
 * Compares a result with what a repeat would get. It goes by fields, since many classes have no
 * method equals, and that of an entity often compares only the id.
 */
final class Differences {
  private final Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());

  private Differences() {}

  /** Returns the path of the first field that differs, or null. */
  static String of(Object first, Object repeat) {
    return new Differences().find(first, repeat, "result");
  }

  private String find(Object first, Object repeat, String path) {
    if (first == null || repeat == null) {
      return first == repeat ? null : path;
    }
    return switch (first) {
      case Optional<?> one when repeat instanceof Optional<?> other ->
          find(one.orElse(null), other.orElse(null), path);
      case Object[] one when repeat instanceof Object[] other ->
          find(Arrays.asList(one), Arrays.asList(other), path);
      case Set<?> one when repeat instanceof Set<?> other -> inSets(one, other, path);
      case Collection<?> one when repeat instanceof Collection<?> other ->
          inLists(one, other, path);
      case Map<?, ?> one when repeat instanceof Map<?, ?> other -> inMaps(one, other, path);
      case Object _ when first.getClass().getModule().isNamed() || first instanceof Enum ->
          isSameValue(first, repeat) ? null : path;
      default -> first.getClass() == repeat.getClass() ? inFields(first, repeat, path) : path;
    };
  }

  /** Jackson moves a time into its own zone, and gives a number of any type the smallest one. */
  private static boolean isSameValue(Object first, Object repeat) {
    return switch (first) {
      case OffsetDateTime one when repeat instanceof OffsetDateTime other -> one.isEqual(other);
      case ZonedDateTime one when repeat instanceof ZonedDateTime other -> one.isEqual(other);
      case Number _ when repeat instanceof Number && !first.equals(repeat) ->
          new BigDecimal(first.toString()).compareTo(new BigDecimal(repeat.toString())) == 0;
      case java.util.Date one when repeat instanceof java.util.Date other ->
          one.getTime() == other.getTime();
      default -> Objects.deepEquals(first, repeat);
    };
  }

  private String inLists(Collection<?> first, Collection<?> repeat, String path) {
    if (first.size() != repeat.size()) {
      return path;
    }
    var others = repeat.iterator();
    var at = 0;
    for (var each : first) {
      if (find(each, others.next(), path + "[" + at++ + "]") instanceof String found) {
        return found;
      }
    }
    return null;
  }

  private String inSets(Set<?> first, Set<?> repeat, String path) {
    var isSame =
        first.size() == repeat.size()
            && first.stream()
                .allMatch(each ->
                    repeat.contains(each) || repeat.stream().anyMatch(one -> isLike(each, one)));
    return isSame ? null : path;
  }

  private boolean isLike(Object first, Object repeat) {
    var trial = new Differences();
    trial.seen.addAll(seen);
    return trial.find(first, repeat, "") == null;
  }

  private String inMaps(Map<?, ?> first, Map<?, ?> repeat, String path) {
    for (var entry : first.entrySet()) {
      var own = path + "[" + entry.getKey() + "]";
      if (find(entry.getValue(), repeat.get(entry.getKey()), own) instanceof String found) {
        return found;
      }
    }
    return null;
  }

  private String inFields(Object first, Object repeat, String path) {
    if (!seen.add(first)) {
      return null;
    }
    var fields = new ArrayList<Field>();
    ReflectionUtils.doWithFields(
        first.getClass(),
        fields::add,
        field ->
            (field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) == 0
                && field.trySetAccessible());
    for (var field : fields) {
      var one = ReflectionUtils.getField(field, first);
      var other = ReflectionUtils.getField(field, repeat);
      if (find(one, other, path + "." + field.getName()) instanceof String found) {
        return found;
      }
    }
    return null;
  }
}
