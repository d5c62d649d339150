package invalid.nemcon;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;

/**
 * The request within which a thread may begin a transaction, by which an operator finds that.
 *
 * @param request the method and the path
 * @param traceparent the request's header of that name, or null
 * @param onBegin takes the id of each run, for the response
 */
record Origin(String request, String traceparent, Consumer<String> onBegin) {
  static final Origin NONE = new Origin("", null, _ -> {});

  private static final int MOST_CHARACTERS = 255;

  /** Returns the headers of a begin. */
  Map<String, String> headers() {
    var headers = new HashMap<String, String>();
    headers.compute("Nemcon-Request", (_, _) -> request.isEmpty() ? null : printable(request));
    headers.compute("traceparent", (_, _) -> traceparent == null ? null : printable(traceparent));
    return headers;
  }

  private static String printable(String text) {
    return text.substring(0, Math.min(text.length(), MOST_CHARACTERS)).replaceAll("[^ -~]", "_");
  }
}
