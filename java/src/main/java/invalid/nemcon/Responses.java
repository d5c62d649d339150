package invalid.nemcon;

import java.lang.reflect.Type;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.springframework.core.ResolvableType;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;

/** The responses that work returns, in an application that may lack Spring's web classes. */
final class Responses {
  private static final boolean HAS_WEB =
      Reflection.isPresent("org.springframework.http.ResponseEntity");

  /** A response under a key. These are also the names by which 0.25.0 has stored one. */
  record Stored<T>(Object statusCode, Map<String, Object> headers, T body) {}

  private Responses() {}

  /** Returns the result itself, unless it is a response, which Jackson can't read back. */
  static Object toStore(Object result) {
    if (!(HAS_WEB && result instanceof ResponseEntity<?> response)) {
      return result;
    }
    var headers = new LinkedHashMap<String, Object>();
    response.getHeaders().forEach(headers::put);
    return new Stored<>(response.getStatusCode().value(), headers, response.getBody());
  }

  static Type storedTypeOf(Type type) {
    var declared = ResolvableType.forType(type);
    if (!HAS_WEB || declared.toClass() != ResponseEntity.class) {
      return type;
    }
    var body = declared.getGeneric();
    return ResolvableType.forClassWithGenerics(
            Stored.class, body.resolve() == null ? ResolvableType.forClass(Object.class) : body)
        .getType();
  }

  static Object fromStored(Object read) {
    if (!(read instanceof Stored<?> stored)) {
      return read;
    }
    var status = stored.statusCode().toString().split(" ")[0];
    var response =
        ResponseEntity.status(
            status.matches("\\d+") ? Integer.parseInt(status) : HttpStatus.valueOf(status).value());
    stored
        .headers()
        .forEach((name, values) -> {
          if (values instanceof List<?> all) {
            all.forEach(value -> response.header(name, value.toString()));
          }
        });
    return response.body(stored.body());
  }

  /** Returns 200 for any result but a response. */
  static int statusOf(Object result) {
    return HAS_WEB && result instanceof ResponseEntity<?> response
        ? response.getStatusCode().value()
        : 200;
  }
}
