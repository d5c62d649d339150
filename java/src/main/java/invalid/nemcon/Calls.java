package invalid.nemcon;

import java.net.URI;
import java.util.Set;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;

/** The rules for a request's calls, which are the same for all HTTP clients. */
final class Calls {
  private static final Set<String> LOOPBACK = Set.of("127.0.0.1", "localhost", "[::1]");
  private static final Set<HttpMethod> READING_METHODS = Set.of(HttpMethod.GET, HttpMethod.HEAD);

  private Calls() {}

  /** A call to which the application has given the context none is meant to commit alone. */
  static Scope scopeOf(Scope current, HttpHeaders call) {
    return Scope.OUTSIDE.context().equals(call.getFirst(Scope.CONTEXT_HEADER))
        ? Scope.OUTSIDE
        : current;
  }

  static void noteCall(Scope scope, HttpMethod method, URI target) {
    if (scope.part() != null && mayChangeService(method, target)) {
      scope.part().noteCall();
    }
  }

  /** A refused call fails the request, even if the handler ignores the response. */
  static void noteResponse(Scope scope, HttpHeaders response) {
    var failure = response.getFirst(Failure.HEADER);
    if (scope.part() != null && failure != null) {
      scope.part().fail(new Failure(500, failure));
    }
  }

  /** The sidecar takes calls to other services on loopback. */
  private static boolean mayChangeService(HttpMethod method, URI target) {
    var host = target.getHost();
    return host != null && LOOPBACK.contains(host) && !READING_METHODS.contains(method);
  }
}
