package invalid.nemcon;

import java.lang.reflect.Type;
import java.util.List;
import java.util.Map;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.util.ClassUtils;

/** Turns the result of work under a key into JSON and back, by the application's Jackson. */
record StoredResults(ListableBeanFactory beans) {
  /** Spring Boot 4 has the first, and 3 the second. */
  private static final List<String> MAPPERS =
      List.of(
          "tools.jackson.databind.json.JsonMapper", "com.fasterxml.jackson.databind.ObjectMapper");

  /** Reads the result back, since a repeat has to get what the first call got. */
  String write(Object result, Type type) {
    var first = Responses.toStore(result);
    String json;
    String field;
    try {
      json = jsonOf(first);
      var repeat = valueOf(json, Responses.storedTypeOf(type));
      field = isSentAsJson(first, repeat) ? null : Differences.of(first, repeat);
    } catch (ReflectiveOperationException error) {
      throw new NemconException(
          "INVALID_REQUEST",
          "The result of work under a key is stored by Jackson, which can't write and read a "
              + result.getClass().getName()
              + ". Return a record, and no entity or message of protobuf.",
          false,
          error.getCause());
    }
    if (field != null) {
      throw new NemconException(
          "INVALID_REQUEST",
          "The result of work under a key is stored by Jackson, and a repeat would get another "
              + field
              + ". Return a record, and declare its type.");
    }
    return json;
  }

  Object read(String json, Type type) {
    if (type == void.class || json.equals("null")) {
      return null;
    }
    try {
      return Responses.fromStored(valueOf(json, Responses.storedTypeOf(type)));
    } catch (ReflectiveOperationException error) {
      throw new NemconException(
          "KEY_REUSED",
          "A transaction with this key has committed, and its result can't be read as "
              + type.getTypeName()
              + ". Give each kind of work its own keys, and return a type that Jackson can read.",
          false,
          error);
    }
  }

  /** The body of a response without a declared type comes back as a map, which does as well. */
  private boolean isSentAsJson(Object first, Object repeat) throws ReflectiveOperationException {
    return first instanceof Responses.Stored<?> one
        && repeat instanceof Responses.Stored<?> other
        && (other.body() instanceof Map || other.body() instanceof List)
        && jsonOf(one.body()).equals(jsonOf(other.body()));
  }

  private String jsonOf(Object value) throws ReflectiveOperationException {
    return (String) Reflection.callByName(mapper(), "writeValueAsString", value);
  }

  private Object valueOf(String json, Type type) throws ReflectiveOperationException {
    var mapper = mapper();
    var reading = mapper.getClass().getMethod("constructType", Type.class).invoke(mapper, type);
    return Reflection.callByName(mapper, "readValue", json, reading);
  }

  private Object mapper() {
    for (var name : MAPPERS) {
      if (Reflection.isPresent(name)) {
        var type = ClassUtils.resolveClassName(name, StoredResults.class.getClassLoader());
        var mapper = beans.getBeanProvider(type).getIfUnique();
        if (mapper != null) {
          return mapper;
        }
      }
    }
    throw new NemconException(
        "CONFIG_INVALID",
        "The result of work under a key needs a mapper of Jackson as a bean. Add one, or return"
            + " nothing.");
  }
}
