package invalid.nemcon;

import java.lang.reflect.Type;
import java.util.List;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.util.ClassUtils;

/** Turns the result of work under a key into JSON and back, by the application's Jackson. */
record StoredResults(ListableBeanFactory beans) {
  /** Spring Boot 4 has the first, and 3 the second. */
  private static final List<String> MAPPERS =
      List.of(
          "tools.jackson.databind.json.JsonMapper", "com.fasterxml.jackson.databind.ObjectMapper");

  String write(Object result) {
    try {
      return (String) Reflection.callByName(mapper(), "writeValueAsString", result);
    } catch (ReflectiveOperationException error) {
      throw new NemconException(
          "INVALID_REQUEST",
          "The result of work under a key is stored by Jackson, which can't write a "
              + result.getClass().getName()
              + ". Return a record, and no entity or message of protobuf.",
          false,
          error.getCause());
    }
  }

  Object read(String json, Type type) {
    if (type == void.class || json.equals("null")) {
      return null;
    }
    try {
      var mapper = mapper();
      var reading = mapper.getClass().getMethod("constructType", Type.class).invoke(mapper, type);
      return Reflection.callByName(mapper, "readValue", json, reading);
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
