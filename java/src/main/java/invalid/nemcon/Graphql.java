package invalid.nemcon;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import org.springframework.boot.json.JsonParseException;
import org.springframework.boot.json.JsonParserFactory;

/** Recognizes a GraphQL result with errors, which reports a failure with the status 200. */
final class Graphql {
  private Graphql() {}

  /** Takes a response's body, which may hold a batch of results. */
  static boolean hasErrors(byte[] body) {
    try {
      var text = new String(decompressed(body), StandardCharsets.UTF_8).strip();
      if (!text.contains("\"errors\"")) {
        return false;
      }
      var parser = JsonParserFactory.getJsonParser();
      return text.startsWith("[")
          ? parser.parseList(text).stream().anyMatch(Graphql::hasFailed)
          : hasFailed(parser.parseMap(text));
    } catch (IOException | JsonParseException notJson) {
      return false;
    }
  }

  private static byte[] decompressed(byte[] body) throws IOException {
    if (body.length < 2 || body[0] != 0x1f || body[1] != (byte) 0x8b) {
      return body;
    }
    try (var stream = new GZIPInputStream(new ByteArrayInputStream(body))) {
      return stream.readAllBytes();
    }
  }

  private static boolean hasFailed(Object result) {
    return result instanceof Map<?, ?> fields
        && fields.get("errors") instanceof List<?> errors
        && errors.stream()
            .anyMatch(each -> each instanceof Map<?, ?> error && error.containsKey("message"));
  }
}
