package invalid.nemcon;

import org.springframework.http.ResponseEntity;

/** Recognizes the result of a controller, in an application that may lack Spring's web classes. */
final class Responses {
  private static final boolean HAS_WEB =
      Reflection.isPresent("org.springframework.http.ResponseEntity");

  private Responses() {}

  /** Returns 200 for any result but a response. */
  static int statusOf(Object result) {
    return HAS_WEB && result instanceof ResponseEntity<?> response
        ? response.getStatusCode().value()
        : 200;
  }
}
